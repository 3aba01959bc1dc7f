"""Builds the journals of a synthetic incident: the DR site is cut off first, and the city loses power later.

Times are seconds since `START`.
"""

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.report.incident_runs import list_incident_runs
from dr_drills.evidence.report.record import RULES_REVISION, RunRecord
from tests.dr_drills.evidence.report.runs import AGREED, CLOCK_S, FACTS, START, Builder, measured

SERVICE, CITY, DR = "citizen-db", ("donghai", "anxi"), "changle"
FIRST_RUN, SECOND_RUN = "city-failover-20261122T020000Z", "failback-20261122T021640Z"
REPLICATED, FIRST_LOST, LAST_LOST, POWER_OFF, SEEN_DOWN, PROMOTED, RESTORED = -400, -300, -130, -120, -90, 10, 16
PATH = "/var/lib/postgresql/diverged/timeline-2-0123abcd"
COPY = {"host": "db-anxi", "path": PATH, "transactions": 30, "exact": True, "command": f"sudo -u postgres {PATH}/query"}


def at(t: float) -> float:
    return START.timestamp() + t


def build_host(site: str, *commits: float, skew_s: float = 0.0) -> dict[str, Any]:
    return {"host": f"db-{site}", "site": site, "service": SERVICE, "commits": [*map(at, commits)], "skew_s": skew_s}


RETURNED = (
    build_host("donghai", FIRST_LOST, LAST_LOST),
    build_host("anxi", FIRST_LOST, LAST_LOST),
    build_host(DR, 990),
)


def build_facts(name: str, to: str, incident: Mapping[str, Any], rpo_s: float) -> dict[str, Any]:
    plan = name.rpartition("-")[0]
    script = {
        "scenario": {"mends": True},
        "services": [SERVICE],
        "faults": [],
        "courses": [{"kind": plan, "case": {"lost": CITY, "to": to}}],
        "rto_s": 60.0,
        "rpo_s": rpo_s,
    }
    own = {"run": name, "scenario": plan, "script": script, "incident": incident, "rules_revision": RULES_REVISION}
    return {**FACTS, "steps": [], **own}


def finish(run: Builder, t: float, changes: Mapping[str, Any]) -> tuple[Event, ...]:
    step = {"step": "verify-write", "rule": "verify-write", "service": SERVICE}
    run.at(t - 1, EventKind.STEP_INTENT, "verify-write", **step)
    run.at(t - 0.5, EventKind.STEP_DONE, "verify-write", answer="yes", seconds=0.5, **step)
    figures = measured([("writer", SERVICE, "writer", 6.0)])
    figures["outages"][0]["back_s"] = CLOCK_S + t
    run.at(t + 10, EventKind.MEASURED, "count", **{**figures, **changes})
    run.at(t + 11, EventKind.RUN_ENDED, "", verdict="unknown", plan_verdict="pass", completed=True, reasons=[])
    return tuple(run.events)


def build_failover(
    hosts: Sequence[Mapping[str, Any]] = (build_host(DR, REPLICATED),),
    seen_down: float = SEEN_DOWN,
    name: str = FIRST_RUN,
    rpo_s: float = 0.0,
    lossless: Sequence[str] = (),
    at_two_sites: Sequence[str] = (),
    copied: Sequence[str] = (),
) -> tuple[Event, ...]:
    """Return the journal of the failover, whose test clients saw a short outage and lost nothing."""
    run, incident = Builder(), {"seen_down": {SERVICE: at(seen_down)}, "earlier": []}
    witness = {"who": "wu.min", "site": "anxi", "signed_at": (START - timedelta(seconds=60)).isoformat()}
    began = build_facts(name, DR, {**incident, "at_two_sites": at_two_sites, "copied": copied}, rpo_s)
    began |= {"stated_loss": {"lossless": lossless}} if lossless else {}
    run.at(0, EventKind.RUN_BEGAN, **began, witnesses=[witness])
    run.at(1, EventKind.HOSTS_READ, "before", hosts=hosts)
    run.at(2, EventKind.APPROVAL, "second-person", **AGREED)
    run.phase("promote", PROMOTED, PROMOTED + 2)
    return finish(run, RESTORED, {})


def build_failback(
    first: Sequence[Event] = (),
    hosts: Sequence[Mapping[str, Any]] = RETURNED,
    copies: Sequence[Mapping[str, Any]] = (COPY,),
    cloud: str = "quanzhou",
    contained: Sequence[str] = (),
    data: Mapping[str, Mapping[str, str]] | None = None,
    waived: Sequence[str] = (),
    **changes: Any,
) -> tuple[Event, ...]:
    """Return the journal of the failback that follows `first`. `changes` override its test clients' measurements."""
    run, incident = Builder(), {"seen_down": {}, "earlier": list_incident_runs(RunRecord(tuple(first)))}
    incident |= {"waived": waived} if waived else {}
    run.at(1000, EventKind.RUN_BEGAN, **build_facts(SECOND_RUN, "donghai", incident, 0.0) | {"cloud": cloud})
    run.at(1001, EventKind.HOSTS_READ, "before", hosts=hosts)
    if contained:
        step = {"step": "save-diverged", "rule": "save-diverged", "service": SERVICE}
        run.at(1002, EventKind.STEP_INTENT, "save-diverged", **step)
        run.at(1003, EventKind.STEP_DONE, "save-diverged", answer="yes", seconds=1.0, contained=contained, **step)
    total = {"copies": copies, "transactions": sum(one["transactions"] for one in copies), "exact": True}
    run.at(1030, EventKind.HOSTS_READ, "after", services={SERVICE: total | ({"data": data} if data else {})})
    return finish(run, 1040, changes)
