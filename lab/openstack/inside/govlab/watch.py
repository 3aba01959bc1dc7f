"""Detects when a lab host stops by itself, including hosts that another process started."""

from __future__ import annotations

import select
import threading
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO

CHANGED = select.EPOLLPRI | select.EPOLLERR


class HostStopWatcher:
    """A watcher of host cgroups that calls `ended` with the server UUID when a cgroup becomes empty."""

    def __init__(self, ended: Callable[[str], None]) -> None:
        self._ended = ended
        self._epoll = select.epoll()
        self._files: dict[int, tuple[BinaryIO, str]] = {}
        self._lock = threading.Lock()
        threading.Thread(target=self._listen, daemon=True).start()

    def add(self, identity: str, events: Path) -> None:
        """Watch a running host; `events` is the `cgroup.events` file of its cgroup."""
        self.drop(identity)
        file = events.open("rb", buffering=0)
        with self._lock:
            self._files[file.fileno()] = (file, identity)
            file.read()
            self._epoll.register(file.fileno(), CHANGED)

    def drop(self, identity: str) -> None:
        """Stop watching the cgroup of the lab host with this server UUID."""
        with self._lock:
            for fd in [fd for fd, (_, who) in self._files.items() if who == identity]:
                self._unregister(fd)

    def _unregister(self, fd: int) -> None:
        file, _ = self._files.pop(fd)
        self._epoll.unregister(fd)
        file.close()

    def _listen(self) -> None:
        while True:
            for fd, _ in self._epoll.poll():
                if (identity := self._stopped_server(fd)) is not None:
                    threading.Thread(target=self._ended, args=(identity,), daemon=True).start()

    def _stopped_server(self, fd: int) -> str | None:
        """Return the server UUID if its cgroup has become empty; None if it still runs or is no longer watched."""
        with self._lock:
            if fd not in self._files:
                return None
            file, identity = self._files[fd]
            try:
                file.seek(0)
                if b"populated 0" not in file.read():
                    return None
            except OSError:  # the group has been removed
                self._unregister(fd)
                return None
            self._unregister(fd)
            return identity
