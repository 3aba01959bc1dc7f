"""Keeps each controller's usage file in the state backend, so that the readings outlive the machine that took them.

Each file has copies of its own, named `usage/CLOUD/FILE_ID-TIME`. No machine replaces another's, so no lock is needed.
"""

import os
import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.files import write_atomically
from govcloud.home import get_state_directory
from govcloud.text import Text
from operations.usage.store import UsageStore, build_no_readings_error, locate_usage_file, open_usage_store
from stacks.store.backend import create_or_confirm
from stacks.store.history import CATCH_UP_GRACE_S, StateHistory
from stacks.store.sharing import backend_url, open_working_copy


class UsageCopies:
    """This machine's usage file of a cloud, and the copies in the cloud's state backend, if it has one."""

    def __init__(self, cloud: str, note: Callable[[Text], None]) -> None:
        self._state, self._note = get_state_directory(cloud, os.environ), note
        self._path, self._prefix = locate_usage_file(cloud, os.environ), f"usage/{cloud}/"
        self._url = backend_url(self._state)

    def seed_local_file(self) -> None:
        """Let a machine that has no usage file continue from the newest copy."""
        if self._path.exists() or not (copies := self._download()):
            return
        with closing(sqlite3.connect(":memory:")) as database:
            database.deserialize(copies[0])
            database.execute("PRAGMA application_id = 0")  # the copy's own machine may still be recording
            self._path.parent.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_atomically(self._path, database.serialize())

    def upload(self) -> list[GovcloudError]:
        """Copy the usage file to every usable replica. Return an error unless a majority has it."""
        if not self._url:
            return []
        try:
            with open_usage_store(self._path, for_recording=True) as store:
                file_id, content = store.export()
                history, own = self._open_history(), f"{self._prefix}{file_id}-"
                name = f"{own}{time.time_ns()}"
                replace = partial(_replace_copy, history, own, name, history.cipher.encrypt(name, content))
                backend = history.backend
                done = backend.query(replace, history.heads, lambda r: len(r) >= backend.quorum, CATCH_UP_GRACE_S)
            failure = backend.build_quorum_error(len(done)) if len(done) < backend.quorum else None
        except GovcloudError as error:
            failure = error
        return [_build_upload_error(failure)] if failure else []

    @contextmanager
    def open_all(self) -> Iterator[list[UsageStore]]:
        """Yield this machine's file and the copies, the one with the latest reading first. Raises GovcloudError."""
        with TemporaryDirectory() as folder, ExitStack() as stack:
            paths, stores = [self._path], []
            for number, content in enumerate(self._download()):
                paths.append(Path(folder, f"copy-{number}.sqlite"))
                paths[-1].write_bytes(content)
            for path in paths:
                with suppress(GateRefused):  # it has no readings
                    stores.append(stack.enter_context(open_usage_store(path)))
            if not stores:
                raise build_no_readings_error(str(self._path))
            yield sorted(stores, key=lambda store: -max(source.read_at for source in store.list_sources()))

    def _open_history(self) -> StateHistory:
        return open_working_copy(self._state, self._url, self._note, for_writing=False).history

    def _download(self) -> list[bytes]:
        """Return the latest copy of each file, the newest first. An unusable backend causes only a warning."""
        if not self._url:
            return []
        try:
            history = self._open_history()
            backend = history.backend
            found = backend.query(partial(_read_copies, history, self._prefix), history.heads, bool, CATCH_UP_GRACE_S)
            failure = None if found else backend.build_quorum_error(0)
        except GovcloudError as error:
            found, failure = {}, error
        if failure:
            en, zh = failure.say("en"), failure.say("zh")
            self._note(Text(f"using only this machine's usage readings: {en}", f"仅使用本机的用量记录：{zh}"))
        copies = {name: content for replica in found.values() for name, content in replica.items()}
        latest: dict[str, bytes] = {}
        for name in sorted(copies, key=lambda name: name.rpartition("-")[2], reverse=True):
            latest.setdefault(name.rpartition("-")[0], copies[name])
        return list(latest.values())


def _replace_copy(history: StateHistory, own: str, name: str, encrypted: bytes, address: str) -> None:
    storage = history.backend.open(address)
    earlier = [one for one in storage.names(own.rpartition("/")[0] + "/") if one.startswith(own) and one != name]
    if create_or_confirm(storage, name, encrypted):
        for one in earlier:
            storage.delete(one)


def _read_copies(history: StateHistory, prefix: str, address: str) -> dict[str, bytes]:
    storage = history.backend.open(address)
    found = {name: storage.read(name) for name in storage.names(prefix)}
    if None in found.values():  # a newer copy has replaced it since the listing
        found = {name: storage.read(name) for name in storage.names(prefix)}
    return {name: history.cipher.decrypt(address, name, data)[0] for name, data in found.items() if data}


def _build_upload_error(cause: GovcloudError) -> OutsideFailed:
    return OutsideFailed(
        Text(
            f"the reading was recorded, but not copied to the state backend: {cause.what.en}",
            f"用量已记录，但未能复制到状态后端：{cause.what.zh}",
        ),
        code="usage-not-copied",
        where=cause.where,
        fix=Text(
            "check the state backend; the next reading copies this one too", "请检查状态后端；下次采集时将一并复制"
        ),
    )
