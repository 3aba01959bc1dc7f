"""File operations that are never seen half done."""

import ctypes
import fcntl
import json
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Thread
from typing import Any

AT_FDCWD, RENAME_EXCHANGE = -100, 2


def exchange_paths(first: Path, second: Path) -> None:
    """Swap two files, links or folders of one file system in a single step. Raises OSError."""
    if ctypes.CDLL(None, use_errno=True).renameat2(AT_FDCWD, bytes(first), AT_FDCWD, bytes(second), RENAME_EXCHANGE):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(second))


def flush_path(path: Path) -> None:
    """Make the content of a file, or the names in a folder, survive a power cut."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def replace_file(
    path: Path,
    content: str | bytes,
    mode: int = 0o644,
    *,
    prepare: Callable[[Path], object] | None = None,
    writer: str = "govcloud",
) -> None:
    """Replace a file so that a power cut leaves the old or the new one, and only the new one once this has returned.

    `prepare` may check the complete draft or change its owner; nobody else can read the draft until then. Processes
    that may write at the same time must each give another `writer`.
    """
    folders = _create_parents(path)
    draft = path.with_name(f".{path.name}.{writer}")
    draft.unlink(missing_ok=True)
    with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(content.encode() if isinstance(content, str) else content)
        file.flush()
        if prepare:
            prepare(draft)
        os.fchmod(file.fileno(), mode)
        os.fsync(file.fileno())
    draft.replace(path)
    _flush_paths(folders)


def set_marker(path: Path, *, exists: bool, wait_s: float | None = None) -> None:
    """Touch or remove a file, so that its presence or absence survives a power cut. It needs no free data block.

    A caller that must keep working on a stalled volume gives `wait_s`, after which the flush continues without it.
    """
    if exists:
        changed = [] if path.exists() else _create_parents(path)
        path.touch()
    else:
        changed = [path.parent] if os.path.lexists(path) else []
        path.unlink(missing_ok=True)
    if wait_s is None:
        _flush_paths(changed)
    elif changed:
        with suppress(RuntimeError):  # The host has no memory for a thread.
            (thread := Thread(target=_flush_paths, args=[changed], daemon=True)).start()
            thread.join(wait_s)


def _create_parents(path: Path) -> list[Path]:
    """Create the missing folders above a file, and return the folders to flush so that it can be found."""
    missing = [folder for folder in path.parents if not folder.exists()]
    path.parent.mkdir(parents=True, exist_ok=True)
    return [one.parent for one in (path, *missing)]


def _flush_paths(paths: list[Path]) -> None:
    for path in paths:
        flush_path(path)


def replace_text(path: Path, text: str, mode: int | None = None) -> None:
    """Replace a file that has one writer, and need not survive a power cut: metrics, caches and files in /run."""
    (draft := path.with_suffix(".new")).write_text(text, encoding="utf-8")
    if mode is not None:
        draft.chmod(mode)
    draft.replace(path)


def read_json(path: Path, default: Any) -> Any:
    """Return the value in a JSON file, or `default` if the file is missing, empty or damaged."""
    try:
        return json.loads(path.read_bytes())
    except (FileNotFoundError, ValueError):
        return default


@contextmanager
def hold_lock(path: Path) -> Iterator[None]:
    """Wait for a lock file, and hold it during the block."""
    path.parent.mkdir(exist_ok=True)
    with path.open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


@contextmanager
def try_lock(path: Path) -> Iterator[bool]:
    """Hold a lock file during the block unless another process does, and yield whether this one has it."""
    path.parent.mkdir(exist_ok=True)
    with path.open("a") as file:
        is_held = False
        with suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            is_held = True
        yield is_held
