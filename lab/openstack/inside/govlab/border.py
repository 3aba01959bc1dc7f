"""Asks the site's edge router to resync with Neutron after hosts were added or changed."""

from __future__ import annotations

import socket
import threading

from nova import conf
from oslo_log import log as logging

LOG = logging.getLogger(__name__)
RESPONSE_TIMEOUT_S = 120.0


class EdgeRouterClient:
    """A client that asks the site's edge router to resync with Neutron.

    Requests are sent by a background thread, so that they are batched and no booting server has to wait.
    """

    def __init__(self) -> None:
        self._requested = threading.Event()
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None

    def request_resync(self) -> None:
        """Ask the edge router to resync with Neutron, without waiting. A new host is unreachable until the resync."""
        with self._lock:
            if self._thread is None:  # started lazily, because threads do not survive the fork into the site
                self._thread = threading.Thread(target=self._sync_loop, daemon=True)
                self._thread.start()
        self._requested.set()

    def _sync_loop(self) -> None:
        while True:
            self._requested.wait()
            self._requested.clear()
            sync(conf.CONF.govlab.network)


def sync(path: str) -> None:
    """Wait until the edge router has applied Neutron's current state; a failure is only logged."""
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(RESPONSE_TIMEOUT_S)
            connection.connect(path)
            connection.sendall(b"sync\n")
            answer = connection.recv(100)
    except OSError as error:
        LOG.warning("the edge router does not respond to the resync request: %s", error)
    else:
        if answer != b"ok\n":
            LOG.warning("the edge router's resync did not succeed: %s", answer.decode(errors="replace"))
