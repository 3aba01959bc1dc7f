"""Completes a loaded database, and finds what would fail only on the live server or at first use."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from playbooks.host.mysql.dump_connection import MISSING_ROUTINE, DumpConnection
from playbooks.host.mysql.dump_definitions import BEFORE_TABLES, ParsedStatement
from playbooks.host.mysql.dump_report import DumpReport
from playbooks.host.mysql.dump_statements import Dialect
from playbooks.host.mysql.server import quote

ROW_ID = "govcloud_row_id"
BEFORE_CALLS = frozenset(
    {*"=(,+-*/<>|!", "SELECT", "RETURN", "IF", "ELSEIF", "WHILE", "WHEN", "THEN", "ELSE", "AND", "OR", "NOT", "WHERE"}
    | {"CALL", "DEFAULT", "DO", "CASE", "LIKE"}
)
READ_TABLES = """SELECT table_name, engine, table_collation FROM information_schema.tables
    WHERE table_schema = DATABASE() ORDER BY 1"""
READ_KEYED = """SELECT table_name FROM information_schema.table_constraints
    WHERE table_schema = DATABASE() AND constraint_type = 'PRIMARY KEY'"""
READ_PARTITIONING = """SELECT CONCAT_WS(',', partition_expression, subpartition_expression)
    FROM information_schema.partitions WHERE table_schema = DATABASE() AND table_name = %s AND partition_name <> ''"""
READ_PARENTS = """SELECT table_name, unique_constraint_schema, referenced_table_name
    FROM information_schema.referential_constraints WHERE constraint_schema = DATABASE()"""
READ_COLLATION = """SELECT table_collation FROM information_schema.tables WHERE table_schema = DATABASE()
    AND table_collation LIKE 'utf8mb4%' GROUP BY 1 ORDER BY COUNT(*) DESC, 1 LIMIT 1"""
READ_PROGRAMS = """SELECT routine_type, routine_name, 0 FROM information_schema.routines
    WHERE routine_schema = DATABASE() UNION ALL SELECT 'TRIGGER', trigger_name, action_order
    FROM information_schema.triggers WHERE trigger_schema = DATABASE() ORDER BY 3, 1, 2"""


def check_tables(connection: DumpConnection, report: DumpReport) -> None:
    tables, keyed = connection.query(READ_TABLES), {name for (name,) in connection.query(READ_KEYED)}
    if not (report.obstacles or any(engine for _, engine, _ in tables)):
        report.add_obstacle("empty")
    for name, engine, collation in tables:
        if engine is None:
            if error := connection.find_error(f"SHOW COLUMNS FROM {quote(name)}"):
                report.add_obstacle(error.kind, name=name, detail=error.describe())
        elif engine != "InnoDB":
            report.add_obstacle("engine", name=name, detail=engine)
        elif name not in keyed:
            _provide_key(connection, report, name)
        if collation and not collation.startswith("utf8mb4"):
            report.add_finding("charset", f"{name} ({collation.split('_')[0]})")


def _provide_key(connection: DumpConnection, report: DumpReport, table: str) -> None:
    """Add a primary key where the live server cannot add its invisible one: with AUTO_INCREMENT or partitions."""
    columns, partitions = (
        connection.query(f"SHOW COLUMNS FROM {quote(table)}"),
        connection.query(READ_PARTITIONING, table),
    )
    counters = [one[0] for one in columns if "auto_increment" in one[5]]
    if not (counters or partitions or any(one[0].lower() == "my_row_id" for one in columns)):
        report.add_finding("key", table)
        return
    used = ParsedStatement(partitions[0][0].encode(), Dialect()).list_local_names() if partitions else ()
    key = [one[0] for one in columns if one[3] == "PRI"] or counters or [ROW_ID]  # PRI: unique and NOT NULL
    key += [one[0] for one in columns if one[0].lower() in used and one[0] not in key]
    added = f"ADD {ROW_ID} bigint unsigned NOT NULL AUTO_INCREMENT INVISIBLE," if ROW_ID in key else ""
    change = f"ALTER TABLE {quote(table)} {added} ADD PRIMARY KEY ({', '.join(map(quote, key))})"
    if nullable := [one[0] for one in columns if one[0] in key and one[2] == "YES"]:
        report.add_obstacle("key", name=table, detail=f"{nullable[0]} NULL")
    elif error := connection.find_error(change):
        report.add_obstacle("key", name=table, detail=error.describe())
    else:
        report.add_finding("primary_key", f"{table} ({', '.join(key)})")


def infer_collation(connection: DumpConnection, report: DumpReport) -> None:
    """Give the database the collation of most of its tables, so that routines can compare their variables with them.

    A routine or trigger takes the database's collation when it is created, so each is created again.
    """
    if (found := connection.query(READ_COLLATION)) in ([], connection.query("SELECT @@collation_database")):
        return
    connection.query("ALTER DATABASE COLLATE %s", found[0][0])
    report.add_finding("database_collation", found[0][0])
    for kind, name, _ in connection.query(READ_PROGRAMS):
        _, mode, text, _, collation, *_ = connection.query(f"SHOW CREATE {kind} {quote(name)}")[0]
        connection.query("SET sql_mode = %s, collation_connection = %s", mode, collation)
        if error := connection.find_error(f"DROP {kind} {quote(name)}") or connection.find_error(text):
            report.add_obstacle(error.kind, name=name, detail=error.describe())


def check_references(connection: DumpConnection, report: DumpReport, database: str) -> None:
    """Report what routines, triggers and foreign keys need and the database lacks. MySQL finds out only on use."""
    programs = connection.query(READ_PROGRAMS)
    known = {one[0].lower() for one in connection.query(READ_TABLES)} | {one[1].lower() for one in programs}
    known |= {one.name.lower() for one in report.obstacles}
    for table, schema, parent in connection.query(READ_PARENTS):
        if schema != database:
            report.add_obstacle("missing", name=table, detail=f"{schema}.{parent}")
        elif parent.lower() not in known:
            report.add_finding("incomplete", f"{table} ({parent})")
    known |= {word.lower() for (word,) in connection.query("SELECT word FROM information_schema.keywords")}
    for kind, name, _ in programs:
        mode, text = connection.query(f"SHOW CREATE {kind} {quote(name)}")[0][1:3]
        sql = ParsedStatement(text.encode(), Dialect(has_escapes="NO_BACKSLASH_ESCAPES" not in mode))
        if missing := ", ".join(sorted(set(_find_missing(connection, sql, database, known)))):
            if kind == "TRIGGER":  # its table would accept no writes
                report.add_obstacle("missing", name=name, detail=missing)
            else:
                report.add_finding("incomplete", f"{name} ({missing})")


def _find_missing(
    connection: DumpConnection, sql: ParsedStatement, database: str, known: Collection[str]
) -> Iterator[str]:
    local = sql.list_local_names() | {"information_schema"}
    for at in range(sql.name_at + 1, len(sql.tokens)):
        before, last = sql[at - 1], at + 2 * (sql[at + 1] == ".")
        name, is_call = sql.read_name(last), before in BEFORE_CALLS and sql[last + 1] == "("
        if not (is_call or before in BEFORE_TABLES) or not (name.isidentifier() or sql[last] == "`"):
            continue
        if last > at and (qualifier := sql.read_name(at)) != database:
            if qualifier.lower() not in local:
                yield f"{qualifier}.{name}"
        elif name.lower() not in known:
            error = connection.find_error(f"DO {quote(name)}()") if is_call else None  # it may be built in
            is_table = _is_written(sql, at) and not any(sql.find("TABLE"))  # otherwise it may create that table
            if before == "CALL" or is_table or (error and error.code == MISSING_ROUTINE):
                yield name


def _is_written(sql: ParsedStatement, at: int) -> bool:
    is_updated = sql[at - 1] == "UPDATE" and sql[at + 1] == "SET"
    return is_updated or (sql[at - 2], sql[at - 1]) in {("INSERT", "INTO"), ("REPLACE", "INTO"), ("DELETE", "FROM")}
