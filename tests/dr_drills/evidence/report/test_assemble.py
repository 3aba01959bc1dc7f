"""Tests that a drill report passes only what the journal proves, and reports the rest as failed or unknown."""

import json
from dataclasses import replace
from typing import Any

import pytest

from dr_drills.evidence.journal.event import Event, EventKind, encode_events
from dr_drills.evidence.journal.heads import build_head
from dr_drills.evidence.journal.verify import read_intact_prefix, verify_journal
from dr_drills.evidence.report.assemble import build_drill_report, compute_final_verdict
from dr_drills.evidence.report.rules import VERDICT_RULES
from tests.dr_drills.evidence.report.runs import (
    CLIENTS,
    CLOCK_S,
    FACTS,
    FAULT,
    Builder,
    attempts,
    measured,
    outage,
    site_lost,
    without,
)

NEEDS_APPROVAL = {"consent": "second-person"}


def list_verdicts(events: tuple[Event, ...], tried: tuple[Any, ...] = attempts()) -> dict[str, str]:
    """Return the verdict of each rule that does not pass, and the overall verdict under "whole"."""
    document = build_drill_report(events, (), tried)
    rows = {row["rule"]: row["verdict"] for row in document["reasons"] if row["verdict"] != "pass"}
    return {**rows, "whole": document["verdict"]}


def whole(**changes: Any) -> dict[str, Any]:
    return {"whole": {**measured()["whole"], **changes}}


def later_outage(low_s: float, high_s: float | None) -> dict[str, float | None]:
    """Return an outage that began after the service had recovered."""
    return {"began_s": 100.0, "low_s": 100.0 + low_s, "back_s": None if high_s is None else 100.0 + high_s}


def ledger(**changes: Any) -> dict[str, Any]:
    return {"ledger": {**measured()["ledger"], **changes}}


def test_report_of_a_good_run_passes_every_rule() -> None:
    """The document also survives a JSON round trip unchanged."""
    document = build_drill_report(site_lost(), (), attempts(), ["anxi", "changle"])

    assert document["verdict"] == "pass"
    assert [row["rule"] for row in document["reasons"]] == [rule.id for rule in VERDICT_RULES]
    assert json.loads(json.dumps(document)) == document
    assert document["chain"]["head"] == build_head(site_lost()).document()


def test_short_second_outage_passes_and_is_counted() -> None:
    """A failback is an outage too, and is held to the same RTO."""
    rows = build_drill_report(site_lost(whole(back_s=30.0, spans=[later_outage(5.0, 5.2)])), (), attempts())["reasons"]
    earlier = build_drill_report(site_lost({"early": [later_outage(5.0, 5.2)]}), (), attempts())["reasons"]

    assert (rows[0]["verdict"], " 2 " in rows[0]["en"]) == ("pass", True)
    assert (earlier[0]["verdict"], " 2 " in earlier[0]["en"]) == ("pass", True)


def test_step_has_predicted_measured_and_budgeted_seconds() -> None:
    """The values come from the plan and from the step's events."""
    step = build_drill_report(site_lost(), (), attempts())["steps"][0]

    assert (step["rule"], step["predicted_s"], step["measured_s"], step["budget_s"]) == (
        "await-lease",
        22.4,
        20.7,
        60.0,
    )


