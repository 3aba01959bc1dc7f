"""Uploads existing files, with their dates, to a folder or bucket. A file that is already there is never replaced."""

from __future__ import annotations

import mimetypes
import os
import stat
import tarfile
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass, field, replace
from hashlib import md5
from io import BytesIO
from pathlib import Path
from typing import IO, NamedTuple

from playbooks.host.applications.bucket import Bucket
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.folder_protocol import DIRECTORY_TYPE, MAX_FILE_BYTES

PARALLEL_UPLOADS, SMALL_BYTES = 8, 1 << 20
TIMEOUT_S, REPORT_SECONDS = 120.0, 1.0
EXAMPLES = 10


class Entry(NamedTuple):
    """A file, directory or symbolic link, as `kind` (a `stat.S_IF` value) says. The content of a link is its target."""

    name: str
    kind: int
    mtime: float
    size: int
    content: IO[bytes]


class EntryReader:
    """Yields the unread content of an entry, and keeps the size and checksum of what was read."""

    def __init__(self, entry: Entry) -> None:
        self.entry, self.position, self.digest = entry, 0, md5(usedforsecurity=False)

    def __iter__(self) -> Iterator[bytes]:
        while chunk := self.entry.content.read(SMALL_BYTES):
            self.position += len(chunk)
            self.digest.update(chunk)
            yield chunk


@dataclass
class ImportResult:
    """Counts of files. `conflicts` have other content in the store, and `unsupported` ones cannot be stored."""

    loaded: int = 0
    same: int = 0
    conflicts: int = 0
    unsupported: int = 0
    bytes: int = 0
    examples: dict[str, str] = field(default_factory=dict)


def read_directory(root: Path) -> Iterator[Entry]:
    for parent, directories, files in os.walk(root, onerror=_raise):
        for path in (Path(parent, name) for name in (*directories, *files)):
            status, name = path.lstat(), str(path.relative_to(root))
            if stat.S_ISREG(status.st_mode):
                with path.open("rb") as content:
                    yield Entry(name, stat.S_IFREG, status.st_mtime, status.st_size, content)
            else:
                target = bytes(path.readlink()) if path.is_symlink() else b""
                yield Entry(name, stat.S_IFMT(status.st_mode), status.st_mtime, len(target), BytesIO(target))


def read_tar_stream(stream: IO[bytes]) -> Iterator[Entry]:
    with tarfile.open(fileobj=stream, mode="r|") as archive:
        while member := archive.next():
            archive.members.clear()  # type: ignore[attr-defined]  # it would keep every member in memory
            if member.isfile() and (content := archive.extractfile(member)):
                yield Entry(member.name, stat.S_IFREG, member.mtime, member.size, content)
            else:
                kind = stat.S_IFDIR if member.isdir() else stat.S_IFLNK if member.issym() else stat.S_IFIFO
                target = os.fsencode(member.linkname)
                yield Entry(member.name, kind, member.mtime, len(target), BytesIO(target))


def import_entries(bucket: Bucket, entries: Iterable[Entry], report: Callable[[ImportResult], None]) -> ImportResult:
    """Upload the entries, and call `report` about once a second. Raises InstallFailed if the store refuses one."""
    result, pending, reported = ImportResult(), deque[tuple[EntryReader, Future[str]]](), time.monotonic()
    expects_new = False

    def settle(remaining: int) -> None:
        nonlocal reported, expects_new
        while len(pending) > remaining:
            source, upload = pending[0]
            if is_done := wait([upload], REPORT_SECONDS).done:
                pending.popleft()
                _count(result, source.entry, upload.result())
                expects_new = upload.result() == "loaded"
            if time.monotonic() - reported >= REPORT_SECONDS:
                reported = time.monotonic()
                report(replace(result, bytes=result.bytes + (0 if is_done else source.position)))

    with ThreadPoolExecutor(PARALLEL_UPLOADS) as pool:
        for entry in entries:
            if entry.name.rpartition("/")[0] in (earlier.entry.name for earlier, _ in pending):
                settle(0)  # or the store would create the directory first, with today's date
            is_small = entry.size <= SMALL_BYTES  # a large file is read from its source while it is uploaded
            own = EntryReader(entry._replace(content=BytesIO(entry.content.read())) if is_small else entry)
            pending.append((own, pool.submit(_import_entry, bucket, own, uploads_first=is_small and expects_new)))
            settle(2 * PARALLEL_UPLOADS if is_small else 0)
        settle(0)
    return result


def _count(result: ImportResult, entry: Entry, outcome: str) -> None:
    is_problem = outcome in {"conflicts", "unsupported"}
    if is_problem or entry.kind != stat.S_IFDIR:
        setattr(result, outcome, getattr(result, outcome) + 1)
    result.bytes += entry.size if outcome == "loaded" else 0
    if is_problem and len(result.examples) < EXAMPLES:
        result.examples[os.fsencode(entry.name).decode(errors="backslashreplace")] = outcome


def _import_entry(bucket: Bucket, source: EntryReader, *, uploads_first: bool) -> str:
    """Return the name of the count to which an entry belongs. `uploads_first` saves a request if the name is free."""
    entry = source.entry
    is_directory, raw = entry.kind == stat.S_IFDIR, os.fsencode(entry.name)
    is_supported = entry.kind in {stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK} and entry.size <= MAX_FILE_BYTES
    if not is_supported or len(raw) >= 1024 or raw.decode(errors="ignore").encode() != raw:
        return "unsupported"
    name, other = (f"{entry.name}/", entry.name) if is_directory else (entry.name, f"{entry.name}/")
    headers = {
        "content-type": DIRECTORY_TYPE if is_directory else mimetypes.guess_type(name)[0] or "application/octet-stream",
        "content-length": str(entry.size),
        "if-none-match": "*",
        "x-amz-meta-mode": str(entry.kind | 0o750),
        "x-amz-meta-mtime": f"{entry.mtime:.9f}",
    }
    try:
        if bucket.read_head(other, TIMEOUT_S).status == 200:
            return "conflicts"
        body, response, outcome = list(source) if uploads_first else source, None, "loaded"
        if uploads_first:
            with suppress(OSError):  # the store may close the connection when it refuses the name
                response = bucket.upload(name, headers, body, TIMEOUT_S)
        if not response or response.status != 200:
            response, outcome = bucket.read_head(name, TIMEOUT_S), "same"
        if response.status == 404:
            response, outcome = bucket.upload(name, headers, body, TIMEOUT_S), "loaded"
        if response.status == 412:  # another host was faster
            response, outcome = bucket.read_head(name, TIMEOUT_S), "same"
    except OSError as error:
        raise InstallFailed(
            "folder", f"{entry.name} was not stored ({error}). Check `size_gb` and the store."
        ) from error
    if response.status != 200:
        raise InstallFailed(
            "folder", f"{entry.name} was not stored ({response.status}). Check `size_gb` and the store."
        )
    deque(source, maxlen=0)
    is_equal = response.getheader("ETag", "").strip('"') == source.digest.hexdigest()
    return outcome if is_directory or is_equal else "conflicts"


def _raise(error: OSError) -> None:
    raise error
