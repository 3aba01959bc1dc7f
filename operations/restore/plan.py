"""Plans a restore: chooses the backup, compares restored and live tables, and lists what --put-back would change."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256
from typing import Any

from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from playbooks.host.backup.restore_types import (
    BaseBackup,
    RestoreChange,
    TableStats,
    WalHead,
)

DatabaseStats = Mapping[str, TableStats]
"""Table statistics by database name."""
MAINTENANCE_DATABASE = "postgres"
"""The database to which Patroni stays connected. A restore never replaces it as a whole."""
REHEARSAL_MAX_BYTES = 256 << 20
"""Size limit (data plus WAL) for test-loading a whole database in a restore rehearsal. Larger ones are sampled."""


@dataclass(frozen=True)
class TableComparison:
    """How a restored table compares with the live one.

    `state` is same, differs, missing (from the live database), new (created since) or unknown (no primary reachable).
    """

    database: str
    table: str
    state: str
    restored_rows: int | None
    live_rows: int | None


def find_backup_before(backups: Iterable[BaseBackup], at: datetime, head: WalHead | None) -> BaseBackup | None:
    """Return the newest backup that ended before `at`, skipping any on an abandoned timeline branch."""
    usable = (
        backup
        for backup in backups
        if backup.ended + 1 <= at.timestamp() and (head is None or head.descends_from(backup))
    )
    return max(usable, key=lambda backup: backup.ended, default=None)


def select_requested(restored: DatabaseStats, database: str, table: str) -> DatabaseStats:
    """Return the restored databases and tables that the user asked for.

    Raises InputInvalid if they did not exist at the restore point, or if several databases have the requested table.
    """
    selected = {name: tables for name, tables in restored.items() if tables or not table}
    if not selected:
        raise InputInvalid(
            Text(
                "this table or database did not exist at that time (the time given with --at)", "该对象在所选时刻不存在"
            ),
            code="restore-object-not-found",
            where=" ".join(filter(None, (database, table))),
            fix=Text(
                "try another --at, or omit --table and --database to list all tables that existed then",
                "请尝试其他 --at；去掉 --table 与 --database 可列出当时的所有表",
            ),
        )
    if table and len(selected) > 1:
        what = Text(
            f"this table exists in several databases: {', '.join(selected)}",
            f"多个数据库中都有该表：{'、'.join(selected)}",
        )
        raise InputInvalid(
            what, code="restore-table-ambiguous", where=table, fix=Text("add --database", "请加上 --database")
        )
    return selected


def compare_tables(restored: DatabaseStats, live: DatabaseStats | None) -> list[TableComparison]:
    comparisons = []
    for database, restored_tables in restored.items():
        live_tables = (live or {}).get(database, {})
        for name in sorted({*restored_tables, *live_tables}):
            old, new = restored_tables.get(name, {}), live_tables.get(name, {})
            state = "unknown" if live is None else _compare_table(old, new)
            comparisons.append(TableComparison(database, name, state, old.get("rows"), new.get("rows")))
    return comparisons


def plan_changes(restored: DatabaseStats, live: DatabaseStats, table: str) -> list[RestoreChange]:
    """Return the changes that make the live data match the restored data. Raises GateRefused if a schema differs."""
    changes = []
    for database, restored_tables in restored.items():
        live_tables = live.get(database)
        if live_tables is not None and all(
            comparison.state == "same" for comparison in compare_tables({database: restored_tables}, live)
        ):
            continue
        if table:
            changes.append(_plan_table_change(database, table, restored_tables, live_tables))
        elif database != MAINTENANCE_DATABASE:
            action = "create-database" if live_tables is None else "replace-database"
            changes.append(
                RestoreChange(
                    action, database, restored_tables, live_tables is not None, _estimate_space(restored_tables)
                )
            )
    return changes


def plan_rehearsal_load(database: str, tables: TableStats) -> RestoreChange:
    """Plan the test load of a restore rehearsal: the whole database if it is small, otherwise a sample."""
    if _estimate_space(tables) <= REHEARSAL_MAX_BYTES:
        return RestoreChange("rehearse-database", database, tables, overwrites=False, room=_estimate_space(tables))
    return RestoreChange("rehearse-sample", database, {}, overwrites=False, room=REHEARSAL_MAX_BYTES)


def compute_sample_share(tables: TableStats) -> float | None:
    """Return the share of a large database that fits into a trial load.

    Returns None if most of it is large objects, which a sample lacks.
    """
    total, objects = _estimate_space(tables), _estimate_space({"": tables.get("pg_largeobject", {})})
    return REHEARSAL_MAX_BYTES / total if objects < total / 2 else None


def compute_plan_digest(service: str, at: datetime, wanted: Sequence[RestoreChange]) -> str:
    """Return the hash of a restore plan, which the approver signs.

    The hash covers the restored tables but not the live rows, which keep changing and are kept when they are replaced.
    """
    rows = [
        (change.action, change.database, {name: stats["checksum"] for name, stats in change.tables.items()})
        for change in wanted
    ]
    return sha256(json.dumps(["restore", service, at.isoformat(), rows], sort_keys=True).encode()).hexdigest()


def _plan_table_change(
    database: str, table: str, restored_tables: TableStats, live_tables: TableStats | None
) -> RestoreChange:
    if live_tables == {}:
        return RestoreChange(
            "create-table", database, restored_tables, overwrites=False, room=_estimate_space(restored_tables)
        )
    if live_tables is None or _get_columns(restored_tables) != _get_columns(live_tables):
        raise GateRefused(
            Text(
                "the table's columns or partitions have changed since the restore point, or its database is gone",
                "其列或分区此后已有变化，或其数据库已不存在",
            ),
            code="restore-schema-changed",
            where=table,
            fix=Text(
                f"restore a single partition, or --database {database} without --table, or query the copy with --keep",
                f"请恢复单个分区，或去掉 --table 恢复 --database {database}，或用 --keep 查询临时副本",
            ),
        )
    return RestoreChange(
        "replace-rows",
        database,
        restored_tables,
        any(stats["rows"] for stats in live_tables.values()),
        _estimate_space(restored_tables) + _estimate_space(live_tables),
    )


def _compare_table(old: Mapping[str, Any], new: Mapping[str, Any]) -> str:
    if not old or not new:
        return "missing" if old else "new"
    return "same" if all(old[key] == new[key] for key in ("rows", "checksum", "columns")) else "differs"


def _get_columns(tables: TableStats) -> dict[str, Any]:
    return {name: stats["columns"] for name, stats in tables.items()}


def _estimate_space(tables: TableStats) -> int:
    return 2 * sum(int(stats.get("bytes") or 0) + int(stats.get("object_bytes") or 0) for stats in tables.values())
