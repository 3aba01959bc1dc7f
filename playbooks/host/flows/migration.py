"""Migrates one database of a wave (a group of databases that move together) by logical replication.

Clients can connect to at most one of the old and the new database. That one is "open", and a data flow replicates it to
the "closed" one. A database is closed when only govcloud's account has CONNECT on it, and the revocation commits
together with its record.

A cut-over or roll-back loses no row, because it holds an advisory lock in both databases during these steps:

1. It compares all definitions and rows, and creates the replication slot of the reverse flow.
2. It closes the open database, ends its sessions, and waits until they and all logins in progress are gone.
3. It applies the remaining changes, copies sequences and large objects, and compares the definitions again if a
   catalog has changed.
4. It records where the reverse flow starts, and only then opens the other database.

If step 2 or 3 fails, the database that was in use is reopened. If the process dies, at most one database is open. If
both are then closed, the agent reopens the one that was closed last.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from math import inf
from typing import Any

import psycopg

from playbooks.host.flows.downtime import limit_downtime
from playbooks.host.flows.gates import DatabaseGate
from playbooks.host.flows.objects import analyze_tables, copy_large_objects, copy_sequences, refresh_views
from playbooks.host.flows.obstacles import list_changed_results, list_collation_problems, list_obstacles, list_warnings
from playbooks.host.flows.records import (
    commit_heartbeat,
    create_records,
    forget_heartbeat,
    hold_lock,
    read_record,
    write_record,
)
from playbooks.host.flows.replicator import FlowLayout, Replicator, open_replicator, prepare_target_session
from playbooks.host.flows.results import ResultSettings, read_result_settings
from playbooks.host.flows.rows import TableDifference, count_rows
from playbooks.host.flows.schema import SchemaPair
from playbooks.host.flows.settings import FlowProblem, FlowSpec, fetch_value, raise_problems
from playbooks.host.flows.slots import FlowSlot
from playbooks.host.flows.tables import read_tables

FIRST_COPY = "first copy"
"""The record in the new database that is true until its first copy has all tables, rows and indexes."""
COPY_ATTEMPTS = 3


@dataclass(frozen=True)
class MigrationSide:
    """The old or the new database of a migration.

    `gate` controls its clients' access. While it is open to them, `outflow` replicates it to the other database, and
    the migration's status is reported as `phase`.
    """

    phase: str
    gate: DatabaseGate
    outflow: Replicator


@dataclass(frozen=True)
class Migration:
    """The migration of one database: its first copy, continuous replication, cut-over and roll-back.

    Its only state is the record in each database of whether that database is closed to clients (see DatabaseGate).
    These records are read and changed while an advisory lock is held in both databases.
    """

    old: MigrationSide
    new: MigrationSide
    schemas: SchemaPair

    def start_copy(self) -> dict[str, Any]:
        """Close the new database to clients, copy the schema and rows into it, and return the row counts and warnings.

        A repeated call continues an interrupted copy, or adds the objects that have been created since. Raises
        FlowProblem, with all obstacles, if the old database cannot be migrated or the new one is already in use.
        """
        forward = self.old.outflow
        with self._lock_both():
            if self.old.gate.read_closure():
                raise FlowProblem("both-closed" if self.new.gate.read_closure() else "already-cut-over")
            is_open = not self.new.gate.read_closure()
            settings = ResultSettings.compare(forward.flow)
            problems = [*list_obstacles(forward), *settings.list_problems(forward.target)]
            if is_open:  # only an empty database can get another collation
                problems += (*list_collation_problems(forward.source, forward.target), *self._list_used_tables())
            raise_problems(problems)
            self.schemas.copy_settings()
            settings.store(self.new.gate.privileged)
            if is_open:
                self.new.gate.close_database(turn=1)
                raise_problems(self._list_used_tables())  # a client may have written just before it was locked out
                write_record(forward.target, FIRST_COPY, value=True)
            found = self._copy_tables(COPY_ATTEMPTS)
            self.schemas.copy_missing("post-data")
            write_record(forward.target, FIRST_COPY, value=False)
            return count_rows(found) | {"warnings": list(list_warnings(forward.source, forward.target))}

    def _list_used_tables(self) -> Iterator[FlowProblem]:
        target = self.old.outflow.target
        tables = read_tables(target, self.old.outflow.flow).items()
        if used := [name for name, one in tables if fetch_value(target, f"SELECT true FROM {one.quoted_name} LIMIT 1")]:
            yield FlowProblem("target-in-use", ", ".join(used))

    def _copy_tables(self, attempts: int) -> dict[str, TableDifference]:
        """Create the missing tables and copy the rows. If a table is created meanwhile, the copied rows are kept."""
        forward = self.old.outflow
        self.schemas.copy_missing("pre-data")
        try:
            if read_record(forward.target, FIRST_COPY):
                return forward.resynchronise(overwrite=True, is_atomic=False)
            return forward.compare_tables()
        except FlowProblem as problem:
            if attempts == 1 or problem.code not in {"target-table-missing", "tables-changed"}:
                raise
        return self._copy_tables(attempts - 1)

    def _require_first_copy(self) -> None:
        if read_record(self.new.gate.session, FIRST_COPY):
            raise FlowProblem("start-unfinished")

    def catch_up(self) -> str:
        """Replicate from the database that clients use to the other one, and return the migration's phase."""
        with self.hold_open_side() as side:
            self._get_other(side).outflow.stop_publishing()
            side.outflow.catch_up()
            return side.phase

    @contextmanager
    def hold_open_side(self) -> Iterator[MigrationSide]:
        """Yield the database that is open to clients, and block any cut-over or roll-back meanwhile.

        If an interrupted cut-over or roll-back left both databases closed, it is undone first.
        """
        with self._lock_both():
            side = self._find_last_writer()
            self._require_first_copy()
            if closure := side.gate.read_closure():
                if closure["is_final"]:
                    raise FlowProblem("both-closed")
                self._reopen(side)
            elif not self._get_other(side).gate.read_closure().get("is_final"):
                self._get_other(side).gate.finalise_closure()
            yield side

    def switch_to(self, wanted: MigrationSide, window_s: float = inf) -> dict[str, Any]:
        """Cut over or roll back: close the other database to clients, copy its last commits, and open `wanted`.

        Returns the row counts and the downtime, or {} if `wanted` was already the database in use. Raises FlowProblem
        if the downtime cannot begin within `window_s` seconds.
        """
        deadline = time.monotonic() + window_s
        with self._lock_both():
            current = self._find_last_writer()
            if current is wanted:
                if wanted.gate.read_closure():
                    self._reopen(wanted)
                return {}
            self._require_first_copy()
            rows, layout = self._prepare_switch(current, wanted)
            if (began := time.monotonic()) > deadline:
                raise FlowProblem("window-closed")
            try:
                self._finish_copy(current, wanted, layout)
            except Exception:
                with suppress(psycopg.Error):  # the agent reopens it when it is reachable again
                    current.gate.open_database()
                raise
            # If this fails, it may have committed all the same, so the other database must stay closed.
            wanted.gate.open_database()
            downtime_s = round(time.monotonic() - began, 2)
            with suppress(psycopg.Error):  # the agent does this too
                current.gate.finalise_closure()
            return rows | {"downtime_s": downtime_s}

    @contextmanager
    def _lock_both(self) -> Iterator[None]:
        with hold_lock(self.new.gate.session, "gate"), hold_lock(self.old.gate.session, "gate"):
            yield

    def _find_last_writer(self) -> MigrationSide:
        """Return the database that is open to clients or, if neither is, the one that was closed last.

        Raises FlowProblem if both are open.
        """
        old, new = (side.gate.read_closure().get("turn", inf) for side in (self.old, self.new))
        if old == new:
            for side in (self.old, self.new):  # either one may now get rows that a resynchronisation must not remove
                forget_heartbeat(side.outflow.source, side.outflow.flow.slot)
            raise FlowProblem("both-open")
        return self.old if old > new else self.new

    def _get_other(self, side: MigrationSide) -> MigrationSide:
        return self.new if side is self.old else self.old

    def _reopen(self, side: MigrationSide) -> None:
        # Write to the other database first. A former primary could wrongly report that database as closed, but this
        # commit would then block, waiting for a synchronous standby.
        self._get_other(side).gate.finalise_closure()
        side.gate.open_database()

    def _prepare_switch(self, current: MigrationSide, wanted: MigrationSide) -> tuple[dict[str, Any], FlowLayout]:
        """Do the parts of a cut-over or roll-back that need no downtime, such as comparing all rows.

        Returns the row counts, and the table definitions for the data flow that will run in the reverse direction.
        """
        flow, reverse = current.outflow, wanted.outflow
        if wanted is self.old:
            self.schemas.allow_rollback_of_earlier_release()
        else:
            settings = ResultSettings.compare(flow.flow)
            raise_problems([*list_changed_results(flow), *settings.list_problems(flow.target)])
            settings.store(wanted.gate.privileged)
        self.schemas.require_equal()
        rows = count_rows(flow.compare_tables())
        copy_large_objects(flow.source, flow.target)
        refresh_views(flow.source, flow.target, read_result_settings(flow.flow.target))
        if wanted is self.new:
            analyze_tables(flow.target)
        layout = reverse.reset_publication()
        with reverse.slot.open_snapshot(reverse.source, temporary=False):
            pass
        self.schemas.require_equal()
        for _ in range(2):  # the second pass applies what was written during the first, which can be long
            flow.catch_up()
        current.gate.check_clients()
        return rows, layout

    def _finish_copy(self, current: MigrationSide, wanted: MigrationSide, layout: FlowLayout) -> None:
        """Close the database in use, copy its last changes, and record the LSN at which the reverse flow starts.

        Raises FlowProblem as soon as this has taken the wave's `max_downtime`.
        """
        flow, reverse = current.outflow, wanted.outflow
        turn, connections = wanted.gate.read_closure()["turn"] + 1, (flow.source, flow.slot.session, flow.target)
        with limit_downtime(flow.flow.max_downtime_s or 0, connections) as measure_time_left:
            current.gate.close_database(turn, measure_time_left())
            self.schemas.require_equal(measure_time_left())
            with flow.take_turn():
                flow.apply_changes()
            copy_sequences(flow.source, flow.target)
            copy_large_objects(flow.source, flow.target)
            reverse.record_start(layout, commit_heartbeat(reverse.source, reverse.flow.slot)[1])


@contextmanager
def open_migration(flow: FlowSpec, *, is_starting: bool = False) -> Iterator[Migration]:
    """Connect to the old and the new database, and yield their migration.

    Before `govcloud wave start`, which sets `is_starting`, this raises FlowProblem without contacting the old server.
    """
    with closing(flow.target.connect()) as target:
        create_records(target)
        if not is_starting and read_record(target, "gate") is None:
            raise FlowProblem("not-started")
    back = replace(flow, slot=f"{flow.slot}_back", source=flow.target, target=flow.source)
    with open_replicator(flow) as forward, closing(back.source.connect(privileged=True)) as privileged:
        privileged.execute("SET log_min_messages = fatal")  # as for the forward flow
        prepare_target_session(forward.source)
        reverse = Replicator(back, forward.target, forward.source, FlowSlot(back.slot, back.source, privileged))
        yield Migration(
            MigrationSide(
                "following",
                DatabaseGate(forward.source, forward.slot.session, is_external=not flow.source.owner),
                forward,
            ),
            MigrationSide("cut-over", DatabaseGate(reverse.source, privileged, is_external=False), reverse),
            SchemaPair(forward.source, forward.target, flow.source, flow.target),
        )
