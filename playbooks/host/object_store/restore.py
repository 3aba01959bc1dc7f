"""Restores an account's objects from its history, for the calls in restore_calls.py.

Every object is replaced in one step, and the replaced one enters the history, so it is safe to stop and repeat.
"""

from __future__ import annotations

import json
import re
import secrets
import shutil
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from hashlib import md5
from itertools import groupby, islice

import eventlet
from swift.common.swob import Response
from swift.common.utils import Timestamp, close_if_possible, monkey_patch

from playbooks.host.calls import Channel, Failed, Progress
from playbooks.host.object_store.accounts import ACCOUNT_PREFIX
from playbooks.host.object_store.bucket_cache import cache_bucket_lookups
from playbooks.host.object_store.client import StoreClient, StoreFailed
from playbooks.host.object_store.folders import VERSION, WRITER
from playbooks.host.object_store.history import MULTIPART_SIZE, PARTS_SUFFIX, get_upload_id
from playbooks.host.object_store.restore_replies import CopiedFiles, FileComparison, FileHistory
from playbooks.host.object_store.rings import forbid_handoff_writes, shorten_ring_reload
from playbooks.host.object_store.settings import load_settings
from playbooks.host.object_store.snapshot import EXAMPLES, TEST_BUCKET, File, Snapshot
from playbooks.host.object_store.upkeep import read_history_state

PARALLEL_COPIES = 8
RESERVE_PERCENT = 10
"""A restore leaves this share of the volume free, so that it stops neither uploads nor database backups."""
SAMPLE_FILES, SAMPLE_BYTES = 100, 256 << 20
SETTLE_SECONDS = 60
"""A restore test does not expect an object at every site before it has this age."""
CLOCK_MARGIN_S = 5
"""`status` accepts this difference between the servers' clocks."""
KEPT_HEADERS = ("content-", "cache-control", "expires", "etag", "x-object-", "x-static-large-object")


