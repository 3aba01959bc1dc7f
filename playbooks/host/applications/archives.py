"""Unpacks tar and zip archives without writing anything outside the target folder."""

from __future__ import annotations

import codecs
import lzma
import os
import re
import shutil
import stat
import struct
import tarfile
import unicodedata
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import IO

from playbooks.host.applications.reporting import report_progress
from playbooks.host.decoding import decode_utf8_or_gbk

PROGRESS_ENTRIES = 200
MAX_SCRIPT_BYTES = 1 << 20
MAX_LINK_BYTES = 4095
RESERVED_SHARE, MAX_RESERVED_BYTES = 0.05, 1 << 30
"""How much of a file system stays free for logs and for the version that is still running."""
_DESKTOP_FILE = re.compile(r"__MACOSX|\.DS_Store|\._.*|Thumbs\.db|desktop\.ini")
_WINDOWS_MODES = (0, 0o666)
"""The modes that archivers record on a file system that has none."""
_ZIP_UNIX, _ZIP_UTF8_FLAG, _ZIP_UNICODE_PATH = 3, 0x800, 0x7075
_READ_ERRORS = (tarfile.TarError, zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, RuntimeError, KeyError)


class ArchiveRefused(Exception):
    """An archive is damaged, is too large for the disk, or has an entry that is not safe to unpack."""


@dataclass(frozen=True)
class ArchiveEntry:
    """One member of a tar or zip archive: a file (has `content`), a symbolic link (has `link`) or a directory."""

    name: str
    mode: int = 0
    content: IO[bytes] | None = None
    link: str | None = None
    modified: float | None = None
    size: int = 0


def unpack_archive(archive: Path, folder: Path) -> Path:
    """Unpack a tar or zip archive into the new directory `folder`, and return the root of its content.

    The root is the archive's top-level directory if that is its only top-level entry, and `folder` otherwise.
    The files that macOS and Windows add to folders are left out.
    """
    folder.mkdir(parents=True)
    links: dict[Path, str] = {}
    try:
        _require_free_space(archive, folder)
        for count, entry in enumerate(_read_entries(archive), 1):
            name = PurePosixPath(unicodedata.normalize("NFC", entry.name))  # macOS stores accents separately
            if name.is_absolute() or ".." in name.parts:
                raise ArchiveRefused(f"its entry {entry.name!r} lies outside the folder")
            if any(map(_DESKTOP_FILE.fullmatch, name.parts)):
                continue
            if entry.link is None:
                _write_entry(entry, folder / name)
            else:
                links[folder / name] = unicodedata.normalize("NFC", entry.link)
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


def _require_free_space(archive: Path, folder: Path) -> None:
    """Raise ArchiveRefused if the entries would fill the file system. Reading ends as soon as that is certain."""
    disk = os.statvfs(folder)
    free = disk.f_bavail * disk.f_frsize
    reserved = min(int(disk.f_blocks * disk.f_frsize * RESERVED_SHARE), MAX_RESERVED_BYTES)
    advice = "; free some space, or give the server a larger disk"
    needed, names = 0, set[PurePosixPath]()
    for count, entry in enumerate(_read_entries(archive), 1):
        if entry.content:
            entry.content.close()
        name = PurePosixPath(entry.name)
        created = {name, *name.parents} - names
        names |= created
        needed += (entry.size // disk.f_frsize + len(created)) * disk.f_frsize
        if needed > free - reserved:
            raise ArchiveRefused(
                f"it needs at least {needed >> 20} MiB, but the disk of {folder.parent} has {free >> 20} MiB free,"
                f" of which {reserved >> 20} MiB must stay free{advice}"
            )
        # A file system without a fixed number of inodes reports none.
        if disk.f_files and len(names) > disk.f_favail - disk.f_files * RESERVED_SHARE:
            raise ArchiveRefused(
                f"it has at least {len(names)} files and folders, which would use up the {disk.f_favail} free inodes"
                f" on the disk of {folder.parent}{advice}"
            )
        if count % PROGRESS_ENTRIES == 0:
            report_progress(f"measured {count} files")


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
        with path.open("rb") as stream:
            start = stream.read(8).removeprefix(codecs.BOM_UTF8)
        is_program = stat.S_IMODE(entry.mode) in _WINDOWS_MODES and start.startswith((b"#!", b"\x7fELF"))
        path.chmod(0o755 if entry.mode & stat.S_IXUSR or is_program else 0o644)
        if start.startswith(b"#!") and path.stat().st_size <= MAX_SCRIPT_BYTES:
            _repair_script(path)
        if entry.modified is not None:
            os.utime(path, (entry.modified, entry.modified))


def _repair_script(path: Path) -> None:
    """Remove the BOM and the CRLF line ends of a script that cannot start because of them."""
    script = path.read_bytes()
    is_broken = script.startswith(codecs.BOM_UTF8) or script.partition(b"\n")[0].endswith(b"\r")
    if is_broken and b"\0" not in script:
        path.write_bytes(script.removeprefix(codecs.BOM_UTF8).replace(b"\r\n", b"\n"))


def _decode_name(raw: bytes) -> str:
    try:
        return decode_utf8_or_gbk(raw)
    except UnicodeDecodeError:
        raise ArchiveRefused(f"the name of its entry {raw!r} is neither UTF-8 nor GBK") from None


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
            name = _decode_name(os.fsencode(member.name))
            if member.isdir() or member.issym():
                yield ArchiveEntry(name, link=_decode_name(os.fsencode(member.linkname)) if member.issym() else None)
            elif member.isfile() or member.islnk():
                content = opened.extractfile(member)
                # A hard link has no size of its own, and is unpacked as a copy.
                size = content.seek(0, os.SEEK_END) if content else 0
                if content:
                    content.seek(0)
                yield ArchiveEntry(name, member.mode, content, modified=member.mtime, size=size)
            else:
                raise ArchiveRefused(f"its entry {member.name!r} is a device or a pipe")


def _read_zip(archive: Path) -> Iterator[ArchiveEntry]:
    with zipfile.ZipFile(archive) as opened:
        for member in opened.infolist():
            name, mode = _read_zip_name(member), member.external_attr >> 16
            if stat.S_ISLNK(mode):
                if member.file_size > MAX_LINK_BYTES:
                    raise ArchiveRefused(f"the target of its link {name!r} is too long")
                yield ArchiveEntry(name, link=_decode_name(opened.read(member)))
            else:
                # zipfile returns no more than the declared size, whatever the data expands to.
                content = None if name.endswith("/") else opened.open(member)
                yield ArchiveEntry(name, mode, content, size=member.file_size)


def _read_zip_name(member: zipfile.ZipInfo) -> str:
    name = member.orig_filename
    if not member.flag_bits & _ZIP_UTF8_FLAG:
        name = _decode_name(_find_unicode_path(member.extra) or name.encode("cp437"))
    if "\0" in name:
        raise ArchiveRefused(f"the name of its entry {name!r} has a null character")
    # Only now, because the second byte of a GBK character can be that of a backslash.
    return name if member.create_system == _ZIP_UNIX else name.replace("\\", "/")


def _find_unicode_path(extra: bytes) -> bytes:
    """Return the UTF-8 name that WinRAR and 7-Zip add to a zip entry, or b"". A version and a checksum precede it."""
    while len(extra) >= 4:
        kind, size = struct.unpack_from("<HH", extra)
        if kind == _ZIP_UNICODE_PATH:
            return extra[9 : 4 + size]
        extra = extra[4 + size :]
    return b""
