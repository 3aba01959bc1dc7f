"""Computes how long a service was unavailable to the test clients after a fault, with lower and upper bounds."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import pairwise
from typing import Any, NamedTuple

from dr_drills.workloads.attempts import Attempt

MAX_PAUSE_S = 1.0
"""A response slower than this counts as an outage. A longer gap between requests counts as a possible outage."""
CONNECT_ALLOWANCE_S = 0.3
"""Opening a new connection may take this long even when the service is healthy."""


class OutageSpan(NamedTuple):
    """An interval without service. It ended between `low_s` and `back_s`; `back_s` is None if it never ended."""

    began_s: float
    back_s: float | None
    low_s: float


@dataclass(frozen=True)
class Outage:
    """The outage that one client, or all clients together, saw after a fault.

    `seconds` runs from the fault to the first acknowledgement that was followed by `hold_s` without failures. It is 0
    if nothing failed and None if the service never recovered. The true value lies between `low_s` and `high_s`, which
    differ by `resolution_s`. `held` is whether the service was observed healthy for all of `hold_s`; a pass needs it.

    `fault_s`, `first_failure_s`, `back_s` (the recovery) and `seen_s` (the last observation) are times on the monotonic
    clock. `longest_gap_s` is the longest duration without an acknowledgement.

    `spans` are all intervals that may have been without service, and `observed` those in which attempts failed or hung.
    In the others the client made no attempt, so they raise only `high_s`. Each lasts until the service has stayed up
    for `hold_s`, so that single successes do not divide a long outage into short ones.
    """

    seconds: float | None
    low_s: float
    high_s: float | None
    resolution_s: float | None
    first_failure_s: float | None
    back_s: float | None
    held: bool
    attempts: int
    failed: int
    longest_gap_s: float
    fault_s: float
    hold_s: float
    seen_s: float
    spans: tuple[OutageSpan, ...]
    observed: tuple[OutageSpan, ...]

    def document(self) -> dict[str, Any]:
        """Return the outage as JSON values."""
        return {**asdict(self), **{name: [s._asdict() for s in getattr(self, name)] for name in ("spans", "observed")}}


def compute_client_outage(
    attempts: Iterable[Attempt], fault_s: float, hold_s: float, max_pause_s: float = MAX_PAUSE_S
) -> Outage:
    """Compute one client's outage after a fault. `attempts` may include attempts from before the fault.

    The outage is measured from the fault, however late the first interruption begins, and includes every interruption
    that follows within `hold_s`. `max_pause_s` replaces MAX_PAUSE_S for a client whose requests take longer.
    """
    ordered = sorted(attempts, key=lambda attempt: (attempt.began_s, attempt.ended_s, not attempt.acknowledged))
    after = [attempt for attempt in ordered if attempt.ended_s >= fault_s]
    seen_s = max((attempt.ended_s for attempt in after), default=fault_s)
    normal_latency_s = _estimate_normal_latency(ordered, fault_s)
    return _build_outage(
        spans=_find_interruptions(after, fault_s, normal_latency_s, max_pause_s, pause_s=max_pause_s),
        observed=_find_interruptions(after, fault_s, normal_latency_s, max_pause_s, pause_s=math.inf),
        fault_s=fault_s,
        hold_s=hold_s,
        seen_s=seen_s,
        attempts=len(after),
        failed=sum(not attempt.acknowledged for attempt in after),
        longest_gap_s=_find_longest_gap(ordered, fault_s, seen_s),
    )


def combine_outages(outages: Sequence[Outage]) -> Outage:
    """Combine the clients' outages into the service's: it has recovered when all clients succeed and keep succeeding.

    Raises ValueError if there are no outages, or if they belong to different faults.
    """
    if len({one.fault_s for one in outages}) != 1:
        raise ValueError("expected at least one outage, all after the same fault")
    return _build_outage(
        spans=(span for one in outages for span in one.spans),
        observed=(span for one in outages for span in one.observed),
        fault_s=outages[0].fault_s,
        hold_s=max(one.hold_s for one in outages),
        seen_s=min(one.seen_s for one in outages),
        attempts=sum(one.attempts for one in outages),
        failed=sum(one.failed for one in outages),
        longest_gap_s=max(one.longest_gap_s for one in outages),
    )


def restrict_to_overall_outage(one: Outage, overall: Outage) -> Outage:
    """Recompute one client's outage without the interruptions that began after all clients had recovered."""
    if overall.back_s is None:
        return one
    narrowed = _build_outage(
        spans=(span for span in one.spans if span.began_s <= overall.back_s),
        observed=one.observed,
        fault_s=one.fault_s,
        hold_s=one.hold_s,
        seen_s=one.seen_s,
        attempts=one.attempts,
        failed=one.failed,
        longest_gap_s=one.longest_gap_s,
    )
    return replace(narrowed, spans=one.spans)


