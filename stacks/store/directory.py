"""State backend in a directory, usually a network share that several accounts use."""

import os
import secrets
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from govcloud.files import sync_folder
from govcloud.text import Text
from stacks.store.backend import backend_unavailable, request_rejected

_TEMPORARY_MARK = "#"
"""The character that marks a temporary file, between its name and a random number.

Listings skip such files, as does release f3564a6.
"""
_READ_BITS = stat.S_IRUSR | stat.S_IRGRP | stat.S_IROTH


class DirectoryBackend:
    """A state backend that stores objects as files in a directory.

    The directory must exist. It is never created, because a missing one may be an unmounted share. New files and
    folders get the directory's group and permissions, regardless of the operator's umask.
    """

    def __init__(self, where: str, root: Path) -> None:
        self._where, self._root = where, root

    def create(self, name: str, data: bytes) -> bool:
        path = self._root / name
        with self._access() as root:
            self._make_parents(name, root)
            with _write_temporary_file(path, data, root) as temporary:
                try:
                    os.link(temporary, path)
                except FileExistsError:
                    return False
            sync_folder(path.parent)
            return True

    def read(self, name: str) -> bytes | None:
        with self._access(), suppress(FileNotFoundError):
            return (self._root / name).read_bytes()
        return None

    def names(self, prefix: str) -> Sequence[str]:
        with self._access():
            return [name for name in self._list_files(prefix.rpartition("/")[0]) if name.startswith(prefix)]

    def age(self, name: str) -> float | None:
        # The modification time of a new file shows the file server's clock.
        with self._access() as root, _write_temporary_file(self._root / "clock", b"", root) as clock:
            try:
                return clock.stat().st_mtime - (self._root / name).stat().st_mtime
            except FileNotFoundError:
                return None

    def delete(self, name: str) -> None:
        with self._access():
            (self._root / name).unlink(missing_ok=True)

    def _list_files(self, folder: str) -> Iterator[str]:
        try:
            entries = list(os.scandir(self._root / folder))
        except FileNotFoundError:
            return
        for entry in entries:
            name = f"{folder}/{entry.name}".lstrip("/")
            if entry.is_dir():
                yield from self._list_files(name)
            elif _TEMPORARY_MARK not in entry.name and not entry.name.startswith("."):
                yield name

    def _make_parents(self, name: str, root: os.stat_result) -> None:
        """Create an object's parent folders, with the root directory's group and permissions where possible."""
        folder = self._root
        for part in name.split("/")[:-1]:
            folder /= part
            with suppress(FileExistsError):
                folder.mkdir()
                sync_folder(folder.parent)
            # With the sticky bit, one operator could not prune another's old versions.
            _set_permissions(folder, stat.S_IMODE(root.st_mode) & ~stat.S_ISVTX | stat.S_IRWXU, root.st_gid)

    @contextmanager
    def _access(self) -> Iterator[os.stat_result]:
        """Yield the root directory's `stat` result, and convert OS errors in the block into state backend errors."""
        try:
            if not self._root.is_dir():
                raise backend_unavailable(
                    self._where,
                    Text("no such folder; check that the share is mounted", "没有该目录；请检查共享目录是否已挂载"),
                )
            yield self._root.stat()
        except PermissionError as error:
            fix = Text(
                f"give the operators' group access to everything in the folder: chmod -R g+rwX {self._root}",
                f"请让操作员所在的组能够读写该目录下的全部内容：chmod -R g+rwX {self._root}",
            )
            raise request_rejected(self._where, f"{error.strerror}: {error.filename}", fix) from error
        except OSError as error:
            raise backend_unavailable(self._where, str(error)) from error


@contextmanager
def _write_temporary_file(beside: Path, data: bytes, root: os.stat_result) -> Iterator[Path]:
    """Write `data` to a temporary file next to `beside`, yield the file's path, and delete it after the block."""
    path = beside.with_name(f"{beside.name}{_TEMPORARY_MARK}{secrets.randbits(63)}")
    try:
        with path.open("xb") as file:
            file.write(data)
            file.flush()
            _set_permissions(path, root.st_mode & _READ_BITS | stat.S_IRUSR | stat.S_IWUSR, root.st_gid)
            os.fsync(file.fileno())
        yield path
    finally:
        path.unlink(missing_ok=True)


def _set_permissions(path: Path, mode: int, group: int) -> None:
    """Set a path's group and mode, ignoring failures, which occur for other accounts' files and on some shares."""
    found = path.stat()
    if found.st_gid != group:
        with suppress(OSError):
            os.chown(path, -1, group)
    if stat.S_IMODE(found.st_mode) != mode:
        with suppress(OSError):
            path.chmod(mode)
