"""Compares an account's objects at an earlier time with the live ones. The lists are on disk, so memory is bounded."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from playbooks.host.object_store.accounts import ACCOUNT_PREFIX
from playbooks.host.object_store.client import StoreClient, StoreFailed, read_row_time
from playbooks.host.object_store.history import parse_version_name
from playbooks.host.object_store.replicas import Row
from playbooks.host.object_store.upkeep import locate_history, read_history_state

BESIDE_PREFIX = "govcloud-restored-"
"""The start of the name of the directory that receives files beside the live ones. Restores leave it alone."""
TEST_BUCKET = "restore+test"
"""The bucket in which a restore test changes and restores a file. S3 clients cannot name it."""
SCHEMA = """
CREATE TABLE objects (
    path TEXT PRIMARY KEY, live_since REAL, live_hash TEXT, live_bytes INTEGER,
    version TEXT, version_since REAL, version_hash TEXT, version_bytes INTEGER, last_archived_since REAL
) WITHOUT ROWID;
CREATE VIEW files AS SELECT * FROM (
    SELECT path, iif(live_since <= {at}, NULL, version) AS version, live_since,
        CASE WHEN live_since <= {at} OR live_hash = version_hash THEN 'same'
            WHEN version_hash IS NOT NULL THEN iif(live_since IS NULL, 'missing', 'changed')
            WHEN live_since IS NOT NULL THEN 'new' END AS state,
        iif(live_since <= {at}, live_bytes, coalesce(version_bytes, 0)) AS size, coalesce(live_bytes, 0) AS live_size
    FROM objects
) WHERE state IS NOT NULL;
"""
STATES = ("same", "changed", "missing", "new")
EXAMPLES = 10


class File(NamedTuple):
    """An object at BUCKET/NAME. `version` is its earlier content's name in the history; None if that is still live."""

    path: str
    version: str | None
    state: str
    size: int


