"""Keeps the target of one data flow equal to its source.

Nothing is remembered between calls: each one takes the flow's lock at the target and reads the records again.
Each call takes these steps:

1. It checks that the source still has the last heartbeat that the target has recorded.
2. It commits a new heartbeat at the source, which waits for the source's synchronous standby.
3. It applies the changes that precede the heartbeat, and records their LSN, the position, in the same transaction.
4. It advances the replication slot once that transaction has reached the target's synchronous standby.

If the slot cannot continue from the position, the flow is resynchronised: a new slot's snapshot is compared with the
target by checksums, and the differing rows are replaced in one transaction. No row is therefore lost silently:

- If a process or a connection dies, each transaction is still applied once (step 3).
- If the source fails over to its synchronous standby, the target has nothing that the standby lacks (step 2). Patroni
  neither copies nor creates the slot, and a slot is never used on another timeline, so the flow resynchronises.
- If the target fails over to its synchronous standby, that standby has the position and the rows (step 4).
- If the target loses commits, its position is behind the slot, so the flow resynchronises.
- If the source loses commits, the heartbeat is missing (step 1). Rows that only the target has then stop the flow.

`CREATE SUBSCRIPTION` is not used. A subscription continues silently from a slot that was re-created or is ahead of it,
and an external subscriber would need a REPLICATION account, which can read past any row filter.
"""

from __future__ import annotations

import sys
from collections.abc import Generator, Iterator, Mapping
from contextlib import closing, contextmanager, nullcontext
from dataclasses import asdict, dataclass, replace
from hashlib import sha256

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.changes import ChangeWriter, StreamBroken
from playbooks.host.flows.read_only import guard_tables
from playbooks.host.flows.records import (
    FlowProgress,
    commit_heartbeat,
    create_records,
    has_heartbeat,
    hold_lock,
    read_record,
    write_record,
)
from playbooks.host.flows.rows import TableDifference, TablePair
from playbooks.host.flows.settings import FlowProblem, FlowSpec, fetch_value, name_table_in_errors, raise_problems
from playbooks.host.flows.slots import BATCH_MESSAGES, FlowSlot
from playbooks.host.flows.tables import (
    FlowTable,
    build_row_filter,
    check_target_tables,
    list_table_problems,
    publish_tables,
    read_tables,
)

# The timeline, the publication's version, and the enum labels, whose renaming changes rows without writing them.
STREAM_IDENTITY = """
SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8), p.oid, p.xmin::text,
    ARRAY(SELECT oid FROM pg_publication_rel WHERE prpubid = p.oid ORDER BY 1),
    (SELECT md5(string_agg(enumlabel, ',' ORDER BY oid)) FROM pg_enum)
FROM pg_publication p WHERE pubname = %s
"""


@dataclass(frozen=True)
class FlowLayout:
    """The definitions of a data flow's source tables, with the values that reveal later changes to them.

    `origins` identifies where each target table's rows come from: the table's OID in both databases, and the row
    filter. `fingerprint` is a hash of everything that must not change while one replication slot is in use: the tables,
    the filter, the publication, the enum labels and the source's timeline.
    """

    tables: dict[str, FlowTable]
    origins: dict[str, str]
    fingerprint: str