class FileRestore:
    """The actions on one account. `progress` counts the entries that were listed, and the files and bytes copied."""

    def __init__(self, name: str) -> None:
        self.progress = {"listed": 0, "files": 0, "bytes": 0}
        self._name, self._account, self._store = name, ACCOUNT_PREFIX + name, StoreClient()
        self._buckets: set[str] = set()

    def describe(self) -> FileHistory:
        return FileHistory(**read_history_state(self._store, self._name))

    def compare(self, at: float, under: str) -> FileComparison:
        return FileComparison(began=time.time(), **self._read_snapshot(at, under).summarize())

    def put_back(self, at: float, under: str, *, may_overwrite: bool) -> CopiedFiles:
        snapshot = self._read_snapshot(at, under)
        self._require_space(snapshot.sum_bytes("state != 'same'"))  # includes what `remove_new` will copy
        self._copy_back(snapshot, f"state = 'changed' AND {may_overwrite}")
        return CopiedFiles(self.progress["files"])

    def reconcile(self, at: float, under: str, *, may_overwrite: bool) -> CopiedFiles:
        overwritten = f"state = 'changed' AND live_since < {time.time() + CLOCK_MARGIN_S}"
        self._copy_back(snapshot := self._read_snapshot(at, under), f"{overwritten} AND {may_overwrite}")
        unrestored = snapshot.list_files(f"{overwritten} AND NOT {may_overwrite}")
        return CopiedFiles(self.progress["files"], unrestored=sum(1 for _ in unrestored))

    def _copy_back(self, snapshot: Snapshot, overwritten: str) -> None:
        """Restore the missing files, and those that the SQL condition `overwritten` selects."""
        selected = f"(state = 'missing' OR {overwritten})"
        self._require_space(snapshot.sum_bytes(selected))
        # The parts of multipart objects and the directories come before the objects that need them.
        for kind in (f"path LIKE '%{PARTS_SUFFIX}/%'", "path LIKE '%/'", "true"):
            selected, now = f"{selected} AND NOT {kind}", f"{selected} AND {kind}"
            self._run_parallel(lambda file: self._copy(snapshot, file, file.path), snapshot.list_files(now))

    def remove_new(self, at: float, under: str, until: float) -> FileHistory:
        snapshot, selected = self._read_snapshot(at, under), "state = 'new' AND live_since < ? AND path"
        is_part = f"substr(path, 1, instr(path, '/')) LIKE '%{PARTS_SUFFIX}/'"
        self._run_parallel(self._remove, snapshot.list_files(f"{selected} NOT LIKE '%/' AND NOT {is_part}", until))
        parts = snapshot.list_files(f"{selected} NOT LIKE '%/' AND {is_part} ORDER BY path", until)
        for upload, own in groupby(parts, lambda part: re.sub(r"/\d+$", "", part.path)):
            if not self._is_upload_in_use(snapshot, upload):
                self._run_parallel(self._remove, own)
        for directory in snapshot.list_files(f"{selected} LIKE '%/' ORDER BY path DESC", until):
            if len(list(islice(self._store.list_rows(self._account, *directory.path.split("/", 1)), 2))) < 2:
                self._remove(directory)
        return self.describe()

    def _is_upload_in_use(self, snapshot: Snapshot, upload: str) -> bool:
        """Return whether the multipart upload BUCKET+segments/NAME/ID is still open, or has become a live object."""
        is_restored = any(snapshot.list_files("path = ? AND state = 'same' AND version IS NOT NULL", upload))
        # Its marker is read first, because an upload deletes that only after it has written its object.
        if not is_restored and self._store.find_newest(f"{self._account}/{upload}").exists:
            return True
        path, _, upload_id = upload.replace(PARTS_SUFFIX, "", 1).rpartition("/")
        return get_upload_id(self._store.find_newest(f"{self._account}/{path}")) == upload_id

    def copy_beside(self, at: float, under: str, directory: str) -> CopiedFiles:
        snapshot = self._read_snapshot(at, under)
        self._require_space(snapshot.summarize()["bytes"])
        files = snapshot.list_files(f"state IN ('missing', 'changed') AND path NOT LIKE '%{PARTS_SUFFIX}/%'")
        self._run_parallel(lambda file: self._copy(snapshot, file, _move(file.path, directory), directory), files)
        return CopiedFiles(self.progress["files"])

    def rehearse(self) -> FileComparison:
        self._restore_test_file()
        self.progress |= {"files": 0, "bytes": 0}
        site, snapshot = StoreClient(is_site_only=True), self._read_snapshot(now := time.time(), "")
        condition = "path NOT LIKE '%/' AND live_since < ? AND size <= ? ORDER BY random() LIMIT ?"
        live = snapshot.list_files(condition, now - SETTLE_SECONDS, SAMPLE_BYTES, SAMPLE_FILES)
        old = snapshot.sample_versions(now - SETTLE_SECONDS, SAMPLE_BYTES, SAMPLE_FILES)
        damaged = []
        for files in (live, old):
            limit = self.progress["bytes"] + SAMPLE_BYTES
            within = (file for file in files if self.progress["bytes"] < limit)
            damaged += [file.path for file in within if not self._is_intact(site, snapshot.locate(file))]
        same = self.progress["files"] - len(damaged)
        examples = dict.fromkeys(damaged[:EXAMPLES], "changed")
        return FileComparison(same, len(damaged), self.progress["bytes"], examples)

    def _restore_test_file(self) -> None:
        name, content = secrets.token_hex(8), secrets.token_bytes(1024)
        path = f"{self._account}/{TEST_BUCKET}/{name}"
        self._create_bucket(TEST_BUCKET)
        self._store.send("PUT", path, {"Content-Length": len(content)}, [content])
        at = float(self._store.find_newest(path).timestamp)  # the store corrects a wrong clock of this server
        try:
            self._store.send("PUT", path, {"Content-Length": 1}, [b"-"], has_limits=True)
            self._store.send("DELETE", path, has_limits=True)
            self.put_back(at, name, may_overwrite=False)
            if self._store.send("GET", path, allowed=(404,)).body != content:
                raise StoreFailed("test-file-differs", path)
        finally:
            self._store.send("DELETE", path, allowed=(404,))

    def _is_intact(self, site: StoreClient, path: str) -> bool:
        """Return whether this site has the newest content of an object, unless that has just been written."""
        self.progress["files"] += 1
        newest = self._store.find_newest(path)
        if float(newest.timestamp) > time.time() - SETTLE_SECONDS:
            return True
        response, digest = site.send("GET", path, allowed=(404,)), md5(usedforsecurity=False)
        if not response.is_success or Timestamp(response.headers["X-Backend-Timestamp"]) < newest.timestamp:
            close_if_possible(response.app_iter)
            return bool(self._store.find_newest(path).timestamp > newest.timestamp)
        for chunk in self._read_chunks(response):
            digest.update(chunk)
        return bool(digest.hexdigest() == response.headers["Etag"].strip('"'))

    def _read_snapshot(self, at: float, under: str) -> Snapshot:
        def count() -> None:
            self.progress["listed"] += 1

        return Snapshot(self._store, self._name, at, under, count)

    def _require_space(self, needed: int) -> None:
        settings = load_settings()
        disk = shutil.disk_usage(settings.path)
        servers = sum(server.replica == settings.own.replica for server in settings.servers)
        if needed > (free := max(0, disk.free - disk.total * RESERVE_PERCENT // 100) * servers):
            raise StoreFailed("no-space", f"{needed >> 20:,} MiB > {free >> 20:,} MiB")

    def _run_parallel(self, action: Callable[[File], None], files: Iterable[File]) -> None:
        """Apply an action to each file. The first failure ends the program, and Swift discards unfinished copies."""

        def try_action(file: File) -> StoreFailed | None:
            try:
                action(file)
            except StoreFailed as error:
                return error
            self.progress["files"] += not file.path.endswith("/")
            return None

        for error in eventlet.GreenPool(PARALLEL_COPIES).imap(try_action, files):
            if error:
                raise error

    def _create_bucket(self, bucket: str) -> None:
        if bucket not in self._buckets:
            self._store.send("PUT", f"{self._account}/{bucket}")
            self._buckets.add(bucket)

    def _remove(self, file: File) -> None:
        self._store.send("DELETE", f"{self._account}/{file.path}", allowed=(404,))

    def _copy(self, snapshot: Snapshot, file: File, target: str, directory: str = "") -> None:
        """Write a file's earlier content to BUCKET/NAME. Swift verifies the copy against the version's MD5."""
        self._create_bucket(target.partition("/")[0])
        source = self._store.send("GET", snapshot.locate(file))
        headers = {key: value for key, value in source.headers.items() if key.lower().startswith(KEPT_HEADERS)}
        headers = {key: value for key, value in headers.items() if key not in {VERSION, WRITER}}
        body: Iterable[bytes] = self._read_chunks(source)
        if size := headers.get(MULTIPART_SIZE):
            headers["Content-Type"] += f";swift_bytes={size}"
            if directory:
                body = [manifest := self._copy_parts(snapshot, source.body, directory)]
                headers |= {"Content-Length": len(manifest), "Etag": md5(manifest, usedforsecurity=False).hexdigest()}
        allowed: tuple[int, ...] = ()
        if file.state == "missing" or directory:
            headers["If-None-Match"], allowed = "*", (412,)
        try:
            self._store.send("PUT", f"{self._account}/{target}", headers, body, allowed=allowed)
        finally:
            close_if_possible(source.app_iter)

    def _copy_parts(self, snapshot: Snapshot, manifest: bytes, directory: str) -> bytes:
        """Give the copy of a multipart object parts of its own, because deleting an object deletes its parts."""
        parts = json.loads(manifest)
        for part in parts:
            path = part["name"].removeprefix("/")
            if (file := next(snapshot.list_files("path = ? AND state != 'new'", path), None)) is None:
                raise StoreFailed("unavailable", f"the part {path} did not exist at that time")
            self._copy(snapshot, file, _move(path, directory), directory)
            part["name"] = f"/{_move(path, directory)}"
        return json.dumps(parts).encode()

    def _read_chunks(self, response: Response) -> Iterator[bytes]:
        for chunk in response.app_iter or [response.body]:
            self.progress["bytes"] += len(chunk)
            yield chunk


def _move(path: str, directory: str) -> str:
    bucket, _, name = path.partition("/")
    return f"{bucket}/{directory}/{name}"


@contextmanager
def open_restore(name: str, channel: Channel) -> Iterator[FileRestore]:
    """Prepare this process for Swift's code, and yield the actions on an account."""
    # Swift catches every exception of a request, so an interruption must end the process. No clean-up is needed.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    monkey_patch()
    cache_bucket_lookups()
    forbid_handoff_writes()
    shorten_ring_reload()
    restore = FileRestore(name)

    def report_progress() -> None:
        while True:
            eventlet.sleep(1)
            counts = restore.progress
            done = f"{counts['files']:,} ({counts['bytes'] >> 20:,} MiB) / {counts['listed']:,}"
            channel.report(Progress("files", detail=done))

    eventlet.spawn(report_progress)
    try:
        yield restore
    except StoreFailed as error:
        raise Failed(str(error), error.code) from error
