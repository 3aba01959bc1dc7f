"""Parses PostgreSQL's WAL positions, segment names and timeline history files."""

from __future__ import annotations

import re

SEGMENT_BYTES = 16 << 20


def parse_lsn(lsn: str) -> int:
    high, low = lsn.split("/")
    return int(high, 16) << 32 | int(low, 16)


def parse_segment(name: str) -> int:
    """Return the sequence number in a WAL segment's file name, ignoring the timeline and any suffix."""
    return int(name[8:16], 16) << 8 | int(name[16:24], 16)


def parse_forks(history: str) -> dict[int, int]:
    """Return the position at which each earlier timeline of a history file ended."""
    return {int(timeline): parse_lsn(lsn) for timeline, lsn in re.findall(r"^(\d+)\s+(\w+/\w+)", history, re.MULTILINE)}
