"""The fault injector's SSH sessions to the hosts. They are separate from those that recovery plans use."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from shlex import quote
from threading import Lock
from typing import Any, Protocol

from inventories.ansible import SshTarget
from inventories.connections import is_forwarded, resolve_endpoint
from playbooks.controller.connections import RECONNECT_DELAY_S, SshConnection
from playbooks.controller.readiness import ssh_command

KEEPALIVE_OPTIONS = ("-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3")
"""SSH options that keep a session open until a fault's lease ends, since a cut-off host accepts no new login."""


class AgentSessions(Protocol):
    """Sends requests to the fault agent (host_agent.py), the script that injects and undoes faults on each host."""

    def call(self, host: str, operation: str, seconds: float, /, **arguments: Any) -> Any:
        """Return the agent's result. Raises NoAnswer if there is none in time, OutsideFailed if the agent refuses."""

    def locate(self, address: str, port: int) -> str | None:
        """Return the `address:port` at which this machine can probe a host's port; None behind a jump host."""

    def close(self) -> None: ...


class SshAgentSessions:
    """One SSH session per host, opened on first use and again after it has ended. Implements `AgentSessions`."""

    def __init__(self, targets: Mapping[str, tuple[str, SshTarget]]) -> None:
        self._targets, self._lock = targets, Lock()
        self._connections: dict[str, SshConnection] = {}

    def call(self, host: str, operation: str, seconds: float, /, **arguments: Any) -> Any:
        return json.loads(self._get_connection(host).run([operation], seconds, json.dumps(arguments)))

    def locate(self, address: str, port: int) -> str | None:
        if is_forwarded(address):  # The local end of a tunnel accepts every connection.
            return None
        endpoint = resolve_endpoint(address, port)
        return f"{endpoint.host}:{endpoint.port}"

    def close(self) -> None:
        with self._lock:
            for connection in self._connections.values():
                connection.close()
            self._connections.clear()

    def _get_connection(self, host: str) -> SshConnection:
        with self._lock:
            known = self._connections.get(host)
            if known is None or (known.ended_s is not None and time.monotonic() > known.ended_s + RECONNECT_DELAY_S):
                known = self._connections[host] = SshConnection(host, build_agent_command(*self._targets[host]))
            return known


def build_agent_command(address: str, target: SshTarget) -> Sequence[str]:
    """Return the ssh command that starts the fault agent as root. sudo clears $SSH_CONNECTION, so it is an argument."""
    python = " ".join(target.add_sudo("python3"))
    line = f'{python} -I -S -c {quote(read_agent_source())} serve "$SSH_CONNECTION"'
    first, *rest = ssh_command(address, target, line)
    return (first, *KEEPALIVE_OPTIONS, *rest)


@cache
def read_agent_source() -> str:
    """Return the source of the fault agent that is sent to hosts."""
    return (Path(__file__).parent / "host_agent.py").read_text(encoding="utf-8")