@dataclass(frozen=True)
class Replicator:
    """Replicates, compares and resynchronises the tables of one data flow, over connections to its two databases."""

    flow: FlowSpec
    source: Connection
    target: Connection
    slot: FlowSlot

    def catch_up(self) -> None:
        """Apply every commit that the source had acknowledged before this call to the target, or raise FlowProblem.

        If the replication slot cannot supply the changes, the flow is resynchronised.
        """
        with self.take_turn():
            try:
                self.apply_changes()
            except StreamBroken as reason:
                print(f"{self.flow.name}: resynchronising, because {reason}", file=sys.stderr)
                self.resynchronise(overwrite=False)

    def apply_changes(self) -> None:
        """Apply the replication slot's pending changes. Raises StreamBroken if the flow must be resynchronised.

        The caller must hold the flow's lock (see `take_turn`).
        """
        progress = self._read_progress()
        if progress.stopped:
            code, detail, rows = progress.stopped
            raise FlowProblem(str(code), str(detail), int(rows))  # the target's owner can edit the record
        # A new heartbeat would hide that the source has lost an earlier one.
        if not has_heartbeat(self.source, self.flow.slot, progress.heartbeat):
            raise StreamBroken("the flow is new, or the source has lost commits")
        heartbeat, end = commit_heartbeat(self.source, self.flow.slot)
        self._apply_until(layout := self.read_layout(), heartbeat, end)
        self._guard_target(layout)

    def resynchronise(self, *, overwrite: bool, is_atomic: bool = True) -> dict[str, TableDifference]:
        """Re-create the replication slot, make the target equal to its snapshot, and return the differences by table.

        Without `overwrite`, rows are deleted from a target table only if the source has lost no commits, and the table
        was last filled from the same source table with the same filter. Otherwise, extra rows stop the flow. Unless
        `is_atomic`, each table is committed by itself, which suits only a target that is closed to clients.
        """
        with self.take_turn():
            progress = self._read_progress()
            trusted = progress.origins if has_heartbeat(self.source, self.flow.slot, progress.heartbeat) else {}
            layout = self.reset_publication()
            with self.target.transaction() if is_atomic else nullcontext():
                with self.slot.open_snapshot(self.source, temporary=False) as position:
                    pairs = self._pair_tables(self.source, layout)
                    found = {name: pair.compare_rows() for name, pair in pairs.items() if not pair.is_target_empty()}
                    unproven = (name for name in found if not overwrite and trusted.get(name) != layout.origins[name])
                    _require_no_rows("target-ahead", {name: found[name].extra for name in unproven})
                    for name, pair in pairs.items():
                        if name not in found:
                            found[name] = pair.fill_target()
                        elif found[name].buckets:
                            pair.replace_buckets(found[name].buckets)
                self.record_start(layout, position)
            self._guard_target(layout)
        added, removed = sum(one.missing for one in found.values()), sum(one.extra for one in found.values())
        print(f"{self.flow.name}: added {added} rows, moved {removed} to govcloud_flows.replaced_rows", file=sys.stderr)
        return found

    def compare_tables(self) -> dict[str, TableDifference]:
        """Compare a snapshot of the source with the target at the same LSN, and return the result by table.

        If any row differs, this stops the data flow and raises FlowProblem.
        """
        with self.take_turn(), closing(self.flow.source.connect()) as reader:
            self.catch_up()
            before = read_tables(self.source, self.flow)
            with self.slot.open_snapshot(reader, temporary=True) as position:
                heartbeat, _ = commit_heartbeat(self.source, self.flow.slot)
                layout = self.read_layout()
                self._apply_until(layout, heartbeat, position)
                found = {name: pair.compare_rows() for name, pair in self._pair_tables(reader, layout).items()}
            for name in self._list_rewritten_tables(layout, before):
                # A table that was truncated after the snapshot looks empty in it. The stream empties the target too.
                found[name] = found[name] if found[name].rows else TableDifference(0, 0, 0, frozenset())
            _require_no_rows("rows-differ", {name: max(one.missing, one.extra) for name, one in found.items()})
            return found

    def read_layout(self) -> FlowLayout:
        """Read the table definitions in both databases. Raises FlowProblem if the tables cannot be replicated.

        If the problem is at the source, the replication slot and the publication are dropped first.
        """
        source, target = read_tables(self.source, self.flow), read_tables(self.target, self.flow)
        try:
            raise_problems(list_table_problems(self.flow, source))
        except FlowProblem:
            self.stop_publishing()  # a published table that has lost its key rejects the application's updates
            raise
        check_target_tables(self.flow, source, target)
        origins = {name: f"{one.oid} {target[name].oid} {build_row_filter(self.flow)}" for name, one in source.items()}
        stream = self.source.execute(STREAM_IDENTITY, [self.flow.slot]).fetchall()
        tables = {name: replace(one, identity_columns=target[name].identity_columns) for name, one in source.items()}
        # The target's keys are left out, because a wave adds them after the rows.
        stored = [(one.file, one.column_numbers) for name, one in target.items() if name in source]
        return FlowLayout(tables, origins, sha256(repr((tables, stored, origins, stream)).encode()).hexdigest())

    def reset_publication(self) -> FlowLayout:
        """Drop the replication slot and re-create the publication. Create the new slot only after this call."""
        raise_problems(self.slot.list_server_problems())
        tables = self.read_layout().tables
        self.slot.drop()
        publish_tables(self.source, self.flow, tables)
        if (layout := self.read_layout()).tables != tables:
            raise FlowProblem("tables-changed")
        return layout

    def record_start(self, layout: FlowLayout, position: int) -> None:
        """Record that the target equals the source at the LSN `position`, so that replication continues from there."""
        rewritten = [layout.tables[name].quoted_name for name in self._list_rewritten_tables(layout, layout.tables)]
        heartbeat, end = commit_heartbeat(self.source, self.flow.slot)
        write_record(self.target, f"{self.flow.slot} rewritten", dict.fromkeys(rewritten, end))
        self._write_progress(FlowProgress(position, heartbeat, layout.fingerprint, layout.origins))

    def stop_publishing(self) -> None:
        self.slot.drop()
        self.source.execute(f"DROP PUBLICATION IF EXISTS {self.flow.slot}")

    @contextmanager
    def take_turn(self) -> Iterator[None]:
        """Hold the data flow's advisory lock at the target, so that only one process works on the flow at a time.

        If the block raises a FlowProblem about differing rows, the flow is recorded as stopped and its slot is dropped.
        """
        with hold_lock(self.target, self.flow.slot):
            try:
                yield
            except StreamBroken as error:
                cause = error.__cause__
                raise (cause if isinstance(cause, FlowProblem) else FlowProblem("tables-changed")) from None
            except FlowProblem as problem:
                if problem.rows:
                    stopped = problem.code, problem.detail, problem.rows
                    self._write_progress(replace(self._read_progress(), stopped=stopped))
                    self.slot.drop()
                raise

    def _apply_until(self, layout: FlowLayout, heartbeat: int, end: int) -> None:
        """Apply the source's changes up to the LSN `end` in batches, each committed together with the new position."""
        progress = self._read_progress()
        if progress.fingerprint != layout.fingerprint or progress.position > end:
            raise StreamBroken("the source's timeline, the tables or the publication changed")
        tables = {one.oid: one for one in layout.tables.values()}
        rewritten = read_record(self.target, f"{self.flow.slot} rewritten") or {}
        while (start := progress.position) < end:
            self._require_slot(start)
            writer, has_more = ChangeWriter(self.target, tables, start, rewritten), True
            with closing(self._read_messages(end)) as messages:
                while has_more:
                    with self.target.transaction():
                        has_more = writer.apply_messages(messages)
                        if progress.position == start:
                            self._require_slot(start)  # someone else may have moved it just before it was read
                        is_complete = not has_more and writer.message_count < BATCH_MESSAGES
                        position = max(writer.position, end if is_complete else 0)
                        progress = replace(progress, position=position, heartbeat=heartbeat)
                        self._write_progress(progress)
            self.slot.advance_to(progress.position)

    def _guard_target(self, layout: FlowLayout) -> None:
        if self.flow.max_downtime_s is None:  # a wave closes its whole target
            guard_tables(self.target, layout.tables.values())

    def _read_messages(self, end: int) -> Generator[bytes]:
        try:
            with name_table_in_errors("the replication stream"):
                yield from self.slot.peek_messages(end)
        except FlowProblem as problem:  # a resynchronisation names the table, or finds that the row was corrected
            raise StreamBroken("a changed row cannot be converted to UTF-8") from problem

    def _require_slot(self, position: int) -> None:
        if not self.slot.can_continue_from(self.source, position):
            raise StreamBroken("the slot is missing, invalid or ahead of the target")

    def _list_rewritten_tables(self, layout: FlowLayout, before: Mapping[str, FlowTable]) -> list[str]:
        """Return the source tables that have another file than `before`, as after a TRUNCATE or VACUUM FULL.

        Raises FlowProblem if the tables, the publication or the timeline have changed since `layout` was read.
        """
        if (now := self.read_layout()) != layout:
            raise FlowProblem("tables-changed")
        return [name for name, table in now.tables.items() if name not in before or table.file != before[name].file]

    def _pair_tables(self, reader: Connection, layout: FlowLayout) -> dict[str, TablePair]:
        row_filter, is_wave = build_row_filter(self.flow), self.flow.max_downtime_s is not None
        return {
            name: TablePair(reader, self.target, table, row_filter, table.generated if is_wave else ())
            for name, table in layout.tables.items()
        }

    def _read_progress(self) -> FlowProgress:
        return FlowProgress(**read_record(self.target, self.flow.slot) or {})

    def _write_progress(self, progress: FlowProgress) -> None:
        write_record(self.target, self.flow.slot, asdict(progress))


