"""Predicts step durations from the reports of past runs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from statistics import median
from typing import NamedTuple

from dr_drills.evidence.journal.event import JSON


class StepDurationPrediction(NamedTuple):
    """The median, shortest and longest duration of a step, in seconds, over `n` successful executions."""

    seconds: float
    n: int
    shortest_s: float
    longest_s: float


def predict_step_durations(documents: Iterable[Mapping[str, JSON]]) -> dict[str, StepDurationPrediction]:
    """Return a prediction for each rule id that has a successful step, even if that step's run later failed."""
    durations: dict[str, list[float]] = {}
    for document in documents:
        for step in document.get("steps") or ():
            if step.get("answer") == "yes" and step.get("measured_s") is not None:
                durations.setdefault(str(step["rule"]), []).append(float(step["measured_s"]))
    return {
        rule: StepDurationPrediction(median(all_), len(all_), min(all_), max(all_))
        for rule, all_ in sorted(durations.items())
    }
