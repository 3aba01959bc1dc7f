"""Keeps a new open of a file in a folder from getting content that another host has replaced.

s3fs gives all opens of a file one local copy, and refreshes it only after the last one is closed. The kernel therefore
asks this guard before each open (fanotify). If the file has changed in the store and is still open on this host, the
new open waits for the old ones to close, and fails if they do not. The guard remembers the version that each open got,
so that the store can refuse an upload that is based on an outdated one, and a download that would mix two.
"""

from __future__ import annotations

import ctypes
import os
import stat
import struct
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from http.client import HTTPResponse
from pathlib import Path
from threading import Thread, get_native_id

from playbooks.host.applications.bucket import Bucket
from playbooks.host.applications.folder_views import FolderViews, read_details
from playbooks.host.applications.write_turns import WriteTurns, read_open_flags
from playbooks.host.folder_protocol import (
    APPEND_HEADER,
    OPENED_HEADER,
    PLACEHOLDER_KEY,
    VERSION_KEY,
    WRITER_HEADER,
    WRITER_KEY,
)

FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_UNLIMITED_QUEUE, FAN_REPORT_TID = 0x1, 0x4, 0x10, 0x100
FAN_MARK_ADD, FAN_MARK_FILESYSTEM, FAN_OPEN_PERM, FAN_ALLOW, FAN_DENY = 0x1, 0x100, 0x10000, 1, 2
EVENT, RESPONSE = struct.Struct("IBBHQii"), struct.Struct("iI")
READERS = 8
"""Reading an event opens the file, which waits for the store, so several threads read."""
WAIT_SECONDS, STORE_WAIT_SECONDS = 10.0, 60.0
"""How long an open waits for the readers of the old content, and for an answer of the store."""
POLL_SECONDS, REQUEST_SECONDS = 0.1, 15.0
MAX_REMEMBERED = 100_000
NO_VERSION = "none"


