"""Probes which TCP endpoints respond, from a host or from the controller."""

from __future__ import annotations

import errno
import selectors
import socket
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass

from playbooks.host.calls import Channel, ResidentCall

REFUSALS = frozenset({errno.ECONNREFUSED, errno.ECONNRESET})


@dataclass(frozen=True)
class ProbeEndpoints(ResidentCall[dict[str, float]]):
    """Asks how long each `IPv4 address:port` takes to accept a connection. Those over `seconds` are left out.

    With `counts_refusals`, a refused or reset connection counts too, because it shows that the host is up.
    """

    endpoints: Sequence[str]
    seconds: float
    counts_refusals: bool

    def run(self, _: Channel | None = None, /) -> dict[str, float]:
        found: dict[str, float] = {}

        def record(code: int, sock: socket.socket, endpoint: str, began: float) -> None:
            if not code or (self.counts_refusals and code in REFUSALS):
                found[endpoint] = time.monotonic() - began
            sock.close()

        with selectors.DefaultSelector() as selector, ExitStack() as sockets:
            for endpoint in self.endpoints:
                address, _colon, port = endpoint.rpartition(":")
                sock = sockets.enter_context(socket.socket())
                sock.setblocking(False)
                attempt = (sock, endpoint, time.monotonic())
                if (code := sock.connect_ex((address, int(port)))) == errno.EINPROGRESS:
                    selector.register(sock, selectors.EVENT_WRITE, attempt)
                else:
                    record(code, *attempt)
            until = time.monotonic() + self.seconds
            while selector.get_map() and (ready := selector.select(until - time.monotonic())):
                for key, _events in ready:
                    selector.unregister(sock := key.data[0])
                    record(sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), *key.data)
        return found
