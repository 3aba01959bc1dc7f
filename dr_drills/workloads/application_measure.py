"""Computes an application's outage, lost records and lost files from its attempts and read results. No I/O."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.ledger import build_write_ledger
from dr_drills.workloads.outage import OutageSpan, compute_client_outage
from dr_drills.workloads.receipt_log import ApplicationReceipts
from health.probes.transaction import Presence, ReadResult

OUTAGE_KEYS = ("seconds", "low_s", "high_s", "held", "longest_gap_s")
Part = Literal["record", "file"]


@dataclass(frozen=True)
class RunTimes:
    """The times in a run from which an application's outage is measured, on the monotonic clock.

    `begun_s` is the first action, `fault_s` the start of the outage, and `last_fault_s` the last injected fault (or
    `fault_s`). `recover_by_s` is when the faults are undone; an application must have recovered before then.
    """

    begun_s: float
    fault_s: float
    last_fault_s: float
    recover_by_s: float
    hold_s: float


def measure_application_outage(
    attempts: Sequence[Attempt], times: RunTimes, max_pause_s: float, database_back_s: float | None
) -> dict[str, Any]:
    """Return the outage that followed the fault, and the bounds of the longest of all interruptions.

    `database_back_s` is when the application's databases were back, if they had an outage. An interruption that began
    well after that, for example at a failback, is timed from its own start. An unknown upper bound is None.
    """
    outage = whole = compute_client_outage(attempts, times.fault_s, times.hold_s, max_pause_s)
    expected_by_s = max(times.last_fault_s, database_back_s or times.fault_s) + times.hold_s
    if whole.first_failure_s is not None and whole.first_failure_s > expected_by_s:
        undisturbed = [one for one in attempts if one.began_s < whole.first_failure_s]
        outage = compute_client_outage(undisturbed, times.fault_s, times.hold_s, max_pause_s)
    document = {name: getattr(outage, name) for name in OUTAGE_KEYS}
    if outage.back_s is None or outage.back_s > times.recover_by_s:
        failed_s = [one.began_s for one in attempts if not one.acknowledged and one.began_s <= times.recover_by_s]
        low_s = max([times.fault_s, *failed_s]) - times.fault_s
        document |= {"seconds": None, "low_s": low_s, "high_s": None, "held": False}
    early = compute_client_outage(attempts, times.begun_s, 0.0, max_pause_s)

    def list_others(after: Sequence[OutageSpan], before: Sequence[OutageSpan]) -> list[OutageSpan]:
        later = [span for span in after if outage.back_s is not None and span.began_s > outage.back_s]
        return [*(span for span in before if span.began_s < times.fault_s and times.begun_s < times.fault_s), *later]

    possible, certain = list_others(whole.spans, early.spans), list_others(whole.observed, early.observed)
    others = [None if span.back_s is None else span.back_s - span.began_s for span in possible]
    highs: list[Any] = [document["high_s"], *others]
    durations: list[Any] = [document["seconds"], *others]
    is_comparable = bool(document["seconds"]) and database_back_s is not None
    return {
        **document,
        "attempts": whole.attempts,
        "failed": whole.failed,
        "other_interruptions": len(possible),
        "longest_low_s": max([document["low_s"], *(span.low_s - span.began_s for span in certain)]),
        "longest_high_s": None if None in highs else max(highs),
        "longest_s": None if None in durations else max(durations),
        "total_s": None if None in durations else sum(durations),
        "after_database_s": max(0.0, (outage.back_s or 0.0) - (database_back_s or 0.0)) if is_comparable else None,
    }


def count_application_losses(attempts: Sequence[Attempt], known: ApplicationReceipts, part: Part) -> dict[str, Any]:
    """Count how many of an application's acknowledged records, or of their files, were lost.

    Most keys mean the same as the fields of `WriteLedger`. `unverified` counts those that could not be read.
    `lost_later` counts the losses that the failover does not explain, because the data still existed after it, or was
    written after it.
    """
    acknowledged = [one for one in attempts if one.acknowledged]
    after = {one.marker: _get_presence(known.final, one.marker, part) for one in acknowledged}
    decided = [one for one in acknowledged if after[one.marker] is not Presence.UNKNOWN]
    kept = {mark for mark, presence in after.items() if presence is Presence.PRESENT}
    first = {mark: _get_presence(known.before, mark, part) for mark in after}
    # If the first count could not read a record, the result of the final count is used instead.
    found = {mark for mark in after if (after if first[mark] is Presence.UNKNOWN else first)[mark] is Presence.PRESENT}
    ledger = build_write_ledger(decided, found, kept, before_s=math.inf if known.before_s is None else known.before_s)
    unread = [known.final.get(mark) for mark, presence in after.items() if presence is Presence.UNKNOWN]
    return {
        "acknowledged": len(acknowledged),
        "lost": ledger.lost,
        "unverified": len(unread),
        "unverified_reason": next((result.reason if result else "its receipt is missing" for result in unread), ""),
        "missing_before": ledger.missing_before,
        "recovered": ledger.recovered,
        "lost_later": ledger.lost - (ledger.missing_before - ledger.recovered),
        "lost_since_s": ledger.lost_since_s,
        "lost_markers": list(ledger.lost_markers),
    }


def _get_presence(found: Mapping[str, ReadResult], mark: str, part: Part) -> Presence:
    result = found.get(mark)
    if result is None:
        return Presence.UNKNOWN
    if part == "record":
        return result.record
    if result.record is Presence.MISSING and result.file is Presence.UNKNOWN:  # No user can reach that file.
        return Presence.MISSING
    return result.file or Presence.UNKNOWN