@pytest.mark.parametrize(
    ("changes", "rows"),
    [
        (whole(low_s=60.5, high_s=60.7, seconds=60.6), {"R01": "fail"}),
        (whole(low_s=59.95, high_s=60.05, seconds=60.0), {"R01": "unknown"}),
        (whole(seconds=None), {"R01": "fail"}),
        (whole(held=False), {"R01": "unknown"}),
        (whole(back_s=30.0, spans=[later_outage(90.5, 91.0)]), {"R01": "fail"}),
        (whole(back_s=30.0, spans=[later_outage(59.0, 61.0)]), {"R01": "unknown"}),
        (whole(back_s=30.0, spans=[later_outage(5.0, None)]), {"R01": "fail"}),
        ({"early": [later_outage(90.5, 91.0)]}, {"R01": "fail"}),
        ({"early": [later_outage(5.0, None)]}, {"R01": "fail"}),
        ({"whole": None}, {"R01": "unknown", "R04": "unknown"}),
        (ledger(lost=1), {"R02": "fail"}),
        (ledger(acknowledged=0), {"R02": "unknown"}),
        ({"ledger": None}, {"R02": "unknown", "R11": "unknown"}),
        (ledger(unexpected=1), {"R11": "fail"}),
        (whole(resolution_s=1.3), {"R04": "unknown"}),
        ({"watcher": {"dual_acknowledging": 1, "samples": 900}}, {"R07": "fail"}),
        ({"watcher": {"dual_acknowledging": 0, "samples": 0}}, {"R07": "unknown"}),
        ({"watcher": None}, {"R07": "unknown"}),
    ],
)
def test_bad_measurement_does_not_pass(changes: dict[str, Any], rows: dict[str, str]) -> None:
    """Only the rules concerned are affected, and the worst verdict is the overall one."""
    assert list_verdicts(site_lost(changes)) == {**rows, "whole": max(rows.values(), key=["unknown", "fail"].index)}


@pytest.mark.parametrize(
    ("facts", "rows"),
    [
        ({"expect": {"outage": "none", "rpo_rows": 0}}, {"R01": "fail"}),
        ({"expect": {"outage": "tier", "rpo_rows": 0}}, {"R01": "unknown"}),
        (
            {"steps": [{**FACTS["steps"][0], **NEEDS_APPROVAL}, FACTS["steps"][1]], "operator": "chen.jing"},
            {"R10": "fail"},
        ),
        (
            {"steps": [{**FACTS["steps"][0], **NEEDS_APPROVAL}, FACTS["steps"][1]], "plan_sha256": "0" * 64},
            {"R10": "fail"},
        ),
    ],
)
def test_run_is_judged_by_its_own_objectives_and_plan(facts: dict[str, Any], rows: dict[str, str]) -> None:
    """An approval must be for this plan and from another person."""
    assert list_verdicts(site_lost(**facts)) == {**rows, "whole": max(rows.values(), key=["unknown", "fail"].index)}


@pytest.mark.parametrize(
    "facts",
    [
        {"steps": [{**FACTS["steps"][0], **NEEDS_APPROVAL}, FACTS["steps"][1]]},
        {
            "steps": [*FACTS["steps"], {"id": "x", "rule": "prove-off", "target": "donghai", **NEEDS_APPROVAL}],
            "operator": "chen.jing",
        },
    ],
)
def test_step_that_was_approved_or_never_started_passes(facts: dict[str, Any]) -> None:
    """A planned step that never ran needs no approval."""
    assert list_verdicts(site_lost(**facts)) == {"whole": "pass"}


@pytest.mark.parametrize(
    "agreed",
    [{"signature": ""}, {"key": ""}, {"statement": "{}"}, {"who": "somebody"}, {"names": ["chen.jing", "lin.wei"]}],
    ids=["no signature", "no key", "no statement", "another name", "the operator's key"],
)
def test_approval_not_signed_by_a_second_person_fails(agreed: dict[str, Any]) -> None:
    """A name alone, or a key that the operator also holds, is not enough."""
    steps = [{**FACTS["steps"][0], **NEEDS_APPROVAL}, FACTS["steps"][1]]

    assert list_verdicts(site_lost(agreed=agreed, steps=steps)) == {"R10": "fail", "whole": "fail"}


