"""An instance notices that it has lost the path to its database or cache."""

import socket
from contextlib import suppress
from dataclasses import replace
from threading import Thread
from types import SimpleNamespace

import pytest

from playbooks.host.applications.checks import (
    DATABASE_GRACE_S,
    DATABASE_INTERVAL_S,
    PrimaryWatch,
    find_unreachable_primary,
)
from playbooks.host.applications.proxy import backend_name
from tests.playbooks.host.applications.hosts import build_settings


@pytest.fixture
def proxy(shared_pair):
    """A port that leads to a real server. Like HAProxy, it still accepts connections when it is cut off."""
    primary = shared_pair[0]

    def relay():
        with suppress(OSError):
            while True:
                with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as server:
                    if not state.is_cut:
                        server.connect(f"{primary.root}/.s.PGSQL.{primary.port}")
                        server.sendall(client.recv(8))
                        client.sendall(server.recv(1))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        state, thread = SimpleNamespace(port=listener.getsockname()[1], is_cut=False), Thread(target=relay)
        thread.start()
        yield state
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


def test_only_a_lasting_loss_of_the_database_is_reported(proxy):
    """Two short outages do not add up, and the first success ends the problem."""
    (need,), clock = build_settings().list_needs("database"), SimpleNamespace(now=0.0)
    settings = replace(build_settings(), needs=(replace(need, port=proxy.port),))
    watch = PrimaryWatch(lambda: find_unreachable_primary(settings, None), lambda: clock.now)

    def check_after(seconds, *, is_cut):
        clock.now, proxy.is_cut = clock.now + seconds, is_cut
        return watch.find_problem()

    for _ in range(2):
        assert check_after(0, is_cut=False) == ""
        assert check_after(DATABASE_INTERVAL_S, is_cut=True) == ""
        assert check_after(DATABASE_GRACE_S - 1, is_cut=True) == ""
    assert need.name in check_after(1, is_cut=True)
    assert check_after(0, is_cut=False) == ""


def test_a_cache_without_a_healthy_server_is_unreachable():
    """Other upstreams, such as an object store, have a server at every site and do not count."""
    settings, healthy = build_settings(), set()
    cache = replace(settings.upstreams[0], kind="cache", name="sessions")
    settings = replace(settings, needs=(), upstreams=(*settings.upstreams, cache))
    control = SimpleNamespace(list_reachable_backends=lambda: healthy)

    assert "sessions" in find_unreachable_primary(settings, control)
    healthy.add(backend_name(cache))
    assert find_unreachable_primary(settings, control) == ""
