"""Where each connection to a host goes: straight to its address, to its floating one, or through a jump host."""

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
"""How long a connection to a jump host counts as alive, or as refused, before it is looked at again."""
TRIES = 3
"""A port that was free may be taken before ssh listens at it."""


@dataclass(frozen=True)
class Way:
    """How a host is reached: at which address, and through which jump hosts."""

    address: str
    jump: Jump | None = None


@dataclass(frozen=True)
class End:
    """Where to connect to; `forwarded` when ssh carries it on: TCP alone, and whoever answers here is only ssh."""

    host: str
    port: int
    forwarded: bool = False


class Forwards:
    """The ports of hosts behind one chain of jump hosts, brought here over one connection that ssh keeps."""

    def __init__(self, jump: Jump, made: Path) -> None:
        """`made` lists the forwards, in this process's own folder: they are taken away when it ends."""
        self.jump = jump
        self._lock, self._looked = Lock(), 0.0
        self._refusal: OutsideFailed | None = None
        self._ports: dict[tuple[str, int], int] = {}
        self._turns: dict[tuple[str, int], Lock] = {}
        self._made = made
        # The connection may be one that the operator keeps himself.
        cancel = shlex.join(("xargs", "-r", *jump.ssh("-O", "cancel")))
        with made.with_name(END).open("a", encoding="utf-8") as end:
            end.write(f"{cancel} < {shlex.quote(str(made))}\n")

    def port(self, address: str, port: int) -> int:
        """Return the port of this machine that leads to a host's. Raises OutsideFailed when there is no way through."""
        with self._lock:
            self._keep()
        with self._turns.setdefault((address, port), Lock()):
            if (address, port) not in self._ports:
                self._ports[address, port] = self._forward(f"{address}:{port}")
            return self._ports[address, port]

    def _keep(self) -> None:
        """See to it that the connection stands; one that was lost took its forwards along."""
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
            Text(f"ssh forwards no port: {said}", f"ssh 无法转发端口：{said}"), where=self.jump.hosts[-1]
        )


_ways: dict[str, tuple[str, Forwards | None]] = {}
"""By planned address: the address to connect to, and who forwards; a host that is not in it is reached as it is."""


def follow(ways: Mapping[str, Way], folder: Path) -> None:
    """Let every connection of this process take these ways, by planned address; `folder` is this process's own."""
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
    """Return where to connect to for a port of the host at a planned address.

    Raises OutsideFailed when its jump host lets nobody through.
    """
    if address not in _ways:
        return End(address, port)
    entered, forwards = _ways[address]
    return End(HERE, forwards.port(entered, port), forwarded=True) if forwards else End(entered, port)


def refusal(address: str, end: End) -> str:
    """Return what a jump host said of the last connection to this end that came to nothing; empty for nothing."""
    forwards = _ways.get(address, ("", None))[1]
    return forwards.jump.refusal(end.port) if forwards and end.forwarded else ""


def is_forwarded(address: str) -> bool:
    """Return whether ssh carries connections to a host: then one that stands here does not mean that it answers."""
    return address in _ways and _ways[address][1] is not None


def _free_port() -> int:
    with socket.socket() as end:
        end.bind((HERE, 0))
        return int(end.getsockname()[1])
