"""The part of the topology model that permits drills on production: when they may run, and who has opted in."""

from typing import Annotated, Literal, get_args

from pydantic import Field

from topology.model.values import Day, Duration, Schedule, Strict, Titles

DrillKind = Literal["test-failover", "service", "host", "partition", "site"]
DRILL_KINDS: tuple[DrillKind, ...] = get_args(DrillKind)


class RehearsalWindow(Strict):
    """A recurring time window in which drills may run on production: `schedule` is its start, `window` its length."""

    schedule: Schedule
    window: Duration


class Blackout(Strict):
    """A period in which no drill may run, from the day `start` to `until` inclusive, in the cloud's time zone."""

    start: Day
    until: Day
    reason: Titles = Titles()


class Rehearsals(Strict):
    """The topology section that permits drills on production, with their time windows and blackout periods.

    Without `windows`, drills may run at any time.
    """

    windows: Annotated[tuple[RehearsalWindow, ...], Field(max_length=16)] = ()
    blackouts: Annotated[tuple[Blackout, ...], Field(max_length=200)] = ()


class DrillConsent(Strict):
    """A service's or application's opt-in to drills on production: the allowed kinds and the longest outage."""

    allow: tuple[DrillKind, ...] = ()
    stop_if_down: Duration | None = None
