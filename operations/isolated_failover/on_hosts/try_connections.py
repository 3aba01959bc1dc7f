"""Tries TCP connections from a host and prints which succeed. It runs on hosts, and uses only the standard library."""

from __future__ import annotations

import json
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

CONNECT_TIMEOUT_S = 3
PARALLEL_CONNECTIONS = 32


def is_port_reachable(address: str, port: int) -> bool:
    """Return whether a TCP port is reachable. A refused connection counts, because the packet arrived."""
    try:
        socket.create_connection((address, port), CONNECT_TIMEOUT_S).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True


def change_routes(verb: str, addresses: set[str], gateway: str) -> None:
    for address in addresses if gateway else ():
        subprocess.run(["ip", "route", verb, address, "via", gateway], check=True, timeout=30)


def try_connections(request: dict[str, Any]) -> dict[str, Any]:
    """Try a TCP connection to each (address, port) in the request's `inside` and `outside` lists; return the results.

    If the request has a `gateway`, the `outside` addresses are temporarily routed through it.
    """
    addresses = {address for address, _ in request["outside"]}
    routes = [line.split() for line in Path("/proc/net/route").read_text(encoding="ascii").splitlines()[1:]]
    change_routes("replace", addresses, request["gateway"])
    try:
        with ThreadPoolExecutor(PARALLEL_CONNECTIONS) as pool:
            tried = {
                side: [pool.submit(is_port_reachable, *one) for one in request[side]] for side in ("inside", "outside")
            }
    finally:
        change_routes("delete", addresses, request["gateway"])
    return {
        **{side: [attempt.result() for attempt in attempts] for side, attempts in tried.items()},
        "has_gateway": any(int(route[2], 16) for route in routes),
        "forwards": Path("/proc/sys/net/ipv4/ip_forward").read_text(encoding="ascii").strip() != "0",
    }


if __name__ == "__main__":
    print(json.dumps(try_connections(json.load(sys.stdin))))
