"""Computes a lower and an upper bound for the duration of the longest outage in a drill."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

from dr_drills.evidence.journal.event import JSON


def bound_longest_outage(whole: Mapping[str, JSON], early: Sequence[Mapping[str, JSON]]) -> tuple[float, float, int]:
    """Return the longest outage's lower and upper bound in seconds, and the number of outages.

    Call this only if the service recovered. While a test client sent no requests, the service may have been up or down,
    so such a gap raises only the upper bound. Measurements that lack the `observed` key count such gaps as failures.
    """

    def list_bounds(spans: Sequence[Mapping[str, JSON]]) -> list[tuple[float, float]]:
        later = [span for span in spans if float(span["began_s"]) > float(whole["back_s"])]
        return [(float(whole["low_s"]), float(whole["high_s"])), *map(_bound_span, (*early, *later))]

    spans = whole.get("spans") or ()
    possible, certain = list_bounds(spans), list_bounds(whole.get("observed", spans))
    return max(low for low, _ in certain), max(high for _, high in possible), len(possible)


def _bound_span(span: Mapping[str, JSON]) -> tuple[float, float]:
    """Return the shortest and longest possible duration of an interruption before or after the main outage."""
    began, back = float(span["began_s"]), span["back_s"]
    return (math.inf, math.inf) if back is None else (float(span["low_s"]) - began, float(back) - began)
