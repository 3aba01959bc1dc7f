"""Diagnoses from a server's console log why its boot did not finish, and suggests a fix."""

import re
from dataclasses import dataclass

from govcloud.text import Text


@dataclass(frozen=True)
class BootProblem:
    """A known boot problem. `pattern` is a regular expression for the console log; the first match applies.

    `blocks_login` marks problems where the server prints its host keys but still accepts no SSH login.
    """

    id: str
    pattern: str
    what: Text
    fix: Text
    blocks_login: bool = False


_RECOVER_KEYS = Text(
    "delete the server and run `govcloud deploy PATH --refresh`, or supply its keys (docs/how-to/deploy.md)",
    "请删除该服务器后执行 `govcloud deploy PATH --refresh`，或手工提供其主机密钥（见 docs/zh/deploy.md）",
)
BOOT_PROBLEMS = (
    BootProblem(
        "silent",
        r"\A\s*\Z",
        Text("the server's console log is empty", "控制台没有输出"),
        Text(
            "check that the image is a bootable disk in the declared disk_format and its kernel has console=ttyS0; "
            f"if a live migration has emptied the log, {_RECOVER_KEYS.en}",
            "镜像是否为可启动磁盘、disk_format 是否与声明一致、内核参数是否含 console=ttyS0？"
            f"若日志因热迁移而清空，{_RECOVER_KEYS.zh}",
        ),
    ),
    BootProblem(
        "no-root",
        r"Kernel panic|Dropping to a shell|grub rescue>",
        Text("the kernel found no root file system", "内核找不到根文件系统"),
        Text(
            "use an image with drivers for the site's disks (virtio) and the correct root= parameter",
            "请使用包含该中心磁盘驱动（virtio）且 root= 正确的镜像",
        ),
    ),
    BootProblem(
        "no-address",
        r"(?s)OpenStackLocal'> failed(?!.*Net device info)"
        r"|Net device info(?!.*\| +(?!lo )\S+ +\| +True +\| +\d+\.\d+)",
        Text("the server got no address from DHCP", "未能通过 DHCP 获得地址"),
        Text(
            "ask the site's team to check the DHCP agents (openstack network agent list), then reboot the server",
            "请该中心团队检查 Neutron 的 DHCP 代理（openstack network agent list），然后重启该服务器",
        ),
        blocks_login=True,
    ),
    BootProblem(
        "no-metadata",
        r"No active metadata service found|no response from urls",
        Text("the server has an address but cannot reach the metadata service", "已有地址，但无法获取元数据"),
        Text(
            "ask the site's team to check Neutron's metadata agents and Nova's metadata API, then reboot the server",
            "请该中心团队检查 Neutron 的元数据代理与 Nova 的元数据 API，然后重启该服务器",
        ),
        blocks_login=True,
    ),
    BootProblem(
        "restarted",
        r"(?s)\A(?!.*BEGIN SSH HOST KEY).*Cloud-init v\. \S+ finished",
        Text(
            "cloud-init prints them only on the first boot, and the server has probably been restarted since",
            "cloud-init 仅在首次启动时输出主机密钥，而该服务器此后很可能已重启",
        ),
        _RECOVER_KEYS,
    ),
    BootProblem(
        "no-cloud-init",
        r"(?s)\A(?!.*cloud-init).*(?: login:|Reached target \S*basic\.target)",
        Text("the server booted, but cloud-init did not run", "已启动，但没有运行 cloud-init"),
        Text("use an image with cloud-init", "请使用带 cloud-init 的镜像"),
    ),
    BootProblem(
        "slow",
        "",
        Text("the server was still booting", "仍在启动"),
        Text(
            "run the same command again; if the site is slow, increase sites.*.limits.boot",
            "请重新执行；若该中心较慢，请加大 sites.*.limits.boot",
        ),
    ),
)
_ANSI_ESCAPES = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


def diagnose_boot(console: str) -> BootProblem:
    """Return the boot problem that a server's console log indicates."""
    log = _ANSI_ESCAPES.sub("", console)
    return next(problem for problem in BOOT_PROBLEMS if re.search(problem.pattern, log))