@pytest.mark.parametrize(
    ("rpo_s", "since_s", "verdict"),
    [(6.0, 8.0, "pass"), (4.0, 8.0, "fail"), (0.0, 13.5, "pass"), (None, 8.0, "unknown"), (6.0, None, "unknown")],
)
def test_rpo_in_seconds_is_judged_by_the_oldest_lost_write(
    rpo_s: float | None, since_s: float | None, verdict: str
) -> None:
    """A write acknowledged 5.2 s before the fault meets an RPO of 6 s; one without a time is unknown."""
    lost = ledger(lost=300, lost_since_s=None if since_s is None else CLOCK_S + since_s)
    document = build_drill_report(
        site_lost(lost, expect={"rto_s": 60, "rpo_rows": None, "rpo_s": rpo_s}), (), attempts()
    )

    assert next(row["verdict"] for row in document["reasons"] if row["rule"] == "R02") == verdict


@pytest.mark.parametrize(("since_s", "verdict"), [(4.0, "pass"), (2.9, "fail")])
def test_data_loss_counts_from_the_first_fault(since_s: float, verdict: str) -> None:
    """Writes made while the drill had cut off the replica do not violate RPO 0, but older ones do."""
    run = Builder()
    run.at(0.0, EventKind.RUN_BEGAN, **{**FACTS, "expect": {"rto_s": 60, "rpo_rows": None, "rpo_s": 0.0}})
    run.at(3.0, EventKind.FAULT_INTENT, "cut", **FAULT)
    run.at(13.0, EventKind.FAULT_INTENT, "power", **{**FAULT, "fault": "power"})
    run.at(50.0, EventKind.MEASURED, "", **{**measured(), **ledger(lost=90, lost_since_s=CLOCK_S + since_s)})
    document = build_drill_report(run.events, (), ())

    assert next(row["verdict"] for row in document["reasons"] if row["rule"] == "R02") == verdict


UNREACHABLE, REACHABLE = {"where": "anxi", "sees": "no"}, {"where": "changle", "sees": "yes"}
FROM_OPERATOR = {"where": "operator", "sees": "no"}


@pytest.mark.parametrize(
    ("row", "data", "verdict"),
    [
        ("two-observers", {"passed": True, "seconds": 1.4, "observers": [UNREACHABLE, FROM_OPERATOR]}, "pass"),
        ("two-observers", {"passed": True, "seconds": 1.4, "observers": [UNREACHABLE, UNREACHABLE]}, "fail"),
        (
            "two-observers",
            {"passed": True, "seconds": 1.4, "observers": [UNREACHABLE, FROM_OPERATOR, REACHABLE]},
            "fail",
        ),
        ("two-observers", {"passed": False, "seconds": 30.0, "observers": [UNREACHABLE, FROM_OPERATOR]}, "fail"),
        ("by-person", {"passed": True, "who": "lin.wei"}, "pass"),
        ("gate", {"passed": True}, "fail"),
    ],
)
def test_fast_failover_needs_two_observers_or_a_person(row: str, data: dict[str, Any], verdict: str) -> None:
    """The report evaluates the recorded observations again instead of trusting `passed`."""
    run = Builder()
    run.at(0.0, EventKind.RUN_BEGAN, **FACTS)
    run.at(2.0, EventKind.GATE, row, **data)
    run.at(3.0, EventKind.STEP_INTENT, "release-lease", step="release-lease/anxi", rule="release-lease", target="anxi")
    document = build_drill_report(run.events, (), ())

    assert next(reason["verdict"] for reason in document["reasons"] if reason["rule"] == "R12") == verdict


def test_final_verdict_matches_the_later_report() -> None:
    """The executor records in the last event what the report will compute."""
    lost = site_lost(ledger(lost=2))

    assert compute_final_verdict(site_lost()[:-1], attempts()) == ("pass", [])
    assert compute_final_verdict(lost[:-1], attempts())[0] == "fail"
    assert [row["rule"] for row in compute_final_verdict(lost[:-1], attempts())[1]] == ["R02"]


def test_fault_without_client_impact_passes() -> None:
    """If no outage is expected, no attempt may fail."""
    unaffected = tuple((name, service, kind, 0.0) for name, service, kind, _ in CLIENTS)
    events = site_lost(measured(unaffected), expect={"outage": "none", "rpo_rows": 0})

    assert list_verdicts(events, attempts(unaffected)) == {"whole": "pass"}


