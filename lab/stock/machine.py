"""The stock site's systemd-nspawn container, which runs on copy-on-write layers in its own namespaces."""

import contextlib
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.commands import COMMAND_TIMEOUT_S, run_command
from lab.hosts import cgroups
from lab.hosts.machine import NSPAWN_PROPAGATE_DIR, PATH
from lab.namespaces import NETNS
from lab.stock.layout import CGROUP, SITE_NETNS

MEMORY_MIB = 16 * 1024
BOOT_TIMEOUT_S = 900.0
HALT_TIMEOUT_S = 120.0
POWER_OFF_SIGNAL = signal.SIGRTMIN + 4  # systemd's power-off signal
# The overlay is unmounted with the container and skips fsync, because the site need not survive a host reboot.
START_SCRIPT = """
set -e
layers=$1 root=$2; shift 2
while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift
mount -t overlay stock -o "$layers,volatile" "$root"
exec systemd-nspawn --directory="$root" "$@"
"""


def boot(lower: Sequence[Path], folder: Path, *init_args: str) -> None:
    """Start the container on the `lower` layers, topmost first. Its writes go to `folder`/upper.

    Returns once systemd has finished starting. Raises OutsideFailed on timeout.
    """
    for name in ("upper", "work", "root"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    run_command("rm", "-rf", folder.joinpath("work", "work", "incompat"))  # overlayfs marker of an unclean shutdown
    cgroups.remove(CGROUP, itself=False)
    cgroups.create(CGROUP, MEMORY_MIB)
    layers = f"lowerdir={':'.join(map(str, lower))},upperdir={folder}/upper,workdir={folder}/work"
    # Enter the namespace before systemd-nspawn mounts /sys: agents read the NICs there, and it shows the mounter's.
    enter = (
        "setsid",
        "--fork",
        "nsenter",
        f"--net={NETNS / SITE_NETNS}",
        "unshare",
        "--mount",
        "bash",
        "-c",
        START_SCRIPT,
    )
    with (folder / "console.log").open("ab") as output:
        subprocess.run(
            [
                *enter,
                "stock",
                layers,
                folder / "root",
                *cgroups.directories(CGROUP),
                "--",
                *_nspawn_args(),
                "--",
                *init_args,
            ],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            timeout=COMMAND_TIMEOUT_S,
            check=True,
            cwd="/",
            env={"PATH": PATH, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", "SYSTEMD_NSPAWN_API_VFS_WRITABLE": "yes"},
        )
    _await_boot(folder / "console.log")


def _nspawn_args() -> list[str]:
    return [
        *("--quiet", "--boot", "--register=no", "--keep-unit", "--console=pipe", "--link-journal=no"),
        *(f"--machine={SITE_NETNS}", "--hostname=stock", f"--network-namespace-path={NETNS / SITE_NETNS}"),
        *("--resolv-conf=off", "--timezone=off", "--kill-signal=SIGRTMIN+4", "--capability=all"),
        "--bind=/dev/net/tun",
    ]


def _await_boot(console: Path) -> None:
    end = time.monotonic() + BOOT_TIMEOUT_S
    began = False
    while time.monotonic() < end and (cgroups.is_populated(CGROUP) or not began):
        time.sleep(0.5)
        began = began or cgroups.is_populated(CGROUP)
        if find_init_pid() and run_in_container("sh", "-c", "systemctl is-system-running || true").strip() in {
            "running",
            "degraded",
        }:
            return
    log_tail = console.read_text(errors="replace")[-400:].strip()
    raise OutsideFailed(
        Text(f"the site's container did not boot: {log_tail}", f"站点容器未能启动：{log_tail}"),
        code="stock-boot-failed",
        where=str(console),
    )


def find_init_pid() -> int | None:
    """Return the PID of the container's init process, or None if it is not running."""
    return cgroups.find_init_pid(CGROUP)


def build_nsenter_prefix() -> list[str]:
    """Return the command prefix that runs a command as root in the container."""
    pid = find_init_pid()
    if pid is None:
        raise OutsideFailed(
            Text("the stock OpenStack test site is not running", "原版 OpenStack 测试站点未运行"),
            code="stock-site-not-running",
            fix=Text("start the site: python -m lab.stock up", "请启动该站点：python -m lab.stock up"),
        )
    spaces = ("--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wdns=/")
    return ["nsenter", f"--target={pid}", *spaces, "env", "-i", "HOME=/root", f"PATH={PATH}", "LANG=C.UTF-8"]


def run_in_container(*argv: str, stdin: str = "", seconds: float = COMMAND_TIMEOUT_S) -> str:
    """Run a command as root in the container and return its output. Raises OutsideFailed if it fails."""
    return run_command(*build_nsenter_prefix(), *argv, stdin=stdin, seconds=seconds)


def halt(grace: float = HALT_TIMEOUT_S) -> None:
    """Shut down the container, and kill it if it is still running after `grace` seconds."""
    if grace and (pid := find_init_pid()):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, POWER_OFF_SIGNAL)
        cgroups.wait_until_empty(CGROUP, grace)
    if not cgroups.kill(CGROUP):
        raise OutsideFailed(
            Text("the site's container cannot be killed", "站点容器无法终止"), code="stock-kill-failed", where=CGROUP
        )
    cgroups.remove(CGROUP)
    shutil.rmtree(NSPAWN_PROPAGATE_DIR / SITE_NETNS, ignore_errors=True)
