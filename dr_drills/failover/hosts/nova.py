"""Reads and changes the power state of servers through their site's Nova API."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from threading import Lock
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from stacks.rollout.sites import Connection, answered, connect, refusal, understood

CALL_S = 5.0
"""Timeout for one API call; short, because the site may be down."""
SHUT_S = 40.0
"""How long to wait for Nova's graceful shutdown. A slower server is checked again in the next attempt."""
PAUSE_S = 1.0


class State(NamedTuple):
    """A server's Nova status, power state and task state."""

    status: str
    power: int
    task: str | None


OFF = State("SHUTOFF", 4, None)


@dataclass(frozen=True)
class Server:
    """Identifies a server: its site's entry in clouds.yaml, and its ID in Nova."""

    entry: str
    id: str


class NovaPower:
    """Implements PowerControl with each site's Nova. If a site's API is down, the state of its servers is unknown."""

    def __init__(self, servers: Mapping[str, Server]) -> None:
        self._servers = servers
        self._lock = Lock()
        self._connections: dict[str, Connection] = {}

    def off(self, host: str) -> bool:
        """Return whether a host's server is shut off. Raises OutsideFailed if Nova does not respond."""
        return bool(self._told(host, _is_off))

    def shut_off(self, host: str) -> bool:
        """Shut a host's server off and return whether it is off. Raises OutsideFailed if Nova does not respond."""
        return bool(self._told(host, _shut_off))

    def start(self, host: str) -> None:
        """Start a host's server if it is shut off. Raises OutsideFailed if Nova fails."""
        self._told(host, _start)

    def read_status(self, host: str) -> str:
        """Return a server's Nova status, or DELETED if it does not exist. Raises OutsideFailed if Nova fails."""
        return str(self._told(host, _read_status))

    def _told(self, host: str, question: Callable[[Any, str], object]) -> object:
        server = self._servers.get(host)
        if server is None:
            raise NoAnswer(
                Text(f"{host}: no Nova server is recorded for this host", f"{host}：没有该主机的 Nova 云服务器记录"),
                code="nova-server-unknown",
            )
        told = understood(host, partial(self._asked, server, question))
        if isinstance(told, GovcloudError):
            raise told
        return told

    def _asked(self, server: Server, question: Callable[[Any, str], object]) -> object:
        with self._lock:
            known = self._connections.get(server.entry)
        connection = known or connect(server.entry, CALL_S)
        with self._lock:
            self._connections[server.entry] = connection
        nova = str(connection.endpoint_for("compute")).rstrip("/")
        return question(connection.session, f"{nova}/servers/{server.id}")


def _is_off(session: Any, server: str) -> bool:
    return _state(session, server) == OFF


def _shut_off(session: Any, server: str) -> bool:
    until, asked = time.monotonic() + SHUT_S, False
    while (state := _state(session, server)) != OFF:
        if not asked and state.task is None:
            _order(session, server, "os-stop")
            asked = True
        if time.monotonic() > until:
            return False
        time.sleep(PAUSE_S)
    return True


def _start(session: Any, server: str) -> None:
    if _is_off(session, server):
        _order(session, server, "os-start")


def _read_status(session: Any, server: str) -> str:
    response = session.get(server, raise_exc=False)
    if response.status_code == 404:
        return "DELETED"
    found = answered("Nova", response)["server"]
    # A server stays SHUTOFF while it is being started.
    return str(found["OS-EXT-STS:task_state"] or found["status"])


def _state(session: Any, server: str) -> State:
    said = answered("Nova", session.get(server, raise_exc=False))["server"]
    return State(said["status"], said["OS-EXT-STS:power_state"], said["OS-EXT-STS:task_state"])


def _order(session: Any, server: str, word: str) -> None:
    response = session.post(f"{server}/action", json={word: None}, raise_exc=False)
    if response.status_code >= 400:
        raise refusal("Nova", response)
