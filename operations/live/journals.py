"""Follows the journals of drills and recoveries: this machine's on disk, and those of other machines in etcd."""

import socket
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from dr_drills.drills.history import list_unhealed_faults
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.etcd_client import EtcdClient, build_etcd_clients
from dr_drills.evidence.journal.etcd_store import DRILL_LOCK_KEY, fetch_event_lines
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.failover_agents import build_failover_clients, read_failover_events
from dr_drills.evidence.journal.heads import build_head
from dr_drills.evidence.journal.local import JOURNAL, LOCK
from dr_drills.evidence.journal.lock_holder import DrillLockHolder
from dr_drills.evidence.journal.replication import HEADS_PREFIX, parse_run_id
from dr_drills.evidence.journal.verify import JournalHead, read_intact_prefix
from dr_drills.evidence.report.record import RunRecord
from govcloud.locks import read_lock_holder
from govcloud.text import Text
from health.status.cloud import StatusTarget

RECORD_TOLERANCE = timedelta(seconds=2)
"""A failover agent records whole seconds, by the clock of its own host."""


class FollowedRun(NamedTuple):
    """A drill or recovery. `folder` is None if it is on another machine.

    `is_running` is true only if a live controller is known to hold the run's lock. `is_damaged` means that the
    journal has an end, but was altered before it.
    """

    name: str
    record: RunRecord
    folder: Path | None
    is_running: bool
    is_damaged: bool = False

    @property
    def is_incident(self) -> bool:
        """Whether it recovers from a real failure."""
        return "incident" in self.record.facts

    @property
    def is_drill(self) -> bool:
        """Whether it is a rehearsal, and neither a recovery nor a planned operation such as a switchover."""
        scenario = self.record.facts.get("script", {}).get("scenario", {})
        return not self.is_incident and not scenario.get("mends")

    @property
    def targets(self) -> tuple[str, ...]:
        """The sites, hosts or links that it is about."""
        named = (*(self.record.facts.get("target") or {}).values(), *(f["target"]["name"] for f in self.record.faults))
        return tuple(dict.fromkeys(map(str, named)))

    @property
    def disrupted_at(self) -> datetime | None:
        """When its first fault or disruptive step began, if one has."""
        if self.record.fault_t is None:
            return None
        return datetime.fromisoformat(self.record.events[0].at) + timedelta(seconds=self.record.fault_t)

    @property
    def disruption_period(self) -> tuple[datetime, datetime] | None:
        """The time in which it can have caused a failover."""
        if self.disrupted_at is None:
            return None
        # Later events, such as the closing of an incident, may follow after days.
        last = next(self.record.select_events(EventKind.RUN_ENDED), self.record.events[-1])
        ended = datetime.now(UTC) if self.is_running else datetime.fromisoformat(last.at)
        return self.disrupted_at - RECORD_TOLERANCE, ended + RECORD_TOLERANCE

    def may_affect(self, *names: str) -> bool:
        """Return whether one of its faults can explain the loss of one of these sites or hosts."""
        targets = (fault["target"] for fault in self.record.faults)
        return any(one["kind"] not in {"site", "host"} or one["name"] in names for one in targets)

    @property
    def is_open(self) -> bool:
        """Whether it has not ended, or may have left a fault active."""
        return not self.is_damaged and (not self.record.ended or bool(list_unhealed_faults(self.record.events)))

    @property
    def last_event_at(self) -> datetime:
        return datetime.fromisoformat(self.record.events[-1].at)

    @property
    def title(self) -> Text:
        title = self.record.facts.get("title") or {}
        en, zh = title.get("en") or self.name, title.get("zh") or self.name
        if self.is_incident:
            return Text(f"Incident: {en}", f"故障事件：{zh}")
        return Text(f"Drill: {en}", f"演练：{zh}") if self.is_drill else Text(f"Operation: {en}", f"运维操作：{zh}")


