"""Checks of drills: their scenarios, the parameters that these require, and the time zone of their schedules."""

from __future__ import annotations

from collections.abc import Iterator
from zoneinfo import available_timezones

from govcloud.text import Text
from topology.diagnostics.check import Check, Flaw
from topology.diagnostics.rules import Rule
from topology.language.drill_requirements import REHEARSALS
from topology.language.suggestions import choose
from topology.language.time_zones import zone_named
from topology.model import Cloud


def _unknown(cloud: Cloud) -> Iterator[Flaw]:
    for name, drill in cloud.drills.items():
        if drill.scenario not in REHEARSALS:
            message = Text(f"there is no scenario named {drill.scenario}", f"没有名为 {drill.scenario} 的场景")
            yield Flaw(("drills", name, "scenario"), message, choose(drill.scenario, REHEARSALS))


def _unfit(cloud: Cloud) -> Iterator[Flaw]:
    for name, drill in cloud.drills.items():
        known = REHEARSALS.get(drill.scenario)
        if known is None:
            continue
        for need in known.needs:
            if getattr(drill, need) is None:
                message = Text(f"{drill.scenario} needs a {need}", f"{drill.scenario} 需要指定 {need}")
                yield Flaw(("drills", name), message, Text(f"add `{need}: NAME`", f"请加上 `{need}: 名称`"))
        if drill.level not in known.levels:
            message = Text(f"{drill.scenario} has no level {drill.level}", f"{drill.scenario} 没有 {drill.level} 级别")
            levels = ", ".join(known.levels)
            yield Flaw(("drills", name), message, Text(f"use one of: {levels}", f"可用级别：{levels}"))


def _carriers(cloud: Cloud) -> Iterator[Flaw]:
    there = list(dict.fromkeys(link.carrier for link in cloud.links))
    for name, drill in cloud.drills.items():
        if drill.carrier is not None and drill.carrier not in there:
            message = Text(f"no link uses the carrier {drill.carrier}", f"没有线路属于运营商 {drill.carrier}")
            yield Flaw(("drills", name, "carrier"), message, choose(drill.carrier, there))


def _time_zone(cloud: Cloud) -> Iterator[Flaw]:
    if cloud.time_zone and not zone_named(cloud.time_zone):
        message = Text(f"there is no time zone {cloud.time_zone}", f"没有时区 {cloud.time_zone}")
        yield Flaw(("time_zone",), message, choose(cloud.time_zone, sorted(available_timezones())))


DRILL_CHECKS = (
    Check(
        Rule(
            "T351",
            Text(
                "A drill uses an existing scenario (see `govcloud drill list`).",
                "演练须使用已有的场景（见 `govcloud drill list`）。",
            ),
        ),
        _unknown,
    ),
    Check(
        Rule(
            "T352",
            Text(
                "A drill sets the parameters that its scenario requires, and a level that the scenario supports.",
                "演练须给出场景所需的对象，并使用其具有的级别。",
            ),
        ),
        _unfit,
    ),
    Check(
        Rule("T353", Text("A drill's carrier provides at least one link.", "演练的运营商须至少有一条线路。")),
        _carriers,
        needs_all=True,
    ),
    Check(
        Rule("T354", Text("The time zone is a name from the IANA database.", "时区须取自 IANA 时区数据库。")),
        _time_zone,
    ),
)
