"""Controls systemd units, and reports to systemd that this process is ready and alive."""

import os
import socket
import subprocess
from contextlib import suppress

TIMEOUT_S = 150


def systemctl(*argv: str) -> str:
    """Run systemctl and return its output. Raises subprocess.SubprocessError if it fails or times out."""
    done = subprocess.run(["systemctl", *argv], check=True, timeout=TIMEOUT_S, stdout=subprocess.PIPE, text=True)
    return done.stdout.strip()


def notify_ready() -> None:
    _notify(b"READY=1", 0)


def notify_watchdog() -> None:
    """Tell systemd that this process is alive. It never waits, so a busy systemd delays no client."""
    with suppress(OSError):
        _notify(b"WATCHDOG=1", socket.MSG_DONTWAIT)


def _notify(message: bytes, flags: int) -> None:
    if path := os.environ.get("NOTIFY_SOCKET"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
            channel.sendto(message, flags, "\0" + path[1:] if path.startswith("@") else path)
