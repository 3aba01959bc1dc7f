"""Plans a restore: chooses the backup, compares restored and live tables, and lists what --put-back would change."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256
from typing import Any

from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text

Tables = Mapping[str, Mapping[str, Any]]
"""Each table's row count, checksum, columns and size, by qualified table name."""
Survey = Mapping[str, Tables]
"""Table statistics by database name."""
MAINTENANCE = "postgres"
"""Patroni is connected to this database, so it is never replaced as a whole."""
REHEARSAL_ROOM = 256 << 20
"""A rehearsal loads a database in full only if its data and WAL need at most this many bytes."""


@dataclass(frozen=True)
class Backup:
    """A base backup that ended at Unix time `ended`, at `lsn` on `timeline`."""

    stanza: str
    label: str
    ended: int
    size: int
    timeline: int
    lsn: str


@dataclass(frozen=True)
class Head:
    """The end of a WAL history: the last complete segment, and the LSN at which each earlier timeline was left."""

    segment: str
    forks: Mapping[str, str]

    @property
    def timeline(self) -> int:
        return int(self.segment[:8], 16)

    def descends_from(self, backup: Backup) -> bool:
        fork = self.forks.get(str(backup.timeline), "0/0")
        return backup.timeline == self.timeline or _position(backup.lsn) <= _position(fork)


@dataclass(frozen=True)
class Comparison:
    """How a restored table compares with the live one.

    `state` is same, differs, missing (from the live database), new (created since) or unknown (no primary reachable).
    """

    database: str
    table: str
    state: str
    restored_rows: int | None
    live_rows: int | None


@dataclass(frozen=True)
class Change:
    """One change to the live data, made in one transaction. `room` is the disk space in bytes for data and WAL."""

    action: str
    database: str
    tables: Tables
    overwrites: bool
    room: int


def backup_before(backups: Iterable[Backup], at: datetime, head: Head | None) -> Backup | None:
    """Return the newest backup that ended before `at`, skipping any on an abandoned timeline branch."""
    fit = (one for one in backups if one.ended + 1 <= at.timestamp() and (head is None or head.descends_from(one)))
    return max(fit, key=lambda one: one.ended, default=None)


def selected(restored: Survey, database: str, table: str) -> Survey:
    """Return the requested databases and tables. Raises InputInvalid if none existed or the table is ambiguous."""
    found = {name: tables for name, tables in restored.items() if tables or not table}
    if not found:
        raise InputInvalid(
            Text("this table or database did not exist at that time", "该对象在所选时刻不存在"),
            code="restore-object-not-found",
            where=" ".join(filter(None, (database, table))),
            fix=Text(
                "try another --at, or omit --table and --database to list all tables that existed then",
                "请尝试其他 --at；去掉 --table 与 --database 可列出当时的所有表",
            ),
        )
    if table and len(found) > 1:
        what = Text(
            f"this table exists in several databases: {', '.join(found)}", f"多个数据库中都有该表：{'、'.join(found)}"
        )
        raise InputInvalid(
            what, code="restore-table-ambiguous", where=table, fix=Text("add --database", "请加上 --database")
        )
    return found


def compared(restored: Survey, live: Survey | None) -> list[Comparison]:
    found = []
    for database, then in restored.items():
        now = (live or {}).get(database, {})
        for name in sorted({*then, *now}):
            old, new = then.get(name, {}), now.get(name, {})
            state = "unknown" if live is None else _state(old, new)
            found.append(Comparison(database, name, state, old.get("rows"), new.get("rows")))
    return found


def changes(restored: Survey, live: Survey, table: str) -> list[Change]:
    """Return the changes that make the live data match the restored data. Raises GateRefused if a schema differs."""
    found = []
    for database, then in restored.items():
        now = live.get(database)
        if now is not None and all(one.state == "same" for one in compared({database: then}, live)):
            continue
        if table:
            found.append(_of_table(database, table, then, now))
        elif database != MAINTENANCE:
            action = "create-database" if now is None else "replace-database"
            found.append(Change(action, database, then, now is not None, _room(then)))
    return found


def plan_rehearsal_load(database: str, tables: Tables) -> Change:
    """Return the trial load of a rehearsal: all rows of a small database, or the schema and a sample of a large one."""
    if _room(tables) <= REHEARSAL_ROOM:
        return Change("rehearse-database", database, tables, overwrites=False, room=_room(tables))
    return Change("rehearse-sample", database, {}, overwrites=False, room=REHEARSAL_ROOM)


def digest(service: str, at: datetime, wanted: Sequence[Change]) -> str:
    """Return the plan digest that an approver signs. It omits live rows, which keep changing and are all preserved."""
    rows = [(one.action, one.database, {name: own["checksum"] for name, own in one.tables.items()}) for one in wanted]
    return sha256(json.dumps(["restore", service, at.isoformat(), rows], sort_keys=True).encode()).hexdigest()


def _of_table(database: str, table: str, then: Tables, now: Tables | None) -> Change:
    if now == {}:
        return Change("create-table", database, then, overwrites=False, room=_room(then))
    if now is None or _columns(then) != _columns(now):
        raise GateRefused(
            Text(
                "the table's columns or partitions have changed since then, or its database no longer exists",
                "其列或分区此后已有变化，或其数据库已不存在",
            ),
            code="restore-schema-changed",
            where=table,
            fix=Text(
                f"restore a single partition, or --database {database} without --table, or query the copy with --keep",
                f"请恢复单个分区，或去掉 --table 恢复 --database {database}，或用 --keep 查询临时副本",
            ),
        )
    return Change("replace-rows", database, then, any(own["rows"] for own in now.values()), _room(then) + _room(now))


def _state(old: Mapping[str, Any], new: Mapping[str, Any]) -> str:
    if not old or not new:
        return "missing" if old else "new"
    return "same" if all(old[key] == new[key] for key in ("rows", "checksum", "columns")) else "differs"


def _columns(tables: Tables) -> dict[str, Any]:
    return {name: own["columns"] for name, own in tables.items()}


def _room(tables: Tables) -> int:
    return 2 * sum(int(own["bytes"]) + int(own.get("object_bytes") or 0) for own in tables.values())


def _position(lsn: str) -> list[int]:
    return [int(part, 16) for part in lsn.split("/")]
