"""Checks of drills: their scenarios, the parameters that these require, and the time zone of their schedules."""

from collections.abc import Iterator
from zoneinfo import available_timezones

from govcloud.text import Text
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.language.suggestions import suggest_value
from topology.language.time_zones import find_time_zone
from topology.model import Cloud


def _find_unknown_scenarios(cloud: Cloud) -> Iterator[Problem]:
    for name, drill in cloud.drills.items():
        if drill.scenario not in SCENARIO_REQUIREMENTS:
            message = Text(f"there is no scenario named {drill.scenario}", f"没有名为 {drill.scenario} 的场景")
            yield Problem(("drills", name, "scenario"), message, suggest_value(drill.scenario, SCENARIO_REQUIREMENTS))


def _find_invalid_parameters(cloud: Cloud) -> Iterator[Problem]:
    for name, drill in cloud.drills.items():
        known = SCENARIO_REQUIREMENTS.get(drill.scenario)
        if known is None:
            continue
        for need in known.needs:
            if getattr(drill, need) is None:
                message = Text(f"{drill.scenario} needs a {need}", f"{drill.scenario} 需要指定 {need}")
                yield Problem(("drills", name), message, Text(f"add `{need}: NAME`", f"请加上 `{need}: 名称`"))
        if drill.level not in known.levels:
            message = Text(f"{drill.scenario} has no level {drill.level}", f"{drill.scenario} 没有 {drill.level} 级别")
            levels = ", ".join(known.levels)
            yield Problem(("drills", name), message, Text(f"use one of: {levels}", f"可用级别：{levels}"))


def _find_unknown_carriers(cloud: Cloud) -> Iterator[Problem]:
    carriers = list(dict.fromkeys(link.carrier for link in cloud.links))
    for name, drill in cloud.drills.items():
        if drill.carrier is not None and drill.carrier not in carriers:
            message = Text(f"no link uses the carrier {drill.carrier}", f"没有线路属于运营商 {drill.carrier}")
            yield Problem(("drills", name, "carrier"), message, suggest_value(drill.carrier, carriers))


def _find_unknown_time_zone(cloud: Cloud) -> Iterator[Problem]:
    if cloud.time_zone and not find_time_zone(cloud.time_zone):
        message = Text(f"there is no time zone {cloud.time_zone}", f"没有时区 {cloud.time_zone}")
        yield Problem(("time_zone",), message, suggest_value(cloud.time_zone, sorted(available_timezones())))


DRILL_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T351",
            Text(
                "A drill uses an existing scenario (see `govcloud drill list`).",
                "演练须使用已有的场景（见 `govcloud drill list`）。",
            ),
        ),
        _find_unknown_scenarios,
    ),
    TopologyCheck(
        ValidationRule(
            "T352",
            Text(
                "A drill sets the parameters that its scenario requires, and a level that the scenario supports.",
                "演练须给出场景所需的对象，并使用其具有的级别。",
            ),
        ),
        _find_invalid_parameters,
    ),
    TopologyCheck(
        ValidationRule("T353", Text("A drill's carrier provides at least one link.", "演练的运营商须至少有一条线路。")),
        _find_unknown_carriers,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule("T354", Text("The time zone is a name from the IANA database.", "时区须取自 IANA 时区数据库。")),
        _find_unknown_time_zone,
    ),
)
