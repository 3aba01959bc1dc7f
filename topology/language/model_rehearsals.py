"""The part of the topology model that permits drills on production: when they may run, and who has opted in."""

from __future__ import annotations

from typing import Annotated, Literal, get_args

from pydantic import Field

from topology.language.values import Day, Duration, Schedule, Strict, Titles

DrillKind = Literal["test-failover", "service", "host", "partition", "site"]
DRILL_KINDS: tuple[DrillKind, ...] = get_args(DrillKind)


class RehearsalWindow(Strict):
    """A recurring period in which drills may run. It opens at each time of `schedule` and stays open for `window`."""

    schedule: Schedule
    window: Duration


class Blackout(Strict):
    """Days on which no drill runs, from `start` to `until` inclusive, in the cloud's time zone."""

    start: Day
    until: Day
    reason: Titles = Titles()


class Rehearsals(Strict):
    """Permission to inject faults outside a lab. Without `windows`, drills may run at any time."""

    windows: Annotated[tuple[RehearsalWindow, ...], Field(max_length=16)] = ()
    blackouts: Annotated[tuple[Blackout, ...], Field(max_length=200)] = ()


class DrillConsent(Strict):
    """The kinds of drill that may affect a service or application on production, and its longest outage in one."""

    allow: tuple[DrillKind, ...] = ()
    stop_if_down: Duration | None = None