@pytest.mark.parametrize(
    ("kind", "row", "verdict"),
    [
        (EventKind.RUN_ENDED, "R08", "unknown"),
        (EventKind.HEALED, "R03", "fail"),
        (EventKind.STEP_DONE, "R09", "unknown"),
    ],
)
def test_incomplete_run_does_not_pass(kind: EventKind, row: str, verdict: str) -> None:
    """The run's end, a heal or a step's result is missing."""
    assert list_verdicts(without(site_lost(), kind)) == {row: verdict, "whole": verdict}


def test_gap_in_client_attempts_is_unknown() -> None:
    """A client that paused or never ran cannot show that the service was up."""
    gap = tuple(attempt for attempt in attempts() if not 5050.0 < attempt.began_s < 5051.4)

    assert list_verdicts(site_lost(), gap) == {"R05": "unknown", "whole": "unknown"}
    assert list_verdicts(site_lost(), attempts(CLIENTS[:3])) == {"R05": "unknown", "whole": "unknown"}
    assert list_verdicts(site_lost(), ()) == {"R05": "unknown", "whole": "unknown"}


def test_report_of_a_damaged_journal_fails() -> None:
    """The report names the damaged line and uses only the events before it."""
    raw = encode_events(site_lost()).replace(b'"lost":0', b'"lost":1')
    document = build_drill_report(read_intact_prefix(raw), verify_journal(raw, None), attempts())
    chain = next(row for row in document["reasons"] if row["rule"] == "R06")

    assert document["verdict"] == "fail"
    assert (chain["verdict"], "line" in chain["en"]) == ("fail", True)
    assert document["ledger"] is None


def test_report_without_events_is_unknown() -> None:
    """An empty journal proves nothing."""
    document = build_drill_report((), (), ())

    assert document["verdict"] == "unknown"
    assert document["chain"]["head"] is None


def test_event_times_continue_across_a_reboot() -> None:
    """The wall clock bridges the reset of the monotonic clock."""
    run = Builder()
    run.at(0.0, EventKind.RUN_BEGAN, **FACTS)
    run.at(5.0, EventKind.FAULT_INJECTED, "cut-site", **FAULT)
    run.at(65.0, EventKind.RESUMED, "", boot_id="another")
    booted = [*run.events[:2], *(_earlier(event, 4000.0) for event in run.events[2:])]

    assert [event["t"] for event in build_drill_report(booted)["events"]] == [0.0, 5.0, 65.0]


def test_overall_outage_is_that_of_the_worst_client() -> None:
    """This checks the test data: the other tests rely on an outage of 24 seconds."""
    assert measured()["whole"]["seconds"] == outage(CLIENTS[1])["seconds"] == 24.1


def _earlier(event: Event, seconds: float) -> Event:
    return replace(event, clock_s=event.clock_s - seconds)


@pytest.mark.parametrize(
    ("revision", "rule", "expected"), [(4, "R02", None), (4, "D01", "unknown"), (3, "R02", "fail")]
)
def test_missed_objective_does_not_make_a_finished_run_unfinished(
    revision: int, rule: str, expected: str | None
) -> None:
    """An error of the run does count, and a report of an earlier revision keeps its result."""
    run = Builder(list(site_lost({"ledger": {**measured()["ledger"], "lost": 3}})[:-1]))
    run.at(113.0, EventKind.RUN_ENDED, verdict="fail", reasons=[{"rule": rule, "en": "why", "zh": "原因"}])

    document = build_drill_report(run.events, (), attempts(), revision=revision)

    not_passed = {row["rule"]: row["verdict"] for row in document["reasons"] if row["verdict"] != "pass"}
    assert (document["verdict"], not_passed["R02"], not_passed.get("R08")) == ("fail", "fail", expected)