@contextmanager
def open_replicator(flow: FlowSpec) -> Iterator[Replicator]:
    with (
        closing(flow.target.connect()) as target,
        closing(flow.source.connect()) as source,
        closing(flow.source.connect(privileged=True)) as privileged,
    ):
        if flow.source.superuser:  # otherwise each step logs four lines; the agent logs this session's errors itself
            privileged.execute("SET log_min_messages = fatal")
        prepare_target_session(target)
        create_records(source)
        create_records(target)
        yield Replicator(flow, source, target, FlowSlot(flow.slot, flow.source, privileged))


def prepare_target_session(target: Connection) -> None:
    """Check that the session does not fire ordinary triggers, and make the server end it if this host is lost."""
    # Otherwise triggers would run a second time, and replacing a row would cascade to the rows that refer to it.
    if fetch_value(target, "SHOW session_replication_role") != "replica":
        raise FlowProblem("setting-required", "ALTER ROLE ... SET session_replication_role = replica")
    # Keepalives do not end a session with unacknowledged data, which would keep the lock of a lost primary.
    target.execute("SET tcp_user_timeout = '30s'")


def _require_no_rows(code: str, counts: Mapping[str, int]) -> None:
    """Raise FlowProblem with `code` if any table has differing rows. `counts` gives their number by table."""
    if total := sum(counts.values()):
        raise FlowProblem(code, ", ".join(f"{name} ({count})" for name, count in counts.items() if count), total)
