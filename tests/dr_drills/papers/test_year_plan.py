"""Tests of the yearly plan: its dates, its refusals and its coverage."""

import os
import shutil
from typing import Any

import pytest

from dr_drills.drills.scheduled_runs import ScheduledRun, save_scheduled_run
from dr_drills.papers.year_schedule import MAX_STARTS, PlanItem
from govcloud.errors import InputInvalid
from govcloud.home import get_state_directory
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.papers.town import NAME, NOW, Town, build_drill

pytestmark = pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd-analyze expands the schedules")

SITE_LOSS = {"scenario": "site-network-loss", "schedule": "Sat 02:00"}
REHEARSALS = {
    "windows": [{"schedule": "Sat 01:00", "window": "4h"}],
    "blackouts": [{"start": "2027-02-06", "until": "2027-02-13", "reason": {"zh": "春节", "en": "Spring Festival"}}],
}


def plan_drills(town: Town, rehearsals: Any = REHEARSALS, **drills: dict[str, str]) -> dict[str, PlanItem]:
    town.declare(drills=drills, **({"rehearsals": rehearsals} if rehearsals else {}))
    return {item.name: item for item in town.write(year=2027).plan.items}


def test_year_begins_and_ends_in_the_clouds_time_zone(town: Town) -> None:
    """Midnight of New Year in Beijing is still the old year in UTC. A dense schedule is cut, and says so."""
    schedules = {"daily": "daily", "twice": "*-*-* 00,23:00", "hourly": "hourly", "past": "2020-*-* 00:00"}
    items = plan_drills(town, **{name: {**SITE_LOSS, "schedule": one} for name, one in schedules.items()})

    assert [len(item.starts) for item in items.values()] == [365, 730, MAX_STARTS, 0]
    assert [item.is_truncated for item in items.values()] == [False, False, True, False]
    assert items["twice"].starts[0].at.isoformat() == "2027-01-01T00:00:00+08:00"
    assert items["twice"].starts[-1].at.isoformat() == "2027-12-31T23:00:00+08:00"


def test_blackouts_and_windows_refuse_the_right_dates(town: Town) -> None:
    """Windows bind only drills with faults, and a tabletop drill is never refused."""
    sunday = {**SITE_LOSS, "schedule": "Sun 02:00"}
    items = plan_drills(
        town,
        saturday=SITE_LOSS,
        sunday=sunday,
        move={"scenario": "switchover-and-back", "schedule": "Sun 02:00"},
        talk={**sunday, "level": "tabletop"},
    )

    refused = {
        name: {f"{s.at:%m-%d}": s.refused_by for s in item.starts if s.refused_by} for name, item in items.items()
    }
    assert refused["saturday"] == {"02-06": "blackout", "02-13": "blackout"}
    assert (refused["move"], refused["talk"]) == ({"02-07": "blackout"}, {})
    assert (refused["sunday"]["02-07"], refused["sunday"]["02-14"]) == ("blackout", "window")
    assert [item.permitted_count for item in items.values()] == [50, 0, 51, 52]
    assert "20, 27 6×, 13×" in town.read("plan-2027")
    assert "春节" in town.read("plan-2027", "zh")


@pytest.mark.parametrize(("rehearsals", "is_covered"), [(REHEARSALS, True), (None, False)])
def test_only_a_permitted_drill_covers_a_failure(town: Town, rehearsals: Any, *, is_covered: bool) -> None:
    """Without `rehearsals`, production refuses every fault, so the schedule covers nothing."""
    town.declare(drills={"weekly": SITE_LOSS}, **({"rehearsals": rehearsals} if rehearsals else {}))

    plan = town.write(year=2027).plan

    unplanned = plan.document()["coverage"][0]["unplanned"]
    assert ("site" not in unplanned, not plan.items[0].obstacles) == (is_covered, is_covered)
    assert "partition" in unplanned
    assert [title.zh for title in plan.items[0].departments] == ["市民中心"]


@pytest.mark.parametrize(
    ("environment", "is_archived", "overdue"),
    [
        ("production", True, ("partition",)),
        ("production", False, ("partition", "site")),
        ("lab", True, ("partition", "site")),
    ],
)
def test_only_a_verified_pass_on_production_is_current(
    town: Town, environment: str, overdue: tuple[str, ...], *, is_archived: bool
) -> None:
    """The run of 2026 counts for the plan of 2027, but is not listed as a run of that year."""
    town.add_drill(build_drill(environment=environment), is_archived=is_archived)

    plan = town.write(year=2027).plan

    assert (plan.coverage[0].overdue_failures, plan.runs) == (overdue, ())
    assert ("Passed" in town.read("plan-2027")) is is_archived


def test_plan_of_a_past_year_ignores_later_runs(town: Town) -> None:
    """It shows the state at the end of that year."""
    town.add_drill()

    plan = town.write(year=2025).plan

    assert (plan.as_of.year, plan.coverage[0].failures["site"].production) == (2025, None)


def test_invalid_schedule_is_an_error_with_its_key(town: Town) -> None:
    """An empty calendar would look like a decision not to drill."""
    with raises_code(InputInvalid, "drill-schedule-invalid") as raised:
        plan_drills(town, weekly={**SITE_LOSS, "schedule": "Sat 25:00"})

    assert raised.value.where == "drills.weekly.schedule"


def test_refused_scheduled_start_is_listed_in_its_year(town: Town) -> None:
    """It has no journal, so the list of runs alone would hide it."""
    why = {"en": "the cloud is unhealthy", "zh": "云平台异常"}
    refused = ScheduledRun(
        drill="weekly", calendar="Sat", controller="ops", began=NOW, next_due=None, outcome="refused", message=why
    )
    save_scheduled_run(get_state_directory(NAME, os.environ), refused)

    assert [len(town.write(year=year).plan.refusals) for year in (2026, 2027)] == [1, 0]
    assert why["zh"] in town.read("plan-2026", "zh")
