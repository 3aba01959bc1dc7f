"""Reads the one dump in a file, which may be compressed or an archive. Formats are recognised by their content."""

import bz2
import gzip
import io
import lzma
import re
import tarfile
import time
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from json import detect_encoding
from pathlib import Path
from typing import Any, NamedTuple, Self

from govcloud.errors import InputInvalid
from govcloud.text import Text, make_printable
from operations.restore.progress import PROGRESS_SECONDS, describe_progress
from operations.restore.service import RestoreService
from playbooks.controller.deployed_cloud import NoteCallback
from playbooks.host.decoding import decode_utf8_or_gbk
from topology.derived.applications import list_needs_of_service
from topology.derived.size_limits import compute_size_limit_gb

CHUNK_BYTES, HEAD_BYTES, MAX_NESTING = 1 << 20, 1 << 16, 4
DECOMPRESSORS: dict[bytes, Callable[[Any], Any]] = {b"\x1f\x8b": gzip.open, b"\xfd7zXZ\0": lzma.open, b"BZh": bz2.open}
ZIP_MAGIC = (b"PK\3\4", b"PK\5\6", b"PK\7\x08")
OTHER_FORMATS = {
    b"7z\xbc\xaf": "7z",
    b"Rar!": "RAR",
    b"\x28\xb5\x2f\xfd": "Zstandard",
    b"\x04\x22\x4d\x18": "LZ4",
    b"%PDF": "PDF",
    b"SQLite format": "SQLite",
    b"\xd0\xcf\x11\xe0": "Microsoft Office",
    b"TAPE": "SQL Server",
    b"XBSTCK": "XtraBackup",
    b"Salted__": "openssl enc",
    b"-----BEGIN PGP": "PGP",
    b"<": "HTML/XML",
}
READING = Text("read so far:", "已读取：")
UNPACK = Text("unpack it, and name the one dump to load", "请先解压，再指定要载入的那个转储文件")
NAME_DUMP = Text(
    "name a complete dump: plain, or in zip, gzip, xz or tar.gz",
    "请指定完整的转储文件：未压缩，或为 zip、gzip、xz、tar.gz 格式",
)
_STATEMENT = r"(?:CREATE|DROP)\s+(?:TABLE|DATABASE|SCHEMA)\s|INSERT\s+INTO\s|SET\s+(?:NAMES\s|[@\w]+\s*=)|USE\s+\S+;"
_DUMP_START = re.compile(rf"PGDMP|(?:\s|#.*\n|mysqldump: \[.*\n)*(?:--\s|/\*|{_STATEMENT})", re.IGNORECASE)
_METADATA = re.compile(r"(?:^|/)(?:__MACOSX/|\._|\.DS_Store$)")
_READ_ERRORS = (
    OSError,
    EOFError,
    ValueError,
    RuntimeError,
    zlib.error,
    lzma.LZMAError,
    tarfile.TarError,
    zipfile.BadZipFile,
)


class DumpOptions(NamedTuple):
    """What a dump cannot say: the application's roles in its source, and the time zone that the need declares."""

    source_roles: Sequence[str] = ()
    declared_zone: str = ""


def find_size_limit(service: RestoreService, database: str) -> int:
    """Return the bytes that a database may have."""
    need = next(one for one in list_needs_of_service(service.cloud, service.name) if one.storage_name == database)
    return compute_size_limit_gb(service.cloud, need) << 30


def decode_head(content: bytes) -> str:
    """Return the beginning of a file as text that is good enough to recognise it."""
    # As on the hosts, a dump is UTF-16 only if a BOM declares it.
    return content[:HEAD_BYTES].decode("utf-16" if detect_encoding(content) == "utf-16" else "utf-8-sig", "replace")


class _PeekedStream:
    """A stream whose `head` is known before it is read. `check` gets the number of bytes read so far."""

    def __init__(self, stream: Any, check: Callable[[int], None]) -> None:
        self.head: bytes = stream.read(HEAD_BYTES)
        self._unread, self._stream, self._check, self._count = io.BytesIO(self.head), stream, check, 0

    def read(self, size: int) -> bytes:
        content = self._unread.read(size)
        content += bytes(self._stream.read(size - len(content)))
        self._count += len(content)
        self._check(self._count)
        return content


