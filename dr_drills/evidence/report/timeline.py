"""Lays out the report's timeline: phases, faults and each client's outcomes as bars on a shared time axis."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

WIDTH, LABEL_COLUMN_WIDTH = 960, 168
PHASE_H, FAULT_H, LANE_H, GAP, AXIS_H = 24, 14, 16, 7, 26
TICK_INTERVALS_S = (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600)
MAX_TICKS = 11
CHAR_WIDTH = 6.6
"""The approximate width in pixels of one character of a phase label."""


@dataclass(frozen=True)
class TimelineBar:
    """A bar in the timeline chart. `look` is its CSS class; `fits` is whether its name fits inside the bar."""

    name: str
    look: str
    x: float
    y: float
    w: float
    h: float
    fits: bool = False
    seconds: float | None = None


@dataclass(frozen=True)
class TimelineLabel:
    """A positioned text on the timeline: an axis tick, or the name of a fault or client."""

    name: str
    x: float
    y: float
    note: str = ""


@dataclass(frozen=True)
class TimelinePanel:
    """One laid-out timeline chart. `fault_x` and `back_x` mark the fault and the recovery."""

    height: float
    ticks: tuple[TimelineLabel, ...]
    phases: tuple[TimelineBar, ...]
    faults: tuple[TimelineBar, ...]
    lanes: tuple[TimelineBar, ...]
    labels: tuple[TimelineLabel, ...]
    fault_x: float | None
    back_x: float | None


@dataclass(frozen=True)
class TimeScale:
    """Maps the time range from `low` to `high` seconds onto x coordinates."""

    low: float
    high: float

    def x(self, t: float) -> float:
        inside = min(max(t, self.low), self.high)
        return round(
            LABEL_COLUMN_WIDTH + (inside - self.low) / (self.high - self.low) * (WIDTH - LABEL_COLUMN_WIDTH - 4), 2
        )

    def overlaps(self, began: float, ended: float) -> bool:
        return ended >= self.low and began <= self.high


def build_timeline_panels(document: Mapping[str, Any]) -> tuple[TimelinePanel, ...]:
    """Return the timeline charts of a report: one of the whole drill and, if there was an outage, one zoomed in."""
    end = float(document.get("seconds") or 0.0)
    if end <= 0:
        return ()
    fault, seconds = document.get("fault_t"), (document.get("whole") or {}).get("seconds")
    scales = [TimeScale(0.0, end)]
    if fault is not None and seconds:
        scales.append(TimeScale(max(0.0, fault - 0.06 * seconds), min(end, fault + 1.12 * seconds)))
    return tuple(_build_panel(document, scale) for scale in scales)


def _build_panel(document: Mapping[str, Any], scale: TimeScale) -> TimelinePanel:
    fault, seconds = document.get("fault_t"), (document.get("whole") or {}).get("seconds")
    faults = tuple(_build_fault_bars(document, scale, PHASE_H + GAP))
    first = PHASE_H + GAP + len(document["faults"]) * (FAULT_H + GAP)
    back = fault + seconds if fault is not None and seconds else None
    return TimelinePanel(
        height=first + len(document["clients"]) * (LANE_H + GAP) + AXIS_H,
        ticks=tuple(_build_ticks(scale, fault or 0.0)),
        phases=tuple(_build_phase_bars(document, scale)),
        faults=faults,
        lanes=tuple(_build_client_bars(document, scale, first)),
        labels=tuple(_build_labels(document, first)),
        fault_x=None if fault is None else scale.x(fault),
        back_x=None if back is None or not scale.overlaps(back, back) else scale.x(back),
    )


def _build_phase_bars(document: Mapping[str, Any], scale: TimeScale) -> Iterator[TimelineBar]:
    for phase in document["phases"]:
        ended = scale.high if phase["ended_t"] is None else phase["ended_t"]
        if scale.overlaps(phase["began_t"], ended):
            x, w = scale.x(phase["began_t"]), max(1.0, scale.x(ended) - scale.x(phase["began_t"]))
            fits = w > CHAR_WIDTH * (len(phase["phase"]) + 5)
            yield TimelineBar(phase["phase"], phase["phase"], x, 0, round(w, 2), PHASE_H, fits, phase["seconds"])


def _build_fault_bars(document: Mapping[str, Any], scale: TimeScale, first: float) -> Iterator[TimelineBar]:
    for number, fault in enumerate(document["faults"]):
        began = fault["injected_t"] if fault["injected_t"] is not None else fault["intent_t"]
        ended = scale.high if fault["healed_t"] is None else fault["healed_t"]
        if began is not None and scale.overlaps(began, ended):
            x, y = scale.x(began), first + number * (FAULT_H + GAP)
            yield TimelineBar(fault["fault"], "fault", x, y, max(1.0, round(scale.x(ended) - x, 2)), FAULT_H)


def _build_client_bars(document: Mapping[str, Any], scale: TimeScale, first: float) -> Iterator[TimelineBar]:
    for number, client in enumerate(document["clients"]):
        y = first + number * (LANE_H + GAP)
        for began, ended, outcome, _count in client["stretches"]:
            if scale.overlaps(began, ended):
                x = scale.x(began)
                yield TimelineBar(client["client"], outcome, x, y, max(0.8, round(scale.x(ended) - x, 2)), LANE_H)


def _build_labels(document: Mapping[str, Any], first: float) -> Iterator[TimelineLabel]:
    for number, fault in enumerate(document["faults"]):
        y = PHASE_H + GAP + number * (FAULT_H + GAP) + FAULT_H - 3
        yield TimelineLabel(f"{fault['fault']} {fault['target']['name']}", LABEL_COLUMN_WIDTH - 8, y, "fault")
    for number, client in enumerate(document["clients"]):
        yield TimelineLabel(
            client["client"], LABEL_COLUMN_WIDTH - 8, first + number * (LANE_H + GAP) + LANE_H - 4, client["kind"]
        )


def _build_ticks(scale: TimeScale, zero: float) -> Iterator[TimelineLabel]:
    """Yield axis ticks at round numbers of seconds relative to the fault."""
    step = next((s for s in TICK_INTERVALS_S if (scale.high - scale.low) / s <= MAX_TICKS), TICK_INTERVALS_S[-1])
    number = int((scale.low - zero) // step)
    while (t := zero + number * step) <= scale.high:
        if t >= scale.low:
            yield TimelineLabel(f"{number * step:+g} s" if number else "0", scale.x(t), 0)
        number += 1
