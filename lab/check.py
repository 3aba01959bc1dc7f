"""Checks that this machine can run a lab, by trying out each prerequisite."""

import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from lab.addresses import find_address_conflicts
from lab.commands import run_command
from lab.hosts.cgroups import UNIFIED
from lab.layout import LabLayout
from lab.namespaces import NETNS
from lab.network import read_machine_routes
from lab.openstack.install import missing_packages
from lab.processes import is_alive
from topology.model import Cloud

MEMORY_PER_SITE_MIB = 1024
DISK_MIB = 6 * 1024
CAPABILITIES = (("CAP_NET_ADMIN", 12), ("CAP_SYS_ADMIN", 21), ("CAP_SYS_PTRACE", 19), ("CAP_MKNOD", 27))
MAX_CONFLICTS_SHOWN = 3
TEMP_DIR_PREFIX = ".govcloud-check-"
CONNTRACK_RULES = (
    "table inet t { chain c { type filter hook forward priority 0; ct state established accept; ct zone set 1; }; }"
)
NAT_RULES = "table ip t { chain c { type nat hook postrouting priority srcnat; masquerade; }; }"
BRIDGE_RULES = "table bridge t { chain c { type filter hook forward priority 0; meta mark set 1; }; }"


@dataclass(frozen=True)
class PrerequisiteResult:
    """The result of one prerequisite check; `fixed_by_up` means that `lab up` installs what is missing."""

    id: str
    ok: bool
    what: Text
    fix: Text
    fixed_by_up: bool = False


def check_prerequisites(cloud: Cloud, layout: LabLayout) -> list[PrerequisiteResult]:
    """Check every prerequisite of the lab; this takes about 0.1 s and leaves nothing behind.

    Checks that need a package that is not installed yet are skipped; `lab up` runs them after installing it.
    """
    results = check_basics(cloud, layout)
    if not all(row.ok for row in results):
        return results
    packages = missing_packages()
    results.append(_check_packages(packages))
    if not packages:
        remove_check_leftovers(layout)
        with _temporary_namespace(layout) as namespace:
            results += [_check_namespaces(namespace), *(_check_kernel(namespace) if namespace else ())]
        results.append(_check_addresses(cloud, layout))
    results += [_check_overlay(layout), _check_tun(), _check_loop(), _check_cgroups()]
    return results


def check_basics(cloud: Cloud, layout: LabLayout) -> list[PrerequisiteResult]:
    """Run the prerequisite checks that need no external tool: root, Linux capabilities, memory and disk space."""
    return [_check_root(), _check_capabilities(), _check_memory(cloud, layout), _check_disk(layout)]


def require_prerequisites(results: Sequence[PrerequisiteResult]) -> None:
    """Raise GateRefused listing every failed check that `lab up` cannot fix by itself."""
    bad = [row for row in results if not row.ok and not row.fixed_by_up]
    if bad:
        raise GateRefused(
            Text("; ".join(row.what.en for row in bad), "；".join(row.what.zh for row in bad)),
            code="lab-prerequisite-missing",
            where="lab",
            fix=Text("; ".join(row.fix.en for row in bad), "；".join(row.fix.zh for row in bad)),
        )


def _check_root() -> PrerequisiteResult:
    return PrerequisiteResult(
        "root",
        os.geteuid() == 0,
        Text("root privileges, to create network namespaces and mounts", "root 权限：用于创建网络命名空间和挂载"),
        Text(
            "run the command with sudo, or as root in a virtual machine",
            "请用 sudo 运行该命令，或在虚拟机中以 root 运行",
        ),
    )


def _check_capabilities() -> PrerequisiteResult:
    status = Path("/proc/self/status").read_text()
    have = int(next(line.split()[1] for line in status.splitlines() if line.startswith("CapEff")), 16)
    missing = [name for name, bit in CAPABILITIES if not have >> bit & 1]
    names = ", ".join(missing or [name for name, _ in CAPABILITIES])
    return PrerequisiteResult(
        "capabilities",
        not missing,
        Text(f"Linux capabilities {names}", f"Linux 权能 {names}"),
        Text(
            "if govcloud runs in a container, make that container privileged, or use a virtual machine instead",
            "如果 govcloud 在容器中运行，请以特权模式启动该容器，或改用虚拟机",
        ),
    )


