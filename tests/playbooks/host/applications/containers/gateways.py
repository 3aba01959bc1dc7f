"""Runs the containers' gateway for one need in a thread."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Thread

from playbooks.host.applications.containers.gateway import serve_need
from playbooks.host.applications.settings import Need


@contextmanager
def run_gateway(need: Need, secret: str, ca_file: Path) -> Iterator[int]:
    """Yield the port on 127.0.0.1 that stands for the need's `address`."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        Thread(target=serve_need, args=(listener, need, secret, str(ca_file)), daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)
