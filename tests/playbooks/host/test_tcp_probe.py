import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from playbooks.host.tcp_probe import ProbeEndpoints


@contextmanager
def listening(backlog: int = 5) -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0), backlog=backlog) as server:
        yield f"127.0.0.1:{server.getsockname()[1]}"


@contextmanager
def unresponsive_port() -> Iterator[str]:
    """Yield a port whose accept queue is full, so that connection attempts time out."""
    with listening(0) as target:
        address, _, port = target.rpartition(":")
        queued = [socket.socket() for _ in range(4)]
        for connection in queued:
            connection.setblocking(False)
            connection.connect_ex((address, int(port)))
        yield target
        for connection in queued:
            connection.close()


@pytest.mark.parametrize("counts_refusals", [True, False])
def test_refused_port_counts_only_on_request_and_a_silent_one_never(*, counts_refusals: bool) -> None:
    with listening() as open_port, unresponsive_port() as unresponsive:
        with listening() as closed:
            pass
        began = time.monotonic()
        reached = ProbeEndpoints([open_port, closed, unresponsive], 0.3, counts_refusals).run()

        assert set(reached) == ({open_port, closed} if counts_refusals else {open_port})
        assert 0.25 < time.monotonic() - began < 1.0
