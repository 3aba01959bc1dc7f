"""Compares a restored PostgreSQL database or table with the live one, and plans its put-back."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from posixpath import dirname

from govcloud.errors import GateRefused
from govcloud.text import Text
from operations.restore.plan import MAINTENANCE_DATABASE, TableComparison, compare_tables, plan_changes
from playbooks.host.backup.restore_survey import DatabaseSurvey, ObjectGraph
from playbooks.host.backup.restore_types import (
    PutBack,
)

VISIBILITY_KINDS = ("POLICY ", "ROW SECURITY ")


def compare_surveys(database: str, then: DatabaseSurvey, now: DatabaseSurvey | None) -> list[TableComparison]:
    """Compare all tables, and list the other objects that differ, which have no row counts. None is no live data."""
    live = now or DatabaseSurvey()
    present = {**live.contents, **{name: {"checksum": "", **own} for name, own in live.unlogged.items()}}
    compared = {name: own for name, own in present.items() if name not in then.unlogged}
    rows = compare_tables({database: then.contents}, {database: compared} if now else None)
    for name in then.unlogged:  # a backup does not have their rows
        state = "missing" if now and name not in present else "unknown"
        rows.append(TableComparison(database, name, state, None, present.get(name, {}).get("rows")))
    if live.definitions:
        rows += (TableComparison(database, *one, None, None) for one in _compare_definitions(then, live).items())
        rows += (
            TableComparison(database, f"SEQUENCE {one}", "differs", None, None) for one in _find_rewound(then, live)
        )
    return list({row.table: row for row in rows}.values())


def _compare_definitions(then: DatabaseSurvey, now: DatabaseSurvey) -> dict[str, str]:
    states = {
        label: "new" if label not in then.definitions else "differs" if label in now.definitions else "missing"
        for label in sorted({*then.definitions, *now.definitions})
        if then.definitions.get(label) != now.definitions.get(label)
    }
    with_rows = ("TABLE ", "MATERIALIZED VIEW ")  # their absence shows among the tables
    return {label: state for label, state in states.items() if state == "differs" or not _has_kind(label, with_rows)}


def _has_kind(label: str, kinds: tuple[str, ...]) -> bool:
    return label.startswith(kinds) and not label.startswith("TABLE ATTACH ")


def _find_rewound(then: DatabaseSurvey, now: DatabaseSurvey) -> Iterator[str]:
    """Yield the sequences that have been set back, and would issue their earlier values again."""
    for name, old in then.sequences.items():
        new = now.sequences.get(name)
        if new and not old["cycles"] and (new["logged"] - old["last"]) * old["step"] < 0:
            yield name


def _find_lost_sequences(then: DatabaseSurvey, now: DatabaseSurvey) -> dict[str, str]:
    """Return the files that sequences no longer have, unless a put-back has moved them to another database."""
    files, present = then.sequence_files, set(now.sequence_files.values())
    return {
        name: files[name]
        for name, own in then.sequences.items()
        if own["is_logged"]
        and files[name] not in present
        and dirname(now.sequence_files.get(name, files[name])) == dirname(files[name])
    }


def plan_database(database: str, then: DatabaseSurvey, now: DatabaseSurvey | None) -> PutBack | None:
    """Return the change that makes a database what it was, if any. `now` is None if it is gone. Raises GateRefused."""
    if now and all(row.state in {"same", "unknown"} for row in compare_surveys(database, then, now)):
        return None
    if database == MAINTENANCE_DATABASE:
        return None
    live = now or DatabaseSurvey()
    present = {**live.tables, **live.unlogged}
    carried = [name for name in then.unlogged if present.get(name, {}).get("rows")]
    if changed := [name for name in carried if present[name]["columns"] != then.unlogged[name]["columns"]]:
        raise GateRefused(
            Text(
                "an unlogged table keeps its present rows, because backups have none, but its columns have changed",
                "备份不含 unlogged 表的数据，此类表应保留现有数据，但其列此后已有变化",
            ),
            code="restore-table-unlogged",
            where=", ".join(changed),
            fix=Text(
                "rename the table and try again; it then comes back empty, and its rows stay in the replaced database",
                "请重命名该表后重试；恢复后该表为空，现有数据保留在被替换的数据库中",
            ),
        )
    verified = {name: own for name, own in then.contents.items() if own["checksum"]}
    (change,) = plan_changes({database: verified}, {}, "")
    oids = {name: own["oid"] for name, own in then.sequences.items()}
    return PutBack(
        "replace-database" if now else "create-database",
        database,
        verified,
        overwrites=now is not None,
        room=change.room + sum(present[name]["bytes"] for name in carried),
        carried=carried,
        issued=[(name, own["last"]) for name, own in live.sequences.items()],
        lost_sequences=_find_lost_sequences(then, live),
        sequence_oids=oids,
    )


def plan_table(database: str, table: str, then: DatabaseSurvey, now: DatabaseSurvey | None) -> PutBack | None:
    """Return the change that gives a table and its descendants their rows, if any. Raises GateRefused.

    A change that creates the table must be completed by `add_definitions`.
    """
    if then.unlogged and all(own["partitioned"] for own in then.tables.values()):
        raise GateRefused(
            Text(
                "the table was unlogged at that time, so no backup has its rows",
                "该表当时为 unlogged 表，备份不含其数据",
            ),
            code="restore-table-unlogged",
            where=table,
            fix=Text(
                f"--database {database} re-creates it if it is missing;"
                " ALTER TABLE ... SET LOGGED protects its rows from now on",
                f"若该表已不存在，可用 --database {database} 重建；ALTER TABLE ... SET LOGGED 可保护此后的数据",
            ),
        )
    live = now or DatabaseSurvey()
    if hidden := [
        one for one in _compare_definitions(then, live) if live.definitions and one.startswith(VISIBILITY_KINDS)
    ]:
        raise _build_schema_error(
            database,
            ", ".join(hidden),
            Text("the table's row security has changed since the restore point", "该表的行级安全此后已有变化"),
        )
    present = {**live.tables, **{name: {"checksum": "", **own} for name, own in live.unlogged.items()}}
    present = {name: own for name, own in present.items() if name not in then.unlogged}
    rewound = list(_find_rewound(then, live))
    if rewound:  # the rows may be the same
        present = {name: {**own, "checksum": ""} for name, own in present.items()}
    if not (changes := plan_changes({database: then.tables}, {database: present} if now else {}, table)):
        return None
    # A view that has not been refreshed since then still has the rows of that time.
    is_new, views, live_views = changes[0].action == "create-table", then.contents, live.contents
    refreshed = [
        name
        for name in then.materialized
        if (
            views[name]["checksum"]
            if is_new
            else views[name]["checksum"] != live_views.get(name, views[name])["checksum"]
        )
    ]
    issued = [(name, own["last"]) for name, own in then.sequences.items() if is_new or name in rewound]
    lost = _find_lost_sequences(then, live)
    return PutBack(
        **vars(changes[0]), ancestors=then.ancestors, refreshed=refreshed, issued=issued, lost_sequences=lost
    )


def add_definitions(change: PutBack, own: Collection[str], then: ObjectGraph, live: Collection[str]) -> PutBack:
    """Add the objects to create with a dropped table. `own` are the labels of its indexes, policies and so on.

    The others are the missing objects that it needs, and its owner's views and foreign keys that were dropped with it.
    Those that also need another missing table come back with that one. Raises GateRefused.
    """
    wanted, created = set(own), set[str]()
    owners = {then[label]["owner"] for label in own if then[label]["kind"] == "TABLE"}
    prerequisites: dict[str, set[str]] = {}
    for label, facts in then.items():
        absent = [need for need in facts["needs"] if need not in live and need not in own]
        needed = prerequisites[label] = {*absent, *(more for one in absent for more in prerequisites.get(one, ()))}
        tables = sorted(one for one in {label, *needed} if then[one]["kind"] == "TABLE" and one not in own)
        if label in own and tables and facts["kind"] != "FK CONSTRAINT":
            what = Text("the table needs another one that is missing too", "该表依赖的另一个表也已不存在")
            raise _build_schema_error(change.database, tables[0], what)
        is_lost = label not in live and not wanted.isdisjoint(facts["needs"]) and facts["owner"] in owners
        if (label in own or is_lost) and not tables:
            wanted.add(label)
            created |= {label, *needed}
    for label, facts in then.items():
        if facts["kind"] in {"ACL", "COMMENT"} and label not in live and not created.isdisjoint(facts["needs"]):
            created.add(label)
    return replace(change, created=[label for label in then if label in created])


def _build_schema_error(database: str, where: str, what: Text) -> GateRefused:
    fix = Text(
        f"restore --database {database} without --table, or query the copy with --keep",
        f"请去掉 --table 恢复 --database {database}，或用 --keep 查询临时副本",
    )
    return GateRefused(what, code="restore-schema-changed", where=where, fix=fix)
