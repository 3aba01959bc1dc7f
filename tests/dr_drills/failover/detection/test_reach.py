"""Tests the TCP probe, both imported and as a standalone script."""

from __future__ import annotations

import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from dr_drills.failover.detection import reach
from dr_drills.failover.detection.probes import read_probe_script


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


@pytest.mark.slow
def test_open_and_refused_ports_count_as_reachable() -> None:
    """A refusal proves that the host is up, and an unresponsive port is waited for only until the timeout."""
    with listening() as open_port, unresponsive_port() as unresponsive:
        with listening() as closed:
            pass
        began = time.monotonic()
        reachable = reach.probe_tcp_targets([open_port, closed, unresponsive], 0.3)

        assert set(reachable) == {open_port, closed}
        assert 0.25 < time.monotonic() - began < 1.0


@pytest.mark.slow
def test_probe_script_runs_with_plain_python() -> None:
    """The hosts do not have govcloud installed."""
    with listening() as open_port, unresponsive_port() as unresponsive:
        argv = [sys.executable, "-I", "-S", "-c", read_probe_script(), "0.3", open_port, unresponsive]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=20, check=True, env={})

    assert done.stdout.split() == [open_port]
