"""Pauses a server for a limited time. A watchdog process ends the pause if the command hangs or is killed."""

import json
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import Lock, Timer
from typing import Any

from govcloud.errors import GovcloudError, OutcomeUnknown, OutsideFailed
from govcloud.interrupts import SIGNALS
from govcloud.polling import poll
from govcloud.text import Text
from stacks.isolated_network.api import NOVA, OpenStackSiteApi, SiteApi
from stacks.recovery_points.storage import FIRST_POLL_S, await_state

RESUME_TIMEOUT_S = 120.0
WATCHDOG_ROUNDS = 30
IN_FLIGHT_S = 3.0
"""How long the watchdog gives a pause request that its dead parent may just have sent to take effect."""


def read_state(api: SiteApi, server: str) -> str:
    """Return a server's status, followed by Nova's task if one is under way, as in `PAUSED unpausing`."""
    row = (api.find(NOVA, f"/servers/{server}") or {}).get("server")
    return f"{row['status']} {row['OS-EXT-STS:task_state'] or ''}".strip() if row else "gone"


def resume_server(api: SiteApi, server: str) -> None:
    """End a server's pause, if it has one. Raises OutcomeUnknown if it may still be paused."""
    for _ in poll(RESUME_TIMEOUT_S, FIRST_POLL_S):
        with suppress(OutsideFailed):
            state = read_state(api, server)
            if not state.startswith("PAUSED") and state != "ACTIVE pausing":
                return
            if state == "PAUSED":
                api.send(NOVA, "POST", f"/servers/{server}/action", {"unpause": None})
    command = f"openstack server unpause {server}"
    raise OutcomeUnknown(
        Text("the server may still be paused", "该服务器可能仍处于暂停状态"),
        code="server-still-paused",
        where=api.site,
        fix=Text(
            f"govcloud keeps trying; to end the pause yourself, run: {command}",
            f"govcloud 会继续尝试；也可执行：{command}",
        ),
    )


class Watchdog:
    """One process for all of a command's pauses. It exits after the command, once no server is paused."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._process: subprocess.Popen[bytes] | None = None

    def tell(self, *message: Any) -> None:
        """Send a message, and wait until it is confirmed. Raises OSError if the watchdog does not run."""
        with self._lock:
            if self._process is None or self._process.poll() is not None:
                argv, pipe = (sys.executable, "-P", "-m", __name__), subprocess.PIPE
                self._process = subprocess.Popen(
                    argv, bufsize=0, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, start_new_session=True
                )
            assert self._process.stdin
            assert self._process.stdout
            self._process.stdin.write(json.dumps(message).encode() + b"\n")
            if not self._process.stdout.read(1):
                raise OSError("the process that ends pauses did not start")


_WATCHDOG = Watchdog()


@contextmanager
def pause_server(api: SiteApi, entry: str, server: str, seconds: float) -> Iterator[None]:
    """Pause a running server for the block, but for `seconds` at most. `entry` is the site's name in clouds.yaml."""
    _WATCHDOG.tell(server, api.site, entry, seconds)
    try:
        api.send(NOVA, "POST", f"/servers/{server}/action", {"pause": None})
        await_state(api, f"server {server}", lambda: read_state(api, server), ("PAUSED",), seconds)
        yield
    finally:
        resume_server(api, server)
        _WATCHDOG.tell(server)


def _resume_persistently(server: str, site: str, entry: str) -> None:
    for _ in range(WATCHDOG_ROUNDS):
        with suppress(GovcloudError):
            return resume_server(OpenStackSiteApi(site, entry, 0), server)
        time.sleep(IN_FLIGHT_S)
    return None


def watch_pauses() -> None:
    """Resume each announced server when its time is over, or at once when the parent's pipe closes."""
    for number in SIGNALS:  # systemd signals all processes of a unit that it stops
        signal.signal(number, signal.SIG_IGN)
    timers: dict[str, Timer] = {}
    with suppress(OSError):
        for line in sys.stdin:
            server, *order = json.loads(line)
            if earlier := timers.pop(server, None):
                earlier.cancel()
            if order:
                timers[server] = Timer(order.pop(), _resume_persistently, (server, *order))
                timers[server].start()
            print(flush=True)
    last = [Timer(IN_FLIGHT_S, _resume_persistently, timer.args) for timer in timers.values()]
    for earlier, timer in zip(timers.values(), last, strict=True):
        earlier.cancel()
        timer.start()
    for timer in last:  # once the main thread has ended, other threads cannot import all of the SDK
        timer.join()


if __name__ == "__main__":
    watch_pauses()
