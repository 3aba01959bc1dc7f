"""Copies tables from the temporary server into the live server's staging database, and verifies them there."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import partial

import pymysql

from playbooks.host.mysql import rows
from playbooks.host.mysql.other_engines import READ_OTHER_ENGINES
from playbooks.host.mysql.progress import RestorePhase, track_phase
from playbooks.host.mysql.rows import Checksum, TablePlan
from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import ToolFailed, load_settings
from playbooks.host.mysql.swap import LOADER, STAGING
from playbooks.host.mysql.workers import WriteThrottle, run_tasks

ACCEPT_STORED_VALUES = "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', foreign_key_checks = OFF"
"""A strict mode refuses values that a table can hold, such as the empty one of an ENUM. Checksums take its place."""


def read_zone(live: Server) -> str:
    return str(live.read_value("SELECT @@GLOBAL.time_zone"))


def prepare_session(server: Server, zone: str) -> None:
    server.run(f"{ACCEPT_STORED_VALUES}, time_zone = %s", zone)


class TableLoad:
    """The load of the tables of a database that have the checksums `expected`. `copy_s` is the time of their rows."""

    def __init__(self, scratch: Server, database: str, expected: Mapping[str, Checksum]) -> None:
        self._scratch, self._database, self._expected = scratch, database, dict(expected)
        self._throttle, self.copy_s = WriteThrottle(load_settings().members), 0.0

    def run(self, live: Server, share: float) -> None:
        """Load a share of each table's rows. Raises ToolFailed."""
        zone = read_zone(live)
        plans = self._plan_tables(zone, share)
        # A department wrote these definitions, so they are loaded without root's privileges.
        with Server(live.socket, user=LOADER) as loader:
            loader.run(f"USE {STAGING}")
            differing = self._load_tables(loader, plans, zone)
            # MySQL computes generated columns again, in the session's zone. Some drivers set that to UTC.
            if not (failed := [one for one in differing if not rows.may_depend_on_zone(one.columns)]):
                for plan in differing:
                    loader.run(f"DROP TABLE {quote(plan.name)}")
                failed = self._load_tables(loader, differing, "+00:00")
        if failed:
            raise _build_difference(failed[0])

    def _plan_tables(self, zone: str, share: float) -> list[TablePlan]:
        scratch = self._scratch
        prepare_session(scratch, zone)
        for database, table, _ in scratch.run(READ_OTHER_ENGINES):
            if database == self._database and table in self._expected:
                with self._name_failure(table):
                    scratch.run(f"ALTER TABLE {quote(database, table)} ENGINE = InnoDB, ROW_FORMAT = DYNAMIC")
        plans = rows.plan_tables(scratch, self._database, list(self._expected))
        for plan in plans if share < 1 else ():
            # Without an index, the first rows are the same ones for every query.
            plan.parts[:] = [f"USE INDEX () LIMIT {math.ceil(self._expected[plan.name][0] * share)}"]
            self._expected[plan.name] = rows.compute_checksum(scratch, plan.source, plan.columns, plan.parts[0])
        return plans

    def _load_tables(self, loader: Server, plans: Sequence[TablePlan], zone: str) -> list[TablePlan]:
        """Return the tables that differ from their source. All are created first, which locks related tables."""
        for server in (self._scratch, loader):
            prepare_session(server, zone)
        for plan in plans:
            with self._name_failure(plan.name):
                loader.run(self._scratch.run(f"SHOW CREATE TABLE {plan.source}")[0][1])
        began, parts = time.monotonic(), rows.list_parts(plans)
        with track_phase("load", sum(one.size for one in plans if self._expected[one.name][0])) as phase:
            results = run_tasks({loader: [partial(self._load_part, *one, zone, phase) for one in parts]})[loader]
        self.copy_s += time.monotonic() - began
        found = rows.add_checksums(parts, results)
        return [one for one in plans if found[one.source] != self._expected[one.name]]

    def _load_part(self, plan: TablePlan, part: str, zone: str, phase: RestorePhase, loader: Server) -> Checksum:
        target, written = quote(plan.name), [one for one in plan.columns if not one.generated]
        insert = f"INSERT {target} ({', '.join(quote(one.name) for one in written)}) VALUES ".encode()  # noqa: S608 - quoted
        total, batches = (
            self._expected[plan.name][0],
            rows.read_batches(self._scratch, plan.source, written, zone, part),
        )
        with self._name_failure(plan.name), closing(batches):
            loader.run(f"USE {STAGING}")
            prepare_session(loader, zone)
            for count, batch in batches if total else ():
                with self._throttle.admit_writer():
                    loader.run(insert + batch)
                phase.add(plan.size * count / total)
            return rows.compute_checksum(loader, target, plan.columns, part)

    @contextmanager
    def _name_failure(self, table: str) -> Iterator[None]:
        try:
            yield
        except pymysql.Error as error:
            raise ToolFailed("load", f"the table {self._database}.{table} cannot be loaded: {error}"[:400]) from error


def _build_difference(plan: TablePlan) -> ToolFailed:
    name, generated = plan.database, ", ".join(one.name for one in plan.columns if one.generated == "STORED")
    cause = f" (its generated columns {generated} may have been computed in another time zone)" if generated else ""
    detail = f"the loaded table {name}.{plan.name} differs from its source{cause}, so {name} was not changed"
    return ToolFailed("differs", f"{detail}; restore with --keep to read its rows")
