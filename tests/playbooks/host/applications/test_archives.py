"""Archives from desktop systems unpack to the same names, contents and modes as a clean one."""

import io
import os
import struct
import tarfile
import zipfile
import zlib
from pathlib import Path

import pytest

from playbooks.host.applications.archives import ArchiveRefused, unpack_archive

SCRIPT = b"#!/bin/sh\necho ok\n"
CLEAN = {"bin/start.sh": (SCRIPT, 0o755), "模板/申请表.txt": (b"a\r\n", 0o644), "誠 lü.txt": (b"b", 0o644)}
"""In GBK, the second byte of 誠 is that of a backslash."""


class RawEntry(zipfile.ZipInfo):
    """An entry whose name is written as the given bytes, without the flag for UTF-8."""

    raw = b""

    def _encodeFilenameFlags(self):  # noqa: N802 - the name that the library calls
        return self.raw, self.flag_bits & ~0x800


def write_zip(path: Path, entries: dict[bytes, tuple[bytes, int]], system: int, extra=lambda _: b"") -> Path:
    with zipfile.ZipFile(path, "w") as archive:
        for raw, (content, mode) in entries.items():
            entry = RawEntry(raw.hex())
            entry.raw, entry.create_system, entry.extra = raw, system, extra(raw)
            entry.external_attr = mode << 16 | 0x20
            archive.writestr(entry, content)
    return path


def unpack(archive: Path) -> dict[str, tuple[bytes, int]]:
    top = unpack_archive(archive, archive.with_name("out"))
    files = (path for path in top.rglob("*") if path.is_file())
    return {str(path.relative_to(top)): (path.read_bytes(), path.stat().st_mode & 0o777) for path in files}


@pytest.mark.parametrize("separator", ["/", "\\"])
@pytest.mark.parametrize("script", [SCRIPT, b"\xef\xbb\xbf" + SCRIPT, SCRIPT.replace(b"\n", b"\r\n")])
def test_zip_from_chinese_windows(tmp_path: Path, separator: str, script: bytes) -> None:
    """Names are GBK and there are no modes. Only the script's line ends change."""
    files = CLEAN | {"bin/start.sh": (script, 0), "模板/Thumbs.db": (b"x", 0), "bin/": (b"", 0)}
    entries = {f"forms/{name}".replace("/", separator).encode("gbk"): (one, 0) for name, (one, _) in files.items()}

    assert unpack(write_zip(tmp_path / "a.zip", entries, system=0)) == CLEAN


def test_zip_from_the_finder(tmp_path: Path) -> None:
    """Names are decomposed UTF-8 without the flag, and the resource forks do not count as a second top folder."""
    entries = {f"forms/{name}".replace("ü", "u\u0308").encode(): file for name, file in CLEAN.items()}
    entries |= dict.fromkeys((b"__MACOSX/forms/._a", b".DS_Store", b"forms/bin/._start.sh"), (b"x", 0o644))

    assert unpack(write_zip(tmp_path / "a.zip", entries, system=3)) == CLEAN


def test_unicode_path_of_a_zip_entry_is_preferred(tmp_path: Path) -> None:
    """These Big5 bytes are also valid GBK."""

    def build_extra(raw: bytes) -> bytes:
        name = raw.decode("big5").encode()
        return struct.pack("<HHBI", 0x7075, 5 + len(name), 1, zlib.crc32(raw)) + name

    archive = write_zip(tmp_path / "a.zip", {"申請.txt".encode("big5"): (b"a", 0)}, 0, build_extra)

    assert list(unpack(archive)) == ["申請.txt"]


def test_tar_from_chinese_windows(tmp_path: Path) -> None:
    """Windows' tar records the mode 0666 for every file."""
    with tarfile.open(tmp_path / "a.tar", "w", format=tarfile.GNU_FORMAT, encoding="gbk") as archive:
        for name, (content, _) in CLEAN.items():
            (source := tmp_path / "source").write_bytes(content)
            source.chmod(0o666)
            archive.add(source, f"forms/{name}")

    assert unpack(tmp_path / "a.tar") == CLEAN


@pytest.mark.parametrize("name", [b"\xff\xff.txt", b"..\\outside.txt", b"a\0b"])
def test_unreadable_or_escaping_name_is_refused(tmp_path: Path, name: bytes) -> None:
    """No file gets a guessed name."""
    with pytest.raises(ArchiveRefused):
        unpack(write_zip(tmp_path / "a.zip", {name: (b"a", 0)}, system=0))


def write_zeros(path: Path, kind: str, megabytes: int) -> None:
    """Write a small archive that unpacks to this many files of 1 MiB."""
    if kind == "zip":
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as packed:
            for number in range(megabytes):
                packed.writestr(str(number), bytes(1 << 20))
        return
    with tarfile.open(path, "w:gz") as archive:
        for number in range(megabytes):
            member = tarfile.TarInfo(str(number))
            if number and kind == "hard links":
                member.type, member.linkname = tarfile.LNKTYPE, "0"
            else:
                member.size = 1 << 20
            archive.addfile(member, io.BytesIO(bytes(member.size)))


def shrink_disk(monkeypatch: pytest.MonkeyPatch, inodes: int = 1000) -> None:
    """Report a disk of 100 MiB, of which 10 MiB are free."""
    disk = os.statvfs_result((4096, 4096, 25600, 2560, 2560, inodes, inodes, inodes, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: disk)


@pytest.mark.parametrize("kind", ["zip", "tar", "hard links"])
def test_archive_that_would_fill_the_disk_is_refused_before_unpacking(tmp_path: Path, monkeypatch, kind: str) -> None:
    """6 MiB would fit, but not with the reserve of 5 %. 4 MiB do."""
    shrink_disk(monkeypatch)
    write_zeros(tmp_path / "large", kind, 6)
    write_zeros(tmp_path / "small", kind, 4)

    with pytest.raises(ArchiveRefused, match=r"needs at least 5 MiB, .* has 10 MiB free, of which 5 MiB must stay"):
        unpack_archive(tmp_path / "large", tmp_path / "refused")

    assert list((tmp_path / "refused").iterdir()) == []
    assert [len(content) for content, _ in unpack(tmp_path / "small").values()] == [1 << 20] * 4


def test_archive_that_would_use_up_the_inodes_is_refused(tmp_path: Path, monkeypatch) -> None:
    """The folders that only the names of files imply count too."""
    shrink_disk(monkeypatch, inodes=100)
    archive = write_zip(tmp_path / "a.zip", {b"%d/a/b" % number: (b"", 0) for number in range(40)}, system=3)

    with pytest.raises(ArchiveRefused, match="100 free inodes"):
        unpack(archive)
