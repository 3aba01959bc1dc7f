"""Says from the words on a server's console where its boot stopped, and what to do about it."""

from __future__ import annotations

import re
from dataclasses import dataclass

from govcloud.text import Text


@dataclass(frozen=True)
class Stop:
    """Where boots stop: `sign` is looked for in what the console says; the first row that fits counts.

    A server that is `cut_off` shows its host keys all the same, and lets nobody in.
    """

    id: str
    sign: str
    what: Text
    fix: Text
    cut_off: bool = False


STOPS = (
    Stop(
        "silent",
        r"\A\s*\Z",
        Text("it is empty", "控制台没有输出"),
        Text(
            "is the image a bootable disk of the declared disk_format, and has its kernel console=ttyS0?",
            "镜像是否为可启动磁盘、disk_format 是否与声明一致、内核参数是否含 console=ttyS0？",
        ),
    ),
    Stop(
        "no-root",
        r"Kernel panic|Dropping to a shell|grub rescue>",
        Text("its kernel found no system to start", "其内核找不到可启动的系统"),
        Text(
            "use an image with the drivers of the site's disks (virtio) and the right root=",
            "请使用包含该中心磁盘驱动（virtio）且 root= 正确的镜像",
        ),
    ),
    Stop(
        "no-address",
        r"(?s)OpenStackLocal'> failed(?!.*Net device info)"
        r"|Net device info(?!.*\| +(?!lo )\S+ +\| +True +\| +\d+\.\d+)",
        Text("it got no address by DHCP", "未能通过 DHCP 获得地址"),
        Text(
            "ask the site's team for Neutron's DHCP agents (openstack network agent list), then reboot the server",
            "请该中心团队检查 Neutron 的 DHCP 代理（openstack network agent list），然后重启该服务器",
        ),
        cut_off=True,
    ),
    Stop(
        "no-metadata",
        r"No active metadata service found|no response from urls",
        Text("it has an address, but reached no metadata", "已有地址，但无法获取元数据"),
        Text(
            "ask the site's team for Neutron's metadata agents and Nova's metadata API, then reboot the server",
            "请该中心团队检查 Neutron 的元数据代理与 Nova 的元数据 API，然后重启该服务器",
        ),
        cut_off=True,
    ),
    Stop(
        "no-cloud-init",
        r"(?s)\A(?!.*cloud-init).*(?: login:|Reached target \S*basic\.target)",
        Text("it has booted, without cloud-init", "已启动，但没有运行 cloud-init"),
        Text("use an image with cloud-init", "请使用带 cloud-init 的镜像"),
    ),
    Stop(
        "slow",
        "",
        Text("it was still booting", "仍在启动"),
        Text(
            "run the same command again; a slow site needs a longer sites.*.limits.boot",
            "请重新执行；若该中心较慢，请加大 sites.*.limits.boot",
        ),
    ),
)
_COLOURS = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


def stopped(console: str) -> Stop:
    """Return where the boot of a server stopped that has shown no host keys."""
    said = _COLOURS.sub("", console)
    return next(stop for stop in STOPS if re.search(stop.sign, said))