class _StrictTarInfo(tarfile.TarInfo):
    """By default, a missing or damaged header ends the archive silently, and an extended one may have any size."""

    @classmethod
    def fromtarfile(cls, archive: tarfile.TarFile) -> Self:
        try:
            return super().fromtarfile(archive)
        except tarfile.EOFHeaderError:  # type: ignore[attr-defined]  # the archive's regular end
            raise
        except tarfile.HeaderError as error:
            raise tarfile.ReadError(error) from error

    def _proc_member(self, archive: tarfile.TarFile) -> Any:
        """Check a header before its data is read. Patched versions of Python no longer call `frombuf` for that."""
        if not self.isfile() and self.size > CHUNK_BYTES:
            raise tarfile.ReadError("oversized header")
        return super()._proc_member(archive)  # type: ignore[misc]  # tarfile's hook for subclasses has no annotation


class DumpFile:
    """A file with one dump, which may expand to `limit` bytes. Nothing is unpacked to disk."""

    def __init__(self, path: Path, limit: int, note: NoteCallback) -> None:
        self._path, self._limit, self._note = path, limit, note
        self._began = self._shown = time.monotonic()
        self._expanded = 0

    def read_chunks(self) -> Iterator[bytes]:
        """Yield the dump's bytes. Raises InputInvalid, possibly after the last of them."""
        try:
            with self._path.open("rb") as file:
                if file.seekable():  # refuse what can be refused before a long trial
                    self._require_one([name for name, _ in islice(self._find_dumps(file, "", 0), 6)])
                    self._check_size(file.seek(0, io.SEEK_END))
                    self._expanded = file.seek(0)
                names = []
                for name, dump in self._find_dumps(file, "", 0):
                    names.append(name)
                    self._require_one(names)
                    while chunk := dump.read(CHUNK_BYTES):
                        yield chunk
                self._require_one(names)
        except _READ_ERRORS as error:
            if why := getattr(error, "strerror", None):
                raise self._build_error(Text(f"the dump cannot be read: {why}", f"无法读取转储文件：{why}")) from error
            why = make_printable(str(error))[:200]
            what = Text(f"the file is truncated or damaged: {why}", f"文件不完整或已损坏：{why}")
            raise self._build_error(what) from error

    def _find_dumps(self, file: Any, name: str, depth: int) -> Iterator[tuple[str, _PeekedStream]]:
        """Yield the dumps in a stream. `name` is its name in an archive, and empty outside one."""
        if _METADATA.search(name):
            return
        stream = _PeekedStream(file, self._count_bytes)
        head, is_named_sql = stream.head, name.lower().endswith(".sql")
        if depth > MAX_NESTING or (depth and head.startswith(ZIP_MAGIC) and name.lower()[-4:] in {"", ".zip"}):
            raise self._build_error(Text("the archive holds another archive", "压缩包中还有压缩包"), UNPACK)
        if decompress := next((one for magic, one in DECOMPRESSORS.items() if head.startswith(magic)), None):
            yield from self._find_dumps(decompress(stream), re.sub(r"(?<=.)\.(gz|xz|bz2)$", "", name), depth + 1)
        elif head.startswith(ZIP_MAGIC) and not depth:
            yield from self._search_zip(file)
        elif head[257:263] == b"ustar\0" or head[257:265] == b"ustar  \0":
            yield from self._search_tar(stream, depth)
        elif head.startswith(b"PGDMP") and Path(name).name == "toc.dat":
            what = Text("this is pg_dump's tar or directory format", "这是 pg_dump 的 tar 或目录格式")
            raise self._build_error(
                what,
                Text(
                    "convert it with pg_restore --create --file=dump.sql",
                    "请用 pg_restore --create --file=dump.sql 转换",
                ),
            )
        elif _DUMP_START.match(decode_head(head)):
            yield name, stream
        elif is_named_sql or not name:
            self._require_sql(head)
            yield name, stream

    def _search_zip(self, file: Any) -> Iterator[tuple[str, _PeekedStream]]:
        if not file.seekable():
            raise self._build_error(
                Text("a zip archive cannot be read from a pipe", "无法从管道读取 zip 压缩包"), UNPACK
            )
        with zipfile.ZipFile(file) as archive:
            self._check_size(sum(entry.file_size for entry in archive.infolist()))
            for entry in archive.infolist():
                if entry.flag_bits & 1:
                    raise self._build_error(Text("the archive is encrypted", "压缩包已加密"), UNPACK)
                # Python lacks Deflate64, and expands the other methods without a bound on memory.
                if entry.compress_type not in {zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED}:
                    what = Text("the archive's compression method is not supported", "不支持该压缩包的压缩方法")
                    raise self._build_error(what, UNPACK)
                if not entry.filename.endswith("/"):
                    with archive.open(entry) as member:
                        yield from self._find_dumps(member, _decode_zip_name(entry), 1)

    def _search_tar(self, stream: Any, depth: int) -> Iterator[tuple[str, _PeekedStream]]:
        with tarfile.open(
            fileobj=stream, mode="r|", tarinfo=_StrictTarInfo, bufsize=HEAD_BYTES, errors="replace"
        ) as archive:
            while entry := archive.next():
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep every member in memory
                if entry.isfile():
                    self._check_size(entry.size)
                    yield from self._find_dumps(archive.extractfile(entry), entry.name, depth + 1)
        while stream.read(CHUNK_BYTES):  # the compression's checksum follows the archive
            pass

    def _require_sql(self, head: bytes) -> None:
        if kind := next((name for magic, name in OTHER_FORMATS.items() if head.lstrip().startswith(magic)), None):
            raise self._build_error(Text(f"the file's format is {kind}, not SQL", f"文件格式为 {kind}，而非 SQL"))
        if not head.strip():
            raise self._build_error(Text("the dump is empty", "转储文件为空"))
        text = decode_head(head)
        if not (statement := re.search(_STATEMENT, text, re.IGNORECASE)) or "\0" in text[: statement.start()]:
            raise self._build_error(Text("the file is not an SQL dump", "该文件不是 SQL 转储文件"))

    def _require_one(self, names: list[str]) -> None:
        if not names:
            raise self._build_error(Text("the archive holds no dump", "压缩包中没有转储文件"))
        if len(names) > 1:
            listed = make_printable(", ".join(names[:5] + ["..."] * (len(names) > 5)))
            raise self._build_error(
                Text(f"the archive holds several dumps: {listed}", f"压缩包中有多个转储文件：{listed}"), UNPACK
            )

    def _check_size(self, size: int) -> None:
        if size > self._limit:
            limit = f"{self._limit / (1 << 30):g} GiB"
            what = Text(
                f"the dump expands beyond the database's size limit, {limit}",
                f"转储文件展开后超过数据库的容量上限 {limit}",
            )
            raise self._build_error(what, Text("raise the need's size_gb and deploy", "请调大该需求的 size_gb 后部署"))

    def _count_bytes(self, count: int) -> None:
        self._check_size(count)
        self._expanded = max(self._expanded, count)
        if (now := time.monotonic()) - self._shown >= PROGRESS_SECONDS:
            self._shown = now
            self._note(describe_progress(self._path.name, READING, f"{self._expanded >> 20:,} MiB", now - self._began))

    def _build_error(self, what: Text, fix: Text = NAME_DUMP) -> InputInvalid:
        return InputInvalid(what, code="dump-invalid", where=str(self._path), fix=fix)


def _decode_zip_name(entry: zipfile.ZipInfo) -> str:
    """Return a member's name. Without declaring it, macOS writes UTF-8, and Chinese Windows writes GBK."""
    is_declared = entry.flag_bits & 0x800
    return entry.filename if is_declared else decode_utf8_or_gbk(entry.filename.encode("cp437"), errors="replace")
