"""Helpers that build client attempts for tests."""

from collections.abc import Iterable

from dr_drills.workloads.attempts import Attempt, AttemptOutcome

GOOD, BAD, DOUBT = AttemptOutcome.ACKNOWLEDGED, AttemptOutcome.REFUSED, AttemptOutcome.INDETERMINATE


def attempt(
    began_s: float, outcome: AttemptOutcome = GOOD, took_s: float = 0.01, marker: str = "", client: str = "c"
) -> Attempt:
    return Attempt(client, marker, began_s, began_s + took_s, outcome)


def paced(
    until_s: float, down: Iterable[tuple[float, float]] = (), began_s: float = 0.0, took_s: float = 0.01
) -> list[Attempt]:
    """Return one attempt per 0.1 s; those in one of the intervals [from, to) are refused."""
    times = [began_s + number / 10 for number in range(round((until_s - began_s) * 10) + 1)]
    gone = tuple(down)
    return [attempt(at, BAD if any(a <= at < b for a, b in gone) else GOOD, took_s) for at in times]
