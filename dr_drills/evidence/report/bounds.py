"""Computes the longest outage in a drill, its lower and upper bound, and the total of all outages."""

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


def summarize_outages(
    outage: Mapping[str, JSON] | None, early: Sequence[Mapping[str, JSON]] = ()
) -> dict[str, JSON] | None:
    """Return {seconds, low_s, high_s} of the longest outage of a client or application, and {count, total_s} of all.

    `seconds` is None if an outage never ended. `total_s` is also None for an application of an older run.
    """
    if not outage:
        return None
    first = {name: outage.get(name) for name in ("seconds", "low_s", "high_s")}
    seconds, count = first["seconds"], int(first["seconds"] != 0)
    if others := outage.get("other_interruptions"):  # An application's interruptions are recorded only as a summary.
        low, high = outage["longest_low_s"], outage["longest_high_s"]
        longest = {"seconds": outage.get("longest_s", high), "low_s": low, "high_s": high}
        return {**longest, "count": count + others, "total_s": outage.get("total_s")}
    back_s = outage.get("back_s")
    later = [span for span in outage.get("spans") or () if back_s is not None and span["began_s"] > back_s]
    if seconds is None or not (early or later):
        return {**first, "count": count, "total_s": seconds}
    durations = [_bound_span(span)[1] for span in (*early, *later)]
    low, high, _ = bound_longest_outage(outage, early)
    figures = {"seconds": max(seconds, *durations), "low_s": low, "high_s": high, "total_s": seconds + sum(durations)}
    return {
        **{name: None if math.isinf(one) else one for name, one in figures.items()},
        "count": count + len(durations),
    }


def find_longest_outage(report: Mapping[str, JSON]) -> Mapping[str, JSON]:
    """Return `summarize_outages` for all clients of a report of any revision; empty if nothing was measured."""
    return report.get("longest_outage") or summarize_outages(report.get("whole")) or {}


def _bound_span(span: Mapping[str, JSON]) -> tuple[float, float]:
    """Return the shortest and longest possible duration of an interruption before or after the main outage."""
    began, back = float(span["began_s"]), span["back_s"]
    return (math.inf, math.inf) if back is None else (float(span["low_s"]) - began, float(back) - began)
