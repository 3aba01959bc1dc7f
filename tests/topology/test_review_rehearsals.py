"""Tests of the review rules for drills on production, and of the times at which drills may run."""

from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from dr_drills.drills.guards.capacity import list_shortages
from dr_drills.drills.resolution import PlannedFault
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from inventories.derive import derive_inventory
from inventories.hosts import build_host_registry
from stacks.shards import plan_shards
from tests.topology.changes import QUANZHOU_DATA, load_cases
from tests.topology.rehearsal_town import APPLICATIONS, build_rehearsal_town
from tests.topology.town import ROOT
from topology.addressing.ledger import load_address_plan
from topology.assess.comparison import list_drills_to_repeat
from topology.checks.rehearsals import explain_data_loss, list_production_refusals
from topology.derived.calendars import evaluate_schedules
from topology.derived.production_faults import SCENARIO_FAULTS
from topology.derived.rehearsal_windows import find_window_ends
from topology.editing.init import write_template
from topology.load import load_cloud
from topology.model import Cloud, Drill
from topology.review.context import ReviewContext
from topology.review.rehearsals import REHEARSAL_REVIEWS, describe_lab_only_schedules, list_allowed_runs, list_windows

NOW = datetime(2027, 1, 4, tzinfo=UTC)


@cache
def evaluate(*expressions: str) -> Any:
    return evaluate_schedules(expressions, NOW, "Asia/Shanghai")


def build_context(changes: dict[str, Any]) -> ReviewContext:
    cloud = build_rehearsal_town(changes)
    expressions = [drill.schedule for drill in cloud.drills.values() if drill.schedule]
    expressions += (window.schedule for window in list_windows(cloud))
    return ReviewContext(cloud, evaluate(*expressions), now=NOW)


def review(changes: dict[str, Any]) -> list[tuple[str, Any]]:
    context = build_context(changes)
    return [(one.rule.id, problem) for one in REHEARSAL_REVIEWS for problem in one.run(context)]


@pytest.mark.parametrize("case", load_cases("rehearsals"), ids=lambda case: case["rule"])
def test_rehearsal_rule_triggers_only_beyond_its_limit(case: dict[str, Any]) -> None:
    """One change violates exactly this rule, and its near miss violates none."""
    assert {rule for rule, _ in review(case["fails"])} == {case["rule"]}
    assert review(case["passes"]) == []


@pytest.mark.parametrize(("level", "day"), [("full", 15), ("tabletop", 8)])
def test_next_run_is_the_first_outside_the_blackouts(level: str, day: int) -> None:
    """A tabletop drill touches nothing, so a blackout does not refuse it. The days are in UTC."""
    blackouts = [{"start": "2027-01-09", "until": "2027-01-10"}]
    context = build_context({"rehearsals.blackouts": blackouts, "drills.weekly.level": level})

    assert list_allowed_runs(context)["weekly"][0].day == day


def test_findings_give_the_alternative_and_the_line_to_add() -> None:
    """The line covers all scheduled drills, so that writing it once is enough."""
    drills = {
        "drills.cut": {"scenario": "city-partition", "schedule": "Sat 03:00"},
        "drills.carrier": {"scenario": "carrier-loss", "carrier": "one", "schedule": "Sat 04:00"},
    }

    (_, lab_only), (_, consent) = review({**drills, f"{APPLICATIONS}.portal.drills": None})

    assert "city-partition" in lab_only.fix.en
    assert consent.path == ("departments", "health", "applications", "portal")
    assert consent.fix.en.endswith("drills: {allow: [partition, site]}")


def test_scheduled_false_alarm_needs_consent_to_a_site_fault() -> None:
    alarm = {"drills.weekly.scenario": "false-alarm"}

    assert review(alarm) == []
    ((_, consent),) = review({**alarm, f"{APPLICATIONS}.portal.drills": None})
    assert consent.fix.en.endswith("drills: {allow: [site]}")


def test_topology_without_rehearsals_gets_only_a_remark() -> None:
    """Topologies of earlier releases pass as before, also with --strict."""
    changes = {"rehearsals": None, "services.records.drills": None, "drills.weekly.scenario": "survivor-alone"}

    assert review(changes) == []
    assert len(list(describe_lab_only_schedules(build_rehearsal_town(changes)))) == 1
    assert list(describe_lab_only_schedules(build_rehearsal_town())) == []