class OpenGuard:
    """Guards the folder mounted at `path`. `writer` is the name with which this host's mount signs its writes."""

    def __init__(self, path: Path, bucket: Bucket, writer: str) -> None:
        self._views, self._bucket, self._writer = FolderViews(path), bucket, writer
        self._versions, self._by_name = dict[int, str](), dict[str, str]()
        """The version of each file just before its last open, by its inode and by the name that it had then."""
        self._appended: set[str] = set()
        """The names of the files whose last writer opened them for appending."""
        self._turns, self._own_threads = WriteTurns(), set[int]()
        self._events = _watch_opens(path)

    def start(self) -> None:
        for _ in range(READERS):
            Thread(target=self._read_events, daemon=True).start()

    def build_transfer_headers(self, name: str) -> dict[str, str]:
        """Return the headers that tell the store how a file was opened."""
        headers = {OPENED_HEADER: version} if (version := self._by_name.get(name)) else {}
        return headers | ({APPEND_HEADER: "true"} if name in self._appended else {})

    def _read_events(self) -> None:
        while True:
            with suppress(OSError):  # the file could not be opened, and the kernel has refused the open
                descriptor, thread = EVENT.unpack(os.read(self._events, EVENT.size))[5:]
                Thread(target=self._answer, args=(descriptor, thread), daemon=True).start()

    def _answer(self, descriptor: int, thread: int) -> None:
        is_allowed, path, inode = False, "", 0
        try:
            link = Path(f"/proc/self/fd/{descriptor}")
            path, inode, is_empty = str(link.readlink()), read_details(link)[0], _is_empty(descriptor)
            # This closes the guard's own open of the file. The number must stay in use until the answer is written.
            os.dup2(unopened := os.open(link, os.O_PATH), descriptor)
            os.close(unopened)
            if thread not in self._own_threads:
                name, flags = self._views.find_name(link, thread), read_open_flags(thread)
                if is_writer := bool(flags & os.O_ACCMODE):
                    self._turns.take(inode, link, thread)
                self._await_current(name, link, inode, is_empty=is_empty, is_writer=is_writer)
                if is_writer:
                    (self._appended.add if flags & os.O_APPEND else self._appended.discard)(name)
            is_allowed = True
        except (TimeoutError, FileExistsError, FileNotFoundError, UnicodeError) as error:
            print(f"Refused to open {path!r}: {error}.", file=sys.stderr)
        finally:
            self._turns.renew(inode, thread, is_opened=is_allowed)
            with suppress(FileNotFoundError):  # the program was killed while it waited
                os.write(self._events, RESPONSE.pack(descriptor, FAN_ALLOW if is_allowed else FAN_DENY))
            os.close(descriptor)

    def _await_current(self, name: str, link: Path, inode: int, *, is_empty: bool, is_writer: bool) -> None:
        """Wait until an open gets the file's current content. Raises TimeoutError and FileExistsError.

        The file is reached by `link` only, because the kernel locks its directory while it is being created.
        """
        may_be_new = is_empty
        if max(len(self._versions), len(self._by_name)) >= MAX_REMEMBERED:
            held = list(self._views.list_open_files())
            self._versions = {one: self._versions.get(one, NO_VERSION) for one, _, _ in held}
            self._by_name = {one: self._by_name.get(one, NO_VERSION) for _, one, _ in held}
            self._appended.intersection_update(self._by_name)
        if may_be_new and inode not in self._versions:
            with suppress(OSError):
                if self._create_placeholder(name).status == 200:  # so there is no version to look up
                    self._versions[inode] = self._by_name[name] = NO_VERSION
                    return
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            response = _repeat_request(lambda: self._bucket.read_head(name, REQUEST_SECONDS))
            version = response.getheader(f"x-amz-meta-{VERSION_KEY}", NO_VERSION)
            is_own = response.getheader(f"x-amz-meta-{WRITER_KEY}") == self._writer
            size = int(response.getheader("content-length", 0)) if response.status == 200 else None
            if is_writer and is_empty and size and not is_own:
                raise FileExistsError("another host has just written it")
            is_current = is_own or self._versions.get(inode, version) == version
            if not is_current:
                is_current = not (self._is_open(inode) or (not is_writer and self._turns.is_taken(inode)))
                time.sleep(POLL_SECONDS)  # also after the last close, of which the kernel tells s3fs only afterwards
                may_be_new &= is_current
            if is_current and (not is_writer or size is None or self._refresh_size(link, inode, size)):
                break
            if time.monotonic() > deadline:
                raise TimeoutError("its old content is still open on this host, or it keeps changing")
        if may_be_new and response.status == 404:
            _repeat_request(lambda: self._create_placeholder(name))
        self._versions[inode] = self._by_name[name] = version

    def _refresh_size(self, link: Path, inode: int, size: int) -> bool:
        """Return whether the kernel has the size at which an append must begin. If not, make s3fs read it again."""
        with suppress(OSError):
            # The size of a file that is open for writing includes what has not been uploaded yet.
            if link.stat().st_size == size or self._is_open(inode, for_writing=True):
                return True
            self._own_threads.add(get_native_id())
            try:
                link.open("rb").close()
            finally:
                self._own_threads.remove(get_native_id())
        return False

    def _create_placeholder(self, name: str) -> HTTPResponse:
        """Store an empty file if the name is free. Without it, s3fs forgets a new file when the guard closes it."""
        headers = {"content-length": "0", "if-none-match": "*", WRITER_HEADER: self._writer}
        headers |= {f"x-amz-meta-{PLACEHOLDER_KEY.lower()}": "yes", "x-amz-meta-mode": str(stat.S_IFREG | 0o750)}
        return self._bucket.upload(name, headers, (), REQUEST_SECONDS)

    def _is_open(self, inode: int, *, for_writing: bool = False) -> bool:
        return any(held == inode and (writes or not for_writing) for held, _, writes in self._views.list_open_files())


def _repeat_request(send: Callable[[], HTTPResponse]) -> HTTPResponse:
    """Send a request until the store answers it, as it does again soon after a site is lost. Raises TimeoutError."""
    deadline, pause = time.monotonic() + STORE_WAIT_SECONDS, POLL_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError):
            if (response := send()).status in {200, 404, 412}:
                return response
            if response.status < 500:
                break
        time.sleep(pause := min(2 * pause, 2))
    raise TimeoutError("the object store did not answer, or refused the request")


def _is_empty(descriptor: int) -> bool:
    try:
        return not os.fstat(descriptor).st_size
    except OSError:  # another host has deleted the file
        return False


def _watch_opens(path: Path) -> int:
    """Return a descriptor on which the kernel asks about each open in the file system at `path`. Raises OSError."""
    libc = ctypes.CDLL(None, use_errno=True)
    options = FAN_CLOEXEC | FAN_CLASS_CONTENT | FAN_UNLIMITED_QUEUE | FAN_REPORT_TID
    events = int(libc.fanotify_init(options, os.O_RDONLY | os.O_CLOEXEC))
    flags, mask = FAN_MARK_ADD | FAN_MARK_FILESYSTEM, ctypes.c_uint64(FAN_OPEN_PERM)
    if events < 0 or libc.fanotify_mark(events, flags, mask, -1, bytes(path)):
        raise OSError(ctypes.get_errno(), f"fanotify: {os.strerror(ctypes.get_errno())}", str(path))
    return events
