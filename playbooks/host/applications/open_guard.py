"""Keeps a new open of a file in a folder from getting content that another host has replaced.

s3fs gives all opens of a file one local copy, and refreshes it only after the last one is closed. The kernel therefore
asks this guard before each open (fanotify). If the file has changed in the store and is still open on this host, the
new open waits for the old ones to close, and fails if they do not.
"""

from __future__ import annotations

import ctypes
import os
import stat
import struct
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.client import HTTPResponse
from pathlib import Path
from threading import Thread

from playbooks.host.applications.bucket import Bucket
from playbooks.host.folder_protocol import PLACEHOLDER_KEY, VERSION_KEY, WRITER_HEADER, WRITER_KEY

FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_UNLIMITED_QUEUE = 0x1, 0x4, 0x10
FAN_MARK_ADD, FAN_MARK_FILESYSTEM, FAN_OPEN_PERM, FAN_ALLOW, FAN_DENY = 0x1, 0x100, 0x10000, 1, 2
EVENT, RESPONSE = struct.Struct("IBBHQii"), struct.Struct("iI")
READERS = 8
"""Reading an event opens the file, which waits for the store, so several threads read."""
WAIT_SECONDS, STORE_WAIT_SECONDS = 10.0, 60.0
"""How long an open waits for the readers of the old content, and for an answer of the store."""
POLL_SECONDS, REQUEST_SECONDS = 0.1, 15.0
MAX_REMEMBERED = 100_000


class OpenGuard:
    """Guards the folder mounted at `path`. `writer` is the name with which this host's mount signs its writes."""

    def __init__(self, path: Path, bucket: Bucket, writer: str) -> None:
        self._prefix, self._bucket, self._writer = f"{path.parent.resolve() / path.name}/", bucket, writer
        self._versions: dict[int, str] = {}
        """The version of each inode just before its last open."""
        self._null = os.open(os.devnull, os.O_RDONLY)
        self._events = _watch_opens(path)

    def start(self) -> None:
        for _ in range(READERS):
            Thread(target=self._read_events, daemon=True).start()

    def _read_events(self) -> None:
        while True:
            with suppress(OSError):  # the file could not be opened, and the kernel has refused the open
                descriptor = EVENT.unpack(os.read(self._events, EVENT.size))[5]
                Thread(target=self._answer, args=(descriptor,), daemon=True).start()

    def _answer(self, descriptor: int) -> None:
        is_allowed, path = False, ""
        try:
            link = Path(f"/proc/self/fd/{descriptor}")
            path, inode, is_empty = str(link.readlink()), _read_inode(link), _is_empty(descriptor)
            # This closes the guard's own open of the file. The number must stay in use until the answer is written.
            os.dup2(self._null, descriptor)
            if path.startswith(self._prefix):
                self._await_current(path.removeprefix(self._prefix), inode, may_be_new=is_empty)
            is_allowed = True
        except (TimeoutError, UnicodeError) as error:
            print(f"Refused to open {path!r}: {error}.", file=sys.stderr)
        finally:
            with suppress(FileNotFoundError):  # the program was killed while it waited
                os.write(self._events, RESPONSE.pack(descriptor, FAN_ALLOW if is_allowed else FAN_DENY))
            os.close(descriptor)

    def _await_current(self, name: str, inode: int, *, may_be_new: bool) -> None:
        """Wait until an open gets the file's current content. Raises TimeoutError."""
        if len(self._versions) >= MAX_REMEMBERED:
            self._versions = {one: self._versions.get(one, "") for one in self._list_open_inodes()}
        if may_be_new and inode not in self._versions:
            with suppress(OSError):
                if self._create_placeholder(name).status == 200:  # so there is no version to look up
                    self._versions[inode] = ""
                    return
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            response = _repeat_request(lambda: self._bucket.read_head(name, REQUEST_SECONDS))
            version, writer = (response.getheader(f"x-amz-meta-{key}", "") for key in (VERSION_KEY, WRITER_KEY))
            if writer == self._writer or self._versions.get(inode, version) == version:
                break
            is_held = inode in set(self._list_open_inodes())
            time.sleep(POLL_SECONDS)  # also after the last close, of which the kernel tells s3fs only afterwards
            if not is_held:
                break
            if time.monotonic() > deadline:
                raise TimeoutError("its old content is still open on this host")
            may_be_new = False
        if may_be_new and response.status == 404:
            _repeat_request(lambda: self._create_placeholder(name))
        self._versions[inode] = version

    def _create_placeholder(self, name: str) -> HTTPResponse:
        """Store an empty file if the name is free. Without it, s3fs forgets a new file when the guard closes it."""
        headers = {"content-length": "0", "if-none-match": "*", WRITER_HEADER: self._writer}
        headers |= {f"x-amz-meta-{PLACEHOLDER_KEY.lower()}": "yes", "x-amz-meta-mode": str(stat.S_IFREG | 0o750)}
        return self._bucket.upload(name, headers, (), REQUEST_SECONDS)

    def _list_open_inodes(self) -> Iterator[int]:
        """Yield the inodes of the folder's files that any process has open or mapped, without asking s3fs."""
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                for link in (process / "fd").iterdir():
                    with suppress(OSError):
                        if str(link.readlink()).startswith(self._prefix):
                            yield _read_inode(link)
                if self._prefix in (maps := (process / "maps").read_text(errors="replace")):
                    yield from (int(line.split()[4]) for line in maps.splitlines() if self._prefix in line)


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


def _read_inode(link: Path) -> int:
    details = (link.parent.with_name("fdinfo") / link.name).read_text()
    return int(details.partition("\nino:")[2].split()[0])


def _watch_opens(path: Path) -> int:
    """Return a descriptor on which the kernel asks about each open in the file system at `path`. Raises OSError."""
    libc = ctypes.CDLL(None, use_errno=True)
    events = int(libc.fanotify_init(FAN_CLOEXEC | FAN_CLASS_CONTENT | FAN_UNLIMITED_QUEUE, os.O_RDONLY | os.O_CLOEXEC))
    flags, mask = FAN_MARK_ADD | FAN_MARK_FILESYSTEM, ctypes.c_uint64(FAN_OPEN_PERM)
    if events < 0 or libc.fanotify_mark(events, flags, mask, -1, bytes(path)):
        raise OSError(ctypes.get_errno(), f"fanotify: {os.strerror(ctypes.get_errno())}", str(path))
    return events
