"""The SQLite file that holds a cloud's usage.

It is outside the cloud's state directory, so recording needs no lock. `copies` keeps it in the state backend too.
Each reading is one transaction. Times are Unix seconds, and sizes are MiB. A file with a newer format version in
`PRAGMA user_version` is refused.
"""

import json
import os
import secrets
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.files import PRIVATE_MODE
from govcloud.home import get_state_root
from govcloud.locks import try_lock
from govcloud.parallel import Unknown
from govcloud.text import Text
from operations.usage.readings import MAX_GAP_S, Caveat, MeteredResource, UsageReading, UsageSpan, derive_usage

FORMAT_VERSION = 1
BUSY_TIMEOUT_S = 120
DAY_S = 86400
_SCHEMA = f"""
BEGIN;
CREATE TABLE sources (name TEXT PRIMARY KEY, read_at INT, tried_at INT, has_failed INT, resources TEXT);
CREATE TABLE spans (resource TEXT, department TEXT, site TEXT, meter TEXT, amount INT, since INT, until INT);
CREATE INDEX spans_by_end ON spans (until, resource);
CREATE TABLE caveats (kind TEXT, subject TEXT, since INT, until INT);
CREATE TABLE counters (server TEXT PRIMARY KEY, at REAL, cpu_seconds REAL);
CREATE TABLE loads (
    server TEXT, day INT, seconds REAL, cpu_seconds REAL, peak_vcpus REAL, memory_seconds REAL, peak_mib REAL,
    PRIMARY KEY (server, day)
);
PRAGMA user_version = {FORMAT_VERSION};
COMMIT;
"""
_EXTEND_CAVEAT = "UPDATE caveats SET until = ? WHERE kind = ? AND subject = ? AND until = ?"
_EXTEND_SPAN = (
    "UPDATE spans SET until = ? WHERE (resource, department, site, meter, amount, until) = (?, ?, ?, ?, ?, ?)"
)
_ADD_LOAD = """
INSERT INTO loads VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (server, day) DO UPDATE SET
    seconds = seconds + excluded.seconds, cpu_seconds = cpu_seconds + excluded.cpu_seconds,
    peak_vcpus = max(peak_vcpus, excluded.peak_vcpus), memory_seconds = memory_seconds + excluded.memory_seconds,
    peak_mib = max(peak_mib, excluded.peak_mib)
"""
_SUM_LOADS = """
SELECT server, sum(seconds), sum(cpu_seconds), max(peak_vcpus), sum(memory_seconds), max(peak_mib)
FROM loads WHERE day >= ? GROUP BY server
"""


class SourceProgress(NamedTuple):
    """The recording status of one usage source, such as a site's volumes.

    Its usage is recorded up to `read_at`. `tried_at` and `has_failed` describe the last attempt to read it.
    """

    name: str
    read_at: int
    tried_at: int
    has_failed: bool


class LoadSample(NamedTuple):
    """A server's CPU time since it started, and its memory in use if that could be measured."""

    at: float
    cpu_seconds: float
    memory_mib: float | None


class ServerLoad(NamedTuple):
    """A server's measured load. `seconds` and `memory_seconds` say for how long its CPU and memory were measured."""

    seconds: float
    cpu_seconds: float
    peak_vcpus: float
    memory_seconds: float
    peak_mib: float


