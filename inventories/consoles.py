"""Collects SSH host keys from the Nova console logs, where servers print them on first boot."""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from threading import Event
from typing import Any

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.boot import BootProblem, diagnose_boot
from inventories.hostkeys import HostKeys, parse_host_keys

REQUEST_TIMEOUT_S = 20.0
POLL_INTERVAL_S = 3.0
MAX_FAILED_REQUESTS = 3
"""The number of consecutive failed Nova requests after which polling of a site's console logs stops."""
CONSOLE_IDLE_TIMEOUT_S = 300.0
"""Seconds without new console output after which waiting for a server's host keys is abandoned.

If another server at the same site took longer than this to boot, that longer time applies.
"""
MAX_BOOT_S = 3600.0
CONSOLE_NOT_READY_STATUSES = frozenset({404, 409})
"""Nova statuses meaning that one server's console is missing or not ready, rather than that the site failed."""


@dataclass(frozen=True)
class ConsoleTarget:
    """A server whose SSH host keys are to be read from its Nova console log.

    If the keys are already `known`, the log is read once instead of being polled.
    """

    host: str
    address: str
    server: str
    known: bool = False


ReadConsole = Callable[[str], str]
"""Returns a server's console log by server id; raises openstacksdk's exceptions."""
ConnectToSite = Callable[[str], ReadConsole]
"""Connects to a site by the name of its clouds.yaml entry and returns a console reader."""


@dataclass(frozen=True)
class CollectedHostKeys:
    """The host keys that were read from consoles, and the problems that were found."""

    keys: tuple[HostKeys, ...]
    failures: Mapping[str, GovcloudError]
    """Why a host's keys could not be read, by host name."""
    boot_problems: Mapping[str, BootProblem]
    """The boot problems of servers that printed their keys but cannot accept a login, by host name."""


def collect_host_keys(
    targets_by_site: Mapping[str, Sequence[ConsoleTarget]],
    limits: Mapping[str, float],
    stop: Event,
    connect: ConnectToSite | None = None,
    idle_timeout_s: float | None = None,
) -> CollectedHostKeys:
    """Read the host keys of servers from their consoles; `targets_by_site` is keyed by clouds.yaml entry name.

    `limits` has each site's boot timeout in seconds; without one, a server is awaited while its console log grows.
    `idle_timeout_s` replaces `CONSOLE_IDLE_TIMEOUT_S`.
    Sites are polled in parallel, so that an unreachable site does not delay the others.
    """
    if not targets_by_site:
        return CollectedHostKeys((), {}, {})
    with ThreadPoolExecutor(len(targets_by_site), "console") as pool:
        futures = [
            pool.submit(
                _SitePoller(entry, servers, limits.get(entry), idle_timeout_s).collect,
                stop,
                connect or _connect_to_nova,
            )
            for entry, servers in targets_by_site.items()
        ]
        answers = [answer.result() for answer in futures]
    keys = tuple(key for answer in answers for key in answer.keys)
    failures = {host: error for answer in answers for host, error in answer.failures.items()}
    return CollectedHostKeys(
        keys, failures, {host: stop for answer in answers for host, stop in answer.boot_problems.items()}
    )


@dataclass
class _ConsoleState:
    """The polling state of one console: its latest text, when that last changed, and the last read error."""

    server: ConsoleTarget
    since: float
    text: str = ""
    error: GovcloudError | None = None

    def read_keys(self, read: ReadConsole) -> tuple[str, ...]:
        """Read the console and return the host keys in it. Raises openstacksdk errors that concern the whole site."""
        from openstack.exceptions import HttpException  # noqa: PLC0415 - load openstacksdk only when it is needed

        try:
            text = read(self.server.server)
        except HttpException as error:
            if error.status_code not in CONSOLE_NOT_READY_STATUSES:
                raise
            self.error = _console_unreadable_error(self.server, error)
            return ()
        if text != self.text:
            self.text, self.since = text, time.monotonic()
        self.error = None
        return parse_host_keys(text)


