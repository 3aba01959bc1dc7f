"""Notices that this node's data came back older, as after a snapshot was reverted, and keeps it from leading.

patroni_guard.py installs this in Patroni.

In every cycle, the node's WAL position is compared with the one that the lease holder last recorded for it in etcd.
That record lags by a cycle, so a restarted node also compares itself with its peers before it becomes the primary. A
standby that has caught up since its start skips this, so an ordinary failover does not wait.

A node that lacks WAL releases the leader key and runs as a standby until it has caught up. Only a forced failover can
promote it. An emptied node waits for a primary and is cloned from it. If all nodes in `sync` were reverted, another
standby takes over if it is ahead of them and has every recorded transaction. Otherwise the DR site may be newer, so the
choice is left to `govcloud recover`.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from patroni.dcs import slot_name_from_member_name
from patroni.exceptions import DCSError
from patroni.postgresql.misc import PostgresqlRole, PostgresqlState
from patroni.postgresql.rewind import REWIND_STATUS

from playbooks.host.database.patroni_diverged import format_lsn
from playbooks.host.database.patroni_leadership import (
    COMPLETE_TAG,
    ENDED_BEFORE,
    REVERTED_TAG,
    LeaderCandidate,
    is_successor,
)
from playbooks.host.database.patroni_wal import has_wal_up_to
from playbooks.host.wal_names import parse_lsn

STANDBY_POSITIONS = """SELECT greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0',
(SELECT latest_end_lsn - '0/0' FROM pg_stat_wal_receiver WHERE status = 'streaming'),
pg_snapshot_xmin(pg_current_snapshot())::text::bigint"""
PRIMARY_TRANSACTIONS = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint"
OPENING_SECONDS = 5
"""How long a standby that has replayed all its WAL may take to accept connections."""
logger = logging.getLogger("patroni.guard")


class RevertWatch:
    """Compares this node's WAL with etcd's record and with its peers in every cycle of `ha`, before Patroni acts.

    `reason` says what the node lacks; it is empty if nothing is known to be missing. `has_caught_up` means that the
    running PostgreSQL has caught up with a primary since it started, and so has all WAL that it ever confirmed.
    """

    def __init__(self, ha: Any, read_candidate: Callable[[], LeaderCandidate]) -> None:
        self.reason, self.has_caught_up = "", False
        self._ha, self._postgresql, self._read_keys = ha, ha.state_handler, read_candidate
        self._rewind = ha._rewind  # noqa: SLF001 - no public access
        self._postmaster: object = None
        self._upstream_end: int | None = None
        self._has_skipped_recovery = self._needs_recovery = self._is_complete = False
        self._ended_before: int | None = None
        self._replayed_at: float | None = None
        for name in ("process_healthy_cluster", "process_unhealthy_cluster"):
            setattr(ha, name, partial(self.check_and_process, getattr(ha, name)))
        for name in ("handle_starting_instance", "handle_long_action_in_progress"):
            setattr(ha, name, partial(self.handle_start, getattr(ha, name)))
        self._get_tags, ha.get_effective_tags = ha.get_effective_tags, self.get_tags
        self._write_status, ha.dcs.write_status = ha.dcs.write_status, self.write_status
        self._is_healthiest, ha.is_healthiest_node = ha.is_healthiest_node, self.is_healthiest
        self._recover, ha.recover = ha.recover, self.recover
        self._recover_crash, self._rewind.ensure_clean_shutdown = self._rewind.ensure_clean_shutdown, self.recover_crash

    def get_tags(self) -> dict[str, Any]:
        tags = {REVERTED_TAG: bool(self.reason), COMPLETE_TAG: self._is_complete}
        return {**self._get_tags(), **{name: True for name, is_set in tags.items() if is_set}}

    def write_status(self, status: dict[str, Any]) -> None:
        self._write_status({**status, ENDED_BEFORE: self._ended_before})

    def is_healthiest(self) -> bool:
        """Return whether this node should try to take the leader key. Patroni admits only those that `sync` names."""
        ha = self._ha
        if self._is_healthiest():
            return True
        is_barred = ha.is_paused() or ha.patroni.nofailover or ha.cluster.failover or self._postgresql.is_starting()
        return not is_barred and is_successor(self._read_candidate().values, self._postgresql.name)

    def check_and_process(self, process: Callable[[], str]) -> str:
        """Update `reason`, and let Patroni act unless this node had to step down first."""
        postgresql = self._postgresql
        self._is_complete, self._ended_before = False, None
        if self._ha.is_paused() or self._ha.is_standby_cluster() or postgresql.role == PostgresqlRole.STANDBY_LEADER:
            self.reason, self.has_caught_up = "", False
            return process()
        if postgresql.is_starting():
            return process()
        candidate = self._read_candidate()  # The position is read later, so it is never older than the record.
        if postgresql.is_primary():
            # Only a record that this node wrote as the primary can stop it. One from during its promotion may include
            # an incomplete WAL record, and one by an earlier version of the guard may come from its predecessor.
            is_own_record = ENDED_BEFORE in candidate.parse_key("status")
            self.reason = self._compare_with_record(candidate, postgresql.last_operation()) if is_own_record else ""
            self._ended_before = postgresql.query(PRIMARY_TRANSACTIONS)[0][0]
        elif postgresql.role == PostgresqlRole.PROMOTED:
            self.reason = ""
        else:
            position = self._observe_standby(candidate)
            self.reason = self._compare_with_record(candidate, position) or self._compare_peers(candidate, position)
        return self._step_down(candidate) or process()

    def recover(self) -> Any:
        """Start a crashed primary as a standby, so that it is compared first and then begins a new timeline."""
        if self._needs_recovery:
            self._needs_recovery, action = False, "doing crash recovery in a single user mode"
            return self._ha._async_executor.try_run_async(action, self._recover_crash) or action  # noqa: SLF001 - no public access
        if self._postgresql.role == PostgresqlRole.PRIMARY and self._postgresql.state == PostgresqlState.CRASHED:
            self._postgresql.set_role(PostgresqlRole.DEMOTED)
        return self._recover()

    def recover_crash(self) -> Any:
        """Run Patroni's crash recovery only before a rewind; otherwise the server replays its WAL as a standby.

        That recovery writes WAL on the old timeline, up to the next segment. On a reverted server this would hide the
        loss, and give positions that its standbys already have a different content.
        """
        self._has_skipped_recovery = not self._is_rewind_expected()
        if not self._has_skipped_recovery:
            return self._recover_crash()
        self._rewind._archive_ready_wals()  # noqa: SLF001 - a standby would recycle them without archiving
        return True

    def handle_start(self, handle: Callable[[], str | None]) -> str | None:
        """Fall back to crash recovery if the former primary cannot open as a standby, and no other node leads.

        A standby stays closed while a transaction with over 64 subtransactions is open, and only a primary can end it.
        """
        ha, postgresql = self._ha, self._postgresql
        message = handle()
        if not postgresql.is_starting() or self._is_following() or ha.is_standby_cluster() or ha.is_paused():
            self._replayed_at = None
            return message
        candidate, control = self._read_candidate(), postgresql.controldata()
        was_primary = self._has_skipped_recovery or candidate.last_primary == candidate.name
        if not was_primary or control.get("Database cluster state") != "in archive recovery":
            return message
        self._replayed_at = self._replayed_at or time.monotonic()
        if time.monotonic() - self._replayed_at < OPENING_SECONDS:
            return message
        self.reason = self._compare_with_record(candidate, parse_lsn(control["Minimum recovery ending location"]))
        if self.reason and not candidate.is_forced:
            return self._step_down(candidate) or message
        postgresql.stop("immediate", checkpoint=False)
        self._needs_recovery = True
        return "stopped PostgreSQL, which cannot open as a standby"

    def _read_candidate(self) -> LeaderCandidate:
        """Return the node's view of etcd. Raises DCSError, to which Patroni responds as to its own failed reads."""
        candidate: LeaderCandidate | None = self._ha.dcs.handle_etcd_exceptions(lambda _: self._read_keys())
        if not candidate:
            raise DCSError("cannot read the cluster's keys")
        return candidate

    def _is_following(self) -> bool:
        return not (self._ha.cluster.is_unlocked() or self._ha.has_lock(info=False))

    def _is_rewind_expected(self) -> bool:
        """Return whether this crashed server must be rewound, as far as etcd's timeline history shows."""
        ha, postgresql = self._ha, self._postgresql
        control = postgresql.controldata()
        if ha.is_standby_cluster() or control.get("Database cluster state") == "in archive recovery":
            return True
        if not self._is_following():
            return False
        if postgresql.state == PostgresqlState.START_FAILED or self._rewind._state == REWIND_STATUS.NEED:  # noqa: SLF001 - as above
            return True
        timeline = max(int(file.name[:8], 16) for file in Path(postgresql.data_dir).glob("pg_wal/" + "[0-9A-F]" * 24))
        forks = {line[0]: line[1] for line in (ha.cluster.history.lines if ha.cluster.history else ())}
        if (fork := forks.get(timeline)) is None:
            # The server can still be rewound later, unless pg_rewind would take it to be on its previous timeline.
            return timeline != int(control["Latest checkpoint's TimeLineID"])
        is_checkpoint_later = parse_lsn(control["Latest checkpoint location"]) >= fork
        return is_checkpoint_later or bool(postgresql.waldump(timeline, format_lsn(fork), 1)[0])

    def _observe_standby(self, candidate: LeaderCandidate) -> int:
        """Return the end of this standby's WAL, and note what it is known to have."""
        if (postmaster := self._postgresql.is_running()) != self._postmaster:
            self._postmaster, self._upstream_end = postmaster, None
        position, upstream_end, oldest_running = self._postgresql.query(STANDBY_POSITIONS)[0]
        if self._upstream_end is None and upstream_end and self._is_following():
            self._upstream_end = int(upstream_end)
        self.has_caught_up = self._upstream_end is not None and position >= self._upstream_end
        if self.has_caught_up:
            self._has_skipped_recovery = False
        if self._ha.cluster.is_unlocked() and candidate.name not in candidate.synchronous_members:
            self._is_complete = candidate.has_recorded_transactions(position, oldest_running)
        return int(position)

    def _compare_with_record(self, candidate: LeaderCandidate, position: int) -> str:
        recorded = candidate.find_recorded_position(slot_name_from_member_name(candidate.name))
        return self._describe_gap(position, recorded, "it had reached")

    def _compare_peers(self, candidate: LeaderCandidate, position: int) -> str:
        """Ask the peers for their positions, because etcd's record lags. An ordinary failover asks none of them."""
        if self._is_following():
            return ""
        members = self._ha.cluster.members
        names = replace(candidate, has_caught_up=self.has_caught_up).list_rivals(member.name for member in members)
        for peer in self._ha.fetch_nodes_statuses([member for member in members if member.name in names]):
            is_comparable = peer.in_recovery and peer.timeline == candidate.read_timeline()
            if is_comparable and (gap := self._describe_gap(position, peer.wal_position, f"{peer.member.name} has")):
                return gap
        return ""

    def _describe_gap(self, position: int, expected: int, witness: str) -> str:
        if has_wal_up_to(Path(self._postgresql.data_dir), position, expected):
            return ""
        return f"its WAL ends at {format_lsn(position)}, but {witness} {format_lsn(expected)}"

    def _step_down(self, candidate: LeaderCandidate) -> str:
        """Give up what would keep a newer node from leading. Return a message if that ends Patroni's cycle."""
        ha, failover = self._ha, self._ha.cluster.failover
        if not self.reason or candidate.is_forced:
            return ""
        if failover and failover.candidate == candidate.name and ha.cluster.is_unlocked():
            ha.dcs.manual_failover("", "", version=failover.version)  # The other nodes would wait for this one.
        is_primary = not self._postgresql.is_starting() and self._postgresql.is_primary()
        if is_primary:
            # It has resumed on its old timeline, where Patroni cannot see that its WAL differs from the others'.
            self._postgresql.stop("immediate", checkpoint=False)
            self._postgresql.set_role(PostgresqlRole.DEMOTED)
            self._rewind._state = REWIND_STATUS.NEED  # noqa: SLF001 - no public access
        if ha.has_lock(info=False):
            ha.release_leader_key_voluntarily()
        elif not is_primary:
            return ""
        logger.warning("This node came back older: %s.", self.reason)
        return "stepped down, because a newer copy may exist"
