"""The ports that tests choose do not collide, within one pytest worker or between workers."""

import socket
from itertools import cycle

import pytest

from tests import ports
from tests.ports import free_port


def test_workers_never_get_the_same_port(monkeypatch: pytest.MonkeyPatch) -> None:
    """No port is returned twice, although none has been bound yet."""
    chosen = []
    monkeypatch.setenv("PYTEST_XDIST_WORKER_COUNT", "3")
    create_cycle = ports._cycle_worker_ports.__wrapped__
    # Binding a port of another worker, even briefly, could stop that worker's server from starting.
    monkeypatch.setattr(ports, "_is_free", lambda *_: True)
    for worker in ("gw0", "gw1", "gw2"):
        monkeypatch.setenv("PYTEST_XDIST_WORKER", worker)
        own = create_cycle()
        monkeypatch.setattr(ports, "_cycle_worker_ports", lambda own=own: own)
        chosen += [free_port() for _ in range(1000)]

    assert len(set(chosen)) == len(chosen)
    assert max(chosen) < int(ports.RANGE.read_text().split()[0])


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_port_taken_at_one_address_is_skipped(monkeypatch: pytest.MonkeyPatch, kind: socket.SocketKind) -> None:
    """The same port is still returned for an address at which it is free."""
    addresses = ("127.0.0.1", "127.0.0.2")
    taken, free = free_port(*addresses), free_port(*addresses)
    monkeypatch.setattr(ports, "_cycle_worker_ports", lambda: cycle((taken, free)))
    with socket.socket(type=kind) as server:
        server.bind((addresses[1], taken))

        assert (free_port(addresses[0]), free_port(*addresses)) == (taken, free)