class Snapshot:
    """The objects of the account `name` at the Unix time `at`, all or only those at or below `under` in any bucket."""

    def __init__(self, store: StoreClient, name: str, at: float, under: str, count: Callable[[], None]) -> None:
        """Read the listings, and call `count` for each entry. Raises StoreFailed, also for a time without history."""
        self.account, self.history = ACCOUNT_PREFIX + name, locate_history(name)
        self._store, self._under, self._count = store, under, count
        self._database = sqlite3.connect("")
        self._database.executescript(SCHEMA.format(at=float(at)))
        earliest = self._require_history(name, at)
        # The live objects come first: one that changes between the two listings is then in the history.
        self._read_live()
        self._read_history(at, earliest)
        self._correct_stale_rows()
        self._require_history(name, at)  # versions may have expired meanwhile

    def summarize(self) -> dict[str, Any]:
        """Return how many files are in each state, examples, and the bytes that a restore copies."""
        rows = self._database.execute(
            "SELECT state, sum(path NOT LIKE '%/'), count(*), sum(size) FROM files GROUP BY state"
        ).fetchall()
        differing = [row for row in rows if row[0] != "same"]
        examples = self._database.execute(
            "SELECT path, state FROM files WHERE state != 'same' AND path NOT LIKE '%/' LIMIT ?", (EXAMPLES,)
        )
        return {
            **dict.fromkeys(STATES, 0),
            **{row[0]: row[1] for row in rows},
            "changes": sum(row[2] for row in differing),
            "overwrites": any(row[0] != "missing" for row in differing),
            "bytes": sum(row[3] for row in differing),
            "examples": dict(examples.fetchall()),
        }

    def sum_bytes(self, condition: str) -> int:
        """Return the size of the earlier and the live content of the files that a constant SQL condition selects."""
        query = f"SELECT total(size + live_size) FROM files WHERE {condition}"  # noqa: S608 - a constant
        return int(self._database.execute(query).fetchone()[0])

    def list_files(self, condition: str, *values: Any) -> Iterator[File]:
        """Yield the files that a constant SQL condition selects, which may end with ORDER BY and LIMIT."""
        query = f"SELECT path, version, state, size FROM files WHERE {condition}"  # noqa: S608 - a constant
        return map(File._make, self._database.execute(query, values))

    def sample_versions(self, until: float, size: int, count: int) -> Iterator[File]:
        """Yield up to `count` random versions from before the Unix time `until` that have at most `size` bytes."""
        query = (
            "SELECT path, version, 'changed', version_bytes FROM objects"
            " WHERE version_since < ? AND version_bytes <= ? ORDER BY random() LIMIT ?"
        )
        return map(File._make, self._database.execute(query, (until, size, count)))

    def locate(self, file: File) -> str:
        """Return the path from which a file's earlier content can be read."""
        return f"{self.history}/{file.version}" if file.version else f"{self.account}/{file.path}"

    def _require_history(self, name: str, at: float) -> float:
        earliest = read_history_state(self._store, name)["earliest"]
        if earliest is None:
            raise StoreFailed("no-history", name)
        if at < earliest:
            raise StoreFailed("time-not-covered", str(earliest))
        return float(earliest)

    def _is_selected(self, path: str) -> bool:
        self._count()
        bucket, _, name = path.partition("/")
        if self._under:
            return f"{name}/".startswith(f"{self._under}/")
        return not name.startswith(BESIDE_PREFIX) and bucket != TEST_BUCKET

    def _read_live(self) -> None:
        for bucket in self._store.list_rows(self.account):
            rows = self._store.list_rows(self.account, bucket["name"], self._under)
            self._database.executemany(
                "INSERT INTO objects (path, live_since, live_hash, live_bytes) VALUES (?, ?, ?, ?)",
                (
                    (path, read_row_time(row), *_describe_content(row))
                    for row in rows
                    if self._is_selected(path := f"{bucket['name']}/{row['name']}")
                ),
            )

    def _read_history(self, at: float, earliest: float) -> None:
        """Record each object's last version or deletion up to `at`. Swift lists those of one object oldest first."""
        for row in self._store.list_rows(*self.history.split("/")):
            path, since = parse_version_name(row["name"])
            # An interrupted expiry can leave a version without the record of its deletion.
            if not self._is_selected(path) or read_row_time(row) < earliest:
                continue
            self._database.execute(
                "INSERT INTO objects (path, last_archived_since) VALUES (?1, ?2)"
                " ON CONFLICT DO UPDATE SET last_archived_since = ?2",
                (path, since),
            )
            if since <= at:
                content = (None, None) if "swift_versions_deleted" in row["content_type"] else _describe_content(row)
                self._database.execute(
                    "UPDATE objects SET version = ?, version_since = ?, version_hash = ?, version_bytes = ?"
                    " WHERE path = ?",
                    (row["name"], since, *content, path),
                )

    def _correct_stale_rows(self) -> None:
        """Ask for the true state of each object that is listed as live although the history has it or a later one."""
        query = (
            "SELECT path, live_since FROM objects"
            " WHERE last_archived_since >= live_since - 1e-6 AND path > ? ORDER BY path LIMIT 1"
        )
        path = ""
        while row := self._database.execute(query, (path,)).fetchone():
            newest = self._store.find_newest(f"{self.account}/{(path := row[0])}")
            if not newest.exists or float(newest.timestamp) > row[1] + 1e-6:
                self._database.execute(
                    "UPDATE objects SET live_since = ?, live_hash = ?, live_bytes = ? WHERE path = ?",
                    (
                        float(newest.timestamp) if newest.exists else None,
                        newest.headers.get("Etag", "").strip('"') if newest.exists else None,
                        int(newest.headers.get("Content-Length", 0)) if newest.exists else None,
                        path,
                    ),
                )


def _describe_content(row: Row) -> tuple[str, int]:
    """Return an entry's hash and size. A multipart object is listed with the size of its parts, which count apart."""
    digest, _, parameters = row["hash"].partition(";")
    return digest, 0 if "slo_etag" in parameters else row["bytes"]
