"""Sets of MySQL's global transaction identifiers (GTIDs), in the text form in which the server prints them."""

from __future__ import annotations

import os
import time

GROUP_MARK = "-0000-4000-8000-"
Intervals = dict[str, list[tuple[int, int]]]


def parse_gtids(text: str) -> Intervals:
    """Return the inclusive ranges of transaction numbers, by the UUID of their group. Ranges may overlap."""
    found: Intervals = {}
    for part in filter(None, map(str.strip, text.split(","))):
        source, *ranges = part.split(":")
        found.setdefault(source, []).extend((int(one.split("-")[0]), int(one.split("-")[-1])) for one in ranges)
    return found


def subtract_gtids(text: str, other: str) -> str:
    """Return the transactions of `text` that are not in `other`; "" if it has them all."""
    removed, parts = parse_gtids(other), []
    for source, ranges in sorted(parse_gtids(text).items()):
        left: list[tuple[int, int]] = []
        done = 0
        for first, last in sorted(ranges):
            start = max(first, done + 1)
            for low, high in (*sorted(removed.get(source, ())), (last + 1, last + 1)):
                if start <= (end := min(last, low - 1)):
                    left.append((left.pop()[0] if left and left[-1][1] + 1 == start else start, end))
                start = max(start, high + 1)
            done = max(done, last)
        parts += [":".join((source, *(f"{first}-{last}" for first, last in left)))] if left else []
    return ",".join(parts)


def count_gtids(text: str) -> int:
    return sum(last - first + 1 for ranges in parse_gtids(subtract_gtids(text, "")).values() for first, last in ranges)


def find_epoch(text: str) -> int:
    """Return when the newest group that wrote any of these transactions was started, or 0."""
    return max((int(source[:8], 16) for source in parse_gtids(text) if GROUP_MARK in source), default=0)


def create_group_name(after: str) -> str:
    """Return the UUID for a new group, whose epoch is later than that of the transactions `after`.

    Two groups of one name would give the same GTID to different transactions, and their divergence would be invisible.
    """
    return f"{max(int(time.time()), find_epoch(after) + 1):08x}{GROUP_MARK}{os.urandom(6).hex()}"
