"""Collects SSH host keys from the Nova console logs, where servers print them on first boot."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from threading import Event
from typing import Any

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.boot import Stop, stopped
from inventories.hostkeys import HostKeys, parse_console

CALL_SECONDS = 20.0
PAUSE_SECONDS = 3.0
DEAD_ROUNDS = 3
"""Give up on a site after this many consecutive failed requests."""
QUIET_SECONDS = 300.0
"""Give up on a server whose console is idle this long; extended to the longest boot time seen at its site."""
MOST_SECONDS = 3600.0
ABOUT_SERVER = frozenset({404, 409})
"""Nova statuses meaning that one server's console is missing or not ready, rather than that the site failed."""


@dataclass(frozen=True)
class Shown:
    """A server whose console log is to be read. If its keys are already `known`, the log is read only once."""

    host: str
    address: str
    server: str
    known: bool = False


ReadConsole = Callable[[str], str]
"""Returns a server's console log by server id; raises openstacksdk's exceptions."""
Connect = Callable[[str], ReadConsole]
"""Connects to a site by the name of its clouds.yaml entry and returns a console reader."""


@dataclass(frozen=True)
class Collected:
    """The host keys that were read from consoles, and the problems that were found."""

    keys: tuple[HostKeys, ...]
    failures: Mapping[str, GovcloudError]
    """Why a host's keys could not be read, by host name."""
    stops: Mapping[str, Stop]
    """The boot problems of servers that printed their keys but cannot accept a login, by host name."""


def collect(
    wanted: Mapping[str, Sequence[Shown]], limits: Mapping[str, float], stop: Event, connect: Connect | None = None
) -> Collected:
    """Read the host keys of servers from their consoles; `wanted` is keyed by each site's clouds.yaml entry.

    `limits` has each site's boot timeout in seconds; without one, a server is awaited while its console log grows.
    Sites are polled in parallel, so that an unreachable site does not delay the others.
    """
    if not wanted:
        return Collected((), {}, {})
    with ThreadPoolExecutor(len(wanted), "console") as pool:
        asked = [
            pool.submit(_Site(entry, shown, limits.get(entry)).collect, stop, connect or _nova)
            for entry, shown in wanted.items()
        ]
        answers = [answer.result() for answer in asked]
    keys = tuple(key for answer in answers for key in answer.keys)
    failures = {host: error for answer in answers for host, error in answer.failures.items()}
    return Collected(keys, failures, {host: stop for answer in answers for host, stop in answer.stops.items()})


@dataclass
class _Console:
    """The polling state of one console: its latest text, when that last changed, and the last read error."""

    server: Shown
    since: float
    text: str = ""
    trouble: GovcloudError | None = None

    def look(self, read: ReadConsole) -> tuple[str, ...]:
        """Read the console and return the host keys in it. Raises openstacksdk errors that concern the whole site."""
        from openstack.exceptions import HttpException  # noqa: PLC0415 - load openstacksdk only when it is needed

        try:
            text = read(self.server.server)
        except HttpException as error:
            if error.status_code not in ABOUT_SERVER:
                raise
            self.trouble = _refused(self.server, error)
            return ()
        if text != self.text:
            self.text, self.since = text, time.monotonic()
        self.trouble = None
        return parse_console(text)


class _Site:
    """Polls the consoles of one site until every server has printed its host keys or timed out."""

    def __init__(self, entry: str, shown: Iterable[Shown], limit: float | None) -> None:
        self._entry, self._limit, self._began = entry, limit, time.monotonic()
        self._waiting = [_Console(server, self._began) for server in shown]
        self._quiet, self._silences = QUIET_SECONDS, 0
        self._trouble: GovcloudError | None = None
        self._found: list[HostKeys] = []
        self._failures: dict[str, GovcloudError] = {}
        self._stops: dict[str, Stop] = {}

    def collect(self, stop: Event, connect: Connect) -> Collected:
        from stacks.rollout.sites import understood  # noqa: PLC0415 - as above

        read = understood(self._entry, lambda: connect(self._entry))
        if isinstance(read, GovcloudError):
            self._trouble, self._silences = read, DEAD_ROUNDS
        else:
            while self._silences < DEAD_ROUNDS and self._waiting:
                self._trouble = understood(self._entry, partial(self._look, read))
                self._give_up()
                if self._waiting and stop.wait(PAUSE_SECONDS):
                    break
        for console in self._waiting:
            self._fail(console)
        return Collected(tuple(self._found), self._failures, self._stops)

    def _look(self, read: ReadConsole) -> None:
        """Read every console once. An error ends the round, and the next round starts with the following console."""
        for console in tuple(self._waiting):
            self._waiting.remove(console)
            self._waiting.append(console)
            self._silences += 1
            keys, server = console.look(read), console.server
            self._silences = 0
            if keys:
                self._quiet = max(self._quiet, time.monotonic() - self._began)
                self._found.append(HostKeys(server.host, server.address, server.server, keys))
                if (stop := stopped(console.text)).cut_off:
                    self._stops[server.host] = stop
            if keys or server.known:
                self._waiting.remove(console)

    def _give_up(self) -> None:
        """Record a failure for each server that has timed out."""
        now = time.monotonic()
        whole = MOST_SECONDS if self._limit is None else self._limit
        for console in tuple(self._waiting):
            if now >= self._began + whole or (self._limit is None and now >= console.since + self._quiet):
                self._waiting.remove(console)
                self._fail(console)

    def _fail(self, console: _Console) -> None:
        if not console.server.known:
            self._failures[console.server.host] = _blamed(console.trouble or self._trouble, console)


def _blamed(reason: GovcloudError | None, console: _Console) -> GovcloudError:
    """Return the error that explains a server's missing host keys; a site-wide error is repeated for each host."""
    if reason is None:
        return _silent(console)
    return type(reason)(reason.what, code=reason.code, where=console.server.host, fix=reason.fix)


def _refused(server: Shown, error: Exception) -> GovcloudError:
    reason = str(error).partition("\n")[0]
    return OutsideFailed(
        Text(f"the server's console log cannot be read: {reason}", f"无法读取服务器控制台：{reason}"),
        code="console-unreadable",
        fix=Text(
            f"check with openstack server show {server.server} that it is running, then run the command again",
            f"请用 openstack server show {server.server} 确认其已开机，然后重新执行",
        ),
    )


def _nova(entry: str) -> ReadConsole:
    from stacks.rollout.sites import connect  # noqa: PLC0415 - as above

    compute = connect(entry, CALL_SECONDS).compute

    def read(server: str) -> str:
        answer: Any = compute.get_server_console_output(server)
        return str(answer.get("output") or "") if isinstance(answer, dict) else str(answer or "")

    return read


def _silent(console: _Console) -> GovcloudError:
    server = console.server.server
    stop = stopped(console.text)
    return OutsideFailed(
        Text(
            f"server {server} did not print its SSH host keys on the console: {stop.what.en}",
            f"服务器 {server} 未在控制台输出主机密钥：{stop.what.zh}",
        ),
        code="host-keys-not-printed",
        where=console.server.host,
        fix=Text(
            f"{stop.fix.en}; for details, see openstack console log show {server}",
            f"{stop.fix.zh}；详见 openstack console log show {server}",
        ),
    )
