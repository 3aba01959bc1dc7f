"""Reads host keys from the consoles of servers, as they show them when they first boot."""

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
"""A site that did not answer so many times is given up."""
QUIET_SECONDS = 300.0
"""A server whose console shows nothing new for so long does not boot; at a slow site, as long as the first one took."""
MOST_SECONDS = 3600.0
ABOUT_SERVER = frozenset({404, 409})
"""What Nova answers where one server has no console, or none yet; the site is well."""


@dataclass(frozen=True)
class Shown:
    """A server whose console is to be read; one whose keys are `known` already is looked at once."""

    host: str
    address: str
    server: str
    known: bool = False


ReadConsole = Callable[[str], str]
"""Returns a server's console text by its id; raises what openstacksdk raises."""
Connect = Callable[[str], ReadConsole]
"""Opens a site by its entry in clouds.yaml."""


@dataclass(frozen=True)
class Collected:
    keys: tuple[HostKeys, ...]
    failures: Mapping[str, GovcloudError]
    """by host"""
    stops: Mapping[str, Stop]
    """By host: what its console says of a server that cannot be entered though it has shown its keys."""


def collect(
    wanted: Mapping[str, Sequence[Shown]], limits: Mapping[str, float], stop: Event, connect: Connect | None = None
) -> Collected:
    """Return the keys that servers show; `wanted` is by site's entry in clouds.yaml.

    `limits` are the seconds a boot may take at a site; without one, a server has time while its console goes on.
    Sites are asked at once, so that a dead one holds nobody up.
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
    """What is known of one console: its last text, since when, and why it cannot be read."""

    server: Shown
    since: float
    text: str = ""
    trouble: GovcloudError | None = None

    def look(self, read: ReadConsole) -> tuple[str, ...]:
        """Return the keys it shows now. Raises what openstacksdk raises, but for what is about this server alone."""
        from openstack.exceptions import HttpException  # noqa: PLC0415 - openstacksdk, only where a site is asked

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
    """Reads the consoles of one site until all have shown their keys or have had their time."""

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
        """Look at every console once, up to the first where nobody answers: the next round begins behind that one."""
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
        """Give up the servers that have had their time."""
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
    """Return why a server's keys are not known; what is wrong with its site is told of each of its hosts."""
    if reason is None:
        return _silent(console)
    return type(reason)(reason.what, where=console.server.host, fix=reason.fix)


def _refused(server: Shown, error: Exception) -> GovcloudError:
    reason = str(error).partition("\n")[0]
    return OutsideFailed(
        Text(f"its console cannot be read: {reason}", f"无法读取其控制台：{reason}"),
        fix=Text(
            f"is it on? openstack server show {server.server}; then run the same command again",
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
            f"server {server} has not shown its host keys on its console: {stop.what.en}",
            f"服务器 {server} 未在控制台输出主机密钥：{stop.what.zh}",
        ),
        where=console.server.host,
        fix=Text(
            f"{stop.fix.en}; openstack console log show {server} has its words",
            f"{stop.fix.zh}；详见 openstack console log show {server}",
        ),
    )
