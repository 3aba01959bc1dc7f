"""Prepares each test client's row in the report's timeline, and finds gaps in which a client sent no requests.

Consecutive requests (attempts) with the same outcome are merged into one segment of the row.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

from dr_drills.evidence.journal.event import JSON
from dr_drills.workloads.attempts import Attempt

MAX_ATTEMPT_GAP_S = 1.0
"""A client that makes no attempt for longer than this may have missed an outage."""
MAX_APPLICATION_GAP_S = 10.0
"""The timeline shows a gap between an application's test requests only if it is longer than this."""


def group_by_client(attempts: Iterable[Attempt]) -> dict[str, tuple[Attempt, ...]]:
    """Group attempts by client, each group sorted by start time."""
    by_client: dict[str, list[Attempt]] = {}
    for attempt in attempts:
        by_client.setdefault(attempt.client, []).append(attempt)
    return {
        name: tuple(sorted(client_attempts, key=lambda attempt: attempt.began_s))
        for name, client_attempts in sorted(by_client.items())
    }


def build_segments(
    client_attempts: Sequence[Attempt], zero_s: float, max_gap_s: float = MAX_ATTEMPT_GAP_S
) -> list[list[JSON]]:
    """Merge consecutive attempts with the same outcome into [from_t, to_t, outcome, count] segments.

    A gap longer than `max_gap_s` starts a new segment. Times are seconds since `zero_s`.
    """
    segments: list[list[JSON]] = []
    before = 0.0
    for attempt in client_attempts:
        began, ended, outcome = attempt.began_s - zero_s, attempt.ended_s - zero_s, str(attempt.outcome)
        if segments and segments[-1][2] == outcome and began - before <= max_gap_s:
            segments[-1][1], segments[-1][3] = round(max(segments[-1][1], ended), 3), segments[-1][3] + 1
        else:
            segments.append([round(began, 3), round(ended, 3), outcome, 1])
        before = began
    return segments


def find_longest_attempt_gap(client_attempts: Sequence[Attempt], low_s: float, high_s: float) -> float:
    """Return the longest time between `low_s` and `high_s` in which no attempt was started."""
    marks = [low_s, *(attempt.began_s for attempt in client_attempts if low_s <= attempt.began_s <= high_s), high_s]
    return max((later - earlier for earlier, later in pairwise(marks)), default=0.0)


def build_client_lanes(
    attempts: Iterable[Attempt], outages: Iterable[Mapping[str, JSON]], zero_s: float
) -> list[dict[str, JSON]]:
    """Return a row of the report's timeline, {client, service, kind, attempts, stretches}, for each test client."""
    outage_by_client = {str(outage.get("client")): outage for outage in outages}
    return [
        {
            "client": name,
            "service": outage_by_client.get(name, {}).get("service", ""),
            "kind": outage_by_client.get(name, {}).get("kind", ""),
            "attempts": len(client_attempts),
            "stretches": build_segments(client_attempts, zero_s),
        }
        for name, client_attempts in group_by_client(attempts).items()
    ]


def build_application_lanes(
    attempts: Iterable[Attempt], applications: Iterable[Mapping[str, JSON]], zero_s: float
) -> list[dict[str, JSON]]:
    """Return a row of the report's timeline for each measured application."""
    kinds = {entry["name"]: entry["kind"] for entry in applications if not entry["not_measured"]}
    return [
        {
            "client": name,
            "service": name,
            "kind": kinds[name],
            "attempts": len(client_attempts),
            "stretches": build_segments(client_attempts, zero_s, MAX_APPLICATION_GAP_S),
        }
        for name, client_attempts in group_by_client(attempts).items()
        if name in kinds
    ]