def merge_spans(spans: Iterable[OutageSpan], hold_s: float = 0.0) -> tuple[OutageSpan, ...]:
    """Sort the intervals without service, and merge those that touch or are less than `hold_s` apart."""
    found: list[OutageSpan] = []
    for span in sorted(spans, key=lambda span: span.began_s):
        served_s = span.began_s - _get_span_end(found[-1]) if found else math.inf
        if served_s <= 0 or served_s < hold_s:
            last = found.pop()
            back_s = None if None in {last.back_s, span.back_s} else max(_get_span_end(last), _get_span_end(span))
            found.append(OutageSpan(last.began_s, back_s, max(last.low_s, span.low_s)))
        else:
            found.append(span)
    return tuple(found)


def _build_outage(
    spans: Iterable[OutageSpan],
    observed: Iterable[OutageSpan],
    fault_s: float,
    hold_s: float,
    seen_s: float,
    attempts: int,
    failed: int,
    longest_gap_s: float,
) -> Outage:
    spans, observed = merge_spans(spans, hold_s), merge_spans(observed, hold_s)
    first = spans[0] if spans else OutageSpan(fault_s, fault_s, fault_s)
    certain = next((span for span in observed if span.began_s <= _get_span_end(first)), None)
    back_s, low_s = first.back_s, certain.low_s - fault_s if certain else 0.0
    seconds = None if back_s is None else back_s - fault_s
    high_s = seconds if spans else longest_gap_s
    return Outage(
        seconds=seconds,
        low_s=low_s,
        high_s=high_s,
        resolution_s=None if high_s is None else high_s - low_s,
        first_failure_s=spans[0].began_s if spans else None,
        back_s=back_s,
        held=back_s is not None and seen_s - back_s >= hold_s,
        attempts=attempts,
        failed=failed,
        longest_gap_s=longest_gap_s,
        fault_s=fault_s,
        hold_s=hold_s,
        seen_s=seen_s,
        spans=spans,
        observed=observed,
    )


def _get_span_end(span: OutageSpan) -> float:
    return math.inf if span.back_s is None else span.back_s


def _find_interruptions(
    after: Sequence[Attempt], fault_s: float, normal_latency_s: float, slow_s: float, *, pause_s: float
) -> Iterator[OutageSpan]:
    """Yield a span for each failed request, each one slower than `slow_s`, and each idle gap over `pause_s`."""
    if not after:
        yield OutageSpan(fault_s, None, fault_s)
    last_s = fault_s
    for attempt, next_success in zip(after, _find_next_successes(after), strict=True):
        began_s = max(attempt.began_s, fault_s)
        if began_s - last_s > pause_s:
            yield _build_span(last_s, next_success, normal_latency_s)
        if not attempt.acknowledged or attempt.ended_s - began_s > slow_s:
            yield _build_span(began_s, next_success, normal_latency_s)
        last_s = max(last_s, attempt.ended_s)


def _build_span(began_s: float, next_success: Attempt | None, normal_latency_s: float) -> OutageSpan:
    """Return the interval without service from `began_s` to the end of the next successful request.

    If that request was unusually slow, it was waiting for the service, so the outage lasted almost until it ended.
    """
    if next_success is None:
        return OutageSpan(began_s, None, began_s)
    earliest_recovery_s = next_success.ended_s - normal_latency_s
    return OutageSpan(
        began_s,
        next_success.ended_s,
        max(began_s, earliest_recovery_s) if next_success.began_s < earliest_recovery_s else began_s,
    )


def _find_next_successes(after: Sequence[Attempt]) -> list[Attempt | None]:
    """Return, for each request, the first success to finish among that request and all that started after it."""
    found: list[Attempt | None] = []
    first: Attempt | None = None
    for attempt in reversed(after):
        if attempt.acknowledged and (first is None or attempt.ended_s <= first.ended_s):
            first = attempt
        found.append(first)
    return found[::-1]


def _estimate_normal_latency(attempts: Sequence[Attempt], fault_s: float) -> float:
    """Return the longest normal response time, based on attempts before the fault; infinite if none succeeded."""
    took = sorted(one.ended_s - one.began_s for one in attempts if one.acknowledged and one.ended_s < fault_s)
    return max(2 * took[len(took) * 19 // 20], CONNECT_ALLOWANCE_S) if took else math.inf


def _find_longest_gap(attempts: Sequence[Attempt], fault_s: float, seen_s: float) -> float:
    """Return the longest time without an acknowledgement, starting from the last one before the fault."""
    ends = sorted(attempt.ended_s for attempt in attempts if attempt.acknowledged)
    before = max((end for end in ends if end < fault_s), default=fault_s)
    marks = [before, *(end for end in ends if end >= fault_s), seen_s]
    return max(after - earlier for earlier, after in pairwise(marks))