class UsageStore:
    """The recorded usage of one cloud. Each `add_*` call is one transaction, which a crash undoes completely."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def add_readings(self, at: int, results: Mapping[str, UsageReading | Unknown]) -> None:
        """Record one attempt to read all sources, which began at `at`."""
        known = {one.name: one.read_at for one in self.list_sources()}
        with self._database as database:
            if not known:
                self._add(Caveat("before-readings", "", 0, at))
            for name, result in results.items():
                database.execute("INSERT OR IGNORE INTO sources (name, read_at) VALUES (?, ?)", (name, at))
                attempt = at, isinstance(result, Unknown), name
                database.execute("UPDATE sources SET tried_at = ?, has_failed = ? WHERE name = ?", attempt)
                if isinstance(result, Unknown):
                    continue
                if previous := self.find_last_reading(name):
                    for entry in derive_usage(name, previous, result):
                        self._add(entry)
                elif name in known:
                    self._add(Caveat("unmeasured", name, known[name], result.at))
                resources = json.dumps({key: asdict(one) for key, one in result.resources.items()})
                database.execute(
                    "UPDATE sources SET read_at = ?, resources = ? WHERE name = ?", (result.at, resources, name)
                )

    def _add(self, entry: UsageSpan | Caveat) -> None:
        """Store a caveat or a period of usage. One that continues an equal, stored one extends it."""
        if isinstance(entry, Caveat):
            if not self._database.execute(_EXTEND_CAVEAT, (entry.end, *entry[:-1])).rowcount:
                self._database.execute("INSERT INTO caveats VALUES (?, ?, ?, ?)", entry)
        elif entry.amount and not self._database.execute(_EXTEND_SPAN, (entry.end, *entry[:-1])).rowcount:
            self._database.execute("INSERT INTO spans VALUES (?, ?, ?, ?, ?, ?, ?)", entry)

    def add_load_samples(self, samples: Mapping[str, LoadSample]) -> None:
        """Record each server's load since its previous sample, unless it restarted or that sample is too old."""
        with self._database as database:
            for server, at, cpu_seconds in database.execute("SELECT * FROM counters").fetchall():
                now = samples.get(server)
                if now and 0 < (seconds := now.at - at) <= MAX_GAP_S and (used := now.cpu_seconds - cpu_seconds) >= 0:
                    memory = (0, 0) if now.memory_mib is None else (seconds, now.memory_mib)
                    database.execute(_ADD_LOAD, (server, now.at // DAY_S, seconds, used, used / seconds, *memory))
            database.execute("DELETE FROM counters")
            counters = ((server, one.at, one.cpu_seconds) for server, one in samples.items())
            database.executemany("INSERT INTO counters VALUES (?, ?, ?)", counters)

    def export(self) -> tuple[int, bytes]:
        """Return this file's random id, which tells its copies from those of other machines, and its content."""
        if not (file_id := self._database.execute("PRAGMA application_id").fetchone()[0]):
            self._database.execute(f"PRAGMA application_id = {(file_id := 1 + secrets.randbits(30))}")
        return file_id, self._database.serialize()

    def find_last_reading(self, source: str) -> UsageReading | None:
        row = self._database.execute("SELECT read_at, resources FROM sources WHERE name = ?", (source,)).fetchone()
        if row is None or row[1] is None:
            return None
        return UsageReading(row[0], {key: MeteredResource(**one) for key, one in json.loads(row[1]).items()})

    def list_sources(self) -> list[SourceProgress]:
        rows = self._database.execute("SELECT name, read_at, tried_at, has_failed FROM sources ORDER BY name")
        return [SourceProgress(*row) for row in rows]

    def list_spans(self, start: int, end: int) -> Iterator[UsageSpan]:
        """Yield the recorded periods of constant usage that overlap `start` to `end`, clipped to those times."""
        rows = self._database.execute("SELECT * FROM spans WHERE until > ? AND since < ?", (start, end))
        return (UsageSpan._make((*row, max(since, start), min(until, end))) for *row, since, until in rows)

    def list_caveats(self) -> list[Caveat]:
        return [Caveat(*row) for row in self._database.execute("SELECT * FROM caveats ORDER BY since, subject")]

    def sum_loads(self, since: float) -> dict[str, ServerLoad]:
        """Return each server's total and peak load since the start of the UTC day that contains `since`."""
        return {server: ServerLoad(*row) for server, *row in self._database.execute(_SUM_LOADS, (since // DAY_S,))}


def locate_usage_file(cloud: str, environ: Mapping[str, str]) -> Path:
    return get_state_root(environ) / "usage" / f"{cloud}.sqlite"


@contextmanager
def open_usage_store(path: Path, *, for_recording: bool = False) -> Iterator[UsageStore]:
    """Open a usage file. One process at a time may record, and each reader sees one consistent version.

    Raises:
        GateRefused: there are no readings to read, or another process is recording.
        InputInvalid: the file has a newer format.
        OutsideFailed: the file is damaged or cannot be written.
    """
    with ExitStack() as stack:
        if for_recording:
            stack.enter_context(_hold_recording_lock(path))
            path.touch(PRIVATE_MODE)
        elif not path.exists():
            raise build_no_readings_error(str(path))
        try:
            database = stack.enter_context(closing(sqlite3.connect(path, timeout=BUSY_TIMEOUT_S)))
            (version,) = database.execute("PRAGMA user_version").fetchone()
            if version > FORMAT_VERSION:
                what = Text(f"the usage file has the newer format {version}", f"用量文件采用了更新的格式 {version}")
                fix = Text("upgrade govcloud on this machine", "请升级本机的 govcloud")
                raise InputInvalid(what, code="usage-format-unsupported", where=str(path), fix=fix)
            if not for_recording:
                database.execute("BEGIN")
                if not version or not UsageStore(database).list_sources():
                    raise build_no_readings_error(str(path))
            elif not version:
                database.executescript(_SCHEMA)
            yield UsageStore(database)
        except sqlite3.DatabaseError as error:
            what = Text(f"the usage file cannot be used: {error}", f"无法使用用量文件：{error}")
            fix = Text(
                "check the free space and the permissions; if the file is damaged, move it away, and the next reading"
                " continues from the copy in the state backend",
                "请检查剩余空间与权限；如文件已损坏，请将其移走，下次采集将从状态后端的副本继续",
            )
            raise OutsideFailed(what, code="usage-file-unusable", where=str(path), fix=fix) from error


@contextmanager
def _hold_recording_lock(path: Path) -> Iterator[None]:
    for folder in (path.parent.parent, path.parent):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with os.fdopen(os.open(path.with_suffix(".lock"), os.O_RDWR | os.O_CREAT, PRIVATE_MODE)) as lock:
        if not try_lock(lock.fileno()):
            what = Text("another process is recording this cloud's usage", "另一个进程正在记录该云的用量")
            fix = Text("wait for it to finish", "请等待其结束")
            raise GateRefused(what, code="usage-recording-busy", where=str(path), fix=fix)
        yield


def build_no_readings_error(where: str) -> GateRefused:
    fix = Text(
        "use the state backend of the machine that records usage, or start recording with `govcloud timers --every 15`",
        "请使用记录用量的机器所用的状态后端，或用 `govcloud timers --every 15` 开始记录",
    )
    return GateRefused(Text("no usage was recorded", "没有用量记录"), code="usage-not-recorded", where=where, fix=fix)
