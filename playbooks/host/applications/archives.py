"""Unpacks tar and zip archives without writing anything outside the target folder."""

from __future__ import annotations

import lzma
import os
import shutil
import stat
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import IO

from playbooks.host.applications.reporting import report_progress

PROGRESS_ENTRIES = 200
_READ_ERRORS = (tarfile.TarError, zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, RuntimeError, KeyError)


class ArchiveRefused(Exception):
    """An archive is damaged, or has an entry that is not safe to unpack."""


@dataclass(frozen=True)
class ArchiveEntry:
    """One member of a tar or zip archive: a file (has `content`), a symbolic link (has `link`) or a directory."""

    name: str
    mode: int = 0
    content: IO[bytes] | None = None
    link: str | None = None
    modified: float | None = None


def unpack_archive(archive: Path, folder: Path) -> Path:
    """Unpack a tar or zip archive into the new directory `folder`, and return the root of its content.

    The root is the archive's top-level directory if that is its only top-level entry, and `folder` otherwise.
    """
    folder.mkdir(parents=True)
    links: dict[Path, str] = {}
    try:
        for count, entry in enumerate(_read_entries(archive), 1):
            name = PurePosixPath(entry.name)
            if name.is_absolute() or ".." in name.parts:
                raise ArchiveRefused(f"its entry {entry.name!r} lies outside the folder")
            if entry.link is None:
                _write_entry(entry, folder / name)
            else:
                links[folder / name] = entry.link
            if count % PROGRESS_ENTRIES == 0:
                report_progress(f"unpacked {count} files")
        # Links are made last, so that nothing is ever written through one.
        for path, target in links.items():
            if path == folder or any(parent in links for parent in path.parents):
                raise ArchiveRefused(f"its entry {str(path.relative_to(folder))!r} has a symbolic link in its path")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.symlink_to(target)
    except (*_READ_ERRORS, FileExistsError, IsADirectoryError, NotADirectoryError) as error:
        raise ArchiveRefused(f"it is damaged or inconsistent ({error})") from error
    return _find_top_folder(folder, links)


def _find_top_folder(folder: Path, links: dict[Path, str]) -> Path:
    entries = list(folder.iterdir())
    top = entries[0] if len(entries) == 1 and entries[0].is_dir() and not entries[0].is_symlink() else folder
    for path, target in links.items():
        if target.startswith("/") or not Path(os.path.realpath(path)).is_relative_to(top.resolve()):
            raise ArchiveRefused(f"its link {str(path.relative_to(folder))!r} points outside the folder")
    return top


def _write_entry(entry: ArchiveEntry, path: Path) -> None:
    (path if entry.content is None else path.parent).mkdir(parents=True, exist_ok=True)
    if entry.content is not None:
        with entry.content, path.open("wb") as stream:
            shutil.copyfileobj(entry.content, stream)
        path.chmod(0o755 if entry.mode & stat.S_IXUSR else 0o644)
        if entry.modified is not None:
            os.utime(path, (entry.modified, entry.modified))


def _read_entries(archive: Path) -> Iterator[ArchiveEntry]:
    # A plain tar archive that ends with a jar file also looks like a zip archive, so tar is tried first.
    if tarfile.is_tarfile(archive):
        return _read_tar(archive)
    if zipfile.is_zipfile(archive):
        return _read_zip(archive)
    raise ArchiveRefused("it is neither a tar nor a zip archive")


def _read_tar(archive: Path) -> Iterator[ArchiveEntry]:
    with tarfile.open(archive) as opened:
        for member in opened:
            if member.isdir() or member.issym():
                yield ArchiveEntry(member.name, link=member.linkname if member.issym() else None)
            elif member.isfile() or member.islnk():
                yield ArchiveEntry(member.name, member.mode, opened.extractfile(member), modified=member.mtime)
            else:
                raise ArchiveRefused(f"its entry {member.name!r} is a device or a pipe")


def _read_zip(archive: Path) -> Iterator[ArchiveEntry]:
    with zipfile.ZipFile(archive) as opened:
        for member in opened.infolist():
            mode = member.external_attr >> 16
            if stat.S_ISLNK(mode):
                yield ArchiveEntry(member.filename, link=os.fsdecode(opened.read(member)))
            else:
                yield ArchiveEntry(member.filename, mode, None if member.is_dir() else opened.open(member))
