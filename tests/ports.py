"""Ports for servers that a test restarts, never starts, or starts at several addresses."""

import os
import random
import socket
from collections.abc import Iterator
from functools import cache
from itertools import cycle, islice
from pathlib import Path

FIRST = 10240
RANGE = Path("/proc/sys/net/ipv4/ip_local_port_range")
ATTEMPTS = 100


def free_port(*addresses: str) -> int:
    """Return a port that is free at these addresses (default: 127.0.0.1) and that the kernel assigns to nobody.

    The kernel assigns ports from RANGE, to connections and to servers that bind port 0. Such a port is known to be
    free at one address only. It can also be taken while its server is stopped, even by a client that connects to
    itself.
    """
    for port in islice(_cycle_worker_ports(), ATTEMPTS):
        if all(_is_free(address, port) for address in addresses or ("127.0.0.1",)):
            return port
    raise AssertionError(f"none of {ATTEMPTS} ports is free at {addresses}")


@cache
def _cycle_worker_ports() -> Iterator[int]:
    """Return this pytest worker's share of the ports, so that two callers never get a port that is not bound yet."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    ports = list(range(FIRST + worker, int(RANGE.read_text().split()[0]), workers))
    # A worker's child processes have the same share, so each uses its own order.
    random.SystemRandom().shuffle(ports)
    return cycle(ports)


def _is_free(address: str, port: int) -> bool:
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(type=kind) as probe:
            try:
                probe.bind((address, port))
            except OSError:
                return False
    return True
