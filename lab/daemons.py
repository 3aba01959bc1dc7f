"""Starts the lab's daemons under the process name `govlab` and waits until they are ready."""

import fcntl
import os
import subprocess
import sys
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.commands import inherited_environment
from lab.processes import lock_holder

READY_TIMEOUT_S = 30.0
TREE = Path(__file__).parents[1]


def is_daemon_running(lock: Path) -> bool:
    """Return whether a daemon holds the lock file."""
    return lock_holder(lock) is not None


def start_daemon(module: str, spec: Path, lock: Path, log: Path) -> bool:
    """Start `python -m module spec` unless a process holds the lock; return whether one was started.

    The daemon signals readiness by closing its stdout. Raises OutsideFailed if it exits or times out instead.
    """
    if is_daemon_running(lock):
        return False
    with log.open("a") as output:
        try:
            subprocess.run(
                ["govlab", "-S", "-m", module, spec],  # argv[0] is the process name that `lab down` searches for
                executable=sys.executable,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=output,
                env={**inherited_environment(), "PYTHONPATH": str(TREE), "PYTHONHOME": sys.base_prefix},
                timeout=READY_TIMEOUT_S,
                check=True,
            )
        except (subprocess.SubprocessError, OSError) as error:
            raise _start_error(module, spec, log) from error
    if not is_daemon_running(lock):
        raise _start_error(module, spec, log)
    return True


def _start_error(module: str, spec: Path, log: Path) -> OutsideFailed:
    return OutsideFailed(
        Text(f"the lab daemon {module} failed to start", f"实验环境守护进程 {module} 启动失败"),
        code="lab-daemon-start-failed",
        where=str(spec),
        fix=Text(f"see {log}, then run `govcloud lab up` again", f"请查看 {log}，然后重新执行 govcloud lab up"),
    )


def daemonize() -> None:
    """Detach from the caller: continue in a forked child, in a new session, while the parent exits."""
    if os.fork():
        os._exit(0)
    os.setsid()


def hold_lock(path: Path) -> None:
    """Hold the lock for the life of this process; raise BlockingIOError if another process holds it."""
    file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def signal_ready() -> None:
    """Signal readiness to the starting process by closing stdout."""
    os.close(1)
    os.open(os.devnull, os.O_WRONLY)
