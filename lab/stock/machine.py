"""The stock site's systemd-nspawn container, which runs on copy-on-write layers in its own namespaces."""

from __future__ import annotations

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
from lab.commands import QUICK_S, run
from lab.hosts import groups
from lab.hosts.machine import PATH, PROPAGATE
from lab.namespaces import NETNS
from lab.stock.place import GROUP, SITE_NETNS

MEMORY_MIB = 16 * 1024
BOOT_S = 900.0
HALT_S = 120.0
CLEAN_END = signal.SIGRTMIN + 4  # systemd's power-off signal
# The overlay is unmounted with the container and skips fsync, because the site need not survive a host reboot.
START = """
set -e
layers=$1 root=$2; shift 2
while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift
mount -t overlay stock -o "$layers,volatile" "$root"
exec systemd-nspawn --directory="$root" "$@"
"""


def boot(lower: Sequence[Path], folder: Path, *init_words: str) -> None:
    """Start the container on the `lower` layers, topmost first. Its writes go to `folder`/upper.

    Returns once systemd has finished starting. Raises OutsideFailed on timeout.
    """
    for name in ("upper", "work", "root"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    run("rm", "-rf", folder.joinpath("work", "work", "incompat"))  # overlayfs marker of an unclean shutdown
    groups.remove(GROUP, itself=False)
    groups.make(GROUP, MEMORY_MIB)
    layers = f"lowerdir={':'.join(map(str, lower))},upperdir={folder}/upper,workdir={folder}/work"
    # Enter the namespace before systemd-nspawn mounts /sys: agents read the NICs there, and it shows the mounter's.
    enter = ("setsid", "--fork", "nsenter", f"--net={NETNS / SITE_NETNS}", "unshare", "--mount", "bash", "-c", START)
    with (folder / "console.log").open("ab") as output:
        subprocess.run(
            [*enter, "stock", layers, folder / "root", *groups.folders(GROUP), "--", *_nspawn(), "--", *init_words],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            timeout=QUICK_S,
            check=True,
            cwd="/",
            env={"PATH": PATH, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", "SYSTEMD_NSPAWN_API_VFS_WRITABLE": "yes"},
        )
    _await_boot(folder / "console.log")


def _nspawn() -> list[str]:
    return [
        *("--quiet", "--boot", "--register=no", "--keep-unit", "--console=pipe", "--link-journal=no"),
        *(f"--machine={SITE_NETNS}", "--hostname=stock", f"--network-namespace-path={NETNS / SITE_NETNS}"),
        *("--resolv-conf=off", "--timezone=off", "--kill-signal=SIGRTMIN+4", "--capability=all"),
        "--bind=/dev/net/tun",
    ]


def _await_boot(console: Path) -> None:
    end = time.monotonic() + BOOT_S
    began = False
    while time.monotonic() < end and (groups.populated(GROUP) or not began):
        time.sleep(0.5)
        began = began or groups.populated(GROUP)
        if init() and inside("sh", "-c", "systemctl is-system-running || true").strip() in {"running", "degraded"}:
            return
    said = console.read_text(errors="replace")[-400:].strip()
    raise OutsideFailed(
        Text(f"the site's container did not boot: {said}", f"站点容器未能启动：{said}"),
        code="stock-boot-failed",
        where=str(console),
    )


def init() -> int | None:
    """Return the PID of the container's init process, or None if it is not running."""
    for pid in groups.processes(GROUP):
        with contextlib.suppress(OSError):
            status = Path(f"/proc/{pid}/status").read_text()
            ids = next(line.split()[1:] for line in status.splitlines() if line.startswith("NSpid:"))
            if len(ids) > 1 and ids[-1] == "1":
                return pid
    return None


def entering() -> list[str]:
    """Return the command prefix that runs a command as root in the container."""
    pid = init()
    if pid is None:
        raise OutsideFailed(
            Text("the stock site is not running", "站点没有运行"),
            code="stock-site-not-running",
            fix=Text("python -m lab.stock up", "python -m lab.stock up"),
        )
    spaces = ("--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wdns=/")
    return ["nsenter", f"--target={pid}", *spaces, "env", "-i", "HOME=/root", f"PATH={PATH}", "LANG=C.UTF-8"]


def inside(*argv: str, stdin: str = "", seconds: float = QUICK_S) -> str:
    """Run a command as root in the container and return its output. Raises OutsideFailed if it fails."""
    return run(*entering(), *argv, stdin=stdin, seconds=seconds)


def halt(grace: float = HALT_S) -> None:
    """Shut down the container, and kill it if it is still running after `grace` seconds."""
    if grace and (pid := init()):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, CLEAN_END)
        groups.emptied(GROUP, grace)
    if not groups.kill(GROUP):
        raise OutsideFailed(
            Text("the site's container cannot be killed", "站点容器无法终止"), code="stock-kill-failed", where=GROUP
        )
    groups.remove(GROUP)
    shutil.rmtree(PROPAGATE / SITE_NETNS, ignore_errors=True)
