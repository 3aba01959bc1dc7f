"""Reading a dump from compressed files and archives."""

import bz2
import gzip
import io
import lzma
import random
import subprocess
import tarfile
import tracemalloc
import zipfile
from contextlib import suppress
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from operations.restore.dump_files import DumpFile
from tests.dr_drills.error_codes import raises_code

DUMP = "CREATE TABLE t (name text);\nINSERT INTO t VALUES ('民政局');\n".encode("gbk")
CLUTTER = {"__MACOSX/a/._b.sql": b"\0\5\x16\7", "._b.sql": b"\0\5", "README.md": b"# Use\nRun\nCREATE DATABASE a;"}


def pack_zip(files: dict[str, bytes], method: int = zipfile.ZIP_DEFLATED, flags: int = 0) -> bytes:
    with zipfile.ZipFile(packed := io.BytesIO(), "w", method) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
            archive.getinfo(name).flag_bits |= flags
    return packed.getvalue()


def pack_tar(files: dict[str, bytes]) -> bytes:
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        for name, content in files.items():
            (entry := tarfile.TarInfo(name)).size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


PACKERS = {
    "gzip": gzip.compress,
    "xz": lzma.compress,
    "bzip2": bz2.compress,
    "zip": lambda dump: pack_zip({"a/": b"", **CLUTTER, "a/备份": dump, "a.docx": pack_zip({"a.xml": b"<a/>"})}),
    "tar.gz": lambda dump: gzip.compress(pack_tar({"a/备份.sql": dump, **CLUTTER})),
    "gzip in zip": lambda dump: pack_zip({"a.sql.gz": gzip.compress(dump)}),
}
REFUSED = {
    "several dumps: a.sql, 数据": pack_zip({"a.sql": DUMP, "XXXX": DUMP}).replace(b"XXXX", "数据".encode("gbk")),
    "several dumps: a.sql, b.sql": gzip.compress(pack_tar({"a.sql": DUMP, "b.sql": DUMP})),
    "no dump": pack_zip(CLUTTER),
    "encrypted": pack_zip({"a.sql": DUMP}, flags=1),
    "compression method": pack_zip({"a.sql": DUMP}, zipfile.ZIP_BZIP2),
    "another archive": pack_zip({"a.zip": pack_zip({"a.sql": DUMP})}),
    "truncated": pack_tar({"a.sql": DUMP, "b.sql": DUMP})[:1024],
    "oversized header": pack_tar({"a" * (2 << 20): DUMP}),
    "directory format": pack_tar({"toc.dat": b"PGDMP", "restore.sql": DUMP}),
    "RAR": b"Rar!\x1a\7\0" + DUMP,
    "SQLite": gzip.compress(b"SQLite format 3\0" + DUMP),
    "HTML": b"\n<!DOCTYPE html>",
    "not an SQL dump": b"id,name\n1,a\n",
    "empty": b"",
}


def open_dump(folder: Path, content: bytes, limit: int = 1 << 30, note=print):
    (folder / "file.sql").write_bytes(content)
    return DumpFile(folder / "file.sql", limit, note).read_chunks()


@pytest.mark.parametrize("kind", PACKERS)
def test_a_packed_dump_is_read_exactly_or_refused(tmp_path: Path, kind: str) -> None:
    """Every cut is refused, and no damaged byte yields another dump or a traceback."""
    packed, rng = PACKERS[kind](DUMP * 9), random.Random(1)
    assert b"".join(open_dump(tmp_path, packed)) == DUMP * 9
    for at in range(len(packed)):
        with raises_code(InputInvalid, "dump-invalid"):
            list(open_dump(tmp_path, packed[:at]))
        with suppress(InputInvalid):
            assert b"".join(open_dump(tmp_path, packed[:at] + rng.randbytes(1) + packed[at + 1 :])) == DUMP * 9


@pytest.mark.parametrize("why", REFUSED)
def test_another_kind_of_file_is_named_at_once(tmp_path: Path, why: str) -> None:
    """No byte of it is passed on."""
    with raises_code(InputInvalid, "dump-invalid", match=why):
        next(open_dump(tmp_path, REFUSED[why]))


@pytest.mark.parametrize("kind", ["gzip", "zip", "tar.gz"])
def test_a_large_dump_is_streamed_up_to_the_limit(tmp_path: Path, monkeypatch, kind: str) -> None:
    """It takes little memory, and shows progress."""
    packed, notes = PACKERS[kind](DUMP.ljust(24 << 20)), []
    monkeypatch.setattr("operations.restore.dump_files.PROGRESS_SECONDS", 0)
    tracemalloc.start()
    try:
        assert sum(map(len, open_dump(tmp_path, packed, note=notes.append))) == 24 << 20
        assert tracemalloc.get_traced_memory()[1] < 12 << 20
    finally:
        tracemalloc.stop()
    assert "24 MiB" in notes[-1].en
    with raises_code(InputInvalid, "dump-invalid", match="size limit"):
        list(open_dump(tmp_path, packed, 2 << 20))


@pytest.mark.parametrize("dump", [DUMP, b"Enter password: \n" + DUMP, "-- 备份\n".encode("utf-16")])
def test_a_plain_dump_is_read_from_a_pipe(tmp_path: Path, dump: bytes) -> None:
    """Its encoding and stray lines are for the engine to judge."""
    (tmp_path / "dump").write_bytes(dump)
    with subprocess.Popen(["cat", tmp_path / "dump"], stdout=subprocess.PIPE) as cat:
        assert list(DumpFile(Path(f"/dev/fd/{cat.stdout.fileno()}"), 1000, print).read_chunks()) == [dump]
