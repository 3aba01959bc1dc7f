"""Opens, continues and closes the incidents that real recoveries belong to.

An incident whose hosts came back without a plan is closed by adding their records to its last run's journal.
"""

import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any

from dr_drills.drills.active_run import RunResult, hold_drill_lock
from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.history import has_made_changes, has_run_ended
from dr_drills.drills.planning import PlannedRun, describe_operator
from dr_drills.drills.remote_journals import get_journal_replicas
from dr_drills.drills.runs import RecordedRun, get_drills_directory, list_runs
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, write_report
from dr_drills.evidence.report.incident_runs import AFTER, IncidentRun, list_incident_runs, parse_time
from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.run_log import RunLog
from dr_drills.incidents.host_records import HostRecordReader
from dr_drills.incidents.run_hooks import IncidentHooks
from dr_drills.incidents.sightings import record_sightings
from govcloud.errors import GovcloudError
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from inventories.components import DATABASE_COMPONENTS
from stacks.rollout.recovery_lock import RECOVER_COMMAND
from topology.derived.whole_servers import list_protected_applications
from topology.model import Cloud
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanKind

REJOINING_PLANS = frozenset({PlanKind.FAILBACK, PlanKind.FINISH_FAILBACK, PlanKind.TAKE_BACK, PlanKind.REPROTECT})


def note_outage(planned: PlannedRun) -> dict[str, float]:
    """Return the Unix time since which each service that the plan restores has been seen down, and remember it."""
    tools, resolved = planned.tools, planned.resolved
    if resolved.courses[0].kind in REJOINING_PLANS:
        return {}
    states = tools.observer.observe_unless_fresh()
    down = [name for name in resolved.services if diagnose_service(states[name]).impact.served is not Tristate.YES]
    seen = record_sightings(tools.deployed.home, dict.fromkeys(down, Tristate.NO))
    return {name: seen[name] for name in down}


def build_incident_facts(planned: PlannedRun, seen_down: dict[str, float]) -> dict[str, Any]:
    """Return the `incident` field of the `run-began` event. The caller holds the drill lock."""
    runs = list_runs(get_drills_directory(planned.deployed.home))
    states = planned.tools.observer.observe_unless_fresh()
    services, to = planned.resolved.services, planned.resolved.courses[0].case.to
    return {
        "seen_down": seen_down,
        "earlier": list_earlier_runs(runs, services, seen_down),
        "at_two_sites": [
            name for name in seen_down if states[name].needs_partner and not may_have_served_alone(runs, name, to)
        ],
        # A failback sees a waiver that never reached the DR site, or the machine that promoted it.
        "waived": [name for name in services if states[name].has_city_waiver],
        "copied": list_cut_off_applications(planned.deployed.cloud, states.values()),
    }


def list_cut_off_applications(cloud: Cloud, states: Iterable[ClusterState]) -> list[str]:
    """Return the applications that are copied whole from a site at which no host answers."""
    sites = [pair for state in states for pair in state.sites.items()]
    lost = {name for name, _ in sites} - {name for name, site in sites if site.reached is Tristate.YES}
    return [one.name for one in list_protected_applications(cloud) if lost.intersection(one.sources)]


def may_have_served_alone(runs: Sequence[RecordedRun], service: str, successor: str) -> bool:
    """Return whether an open incident has let another site commit alone. `successor` may have missed that."""
    for run in reversed(runs):
        chain = list_incident_runs(RunRecord(run.events))
        if not chain or service not in chain[-1]["services"]:
            continue
        last = chain[-1]
        if last["ends_incident"]:
            return False
        if last["to"] != successor and (last["may_lose_data"] or last["plan"] == PlanKind.SERVE_ALONE):
            return True
    return False


def list_earlier_runs(runs: Sequence[RecordedRun], services: Sequence[str], down: Collection[str]) -> list[IncidentRun]:
    """Return the evidence of the open incident of each service, oldest first.

    A service that is `down` again after it was restored has a new incident.
    """
    found: dict[str, IncidentRun] = {}
    for name in services:
        last = next((run for run in reversed(runs) if has_changed_service(run, name)), None)
        chain = [one for one in list_incident_runs(RunRecord(last.events if last else ())) if name in one["services"]]
        was_restored = any(name in one["restored_at"] for one in chain)
        if chain and not chain[-1]["ends_incident"] and not (name in down and was_restored):
            for one in chain:  # The same run may be part of another service's incident, which is not continued.
                found[one["run"]] = {**one, "services": [*found.get(one["run"], {}).get("services", ()), name]}
    return sorted(found.values(), key=lambda one: one["began"])


def has_changed_service(run: RecordedRun, service: str) -> bool:
    """Return whether a run may have moved or stopped a database."""
    facts = run.events[0].data if run.events else {}
    return service in facts.get("script", {}).get("services", ()) and (
        "incident" in facts or has_made_changes(run.events)
    )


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


def close_incidents(tools: FailoverTools, is_back: Callable[[str], bool]) -> list[RunResult]:
    """Close each open incident whose databases have all their hosts back (`is_back`), and return the new reports.

    This never fails a recovery: an incident that cannot be closed now stays open, with a note.
    """

    def list_due() -> list[tuple[RecordedRun, float]]:
        found = list_open_incidents(list_runs(get_drills_directory(tools.deployed.home)))
        return [(run, until) for run, until in found if all(map(is_back, run.events[0].data["script"]["services"]))]

    closed: list[RunResult] = []
    try:
        if list_due():
            with hold_drill_lock(tools.deployed.home, RECOVER_COMMAND, tools.deployed.note):
                # Taking the lock downloads the shared state, in which another machine may have closed them.
                for run, until in list_due():
                    closed += filter(None, [_close_incident(tools, run, until)])
    except GovcloudError as error:
        tools.deployed.note(_describe_delay(Text(error.say("en"), error.say("zh"))))
    return closed


def _close_incident(tools: FailoverTools, run: RecordedRun, until: float) -> RunResult | None:
    if tools.ssh is None:
        return None
    record = RunRecord(run.events)
    names = record.facts["script"]["services"]
    servers = [host for host in tools.deployed.fleet.running(*DATABASE_COMPONENTS) if host.service in names]
    services = HostRecordReader(servers, tools.ssh, tools.credentials).read_saved_copies(record, until)
    if unread := ", ".join(host for one in services.values() for host in one["errors"]):
        tools.deployed.note(
            _describe_delay(Text(f"the records of {unread} cannot be read", f"无法读取 {unread} 的记录"))
        )
        return None
    facts = {**describe_operator(), "closes": True}
    with allow_interrupts(0), Journal.resume(run.folder, facts, targets=get_journal_replicas(tools)) as journal:
        verdict = _append_closing(journal, record, services)
        report = write_report(run.folder, journal.flush())
        return RunResult(verdict, journal.events[-1].data["reasons"], run.folder, report, run.folder / REPORT_HTML)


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