def test_validate_knows_every_scenario_that_expects_data_loss() -> None:
    """It cannot read the scenario files, so its table must agree with them."""
    lossy = [name for name in SCENARIO_FAULTS if load_named_scenario(name).expect.rows != "none"]

    assert lossy
    assert all(explain_data_loss(Drill(scenario=name)) for name in lossy)


@pytest.mark.parametrize(
    ("windows", "time", "end"),
    [
        ([("Sat 22:00", "4h")], "2027-01-10 01:00", "2027-01-10 02:00"),
        ([("Sat 01:00", "1h"), ("Sat 02:00", "2h")], "2027-01-09 01:59", "2027-01-09 04:00"),
        ([("Sat 01:00 UTC", "1h")], "2027-01-09 09:30", "2027-01-09 10:00"),
        ([("Sat 01:00", "4h")], "2040-01-07 01:00", "2040-01-07 05:00"),
        ([("2026-01-01 01:00", "4h")], "2027-01-09 01:00", None),
        ([("whenever", "400d")], "2027-01-09 01:00", None),
    ],
)
def test_window_end_is_found_for_any_time(windows: list[tuple[str, str]], time: str, end: str | None) -> None:
    """Past midnight, across adjoining windows, in another zone, far ahead; an expired or invalid one never opens."""
    cloud = build_rehearsal_town({"rehearsals.windows": [{"schedule": one, "window": long} for one, long in windows]})

    ends = find_window_ends(cloud, [NOW, datetime.fromisoformat(f"{time}+08:00")])

    assert ends == [None, end and datetime.fromisoformat(f"{end}+08:00")]


def test_window_that_opens_every_minute_stays_open() -> None:
    """It opens more often within its own length than one evaluation returns."""
    cloud = build_rehearsal_town({"rehearsals.windows": [{"schedule": "minutely", "window": "1d"}]})

    (end,) = find_window_ends(cloud, [NOW])

    assert end
    assert end >= NOW + timedelta(days=1)


@pytest.mark.slow
def test_drill_keys_change_no_stack_and_no_host() -> None:
    """Editing a guard rail replaces and restarts nothing, and invalidates no drill result."""
    path = ROOT / "topology" / "quanzhou.yaml"

    def strip(node: Any) -> Any:
        if not isinstance(node, dict):
            return node
        return {key: strip(value) for key, value in node.items() if key not in {"drills", "rehearsals"}}

    def describe(cloud: Cloud) -> object:
        addresses = load_address_plan(cloud, path)
        shards = plan_shards(cloud, addresses, dict.fromkeys(cloud.images, "0"))
        return [one.digest for one in shards], derive_inventory(build_host_registry(cloud, addresses)).variables

    tiers = {name: {**tier, "rehearse_every": "30d"} for name, tier in QUANZHOU_DATA["tiers"].items()}
    guarded = Cloud.model_validate({**QUANZHOU_DATA, "tiers": tiers, "rehearsals": {}})
    plain = Cloud.model_validate(strip(QUANZHOU_DATA))

    assert guarded.services["petitions-hotline"].drills
    assert describe(guarded) == describe(plain)
    assert list(list_drills_to_repeat(plain, guarded, ["site-network-loss"])) == []


@pytest.mark.parametrize("name", ["quanzhou", "init"])
def test_shipped_schedules_can_run_on_a_real_cloud(name: str, tmp_path: Path) -> None:
    """Both examples schedule a site loss, and nothing that production would refuse."""
    cloud = load_cloud(write_template(tmp_path)[0] if name == "init" else ROOT / "topology" / "quanzhou.yaml")
    scheduled = [drill for drill in cloud.drills.values() if drill.schedule]

    assert "site-network-loss" in {drill.scenario for drill in scheduled}
    for site in {drill.site for drill in scheduled if drill.site}:
        assert list(list_shortages(cloud, [PlannedFault("cut", "site", site, 0.0, None)])) == []
    assert [reason for drill in scheduled for reason in list_production_refusals(cloud, drill)] == []