class JournalFollower:
    """Reads each journal again only when it has changed. A damaged one ends at its last intact event."""

    def __init__(self) -> None:
        self._local: dict[Path, tuple[tuple[int, int], RunRecord, bool]] = {}
        self._remote: dict[str, tuple[int, RunRecord]] = {}
        self._locked_run = ""
        self._target: StatusTarget | None = None
        self._clients: tuple[EtcdClient, ...] = ()

    def list_remote_heads(self, name: str) -> list[JournalHead]:
        """Return the head of a run's journal in etcd, if that has one."""
        events = self._remote[name][1].events if name in self._remote else ()
        return [build_head(events)] if events else []

    def list_runs(self, target: StatusTarget) -> list[FollowedRun]:
        """Return the runs on disk and those last read from etcd, the most recently active last."""
        runs = {
            name: FollowedRun(name, record, None, not record.ended and name == self._locked_run)
            for name, (_, record) in self._remote.copy().items()
        }
        for journal in get_drills_directory(target.workspace.home).glob(f"*/{JOURNAL}"):
            with suppress(FileNotFoundError):  # the run was deleted meanwhile
                folder, (record, is_damaged) = journal.parent, self._read_file(journal)
                if is_damaged:
                    runs[folder.name] = FollowedRun(folder.name, record, folder, is_running=False, is_damaged=True)
                # etcd has more events if another machine has resumed the run.
                elif folder.name not in runs or len(record.events) >= len(runs[folder.name].record.events):
                    is_running = not record.ended and (_has_live_holder(folder) or folder.name == self._locked_run)
                    runs[folder.name] = FollowedRun(folder.name, record, folder, is_running)
        return sorted((run for run in runs.values() if run.record.facts), key=lambda run: run.record.events[-1].at)

    def read_etcd(self, target: StatusTarget) -> int:
        """Fetch the journals that have changed in etcd, and return how many it has. Raises NoAnswer."""
        if target is not self._target:  # a client remembers which member answers
            self._target = target
            self._clients = build_etcd_clients(target.fleet, target.keys) if target.fleet and target.keys else ()
        if not self._clients:
            return 0
        etcd, holder = self._clients[0], None
        try:
            lock = etcd.get_key(DRILL_LOCK_KEY)
            holder = DrillLockHolder.parse(lock.text) if lock else None
            for head in etcd.get_prefix(HEADS_PREFIX):
                name = parse_run_id(head)
                if name not in self._remote or self._remote[name][0] != head.revision:
                    self._remote[name] = head.revision, RunRecord(read_intact_prefix(fetch_event_lines(etcd, name)))
        finally:
            self._locked_run = holder.command.rpartition(" ")[2] if holder and not holder.is_dead else ""
        return len(self._remote)

    def _read_file(self, journal: Path) -> tuple[RunRecord, bool]:
        stat = journal.stat()
        version = stat.st_mtime_ns, stat.st_size
        if journal not in self._local or self._local[journal][0] != version:
            raw = journal.read_bytes()
            record, complete_lines = RunRecord(read_intact_prefix(raw)), raw.rpartition(b"\n")[0]
            self._local[journal] = version, record, not record.ended and b'"kind":"run-ended"' in complete_lines
        return self._local[journal][1:]


class AgentRecordReader:
    """Reads the failover agents' records from etcd."""

    def __init__(self) -> None:
        self._target: StatusTarget | None = None
        self._clients: list[EtcdClient] = []

    def read(self, target: StatusTarget) -> list[dict[str, Any]]:
        """Return the records of all clusters. Raises NoAnswer."""
        if target is not self._target:  # a client remembers which member answers
            self._target = target
            self._clients = build_failover_clients(target.fleet, target.keys) if target.fleet and target.keys else []
        return [event for etcd in self._clients for event in read_failover_events(etcd)]


def _has_live_holder(folder: Path) -> bool:
    """Look for the lock's process. Trying the lock itself could make a simultaneous `drill resume` fail."""
    holder = read_lock_holder(folder / LOCK)
    return holder is not None and holder.host == socket.gethostname() and Path(f"/proc/{holder.pid}").exists()
