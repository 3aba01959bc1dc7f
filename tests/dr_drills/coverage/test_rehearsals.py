"""What a run counts as: which failure, for whom, where and with what result."""

from collections.abc import Sequence
from functools import cache
from typing import Any

import pytest

from dr_drills.coverage.declared import list_declared_coverage
from dr_drills.coverage.primaries import has_forced_failover
from dr_drills.coverage.rehearsals import Subject, classify_failures, list_rehearsals, list_test_failover_rehearsals
from dr_drills.evidence.isolated_failovers import IsolatedFailoverResult
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.faults.active_fault import ActiveFault
from tests.dr_drills import city
from tests.dr_drills.evidence.report.runs import FACTS, LINKS, START, Builder, measured
from tests.dr_drills.evidence.report.test_application_rules import application, outage, unmeasured
from topology.load import load_cloud
from topology.model import Cloud, Drill

DATABASE, HOTLINE = Subject("database", "citizen-db"), Subject("application", "petitions-hotline")
SITE_CUT = ActiveFault("cut", "site", "donghai")
PRIMARIES = {"site": {"citizen-db": "donghai"}, "host": {"citizen-db": "citizen-db-donghai-1"}}
PROMOTION = {"service": "citizen-db", "phase": "promote"}
DIRECT_LINKS = [ActiveFault("cut", "link", f"donghai-anxi-{carrier}") for carrier in ("unicom", "telecom")]


@cache
def load_quanzhou() -> Cloud:
    return load_cloud(city.QUANZHOU)


def build_run(
    faults: Sequence[ActiveFault] = (SITE_CUT,),
    applications: Sequence[dict[str, Any]] = (),
    verdict: str = "pass",
    rules: Sequence[str] = (),
    **facts: Any,
) -> tuple[Event, ...]:
    """Return the journal of a drill with these faults, or of a switchover if there are none."""
    run, plan = Builder(), "failover" if faults else "switchover"
    script = {"services": ["citizen-db"], "faults": [one._asdict() for one in faults], "courses": [{"kind": plan}]}
    known = {"script": script, "primaries": PRIMARIES, "steps": [] if faults else [PROMOTION]}
    run.at(0, EventKind.RUN_BEGAN, **{name: one for name, one in (FACTS | known | facts).items() if one is not None})
    for fault in faults:
        for kind in (EventKind.FAULT_INTENT, EventKind.FAULT_INJECTED):
            run.at(1, kind, fault=fault.fault, target={"kind": fault.kind, "name": fault.name})
    run.at(2, EventKind.STEP_INTENT, step="step")
    run.at(3, EventKind.MEASURED, **measured(), applications=list(applications))
    run.at(4, EventKind.RUN_ENDED, verdict=verdict, reasons=[{"rule": rule} for rule in rules])
    return tuple(run.events)


def judge(events: Sequence[Event]) -> dict[Subject, str]:
    return {one.subject: one.result for one in list_rehearsals(load_quanzhou(), events)}


@pytest.mark.parametrize(
    ("faults", "plans", "expected"),
    [
        ([SITE_CUT], ["failover"], {"site"}),
        ([ActiveFault("power", "host", "a")], [], {"host"}),
        ([ActiveFault("stop-server", "host", "a")], [], {"host"}),
        ([ActiveFault("crash-database", "host", "a")], [], {"service"}),
        (DIRECT_LINKS, [], {"partition"}),
        ([], ["switchover"], {"switchover"}),
        (DIRECT_LINKS[:1], [], set()),
        ([one._replace(fault="slow-50ms") for one in DIRECT_LINKS], [], set()),
        ([ActiveFault("api-outage", "site", "donghai")], [], set()),
        ([], ["reprotect"], set()),
    ],
)
def test_only_a_real_loss_counts_as_its_kind(faults: list[ActiveFault], plans: list[str], expected: set[str]) -> None:
    """An easy drill, such as cutting one of two links, must not make a hard one look rehearsed."""
    assert classify_failures(faults, plans, {name: link["between"] for name, link in LINKS.items()}) == expected


@pytest.mark.parametrize(
    ("entry", "verdict", "rules", "expected"),
    [
        (application(), "pass", [], {DATABASE: "pass", HOTLINE: "pass"}),
        (application(outage=outage(500)), "fail", ["R14"], {DATABASE: "pass", HOTLINE: "fail"}),
        (application(), "fail", ["R01"], {DATABASE: "fail", HOTLINE: "unknown"}),
        (application(), "unknown", ["D02"], {DATABASE: "unknown", HOTLINE: "unknown"}),
        (application(protection="unverified"), "pass", [], {DATABASE: "pass", HOTLINE: "unknown"}),
        (unmeasured(HOTLINE.name, "protected"), "pass", [], {DATABASE: "pass"}),
    ],
)
def test_each_subject_has_its_own_result(
    entry: dict[str, Any], verdict: str, rules: list[str], expected: dict[Subject, str]
) -> None:
    """An application passes only if it was measured, is protected, and the platform passed too."""
    assert judge(build_run(applications=[entry], verdict=verdict, rules=rules)) == expected


def test_run_counts_only_from_its_fault_on() -> None:
    """A run that died later is unknown."""
    events = build_run()

    assert [judge(events[:length]) for length in (0, 1, 2, 3)] == [{}, {}, {}, {DATABASE: "unknown"}]


def test_loss_of_a_host_counts_only_for_what_needs_it() -> None:
    """The database's clients also run while an unrelated host is down, but that rehearses nothing for it."""
    own, other = (ActiveFault("power", "host", name) for name in ("citizen-db-donghai-1", "certificates-anxi-1"))

    assert judge(build_run([own], [application()])).keys() == {DATABASE, HOTLINE}
    assert judge(build_run([other], [application()])) == {}