def _check_memory(cloud: Cloud, layout: LabLayout) -> PrerequisiteResult:
    wanted = MEMORY_PER_SITE_MIB * sum(not (layout.run / site / "ready").exists() for site in cloud.sites)
    lines = Path("/proc/meminfo").read_text().splitlines()
    free = int(next(line.split()[1] for line in lines if line.startswith("MemAvailable"))) // 1024
    return PrerequisiteResult(
        "memory",
        free >= wanted,
        Text(f"memory: {free} MiB available, {wanted} needed", f"内存：可用 {free} MiB，需要 {wanted} MiB"),
        Text("stop other programs or add memory to the machine", "请结束其他程序，或增加内存"),
    )


def _check_disk(layout: LabLayout) -> PrerequisiteResult:
    folders = [_nearest_existing(folder) for folder in (layout.root, layout.cache)]
    free = min(shutil.disk_usage(folder).free for folder in folders) // 2**20
    wanted = 0 if layout.root.exists() else DISK_MIB
    return PrerequisiteResult(
        "disk",
        free >= wanted,
        Text(f"disk: {free} MiB free, {wanted} needed", f"磁盘：剩余 {free} MiB，需要 {wanted} MiB"),
        Text(
            "free some space, or set GOVCLOUD_LAB_ROOT and GOVCLOUD_CACHE to folders on another disk",
            "请清理磁盘，或把 GOVCLOUD_LAB_ROOT 和 GOVCLOUD_CACHE 设到另一块磁盘",
        ),
    )


def _nearest_existing(folder: Path) -> Path:
    return next(parent for parent in (folder, *folder.parents) if parent.exists())


def _check_packages(missing: Sequence[str]) -> PrerequisiteResult:
    names = ", ".join(missing)
    return PrerequisiteResult(
        "packages",
        not missing,
        Text(f"Debian packages {names}", f"Debian 软件包 {names}")
        if missing
        else Text("Debian packages", "Debian 软件包"),
        Text("`govcloud lab up` installs the missing packages", "govcloud lab up 会自动安装缺少的软件包"),
        fixed_by_up=shutil.which("apt-get") is not None,
    )


def remove_check_leftovers(layout: LabLayout) -> None:
    """Remove the namespaces and directories left behind by a check that was killed."""
    for leftover in NETNS.glob(f"{layout.prefix}-check-*"):
        if _is_orphaned(leftover):
            run_command("ip", "netns", "delete", leftover.name)
    for folder in (_nearest_existing(layout.root), _nearest_existing(layout.root.parent)):
        for leftover in folder.glob(f"{TEMP_DIR_PREFIX}*"):
            if _is_orphaned(leftover):
                shutil.rmtree(leftover)


def _is_orphaned(leftover: Path) -> bool:
    pid = leftover.name.rpartition("-")[2]
    return pid.isdigit() and not is_alive(int(pid))


@contextmanager
def _temporary_namespace(layout: LabLayout) -> Iterator[str]:
    """Create a temporary network namespace for the checks; yield an empty name if that is not possible."""
    name = f"{layout.prefix}-check-{os.getpid()}"
    made = _succeeds("ip", "netns", "add", name)
    try:
        yield name if made else ""
    finally:
        if made:
            run_command("ip", "netns", "delete", name)


def _succeeds(*argv: str | Path, stdin: str = "") -> bool:
    try:
        run_command(*argv, stdin=stdin, seconds=10)
    except OutsideFailed:
        return False
    return True


def _check_namespaces(namespace: str) -> PrerequisiteResult:
    return PrerequisiteResult(
        "netns",
        bool(namespace),
        Text("support for network namespaces", "网络命名空间支持"),
        Text(
            "use a kernel with CONFIG_NET_NS, and make sure that no seccomp or AppArmor profile forbids namespaces",
            "请使用启用了 CONFIG_NET_NS 的内核，并确认 seccomp 或 AppArmor 未禁止命名空间",
        ),
    )


