"""Closes the incidents whose hosts came back without a plan, by adding their records to the last run's journal."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from dr_drills.drills.active_run import DrillResult
from dr_drills.drills.cloud import CloudConnection
from dr_drills.drills.drill import hold_drill_lock
from dr_drills.drills.environment import NoteCallback
from dr_drills.drills.history import has_run_ended
from dr_drills.drills.incident_opening import has_changed_service
from dr_drills.drills.planning import describe_operator
from dr_drills.drills.remote_journals import get_journal_replicas
from dr_drills.drills.runs import RecordedRun, get_drills_directory, list_runs
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, write_report
from dr_drills.evidence.report.incident_runs import AFTER, list_incident_runs, parse_time
from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.run_log import RunLog
from dr_drills.incidents.host_records import HostRecordReader
from dr_drills.incidents.run_hooks import IncidentHooks
from govcloud.errors import GovcloudError
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from inventories.components import DATABASE_COMPONENTS
from stacks.rollout.recovery_lock import RECOVER_COMMAND


def list_open_incidents(runs: Sequence[RecordedRun]) -> Iterator[tuple[RecordedRun, float]]:
    """Yield the last run of each open incident, and the Unix time at which a later run first changed its databases."""
    chains = {run.name: list_incident_runs(RunRecord(run.events)) for run in runs}
    continued = {(one["run"], name) for chain in chains.values() for one in chain[:-1] for name in one["services"]}
    for number, run in enumerate(runs):
        if not (chain := chains[run.name]) or chain[-1]["ends_incident"] or not has_run_ended(run.events):
            continue
        if services := [name for name in chain[-1]["services"] if (run.name, name) not in continued]:
            later = (one for one in runs[number + 1 :] if any(has_changed_service(one, name) for name in services))
            yield run, next((parse_time(one.events[0].at) for one in later), math.inf)


def close_incidents(
    connection: CloudConnection, is_back: Callable[[str], bool], note: NoteCallback
) -> list[DrillResult]:
    """Close each open incident whose databases have all their hosts back (`is_back`), and return the new reports.

    This never fails a recovery: an incident that cannot be closed now stays open, with a note.
    """

    def list_due() -> list[tuple[RecordedRun, float]]:
        found = list_open_incidents(list_runs(get_drills_directory(connection.state_directory)))
        return [(run, until) for run, until in found if all(map(is_back, run.events[0].data["script"]["services"]))]

    closed: list[DrillResult] = []
    try:
        if list_due():
            with hold_drill_lock(connection.state_directory, RECOVER_COMMAND, note):
                # Taking the lock downloads the shared state, in which another machine may have closed them.
                for run, until in list_due():
                    closed += filter(None, [_close_incident(connection, run, until, note)])
    except GovcloudError as error:
        note(_describe_delay(Text(error.say("en"), error.say("zh"))))
    return closed


def _close_incident(
    connection: CloudConnection, run: RecordedRun, until: float, note: NoteCallback
) -> DrillResult | None:
    if connection.hosts is None:
        return None
    record = RunRecord(run.events)
    names = record.facts["script"]["services"]
    servers = [host for host in connection.fleet.running(*DATABASE_COMPONENTS) if host.service in names]
    services = HostRecordReader(servers, connection.hosts, connection.credentials).read_saved_copies(record, until)
    if unread := ", ".join(host for one in services.values() for host in one["errors"]):
        note(_describe_delay(Text(f"the records of {unread} cannot be read", f"无法读取 {unread} 的记录")))
        return None
    facts = {**describe_operator(), "closes": True}
    with allow_interrupts(0), Journal.resume(run.folder, facts, targets=get_journal_replicas(connection)) as journal:
        verdict = _append_closing(journal, record, services)
        report = write_report(run.folder, journal.flush())
        return DrillResult(verdict, journal.events[-1].data["reasons"], run.folder, report, run.folder / REPORT_HTML)


def _append_closing(journal: Journal, record: RunRecord, services: dict[str, Any]) -> str:
    """Record the returned hosts and end the run again. Return its plan's verdict, which stays as it was."""
    assert record.ended
    log, ended = RunLog(journal, lambda _: None, time.monotonic), record.ended.data
    verdict = str(ended.get("plan_verdict", ended["verdict"]))
    errors = [one for one in ended["reasons"] if one["rule"].startswith("D")]
    log.write(EventKind.HOSTS_READ, AFTER, services=services, closes=True)
    IncidentHooks(log, None, journal.folder).end_run(verdict, (), errors)
    return verdict


def _describe_delay(cause: Text) -> Text:
    return Text(
        f"an incident stays open until the next `govcloud recover`: {cause.en}",
        f"有事件尚未结束，须待下一次 `govcloud recover`：{cause.zh}",
    )
