"""Probes which TCP endpoints respond. Runs locally or is sent to a host, so it uses only the standard library."""

from __future__ import annotations

import errno
import selectors
import socket
import sys
import time

CONNECTING_ERRNOS = {0, errno.EINPROGRESS}
RESPONSE_ERRNOS = {0, errno.ECONNREFUSED, errno.ECONNRESET}
"""A refused or reset connection also shows that the host is up."""


def probe_tcp_targets(targets: list[str], seconds: float) -> list[str]:
    """Return the `targets` (`IPv4 address:port`) that accept or refuse a connection within `seconds`."""
    found, until = [], time.monotonic() + seconds
    with selectors.DefaultSelector() as selector:
        for target in targets:
            address, _, port = target.rpartition(":")
            sock = socket.socket()
            sock.setblocking(False)
            code = sock.connect_ex((address, int(port)))
            if code in CONNECTING_ERRNOS:
                selector.register(sock, selectors.EVENT_WRITE, target)
            else:
                found += [target] if code in RESPONSE_ERRNOS else []
                sock.close()
        while selector.get_map() and (left := until - time.monotonic()) > 0:
            for key, _ in selector.select(left):
                sock = key.fileobj  # type: ignore[assignment]  # only sockets are registered
                found += [key.data] if sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) in RESPONSE_ERRNOS else []
                selector.unregister(sock)
                sock.close()
        for key in list(selector.get_map().values()):
            key.fileobj.close()  # type: ignore[union-attr]  # only sockets are registered
    return found


if __name__ == "__main__":
    print(" ".join(probe_tcp_targets(sys.argv[2:], float(sys.argv[1]))))
