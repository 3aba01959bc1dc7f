"""The site's machine: a systemd-nspawn container on copy-on-write layers, in namespaces of its own."""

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
CLEAN_END = signal.SIGRTMIN + 4  # what systemd takes for "power off"
# The mount ends with the machine, and does not wait for the disk: the site does not outlive this computer.
START = """
set -e
layers=$1 root=$2; shift 2
while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift
mount -t overlay stock -o "$layers,volatile" "$root"
exec systemd-nspawn --directory="$root" "$@"
"""


def boot(lower: Sequence[Path], folder: Path, *init_words: str) -> None:
    """Start the machine on the layers, the uppermost first; what it writes goes to `folder`/upper.

    Returns when systemd has started what it was told to; raises OutsideFailed when that takes too long.
    """
    for name in ("upper", "work", "root"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    run("rm", "-rf", folder.joinpath("work", "work", "incompat"))  # the kernel's mark of an unclean end
    groups.remove(GROUP, itself=False)
    groups.make(GROUP, MEMORY_MIB)
    layers = f"lowerdir={':'.join(map(str, lower))},upperdir={folder}/upper,workdir={folder}/work"
    # Entered before systemd-nspawn mounts /sys, which shows the network cards of whoever mounts it: agents look there.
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
    raise OutsideFailed(Text(f"the machine did not boot: {said}", f"主机没有启动：{said}"), where=str(console))


def init() -> int | None:
    """Return the machine's first process, None while there is none."""
    for pid in groups.processes(GROUP):
        with contextlib.suppress(OSError):
            status = Path(f"/proc/{pid}/status").read_text()
            ids = next(line.split()[1:] for line in status.splitlines() if line.startswith("NSpid:"))
            if len(ids) > 1 and ids[-1] == "1":
                return pid
    return None


def entering() -> list[str]:
    """Return the words that run what follows them as root of the site's machine."""
    pid = init()
    if pid is None:
        raise OutsideFailed(
            Text("the site does not run", "站点没有运行"), fix=Text("python -m lab.stock up", "python -m lab.stock up")
        )
    spaces = ("--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wdns=/")
    return ["nsenter", f"--target={pid}", *spaces, "env", "-i", "HOME=/root", f"PATH={PATH}", "LANG=C.UTF-8"]


def inside(*argv: str, stdin: str = "", seconds: float = QUICK_S) -> str:
    """Return what a command printed that ran as root of the site's machine; OutsideFailed as `run` has it."""
    return run(*entering(), *argv, stdin=stdin, seconds=seconds)


def halt(grace: float = HALT_S) -> None:
    """End the machine, in order within `grace` seconds, else at once."""
    if grace and (pid := init()):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, CLEAN_END)
        groups.emptied(GROUP, grace)
    if not groups.kill(GROUP):
        raise OutsideFailed(Text("the site's machine cannot be killed", "站点主机无法终止"), where=GROUP)
    groups.remove(GROUP)
    shutil.rmtree(PROPAGATE / SITE_NETNS, ignore_errors=True)
