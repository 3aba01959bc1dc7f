"""Installs a version of the host package beside the earlier ones, and then switches to it in one step.

Wherever this is killed, every program still starts with a complete version. A process keeps the version that it
started with, so earlier versions are not removed.
"""

from __future__ import annotations

import fcntl
import os
import shutil
from collections.abc import Mapping
from pathlib import Path

from playbooks.host.files import exchange_paths, flush_path
from playbooks.host.paths import COMMAND_FOLDER, PROGRAM_FOLDER, VERSIONS_FOLDER

VERSION_FILE = "VERSION"
COMMAND_PREFIX = "govcloud-"
"""Programs with this prefix are also linked from a folder on PATH."""


def install_host_package(files: Mapping[str, str], *, dry: bool, root: Path = Path("/")) -> list[str]:
    """Make `files`, given as text by relative path, the installed version. Return the paths that changed."""
    versions, programs, commands = (
        root / path.relative_to("/") for path in (VERSIONS_FOLDER, PROGRAM_FOLDER, COMMAND_FOLDER)
    )
    folder, current = versions / files[VERSION_FILE].strip(), versions / "current"
    links = {current: folder} | {commands / name: current / name for name in files if name.startswith(COMMAND_PREFIX)}
    links[programs] = current
    if dry:
        return _list_changes(files, folder, links)
    os.umask(0o022)
    versions.mkdir(parents=True, exist_ok=True)
    with (versions / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        changes = _list_changes(files, folder, links)
        if str(folder) in changes:
            _write_version(files, folder, current)
        elif str(current) in changes:
            _date_programs(files, folder, current)
        for link in (link for link in links if str(link) in changes):
            _replace_with_link(link, links[link])
    return changes


def _list_changes(files: Mapping[str, str], folder: Path, links: Mapping[Path, Path]) -> list[str]:
    wrong = [str(link) for link, target in links.items() if not link.is_symlink() or link.readlink() != target]
    return wrong if all(has_text(folder / name, text) for name, text in files.items()) else [str(folder), *wrong]


def has_text(path: Path, text: str) -> bool:
    return path.is_file() and path.read_bytes() == text.encode()


def _write_version(files: Mapping[str, str], folder: Path, current: Path) -> None:
    draft = folder.with_name("draft")
    shutil.rmtree(draft, ignore_errors=True)
    for name, text in files.items():
        (draft / name).parent.mkdir(parents=True, exist_ok=True)
        with (draft / name).open("wb") as file:
            os.fchmod(file.fileno(), 0o755 if text.startswith("#!") else 0o644)
            file.write(text.encode())
    _date_programs(files, draft, current)
    # In a second pass, the file system commits its journal once instead of once for each file.
    for path in (*draft.rglob("*"), draft):
        flush_path(path)
    if folder.exists():  # Its files were edited or damaged.
        exchange_paths(draft, folder)
        shutil.rmtree(draft)
    else:
        draft.rename(folder)
    flush_path(folder.parent)


def _date_programs(files: Mapping[str, str], folder: Path, current: Path) -> None:
    """Give each program the time at which its code last changed on this host. Patroni is restarted by that time."""
    for name in (name for name in files if "/" not in name):
        if has_text(current / name, files[name]):
            shutil.copystat(current / name, folder / name)
        else:
            (folder / name).touch()


def _replace_with_link(link: Path, target: Path) -> None:
    draft = link.with_name(f".{link.name}.new")
    draft.parent.mkdir(parents=True, exist_ok=True)
    draft.unlink(missing_ok=True)
    draft.symlink_to(target)
    draft.replace(link)
    flush_path(link.parent)
