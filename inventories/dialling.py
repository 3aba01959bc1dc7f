"""Routes connections to hosts: directly to the fixed IP, to a floating IP, or through an SSH port forward."""

from __future__ import annotations

import shlex
import socket
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from threading import Lock

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from inventories.jumps import Jump, open_jump, run
from inventories.owned import END

HERE = "127.0.0.1"
LOOK_SECONDS = 2.0
"""How long the result of checking a jump host connection is cached."""
TRIES = 3
"""Attempts to open a forward; another process may take the free port before ssh listens on it."""


@dataclass(frozen=True)
class Way:
    """The route to a host: the address to connect to, and the jump hosts to pass through, if any."""

    address: str
    jump: Jump | None = None


@dataclass(frozen=True)
class End:
    """The address and port to connect to.

    If `forwarded`, this is a local SSH forward: it carries only TCP, and connecting succeeds even if the host is down.
    """

    host: str
    port: int
    forwarded: bool = False


class Forwards:
    """The local port forwards to hosts behind one chain of jump hosts, sharing one SSH master connection."""

    def __init__(self, jump: Jump, made: Path) -> None:
        """`record` is a file in this process's directory that lists the forwards, to cancel them when it exits."""
        self.jump = jump
        self._lock, self._looked = Lock(), 0.0
        self._refusal: OutsideFailed | None = None
        self._ports: dict[tuple[str, int], int] = {}
        self._turns: dict[tuple[str, int], Lock] = {}
        self._made = made
        # Cancel only the forwards: the master connection may be the operator's own and must stay open.
        cancel = shlex.join(("xargs", "-r", *jump.ssh("-O", "cancel")))
        with made.with_name(END).open("a", encoding="utf-8") as end:
            end.write(f"{cancel} < {shlex.quote(str(made))}\n")

    def port(self, address: str, port: int) -> int:
        """Return the local port that forwards to a host's port. Raises OutsideFailed if the jump host is unusable."""
        with self._lock:
            self._keep()
        with self._turns.setdefault((address, port), Lock()):
            if (address, port) not in self._ports:
                self._ports[address, port] = self._forward(f"{address}:{port}")
            return self._ports[address, port]

    def _keep(self) -> None:
        """Ensure that the master connection is open; if it was lost, its forwards are gone too."""
        if time.monotonic() > self._looked + LOOK_SECONDS:
            self._refusal = None
            if not self._looked or run(self.jump.ssh("-O", "check")) is not None:
                self._ports.clear()
                try:
                    open_jump(self.jump)
                except OutsideFailed as error:
                    self._refusal = error
            self._looked = time.monotonic()
        if self._refusal:
            raise self._refusal

    def _forward(self, target: str) -> int:
        said: str | None = ""
        for _ in range(TRIES):
            here = _free_port()
            said = run(self.jump.ssh("-O", "forward", "-L", f"{HERE}:{here}:{target}"))
            if said is None:
                with self._made.open("a", encoding="utf-8") as made:
                    made.write(f"-L {HERE}:{here}:{target}\n")
                return here
        raise OutsideFailed(
            Text(f"ssh could not forward a port: {said}", f"ssh 无法转发端口：{said}"),
            code="port-forward-failed",
            where=self.jump.hosts[-1],
        )


_ways: dict[str, tuple[str, Forwards | None]] = {}
"""The address to connect to and the forwarder, by fixed IP. Hosts that are not listed are reached directly."""


def follow(ways: Mapping[str, Way], folder: Path) -> None:
    """Use these routes (by fixed IP) for all connections of this process; `folder` is the process's own directory."""
    jumps = dict.fromkeys(way.jump for way in ways.values() if way.jump)
    chains = {jump: Forwards(jump, folder / f"forwards-{n}") for n, jump in enumerate(jumps)}
    _ways.clear()
    _ways.update(
        {
            address: (way.address, chains[way.jump] if way.jump else None)
            for address, way in ways.items()
            if way.jump or way.address != address
        }
    )


def end_of(address: str, port: int) -> End:
    """Return the endpoint to connect to for a port of the host with this fixed IP.

    Raises OutsideFailed if the host's jump host is unusable.
    """
    if address not in _ways:
        return End(address, port)
    entered, forwards = _ways[address]
    return End(HERE, forwards.port(entered, port), forwarded=True) if forwards else End(entered, port)


def refusal(address: str, end: End) -> str:
    """Return the jump host's reason for the last failed connection to this endpoint; empty if it gave none."""
    forwards = _ways.get(address, ("", None))[1]
    return forwards.jump.refusal(end.port) if forwards and end.forwarded else ""


def is_forwarded(address: str) -> bool:
    """Return whether a host is reached through an SSH forward, where connecting does not prove that it is up."""
    return address in _ways and _ways[address][1] is not None


def _free_port() -> int:
    with socket.socket() as end:
        end.bind((HERE, 0))
        return int(end.getsockname()[1])
