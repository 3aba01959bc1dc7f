"""File writes that survive a crash or `kill -9`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

PRIVATE_MODE = 0o600


@contextmanager
def add_path_to_errors(path: Path) -> Iterator[None]:
    """Add `path` to an OSError that has no file name, such as the one for a full disk."""
    try:
        yield
    except OSError as error:
        error.filename = error.filename or str(path)
        raise


def write_atomically(
    path: Path, content: bytes | str, mode: int = PRIVATE_MODE, *, create_parents: bool = True
) -> None:
    """Replace a file atomically, so that readers see the old or the new content in full, also after a crash.

    A replaced file keeps its owner and group, as far as this account may set them.

    Missing parent directories are created for the owner only. With `create_parents=False` they raise
    FileNotFoundError, so that a mistyped path or a deleted directory is noticed.
    """
    if create_parents:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.{os.getpid()}.new")
    try:
        with (
            add_path_to_errors(path),
            os.fdopen(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, PRIVATE_MODE), "wb") as file,
        ):
            file.write(content.encode() if isinstance(content, str) else content)
            file.flush()
            copy_owner(path, file.fileno())
            if mode != PRIVATE_MODE:  # file systems without permissions, such as FAT, refuse every chmod
                os.fchmod(file.fileno(), mode)
            os.fsync(file.fileno())
        temporary.replace(path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    sync_folder(path.parent)


def copy_owner(source: Path, target: Path | int) -> None:
    """Give a file or an open descriptor the owner and group of `source`, if that exists and this account may do so."""
    with suppress(OSError):
        status = source.stat()
        os.chown(target, status.st_uid if os.geteuid() == 0 else -1, status.st_gid)


def sync_folder(folder: Path) -> None:
    """Flush a directory, so that a new or renamed entry survives a power loss."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