@pytest.mark.parametrize(
    ("faults", "facts", "expected"),
    [
        ([SITE_CUT._replace(name="anxi")], {}, set()),
        ([SITE_CUT._replace(name="changle")], {}, set()),
        ([SITE_CUT], {"expect": {"outage": "healed"}}, set()),
        ([ActiveFault("power", "host", "citizen-db-anxi-1")], {}, set()),
        ([ActiveFault("stop-service", "host", "citizen-db-anxi-1")], {}, set()),
        ([ActiveFault("stop-service", "host", "citizen-db-donghai-1")], {}, {DATABASE, HOTLINE}),
        ([ActiveFault("power", "host", "petitions-hotline-anxi-1")], {}, {HOTLINE}),
        (DIRECT_LINKS, {}, {DATABASE, HOTLINE}),
        ([ActiveFault("cut", "link", name) for name, one in LINKS.items() if "changle" in one["between"]], {}, set()),
        ([], {"steps": []}, set()),
        ([SITE_CUT], {"primaries": None}, set()),
        ([SITE_CUT], {"primaries": None, "steps": [PROMOTION]}, {DATABASE, HOTLINE}),
    ],
)
def test_pass_counts_only_for_what_had_to_recover(faults, facts, expected) -> None:
    """The primary is at donghai. An older journal does not say so, and counts only if it planned a promotion."""
    assert judge(build_run(faults, [application()], **facts)).keys() == expected


def test_failure_counts_although_the_primary_was_spared() -> None:
    """A cloud that does not even survive the loss of its standby's site must not look rehearsed."""
    assert judge(build_run([SITE_CUT._replace(name="anxi")], verdict="fail", rules=["R01"])) == {DATABASE: "fail"}


@pytest.mark.parametrize(("served_from", "is_counted"), [("donghai", True), ("anxi", False)])
def test_single_instance_counts_only_if_its_site_was_lost(monkeypatch, served_from: str, *, is_counted: bool) -> None:
    """Its database fails over in both cases."""
    monkeypatch.setattr("dr_drills.coverage.rehearsals.list_single_instance_applications", lambda _: {HOTLINE.name})

    assert (HOTLINE in judge(build_run(applications=[{**application(), "served_from": served_from}]))) is is_counted


@pytest.mark.parametrize(("site", "expected"), [("donghai", True), ("anxi", False)])
def test_assessment_cites_only_a_drill_that_forced_a_failover(site: str, *, expected: bool) -> None:
    """Otherwise the short outage after the loss of a standby would pass for the failover time."""
    assert has_forced_failover(build_run([SITE_CUT._replace(name=site)])[0].data) is expected


def test_plan_does_not_count_on_one_fixed_site() -> None:
    """After its first run, the primary is at the other site for good."""
    fixed = Drill(scenario="site-network-loss", site="donghai", schedule="Sat 02:00")

    assert list_declared_coverage(load_quanzhou().model_copy(update={"drills": {"one": fixed}}), fixed) == set()


@pytest.mark.parametrize(
    ("faults", "facts", "expected"),
    [([SITE_CUT], {"environment": "production"}, "production"), ([SITE_CUT], {}, "lab"), ([], {}, "unknown")],
)
def test_run_of_an_earlier_release_is_never_production(
    faults: list[ActiveFault], facts: dict[str, Any], expected: str
) -> None:
    """Its journal does not say where it ran."""
    assert [one.environment for one in list_rehearsals(load_quanzhou(), build_run(faults, **facts))] == [expected]


@pytest.mark.parametrize(
    ("changes", "expected"), [({}, "pass"), ({"isolation": "unknown"}, "unknown"), ({"ended": None}, "unknown")]
)
def test_test_failover_passes_only_if_isolated_and_finished(changes: dict[str, Any], expected: str) -> None:
    """The application's own probe has passed in each case."""
    times = dict.fromkeys(("began", "ended", "deadline"), START)
    fields = {"run": "r", "cloud": "c", "site": "s", "source": "replica", "operator": "o", "environment": "production"}
    applications = [{"name": HOTLINE.name, "verdict": "pass"}]
    test = IsolatedFailoverResult.model_validate(
        {**times, **fields, "isolation": "pass", "applications": applications, **changes}
    )

    assert [(one.subject, one.result) for one in list_test_failover_rehearsals(test)] == [(HOTLINE, expected)]


@pytest.mark.parametrize(
    ("drill", "expected"),
    [
        (Drill(scenario="city-partition"), {(DATABASE, "partition"), (HOTLINE, "partition")}),
        (Drill(scenario="host-crash"), {(DATABASE, "host"), (HOTLINE, "host")}),
        (Drill(scenario="test-failover", applications=(HOTLINE.name,)), {(HOTLINE, "test-failover")}),
        (Drill(scenario="site-network-loss"), {(DATABASE, "site"), (HOTLINE, "site")}),
        (Drill(scenario="site-network-loss", site="anxi"), {(DATABASE, "site"), (HOTLINE, "site")}),
        (Drill(scenario="sync-lost-then-site-lost"), set()),
        (Drill(scenario="server-stop", host="citizen-db-anxi-1"), set()),
        (Drill(scenario="dr-isolated"), set()),
        (Drill(scenario="one-line-cut"), set()),
        (Drill(scenario="host-crash", level="tabletop"), set()),
    ],
)
def test_declared_drill_covers_what_its_run_would(drill: Drill, expected: set[tuple[Subject, str]]) -> None:
    """Of Quanzhou's applications, only the hotline has a probe."""
    assert list_declared_coverage(load_quanzhou(), drill) == expected
