"""Computes the start times of the declared drills in one year, and which of them are not permitted on production."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal
from zoneinfo import ZoneInfo

from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.scenarios.scenario import Scenario
from dr_drills.papers.participants import list_owning_departments
from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from topology.checks.rehearsals import compute_declared_impact, list_production_refusals
from topology.derived.calendars import ITERATIONS, evaluate_schedules
from topology.derived.rehearsal_windows import find_window_ends
from topology.derived.rehearsals import add_dependents, find_blackout
from topology.derived.service_kind import list_databases
from topology.language.drill_requirements import TEST_FAILOVER
from topology.language.time_zones import to_local_time
from topology.model import Cloud, Drill

MAX_STARTS = 3 * ITERATIONS
"""A schedule that fires more often in a year is listed only up to this many starts."""


@dataclass(frozen=True)
class PlannedStart:
    """One scheduled start of a drill, in the cloud's time zone. `refused_by` names the rule that forbids it, if any."""

    at: datetime
    refused_by: Literal["", "blackout", "window"]


@dataclass(frozen=True)
class PlanItem:
    """One drill in the yearly plan, with its start times. `obstacles` are reasons why it can never run on production.

    `scenario` is None for a test failover.
    """

    name: str
    drill: Drill
    scenario: Scenario | None
    starts: tuple[PlannedStart, ...]
    is_truncated: bool
    obstacles: tuple[Text, ...]
    departments: tuple[Text, ...]

    @property
    def permitted_count(self) -> int:
        """How many of the drill's scheduled starts the topology permits on production."""
        return 0 if self.obstacles else sum(not start.refused_by for start in self.starts)

    def document(self) -> dict[str, Any]:
        return {
            "name": self.name,
            "scenario": self.drill.scenario,
            "level": self.drill.level,
            "schedule": self.drill.schedule,
            "starts": [{"at": one.at.isoformat(), "refused_by": one.refused_by or None} for one in self.starts],
            "truncated": self.is_truncated,
            "permitted": self.permitted_count,
            "obstacles": [one._asdict() for one in self.obstacles],
            "departments": [one._asdict() for one in self.departments],
        }


def find_year_start(cloud: Cloud, year: int) -> datetime:
    """Return the first moment of a year in the cloud's time zone, or in this machine's if the cloud has none."""
    return to_local_time(cloud, datetime(year, 1, 1, tzinfo=ZoneInfo(cloud.time_zone) if cloud.time_zone else None))


def list_plan_items(cloud: Cloud, year: int) -> Iterator[PlanItem]:
    """Yield each declared drill for the yearly plan. Raises InputInvalid or OutsideFailed for an unusable schedule."""
    for name, drill in cloud.drills.items():
        scenario = None if drill.scenario == TEST_FAILOVER else load_named_scenario(drill.scenario)
        times = _expand_schedule(cloud, name, drill.schedule, year) if drill.schedule else []
        yield PlanItem(
            name,
            drill,
            scenario,
            tuple(_check_starts(cloud, drill, scenario, times[:MAX_STARTS])),
            len(times) > MAX_STARTS,
            () if drill.level == "tabletop" else tuple(list_production_refusals(cloud, drill)),
            tuple(_list_departments(cloud, drill)),
        )


def _expand_schedule(cloud: Cloud, name: str, schedule: str, year: int) -> list[datetime]:
    after, end = find_year_start(cloud, year) - timedelta(seconds=1), find_year_start(cloud, year + 1)
    times: list[datetime] = []
    while len(times) <= MAX_STARTS:
        batch = _list_next_times(cloud, name, schedule, after)
        times += (time for time in batch if time < end)
        if len(batch) < ITERATIONS or batch[-1] >= end:
            break
        after = batch[-1]
    return times


def _list_next_times(cloud: Cloud, name: str, schedule: str, after: datetime) -> tuple[datetime, ...]:
    evaluated, where = evaluate_schedules([schedule], after, cloud.time_zone), f"drills.{name}.schedule"
    if evaluated is None:
        raise OutsideFailed(
            Text("systemd-analyze cannot evaluate the schedule", "systemd-analyze 无法计算该时间表"),
            code="systemd-analyze-failed",
            where=where,
            fix=Text("write the plan on a machine with systemd", "请在装有 systemd 的机器上生成年度计划"),
        )
    if not evaluated[schedule].valid:
        raise InputInvalid(
            Text(f"not a systemd calendar expression: {schedule}", f"不是有效的 systemd 日历表达式：{schedule}"),
            code="drill-schedule-invalid",
            where=where,
            fix=Text(
                "correct the schedule; `govcloud validate` shows its line",
                "请予更正；`govcloud validate` 会指出其所在行",
            ),
        )
    return evaluated[schedule].times


def _check_starts(
    cloud: Cloud, drill: Drill, scenario: Scenario | None, times: list[datetime]
) -> Iterator[PlannedStart]:
    """Yield each start time, marked as refused if in a blackout or, for a drill with faults, outside all windows."""
    touches_cloud = drill.level != "tabletop" and not (scenario and scenario.is_recovery)
    needs_window = touches_cloud and scenario and scenario.faults
    for time, window_end in zip(times, find_window_ends(cloud, times) if needs_window else times, strict=True):
        if touches_cloud and find_blackout(cloud, time):
            yield PlannedStart(to_local_time(cloud, time), "blackout")
        else:
            yield PlannedStart(to_local_time(cloud, time), "" if window_end else "window")


def _list_departments(cloud: Cloud, drill: Drill) -> list[Text]:
    """Return the departments that a drill affects. A tabletop drill is treated as if it really ran."""
    impact = compute_declared_impact(cloud, drill.model_copy(update={"level": "full"}))
    if not impact:
        databases = list(list_databases(cloud))
        moved = [drill.service] if drill.service else databases[: 1 if drill.level == "functional" else None]
        impact = add_dependents(cloud, {"service": moved})
    return list_owning_departments(cloud, {name for names in impact.values() for name in names})
