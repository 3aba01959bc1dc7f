"""Reads, writes and merges the files of a cloud's state directory that operators share."""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from govcloud.files import write_atomically
from stacks.engine.journal import STATE_SUFFIXES
from stacks.store.replica import MAX_PARALLEL_TRANSFERS

FileIndex = Mapping[str, str]
"""A listing of the state directory: each file's relative path, mapped to its content id (a keyed hash)."""
FileStamp = tuple[int, int, int]
LOCAL_ONLY_NAMES = frozenset(
    {
        "lock",
        "waiting.lock",
        "shared.json",
        "replaced",
        "installed-packages.txt",
        "copy-errors",
        "seen-down.json",
        "seen-failovers.json",
    }
)
"""Names of files and folders that are never shared, at any depth of the state directory."""
TEMPORARY_SUFFIXES = (".new", ".tmp")
"""Suffixes of half-written files, which a killed command may leave behind."""
_SECRET_FILES = ("salt", "secrets.json")
_MAX_READ_ATTEMPTS = 20
_UNKNOWN_FILE: tuple[FileStamp | None, str] = (None, "")


@dataclass(frozen=True)
class MergeResult:
    """The result of a three-way merge.

    `remote_changes` maps paths to new content ids, or None for a deletion. `conflicts` also changed locally.
    """

    remote_changes: Mapping[str, str | None]
    conflicts: tuple[str, ...] = ()


def consistency_group(path: str) -> tuple[str, ...]:
    """Return the files that must be synced together with `path`, including `path` itself.

    For example, a stack's state snapshot, journal and build record form one group.
    """
    folder, _, name = path.partition("/")
    if path in _SECRET_FILES:
        return _SECRET_FILES
    if folder in {"states", "records"} and name.endswith(STATE_SUFFIXES):
        stack = name.rpartition(".")[0]
        return (*(f"states/{stack}{suffix}" for suffix in STATE_SUFFIXES), f"records/{stack}.json")
    return (path,)


def merge_files(base: FileIndex, local: FileIndex, remote: FileIndex) -> MergeResult:
    """Merge local and remote files against the last synced version `base`. In a conflict, the remote side wins."""
    changes: dict[str, str | None] = {}
    conflicts: list[str] = []
    for group in {consistency_group(path) for path in {*base, *local, *remote}}:
        base_ids, local_ids, remote_ids = ([files.get(path) for path in group] for files in (base, local, remote))
        if remote_ids in (local_ids, base_ids):
            continue
        changes |= {path: new for path, old, new in zip(group, local_ids, remote_ids, strict=True) if new != old}
        if local_ids != base_ids:
            conflicts += [path for path, old in zip(group, local_ids, strict=True) if old]
    return MergeResult(changes, tuple(sorted(conflicts)))


class SharedFolder:
    """The files of a state directory that are synced with the backend. A file is read again only if it has changed."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._known: dict[str, tuple[FileStamp | None, str]] = {}

    def files(self, store_content: Callable[[bytes], str]) -> dict[str, str]:
        """Return the content id (a keyed hash) of each shared file, reading related files as one consistent snapshot.

        `store_content` is called with each changed content and returns its id.
        """
        stamps = {
            group: [self._stamp(path) for path in group]
            for group in {consistency_group(path) for path in self._paths()}
        }
        changed = [
            group for group, now in stamps.items() if now != [self._known.get(path, _UNKNOWN_FILE)[0] for path in group]
        ]
        with ThreadPoolExecutor(MAX_PARALLEL_TRANSFERS) as pool:
            for found in pool.map(lambda group: self._read(group, store_content), changed):
                self._known |= found
        known = {path: self._known.get(path, _UNKNOWN_FILE) for group in stamps for path in group}
        self._known = known
        return {path: name for path, (stamp, name) in sorted(known.items()) if stamp}

    def _paths(self, prefix: str = "") -> Iterator[str]:
        # A large cloud has 20,000 files, which are scanned every few seconds. pathlib is too slow for that.
        try:
            entries = [entry for entry in os.scandir(self.root / prefix) if entry.name not in LOCAL_ONLY_NAMES]
        except FileNotFoundError, NotADirectoryError, PermissionError:
            return
        for entry in entries:
            if entry.is_dir(follow_symlinks=False):
                yield from self._paths(f"{prefix}{entry.name}/")
            elif entry.is_file(follow_symlinks=False) and not entry.name.endswith(TEMPORARY_SUFFIXES):
                yield prefix + entry.name

    def _read(
        self, group: tuple[str, ...], store_content: Callable[[bytes], str]
    ) -> dict[str, tuple[FileStamp | None, str]]:
        for _ in range(_MAX_READ_ATTEMPTS):
            stamps = [self._stamp(path) for path in group]
            data = [self._data(path) for path in group]
            if [self._stamp(path) for path in group] == stamps:
                names = ["" if content is None else store_content(content) for content in data]
                return dict(zip(group, zip(stamps, names, strict=True), strict=True))
        # The files keep changing, so the last consistent snapshot stays in use for now.
        return {}

    def _stamp(self, path: str) -> FileStamp | None:
        try:
            found = os.stat(f"{self.root}/{path}")  # noqa: PTH116 - see _paths
        except FileNotFoundError:
            return None
        return found.st_ino, found.st_size, found.st_mtime_ns

    def _data(self, path: str) -> bytes | None:
        try:
            return (self.root / path).read_bytes()
        except FileNotFoundError:
            return None

    def back_up(self, paths: Iterable[str], backup_folder: Path) -> None:
        """Copy the files at `paths` into a local backup folder, skipping any that do not exist."""
        for path in paths:
            if (data := self._data(path)) is not None:
                write_atomically(backup_folder / path, data)

    def apply_changes(self, changes: Mapping[str, bytes | None]) -> None:
        """Write downloaded changes and deletions to disk: a stack's state snapshot first, its build record last.

        If this is interrupted, the stack is then detected as incomplete rather than mistaken for an older version.
        """
        for path in sorted(changes, reverse=True):
            data = changes[path]
            if data is None:
                (self.root / path).unlink(missing_ok=True)
            else:
                write_atomically(self.root / path, data)
