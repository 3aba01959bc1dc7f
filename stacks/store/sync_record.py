"""This machine's record of a cloud's state backend: its URL, its identity and the last synced version."""

import json
import secrets
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.files import write_atomically
from govcloud.text import Text
from stacks.store.version import NO_VERSION, StateVersion, upgrade_format_1

FILE = "shared.json"


def _new_directory_id() -> str:
    return secrets.token_hex(8)


@dataclass(frozen=True)
class SyncRecord:
    """This machine's record of its last sync of a cloud's state with the backend.

    `shared` is the last synced version, and `next` the version being uploaded. `seat` is a random id of this state
    directory. `machine_id` adds the host name, so that a copy of the directory on another host has a different id.
    `key` is the backend's key object, which identifies it. Format 1 has no `key`, and its versions have no ancestry.
    """

    store: str = ""
    seat: str = field(default_factory=_new_directory_id)
    shared: StateVersion = NO_VERSION
    next: StateVersion = NO_VERSION
    key: str = field(default="", repr=False)

    @property
    def machine_id(self) -> str:
        return f"{self.seat}@{socket.gethostname()}"

    def save(self, folder: Path) -> None:
        stored = {**vars(self), "shared": dict(vars(self.shared)), "next": dict(vars(self.next))}
        del stored["shared"]["claims"], stored["next"]["claims"]  # older releases reject unknown fields
        write_atomically(folder / FILE, json.dumps(stored).encode())

    def synced_to(self, shared: StateVersion) -> SyncRecord:
        return replace(self, shared=shared, next=shared)


def read_sync_record(folder: Path) -> SyncRecord:
    """Return the sync record in a cloud's state directory. Raises InputInvalid if it is corrupt."""
    path = folder / FILE
    if not path.exists():
        return SyncRecord()
    try:
        stored: Mapping[str, object] = json.loads(path.read_text(encoding="utf-8"))
        versions = {name: StateVersion(**stored[name]) for name in ("shared", "next")}  # type: ignore[arg-type]  # checked by use
        if "key" not in stored:
            versions = {name: upgrade_format_1(version) for name, version in versions.items()}
        return SyncRecord(**{**stored, **versions})  # type: ignore[arg-type]  # as above
    except (ValueError, KeyError, TypeError) as error:
        raise InputInvalid(
            Text("the local sync record of the state backend is corrupt", "状态后端的本机同步记录已损坏"),
            code="sync-record-corrupt",
            where=str(path),
            fix=Text(
                "move the record file away; local files that differ from the backend are then backed up and replaced",
                "请移走该文件：与状态后端不同的本机文件将先备份再替换",
            ),
        ) from error
