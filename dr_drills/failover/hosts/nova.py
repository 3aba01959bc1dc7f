"""Reads and changes the power state of servers through their site's Nova API."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from threading import Lock
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from govcloud.text import Text
from stacks.sites import Connection, call_catching_errors, connect, http_error, response_json

API_TIMEOUT_S = 5.0
"""Timeout for one API call; short, because the site may be down."""
SHUTDOWN_TIMEOUT_S = 40.0
"""How long to wait for Nova's graceful shutdown. A slower server is checked again in the next attempt."""
POLL_INTERVAL_S = 1.0


class NovaServerState(NamedTuple):
    """A server's Nova status, power state and task state."""

    status: str
    power: int
    task: str | None


SHUT_OFF_STATE = NovaServerState("SHUTOFF", 4, None)


@dataclass(frozen=True)
class NovaServerRef:
    """Identifies a server: its site's entry in clouds.yaml, and its ID in Nova."""

    entry: str
    id: str


class NovaPower:
    """Implements PowerControl with each site's Nova. If a site's API is down, the state of its servers is unknown."""

    def __init__(self, servers: Mapping[str, NovaServerRef]) -> None:
        self._servers = servers
        self._lock = Lock()
        self._connections: dict[str, Connection] = {}

    def off(self, host: str) -> bool:
        """Return whether a host's server is shut off. Raises OutsideFailed if Nova does not respond."""
        return bool(self._call_for_host(host, _is_off))

    def shut_off(self, host: str) -> bool:
        """Shut a host's server off and return whether it is off. Raises OutsideFailed if Nova does not respond."""
        return bool(self._call_for_host(host, _shut_off))

    def start(self, host: str) -> None:
        """Start a host's server if it is shut off. Raises OutsideFailed if Nova fails."""
        self._call_for_host(host, _start)

    def reboot(self, host: str) -> None:
        """Reset a host's server without a shutdown, which a failed volume would block. Raises OutsideFailed."""
        self._call_for_host(host, partial(_post_action, action="reboot", arguments={"type": "HARD"}))

    def read_status(self, host: str) -> str:
        """Return a server's Nova status, or DELETED if it does not exist. Raises OutsideFailed if Nova fails."""
        return str(self._call_for_host(host, _read_status))

    def _call_for_host(self, host: str, operation: Callable[[Any, str], object]) -> object:
        server = self._servers.get(host)
        if server is None:
            raise NoAnswer(
                Text(f"{host}: no Nova server is recorded for this host", f"{host}：没有该主机的 Nova 云服务器记录"),
                code="nova-server-unknown",
            )
        result = call_catching_errors(host, partial(self._call_nova, server, operation))
        if isinstance(result, GovcloudError):
            raise result
        return result

    def _call_nova(self, server: NovaServerRef, operation: Callable[[Any, str], object]) -> object:
        with self._lock:
            known = self._connections.get(server.entry)
        connection = known or connect(server.entry, API_TIMEOUT_S)
        with self._lock:
            self._connections[server.entry] = connection
        nova = str(connection.endpoint_for("compute")).rstrip("/")
        return operation(connection.session, f"{nova}/servers/{server.id}")


def _is_off(session: Any, server: str) -> bool:
    return _read_state(session, server) == SHUT_OFF_STATE


def _shut_off(session: Any, server: str) -> bool:
    requested = False
    for _ in poll(SHUTDOWN_TIMEOUT_S, POLL_INTERVAL_S):
        if (state := _read_state(session, server)) == SHUT_OFF_STATE:
            return True
        if not requested and state.task is None:
            _post_action(session, server, "os-stop")
            requested = True
    return False


def _start(session: Any, server: str) -> None:
    if _is_off(session, server):
        _post_action(session, server, "os-start")


def _read_status(session: Any, server: str) -> str:
    response = session.get(server, raise_exc=False)
    if response.status_code == 404:
        return "DELETED"
    server_details = response_json("Nova", response)["server"]
    # A server stays SHUTOFF while it is being started.
    return str(server_details["OS-EXT-STS:task_state"] or server_details["status"])


def _read_state(session: Any, server: str) -> NovaServerState:
    details = response_json("Nova", session.get(server, raise_exc=False))["server"]
    return NovaServerState(details["status"], details["OS-EXT-STS:power_state"], details["OS-EXT-STS:task_state"])


def _post_action(session: Any, server: str, action: str, arguments: Mapping[str, str] | None = None) -> None:
    response = session.post(f"{server}/action", json={action: arguments}, raise_exc=False)
    if response.status_code >= 400:
        raise http_error("Nova", response)
