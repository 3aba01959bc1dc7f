"""Routes connections to hosts: directly to the fixed IP, to a floating IP, or through an SSH port forward."""

import shlex
import socket
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from threading import Lock

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from inventories.jumps import JumpChain, connect_jump_chain, run_ssh
from inventories.process_dirs import EXIT_SCRIPT

LOCALHOST = "127.0.0.1"
CHECK_INTERVAL_S = 2.0
"""How long the result of checking a jump host connection is cached."""
FORWARD_ATTEMPTS = 3
"""Attempts to open a forward; another process may take the free port before ssh listens on it."""


@dataclass(frozen=True)
class HostRoute:
    """The route to a host: the address to connect to, and the jump hosts to pass through, if any."""

    address: str
    jump: JumpChain | None = None


@dataclass(frozen=True)
class Endpoint:
    """The address and port to connect to.

    If `forwarded`, this is a local SSH forward: it carries only TCP, and connecting succeeds even if the host is down.
    """

    host: str
    port: int
    forwarded: bool = False


class PortForwarder:
    """The local port forwards to hosts behind one chain of jump hosts, sharing one SSH master connection."""

    def __init__(self, jump: JumpChain, record: Path) -> None:
        """Prepare port forwarding through the jump hosts.

        `record` is a file in which the open forwards are listed, so that they can be canceled when this process exits.
        """
        self.jump = jump
        self._lock, self._checked_at = Lock(), 0.0
        self._error: OutsideFailed | None = None
        self._ports: dict[tuple[str, int], int] = {}
        self._target_locks: dict[tuple[str, int], Lock] = {}
        self._record = record
        # Cancel only the forwards: the master connection may be the operator's own and must stay open.
        cancel = shlex.join(("xargs", "-r", *jump.control_command("cancel")))
        with record.with_name(EXIT_SCRIPT).open("a", encoding="utf-8") as end:
            end.write(f"{cancel} < {shlex.quote(str(record))}\n")

    def local_port(self, address: str, port: int) -> int:
        """Return the local port that forwards to a host's port. Raises OutsideFailed if the jump host is unusable."""
        with self._lock:
            self._ensure_connected()
        with self._target_locks.setdefault((address, port), Lock()):
            if (address, port) not in self._ports:
                self._ports[address, port] = self._open_forward(f"{address}:{port}")
            return self._ports[address, port]

    def _ensure_connected(self) -> None:
        """Reconnect to the jump host if the SSH master connection was lost, and forget the forwards lost with it."""
        if time.monotonic() > self._checked_at + CHECK_INTERVAL_S:
            self._error = None
            if not self._checked_at or run_ssh(self.jump.control_command("check")) is not None:
                self._ports.clear()
                try:
                    connect_jump_chain(self.jump)
                except OutsideFailed as error:
                    self._error = error
            self._checked_at = time.monotonic()
        if self._error:
            raise self._error

    def _open_forward(self, target: str) -> int:
        error_output: str | None = ""
        for _ in range(FORWARD_ATTEMPTS):
            local = _find_free_port()
            error_output = run_ssh(self.jump.control_command("forward", "-L", f"{LOCALHOST}:{local}:{target}"))
            if error_output is None:
                with self._record.open("a", encoding="utf-8") as record:
                    record.write(f"-L {LOCALHOST}:{local}:{target}\n")
                return local
        raise OutsideFailed(
            Text(f"ssh could not forward a port: {error_output}", f"ssh 无法转发端口：{error_output}"),
            code="port-forward-failed",
            where=self.jump.hosts[-1],
        )


_routes: dict[str, tuple[str, PortForwarder | None]] = {}
"""The address to connect to and the forwarder, by fixed IP. Hosts that are not listed are reached directly."""
_forwarders: dict[tuple[JumpChain, Path], PortForwarder] = {}


def set_routes(routes: Mapping[str, HostRoute], folder: Path) -> None:
    """Set how this process reaches each host: directly, by floating IP or through jump hosts.

    `routes` is keyed by the host's fixed IP. `folder` is this process's temporary directory.
    """
    add_routes(routes, folder)
    for address in _routes.keys() - routes.keys():
        del _routes[address]


def add_routes(routes: Mapping[str, HostRoute], folder: Path) -> None:
    """Register the routes to more hosts (see `set_routes`), keeping the routes that are already registered."""
    for address, route in routes.items():
        # A process that sets its routes repeatedly must not open the same forwards again.
        if route.jump and (route.jump, folder) not in _forwarders:
            _forwarders[route.jump, folder] = PortForwarder(route.jump, folder / f"forwards-{len(_forwarders)}")
        _routes[address] = route.address, _forwarders[route.jump, folder] if route.jump else None


def resolve_endpoint(address: str, port: int) -> Endpoint:
    """Return the endpoint to connect to for a port of the host with this fixed IP.

    Raises OutsideFailed if the host's jump host is unusable.
    """
    if address not in _routes:
        return Endpoint(address, port)
    target, forwards = _routes[address]
    return (
        Endpoint(LOCALHOST, forwards.local_port(target, port), forwarded=True) if forwards else Endpoint(target, port)
    )


def forward_failure_reason(address: str, endpoint: Endpoint) -> str:
    """Return the jump host's reason for the last failed connection to this endpoint; empty if it gave none."""
    forwards = _routes.get(address, ("", None))[1]
    return forwards.jump.forward_failure_reason(endpoint.port) if forwards and endpoint.forwarded else ""


def is_forwarded(address: str) -> bool:
    """Return whether a host is reached through an SSH forward, where connecting does not prove that it is up."""
    return address in _routes and _routes[address][1] is not None


def _find_free_port() -> int:
    with socket.socket() as sock:
        sock.bind((LOCALHOST, 0))
        return int(sock.getsockname()[1])