def _check_kernel(namespace: str) -> list[PrerequisiteResult]:
    """Check kernel support for bridges, veth pairs and nftables inside the namespace."""

    def nft(rules: str) -> Callable[[], bool]:
        return lambda: _succeeds("ip", "netns", "exec", namespace, "nft", "-f", "-", stdin=rules)

    def link(*argv: str) -> Callable[[], bool]:
        return lambda: _succeeds("ip", "-n", namespace, "link", "add", *argv)

    filtering = Path("/proc/sys/net/bridge/bridge-nf-call-iptables")
    trials: tuple[tuple[str, Callable[[], bool], Text, str], ...] = (
        ("bridge", link("b0", "type", "bridge"), Text("kernel: bridges", "内核：网桥"), "modprobe bridge"),
        ("veth", link("v0", "type", "veth"), Text("kernel: veth pairs", "内核：veth"), "modprobe veth"),
        (
            "nft-conntrack",
            nft(CONNTRACK_RULES),
            Text("nftables: connection tracking", "nftables：连接跟踪"),
            "modprobe nf_conntrack",
        ),
        (
            "nft-nat",
            nft(NAT_RULES),
            Text("nftables: address translation", "nftables：地址转换"),
            "modprobe nft_chain_nat",
        ),
        (
            "nft-bridge",
            nft(BRIDGE_RULES),
            Text("nftables: bridge filter", "nftables：网桥过滤"),
            "modprobe nf_tables_bridge",
        ),
        ("br-netfilter", filtering.exists, Text("kernel: br_netfilter", "内核：br_netfilter"), "modprobe br_netfilter"),
    )
    return [PrerequisiteResult(id_, attempt(), what, Text(fix, fix)) for id_, attempt, what, fix in trials]


def _check_addresses(cloud: Cloud, layout: LabLayout) -> PrerequisiteResult:
    """Check that the zones and the management range do not conflict with the machine's own routes."""
    all_found = find_address_conflicts(cloud, read_machine_routes(layout.name_prefix))
    found = "; ".join([*all_found[:MAX_CONFLICTS_SHOWN], *(["..."] if len(all_found) > MAX_CONFLICTS_SHOWN else [])])
    return PrerequisiteResult(
        "addresses",
        not found,
        Text(f"address ranges already in use on this machine: {found}", f"本机已占用的地址段：{found}")
        if found
        else Text("the cloud's addresses are free on this machine", "本机未占用该云的地址"),
        Text(
            "change the range of the zone or of `management`, disconnect that network, or take the other lab down",
            "请为该网络区或 management 更换地址段、断开该网络，或拆除另一个实验环境",
        ),
    )


def _check_overlay(layout: LabLayout) -> PrerequisiteResult:
    """Check overlayfs by mounting one in a temporary mount namespace, so that nothing stays mounted."""
    base = _nearest_existing(layout.root)
    trial = base / f"{TEMP_DIR_PREFIX}{os.getpid()}"
    for name in ("lower", "upper", "work", "merged"):
        (trial / name).mkdir(parents=True, exist_ok=True)
    options = f"lowerdir={trial}/lower,upperdir={trial}/upper,workdir={trial}/work"
    ok = _succeeds("unshare", "--mount", "mount", "-t", "overlay", "overlay", "-o", options, trial / "merged")
    shutil.rmtree(trial)
    return PrerequisiteResult(
        "overlay",
        ok,
        Text(f"support for overlayfs mounts on {base}", f"{base} 上的 overlayfs 挂载支持"),
        Text(
            "set GOVCLOUD_LAB_ROOT to a folder on ext4, xfs or tmpfs",
            "请把 GOVCLOUD_LAB_ROOT 设到 ext4、xfs 或 tmpfs 上的目录",
        ),
    )


def _check_tun() -> PrerequisiteResult:
    try:
        os.close(os.open("/dev/net/tun", os.O_RDWR))
        ok = True
    except OSError:
        ok = False
    return PrerequisiteResult(
        "tun",
        ok,
        Text("/dev/net/tun for the links between sites", "/dev/net/tun：站点间线路"),
        Text("load the kernel module: modprobe tun", "请加载内核模块：modprobe tun"),
    )


def _check_loop() -> PrerequisiteResult:
    return PrerequisiteResult(
        "loop",
        os.access("/dev/loop-control", os.R_OK | os.W_OK),
        Text("/dev/loop-control for the disks of hosts", "/dev/loop-control：主机的磁盘"),
        Text("load the kernel module: modprobe loop", "请加载内核模块：modprobe loop"),
    )


def _check_cgroups() -> PrerequisiteResult:
    """Check that a cgroup can be created in the cgroup v2 hierarchy (pure or hybrid), as lab hosts require."""
    trial = UNIFIED / f"govcloud-check-{os.getpid()}"
    try:
        trial.mkdir()
        trial.rmdir()
        ok = True
    except OSError:
        ok = False
    return PrerequisiteResult(
        "cgroups",
        ok,
        Text(f"a writable cgroup hierarchy at {UNIFIED}", f"{UNIFIED} 下可写的 cgroup"),
        Text(
            "if govcloud runs in a container, make that container privileged, or use a virtual machine instead",
            "如果 govcloud 在容器中运行，请以特权模式启动该容器，或改用虚拟机",
        ),
    )