class _SitePoller:
    """Polls the consoles of one site until every server has printed its host keys or timed out."""

    def __init__(self, entry: str, servers: Iterable[ConsoleTarget], limit: float | None, idle_s: float | None) -> None:
        self._entry, self._limit, self._started = entry, limit, time.monotonic()
        self._waiting = [_ConsoleState(server, self._started) for server in servers]
        self._idle_timeout, self._failed_requests = idle_s or CONSOLE_IDLE_TIMEOUT_S, 0
        self._error: GovcloudError | None = None
        self._found: list[HostKeys] = []
        self._failures: dict[str, GovcloudError] = {}
        self._boot_problems: dict[str, BootProblem] = {}

    def collect(self, stop: Event, connect: ConnectToSite) -> CollectedHostKeys:
        from stacks.sites import call_catching_errors  # noqa: PLC0415 - as above

        read = call_catching_errors(self._entry, lambda: connect(self._entry))
        if isinstance(read, GovcloudError):
            self._error, self._failed_requests = read, MAX_FAILED_REQUESTS
        else:
            while self._failed_requests < MAX_FAILED_REQUESTS and self._waiting:
                self._error = call_catching_errors(self._entry, partial(self._poll_once, read))
                self._expire_timed_out()
                if self._waiting and stop.wait(POLL_INTERVAL_S):
                    break
        for console in self._waiting:
            self._fail(console)
        return CollectedHostKeys(tuple(self._found), self._failures, self._boot_problems)

    def _poll_once(self, read: ReadConsole) -> None:
        """Read the console log of each server that is still awaited, and collect any SSH host keys in it.

        A site-wide error ends the round. The next round starts with the server after the one that failed.
        """
        for console in tuple(self._waiting):
            self._waiting.remove(console)
            self._waiting.append(console)
            self._failed_requests += 1
            keys, server = console.read_keys(read), console.server
            self._failed_requests = 0
            if keys:
                self._idle_timeout = max(self._idle_timeout, time.monotonic() - self._started)
                self._found.append(HostKeys(server.host, server.address, server.server, keys))
                if (stop := diagnose_boot(console.text)).blocks_login:
                    self._boot_problems[server.host] = stop
            if keys or server.known:
                self._waiting.remove(console)

    def _expire_timed_out(self) -> None:
        """Record a failure for each server that has timed out."""
        now = time.monotonic()
        timeout = MAX_BOOT_S if self._limit is None else self._limit
        for console in tuple(self._waiting):
            if now >= self._started + timeout or (self._limit is None and now >= console.since + self._idle_timeout):
                self._waiting.remove(console)
                self._fail(console)

    def _fail(self, console: _ConsoleState) -> None:
        if not console.server.known:
            self._failures[console.server.host] = _explain_missing_keys(console.error or self._error, console)


def _explain_missing_keys(reason: GovcloudError | None, console: _ConsoleState) -> GovcloudError:
    """Return the error that explains a server's missing host keys; a site-wide error is repeated for each host."""
    if reason is None:
        return _keys_not_printed_error(console)
    return type(reason)(reason.what, code=reason.code, where=console.server.host, fix=reason.fix)


def _console_unreadable_error(server: ConsoleTarget, error: Exception) -> GovcloudError:
    reason = str(error).partition("\n")[0]
    return OutsideFailed(
        Text(f"the server's console log cannot be read: {reason}", f"无法读取服务器控制台：{reason}"),
        code="console-unreadable",
        fix=Text(
            f"check with openstack server show {server.server} that the server is running, then run the command again",
            f"请用 openstack server show {server.server} 确认其已开机，然后重新执行",
        ),
    )


def _connect_to_nova(entry: str) -> ReadConsole:
    from stacks.sites import connect  # noqa: PLC0415 - as above

    compute = connect(entry, REQUEST_TIMEOUT_S).compute

    def read(server: str) -> str:
        answer: Any = compute.get_server_console_output(server)
        return str(answer.get("output") or "") if isinstance(answer, dict) else str(answer or "")

    return read


def _keys_not_printed_error(console: _ConsoleState) -> GovcloudError:
    server = console.server.server
    problem = diagnose_boot(console.text)
    return OutsideFailed(
        Text(
            f"server {server} did not print its SSH host keys on the console: {problem.what.en}",
            f"服务器 {server} 未在控制台输出主机密钥：{problem.what.zh}",
        ),
        code="host-keys-not-printed",
        where=console.server.host,
        fix=Text(
            f"{problem.fix.en}; for details, see openstack console log show {server}",
            f"{problem.fix.zh}；详见 openstack console log show {server}",
        ),
    )
