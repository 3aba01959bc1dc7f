"""Computes how long a service was unavailable to the test clients after a fault, with lower and upper bounds."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import pairwise
from typing import Any, NamedTuple

from dr_drills.workloads.attempts import Attempt

PAUSE_S = 1.0
"""A slower response counts as an outage; a longer gap between attempts counts as a possible outage."""
CONNECTING_S = 0.3
"""Opening a new connection may take this long even when the service is healthy."""


class Span(NamedTuple):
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
    `first_failure_s`, `back_s`, `seen_s` (the last observation) and `spans` use the monotonic clock.
    `observed` holds the spans in which attempts failed or hung. The other spans are pauses in a client's attempts,
    during which the service may have been up or down, so they raise only `high_s`.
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
    spans: tuple[Span, ...]
    observed: tuple[Span, ...]

    def document(self) -> dict[str, Any]:
        """Return the outage as JSON values."""
        return {**asdict(self), **{name: [s._asdict() for s in getattr(self, name)] for name in ("spans", "observed")}}


def outage(attempts: Iterable[Attempt], fault_s: float, hold_s: float) -> Outage:
    """Compute one client's outage after a fault. `attempts` may include attempts from before the fault.

    The outage is measured from the fault, however late the first interruption begins, and includes every interruption
    that follows within `hold_s`.
    """
    everything = sorted(attempts, key=lambda attempt: (attempt.began_s, attempt.ended_s, not attempt.acknowledged))
    after = [attempt for attempt in everything if attempt.ended_s >= fault_s]
    seen_s = max((attempt.ended_s for attempt in after), default=fault_s)
    prompt_s = _prompt(everything, fault_s)
    return _outage(
        spans=merged(_interruptions(after, fault_s, prompt_s, pause_s=PAUSE_S)),
        observed=merged(_interruptions(after, fault_s, prompt_s, pause_s=math.inf)),
        fault_s=fault_s,
        hold_s=hold_s,
        seen_s=seen_s,
        attempts=len(after),
        failed=sum(not attempt.acknowledged for attempt in after),
        longest_gap_s=_longest_gap(everything, fault_s, seen_s),
    )


def whole(outages: Sequence[Outage]) -> Outage:
    """Combine the clients' outages into the service's: it has recovered when all clients succeed and keep succeeding.

    Raises ValueError if there are no outages, or if they belong to different faults.
    """
    if len({one.fault_s for one in outages}) != 1:
        raise ValueError("expected at least one outage, all after the same fault")
    return _outage(
        spans=merged(span for one in outages for span in one.spans),
        observed=merged(span for one in outages for span in one.observed),
        fault_s=outages[0].fault_s,
        hold_s=max(one.hold_s for one in outages),
        seen_s=min(one.seen_s for one in outages),
        attempts=sum(one.attempts for one in outages),
        failed=sum(one.failed for one in outages),
        longest_gap_s=max(one.longest_gap_s for one in outages),
    )


def during(one: Outage, everything: Outage) -> Outage:
    """Restrict a client's outage to the overall outage. Interruptions that began after it are separate outages."""
    if everything.back_s is None:
        return one
    narrowed = _outage(
        spans=tuple(span for span in one.spans if span.began_s <= everything.back_s),
        observed=one.observed,
        fault_s=one.fault_s,
        hold_s=one.hold_s,
        seen_s=one.seen_s,
        attempts=one.attempts,
        failed=one.failed,
        longest_gap_s=one.longest_gap_s,
    )
    return replace(narrowed, spans=one.spans)


def merged(spans: Iterable[Span]) -> tuple[Span, ...]:
    """Sort spans and merge those that overlap or touch."""
    found: list[Span] = []
    for span in sorted(spans, key=lambda span: span.began_s):
        if found and span.began_s <= _end(found[-1]):
            last = found.pop()
            back_s = None if None in {last.back_s, span.back_s} else max(_end(last), _end(span))
            found.append(Span(last.began_s, back_s, max(last.low_s, span.low_s)))
        else:
            found.append(span)
    return tuple(found)


def _outage(
    spans: tuple[Span, ...],
    observed: tuple[Span, ...],
    fault_s: float,
    hold_s: float,
    seen_s: float,
    attempts: int,
    failed: int,
    longest_gap_s: float,
) -> Outage:
    last = _until_it_holds(spans, hold_s) or Span(fault_s, fault_s, fault_s)
    certain = _until_it_holds(tuple(span for span in observed if span.began_s <= _end(last)), hold_s)
    back_s, low_s = last.back_s, certain.low_s - fault_s if certain else 0.0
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


def _until_it_holds(spans: tuple[Span, ...], hold_s: float) -> Span | None:
    """Return the first interruption that is followed by `hold_s` without another; None if there are none."""
    for span, following in pairwise(spans):
        if following.began_s - _end(span) >= hold_s:
            return span
    return spans[-1] if spans else None


def _end(span: Span) -> float:
    return math.inf if span.back_s is None else span.back_s


def _interruptions(after: Sequence[Attempt], fault_s: float, prompt_s: float, *, pause_s: float) -> Iterator[Span]:
    """Yield a span for each failure, each slow answer, and each time longer than `pause_s` without an attempt."""
    if not after:
        yield Span(fault_s, None, fault_s)
    last_s = fault_s
    for attempt, next_good in zip(after, _answered_next(after), strict=True):
        began_s = max(attempt.began_s, fault_s)
        if began_s - last_s > pause_s:
            yield _span(last_s, next_good, prompt_s)
        if not attempt.acknowledged or attempt.ended_s - began_s > PAUSE_S:
            yield _span(began_s, next_good, prompt_s)
        last_s = max(last_s, attempt.ended_s)


def _span(began_s: float, next_good: Attempt | None, prompt_s: float) -> Span:
    """Build the span up to the next success. If that was unusually slow, the outage lasted almost until it ended."""
    if next_good is None:
        return Span(began_s, None, began_s)
    held_s = next_good.ended_s - prompt_s
    return Span(began_s, next_good.ended_s, max(began_s, held_s) if next_good.began_s < held_s else began_s)


def _answered_next(after: Sequence[Attempt]) -> list[Attempt | None]:
    """Return, for each attempt, the earliest-acknowledged attempt among itself and those started later."""
    found: list[Attempt | None] = []
    first: Attempt | None = None
    for attempt in reversed(after):
        if attempt.acknowledged and (first is None or attempt.ended_s <= first.ended_s):
            first = attempt
        found.append(first)
    return found[::-1]


def _prompt(everything: Sequence[Attempt], fault_s: float) -> float:
    """Return the longest normal response time, based on attempts before the fault; infinite if none succeeded."""
    took = sorted(one.ended_s - one.began_s for one in everything if one.acknowledged and one.ended_s < fault_s)
    return max(2 * took[len(took) * 19 // 20], CONNECTING_S) if took else math.inf


def _longest_gap(everything: Sequence[Attempt], fault_s: float, seen_s: float) -> float:
    """Return the longest time without an acknowledgement, starting from the last one before the fault."""
    ends = sorted(attempt.ended_s for attempt in everything if attempt.acknowledged)
    before = max((end for end in ends if end < fault_s), default=fault_s)
    marks = [before, *(end for end in ends if end >= fault_s), seen_s]
    return max(after - earlier for earlier, after in pairwise(marks))
