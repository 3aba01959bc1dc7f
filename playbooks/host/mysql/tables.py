"""Computes the checksums of a database's tables, and replaces a live database with that of the temporary server."""

from __future__ import annotations

from functools import partial
from hashlib import sha256
from typing import Any

from playbooks.host.mysql import rows
from playbooks.host.mysql.accounts import read_sizes
from playbooks.host.mysql.backup import require_room
from playbooks.host.mysql.counters import find_lost_counters, raise_counters
from playbooks.host.mysql.loading import TableLoad, prepare_session, read_zone
from playbooks.host.mysql.other_engines import list_unsaved_tables
from playbooks.host.mysql.programs import create_programs, read_programs
from playbooks.host.mysql.progress import RestorePhase, track_phase
from playbooks.host.mysql.scratch import SCRATCH_DATA
from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import Database, ToolFailed
from playbooks.host.mysql.swap import STAGING, open_staging, swap_tables
from playbooks.host.mysql.workers import run_tasks

Survey = dict[str, dict[str, Any]]
"""The number of `rows`, their `checksum` and a digest of the `columns`, by table."""
LEASES = "govcloud_coordination"
"""The table of an application's lease and job runs. It describes the present, so it is never restored."""
PROGRAMS = "(views, routines and triggers)"
READ_FOREIGN_KEYS = """SELECT 1 FROM information_schema.referential_constraints
    WHERE constraint_schema = %s AND %s IN (table_name, referenced_table_name)"""


def list_tables(server: Server, database: str) -> list[str]:
    query = "SELECT table_name FROM information_schema.tables WHERE table_schema = %s AND table_type = 'BASE TABLE'"
    return sorted(name for (name,) in server.run(query, database) if name != LEASES)


def survey_servers(
    servers: list[Server], names: list[str], known: dict[str, Survey] | None = None, *, in_session: bool = False
) -> list[dict[str, Survey]]:
    """Survey the databases that exist on each server, except their `known` tables, and all servers at once.

    Views, routines and triggers count as a table. `in_session` reads within each session's open transaction.
    """
    found, parts = {}, {}
    for server in servers:
        found[server], plans = _plan_survey(server, names, known or {})
        parts[server] = rows.list_parts(plans)
    with track_phase("compare", sum(plan.size / len(plan.parts) for own in parts.values() for plan, _ in own)) as phase:
        tasks = {server: [partial(_check_part, *one, phase) for one in own] for server, own in parts.items()}
        results = run_tasks(tasks, in_session=in_session)
    for server, own in parts.items():
        totals = rows.add_checksums(own, results[server])
        for plan, _ in own:
            (count, checksum), columns = totals[plan.source], sha256(repr(plan.columns).encode()).hexdigest()[:16]
            found[server][plan.database][plan.name] = {"rows": count, "checksum": str(checksum), "columns": columns}
    return list(found.values())


def _plan_survey(
    server: Server, names: list[str], known: dict[str, Survey]
) -> tuple[dict[str, Survey], list[rows.TablePlan]]:
    """Return the surveys with an empty entry for each table that must be read, and the plans of those tables."""
    present, found, plans = {name for (name,) in server.run("SHOW DATABASES")}, {}, []
    for name in (one for one in dict.fromkeys(names) if one in present):
        found[name] = {table: known.get(name, {}).get(table, {}) for table in list_tables(server, name)}
        plans += rows.plan_tables(server, name, [table for table, stats in found[name].items() if not stats])
        if programs := read_programs(server, name):
            checksum = sha256(repr(programs).encode()).hexdigest()
            found[name][PROGRAMS] = {"rows": len(programs), "checksum": checksum, "columns": ""}
    return found, plans


def _check_part(plan: rows.TablePlan, part: str, phase: RestorePhase, server: Server) -> rows.Checksum:
    checksum = rows.compute_checksum(server, plan.source, plan.columns, part)
    phase.add(plan.size / len(plan.parts))
    return checksum


def recompute_generated_columns(live: Server, scratch: Server, database: str) -> None:
    """Compute stored columns in the service's time zone. A dump has no values for them, and often sets UTC."""
    prepare_session(scratch, read_zone(live))
    for table in list_tables(scratch, database):
        if rows.may_depend_on_zone(rows.read_columns(scratch, database, table)):
            scratch.run(f"ALTER TABLE {quote(database, table)} FORCE, ALGORITHM = COPY")


def require_no_foreign_keys(live: Server, scratch: Server, database: str, table: str) -> None:
    """Raise ToolFailed if `table` cannot be replaced alone, because a foreign key would follow its renaming."""
    if table and any(server.run(READ_FOREIGN_KEYS, database, table) for server in (live, scratch)):
        raise ToolFailed("foreign-key", table)


def replace_database(
    live: Server, scratch: Server, database: Database, survey: Survey, table: str, at: float | None
) -> list[str]:
    """Load the temporary server's database, or one table, beside the live one, and swap them if it matches `survey`.

    `at` is the restore point, or None for a dump, whose tables keep the counters of their source. Return the name of
    the database that keeps the replaced tables, if there were any. Raises ToolFailed.
    """
    require_no_foreign_keys(live, scratch, database.name, table)
    with open_staging(live):
        new, _ = _stage_tables(live, scratch, database, survey, table, 1)
        old = [one for one in list_tables(live, database.name) if table in {"", one}]
        if at is None:
            return swap_tables(live, scratch, database, table, (old, new), lambda: None)
        finish = partial(raise_counters, live, database.name, find_lost_counters(live, database.name, at))
        return swap_tables(live, scratch, database, table, (old, new), finish)


def rehearse_replacement(live: Server, scratch: Server, database: Database, survey: Survey, share: float) -> float:
    """Do all that `replace_database` does except the swap, with a share of the rows. Return their seconds."""
    with open_staging(live):
        _, copy_s = _stage_tables(live, scratch, database, survey, "", share)
        if failures := create_programs(live, STAGING, read_programs(scratch, database.name)):
            raise ToolFailed("programs", f"in {database.name}, {failures}")
    return copy_s


def _stage_tables(
    live: Server, scratch: Server, database: Database, survey: Survey, only: str, share: float
) -> tuple[list[str], float]:
    """Return the staged tables, and the seconds that their rows took."""
    name, tables = database.name, [one for one in survey if one != PROGRAMS and only in {"", one}]
    if only and not tables:
        raise ToolFailed("load", f"the restored database has no table {only}")
    if foreign := [one.name for one in read_programs(scratch, name, only) if one.definer != f"{database.user}@%"]:
        raise ToolFailed("load", f"{foreign[0]} is defined by another account than {database.user}")
    if unsaved := ", ".join(sorted(list_unsaved_tables(SCRATCH_DATA, name).intersection(tables))):
        remedy = "restore a time at which they were InnoDB, or the other tables with --table"
        raise ToolFailed("engine", f"the backup of {name} lacks the rows of non-InnoDB tables ({unsaved}); {remedy}")
    require_room(int(2 * share * read_sizes(scratch).get(name, 0)))  # the tables, and their binary logs
    load = TableLoad(scratch, name, {one: (survey[one]["rows"], int(survey[one]["checksum"])) for one in tables})
    load.run(live, share)
    return tables, load.copy_s
