"""The runtime directory: a private tmpfs directory that holds decrypted keys and passwords while they are in use."""

from __future__ import annotations

import os
import shutil
import stat
from collections.abc import Iterator, Mapping
from pathlib import Path

from govcloud.errors import GateRefused
from govcloud.files import write_atomically
from govcloud.text import Text

MEMORY_FILE_SYSTEMS = frozenset({"tmpfs", "ramfs"})


def create_runtime_dir(name: str, environ: Mapping[str, str], candidates: tuple[Path, ...] | None = None) -> Path:
    """Create and return a private directory (mode 0700) in memory, for decrypted keys.

    Its parent is the first of XDG_RUNTIME_DIR, /run and /dev/shm that is writable and on tmpfs.

    Raises GateRefused if none of them is usable, or if another user owns or can access the directory.
    """
    for candidate in _candidate_dirs(environ) if candidates is None else candidates:
        if (
            candidate.is_dir()
            and os.access(candidate, os.W_OK | os.X_OK)
            and file_system_type(candidate) in MEMORY_FILE_SYSTEMS
        ):
            return _ensure_private_dir(_ensure_private_dir(candidate / f"govcloud-{os.getuid()}") / name)
    raise GateRefused(
        Text(
            "no writable tmpfs directory was found to hold decrypted keys",
            "没有可暂存密钥的内存目录（tmpfs）",
        ),
        code="tmpfs-unavailable",
        fix=Text("set XDG_RUNTIME_DIR to a directory on tmpfs", "请把 XDG_RUNTIME_DIR 设为 tmpfs 上的目录"),
    )


def file_system_type(path: Path) -> str:
    """Return the type of the file system that contains a path; empty if it cannot be determined."""
    fs_type, best = "", -1
    target = path.resolve()
    for mount, kind in _list_mounts():
        if target.is_relative_to(mount) and len(mount.parts) >= best:
            fs_type, best = kind, len(mount.parts)
    return fs_type


def write_private(path: Path, text: str) -> None:
    """Atomically write a file with mode 0600 into a directory that exists."""
    write_atomically(path, text, create_parents=False)


def remove_directory(folder: Path) -> None:
    """Remove a directory and its contents, ignoring errors."""
    shutil.rmtree(folder, ignore_errors=True)


def _candidate_dirs(environ: Mapping[str, str]) -> Iterator[Path]:
    if environ.get("XDG_RUNTIME_DIR"):
        yield Path(environ["XDG_RUNTIME_DIR"])
    yield Path("/run")
    yield Path("/dev/shm")  # noqa: S108 - the caller checks for tmpfs and uses a private subdirectory


def _ensure_private_dir(folder: Path) -> Path:
    folder.mkdir(mode=0o700, exist_ok=True)
    status = folder.lstat()
    ours = stat.S_ISDIR(status.st_mode) and status.st_uid == os.getuid()
    if not ours or status.st_mode & (stat.S_IRWXG | stat.S_IRWXO):
        raise GateRefused(
            Text("another user owns or can access the runtime directory", "运行时目录属于他人或可被他人读取"),
            code="runtime-directory-insecure",
            where=str(folder),
            fix=Text("remove the runtime directory, then run the command again", "请删除该目录后重试"),
        )
    return folder


def _list_mounts() -> Iterator[tuple[Path, str]]:
    for line in Path("/proc/self/mountinfo").read_text(encoding="utf-8").splitlines():
        head, _, tail = line.partition(" - ")
        yield Path(head.split(" ")[4].replace("\\040", " ")), tail.split(" ")[0]
