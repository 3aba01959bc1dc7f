"""Syncs a cloud's local state directory with its version history in the state backend."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

from govcloud.text import Text
from stacks.store.folder import FileIndex, SharedFolder, merge_files
from stacks.store.history import StateHistory
from stacks.store.mismatches import diverged_error, identity_changed_error, rolled_back_error
from stacks.store.sync_record import SyncRecord
from stacks.store.version import StateVersion

_MAX_LISTED_PATHS = 3


@dataclass(frozen=True)
class RemoteChanges:
    """State files downloaded from the backend, by path (None if deleted). `conflicts` also changed locally.

    `is_unverified` is set if the version history cannot prove that the changes are based on this machine's last sync.
    """

    changes: Mapping[str, bytes | None]
    conflicts: tuple[str, ...] = ()
    is_unverified: bool = False


class WorkingCopy:
    """A cloud's local state directory, with its history in the state backend and the record of the last sync."""

    def __init__(
        self, history: StateHistory, folder: Path, sync_record: SyncRecord, note: Callable[[Text], None]
    ) -> None:
        self.history, self.sync_record, self.note = history, sync_record, note
        self.folder = SharedFolder(folder)
        self._contents: dict[str, bytes] = {}

    def verify_format_1_identity(self) -> None:
        """Raise BackendMismatch if an old sync record (format 1, without a backend identity) is for another backend.

        Content ids are keyed hashes, so under another backend's key no local file has the id that the record lists.
        """
        known = set(self.sync_record.shared.files.values())
        if known and not self.sync_record.key and known.isdisjoint(self.scan_files().values()):
            raise identity_changed_error(self.history.backend.where)

    def fetch_changes(self, latest: StateVersion) -> RemoteChanges:
        """Download the state files that other operators changed, up to the `latest` version.

        Raises BackendMismatch if that version lacks changes which this machine has synced.
        """
        base, where = self.find_base(latest), self.history.backend.where
        if not latest.supersedes(base):
            raise rolled_back_error(where) if base.supersedes(latest) else diverged_error(where)
        if not latest.descends_from(base):
            self.note(_UNVERIFIED_WARNING)
        merged = merge_files(base.files, self.scan_files(), latest.files)
        is_unverified = not latest.descends_from(base) or base.number < latest.unverified_until
        return RemoteChanges(self.download(merged.remote_changes), merged.conflicts, is_unverified)

    def find_base(self, latest: StateVersion) -> StateVersion:
        """Return the base for a three-way merge: the last synced version, or an interrupted upload in `latest`."""
        shared, uploading = self.sync_record.shared, self.sync_record.next
        arrived = latest.ancestry.get(uploading.turn, 0)
        if uploading == shared or arrived <= shared.ancestry.get(uploading.turn, 0):
            return shared
        if latest.descends_from(uploading):
            return uploading
        earlier_attempts = (one for one in self.history.list_versions() if one.last_change == (uploading.turn, arrived))
        return next(earlier_attempts, shared)

    def download(self, changes: Mapping[str, str | None]) -> dict[str, bytes | None]:
        """Download state files, given as path -> content id, and return path -> bytes. None marks a deleted file."""
        self._contents |= self.history.download_all({name for name in changes.values() if name} - self._contents.keys())
        return {path: self._contents[name] if name else None for path, name in changes.items()}

    def apply_changes(self, changes: RemoteChanges) -> None:
        """Apply remote changes. In a conflict, the remote file wins and the local file is backed up."""
        backup_folder = self.name_backup_folder()
        self.folder.back_up({*changes.conflicts, *(changes.changes if changes.is_unverified else ())}, backup_folder)
        if changes.conflicts:
            self.note(_conflict_warning(changes.conflicts, backup_folder))
        self.folder.apply_changes(changes.changes)

    def name_backup_folder(self) -> Path:
        """Return a new timestamped folder path for backups of the local state files that are about to be replaced."""
        return self.folder.root / "replaced" / f"{datetime.now(UTC):%Y%m%dT%H%M%S.%f}"

    def save_sync_record(self, sync_record: SyncRecord) -> None:
        self.sync_record = sync_record
        sync_record.save(self.folder.root)

    def mark_synced(self, version: StateVersion) -> None:
        """Save in the local sync record that the state directory is in sync with `version` of this backend."""
        self.save_sync_record(replace(self.sync_record.synced_to(version), key=self.history.key_object.decode()))

    def scan_files(self) -> FileIndex:
        """Return the content id (a keyed hash) of each local state file, and cache the files for uploading."""
        files = self.folder.files(self._remember_content)
        self._contents = {name: self._contents[name] for name in files.values()}
        return files

    def _remember_content(self, data: bytes) -> str:
        name = self.history.cipher.content_id(data)
        self._contents[name] = data
        return name

    def load_content(self, content_id: str) -> bytes:
        """Return the bytes of a state file by content id, from the local cache or else from a replica."""
        data = self._contents.get(content_id)
        return self.history.download(content_id) if data is None else data


def summarize_paths(paths: Iterable[str]) -> str:
    listed = sorted(paths)
    return ", ".join(listed[:_MAX_LISTED_PATHS]) + (", …" if len(listed) > _MAX_LISTED_PATHS else "")


def _conflict_warning(paths: tuple[str, ...], backup_folder: Path) -> Text:
    listed = summarize_paths(paths)
    return Text(
        f"{listed}: changed both locally and remotely; using the remote version,"
        f" the local one is saved in {backup_folder}",
        f"{listed}：本机与他人均有改动；以他人的为准，本机原内容保存在 {backup_folder}",
    )


_UNVERIFIED_WARNING = Text(
    "this machine's last sync is too old to verify against the state backend's history; using the remote state,"
    " and backing up the overwritten local files in the folder `replaced`",
    "本机上次同步过早，无法依据状态后端的历史校验；以远端状态为准，被覆盖的本机文件将备份在 `replaced` 目录中",
)
