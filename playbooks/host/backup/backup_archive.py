"""Lists the WAL segments in a backup repository's archive, and finds gaps between them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from pathlib import Path

from playbooks.host.wal_names import parse_segment

BATCH = 64
"""How many WAL segments are sent in parallel; segments of one batch may arrive in any order."""
HEX = "[0-9A-F]"


def list_segments(archives: Iterable[Path], first: str, last: str) -> list[str]:
    """Return the sorted names of the WAL segments from `first` to `last` in these pgBackRest archive directories."""
    groups = (group for archive in archives for group in archive.glob(f"*/{HEX * 16}"))
    files = (
        file for group in groups if first[:16] <= group.name <= last[:16] for file in group.glob(f"{HEX * 24}-*.zst")
    )
    return sorted({file.name[:24] for file in files if first <= file.name[:24] <= last})


def list_last_batch(archives: Iterable[Path], last: str) -> list[str]:
    """Return the archived WAL segments that may have been sent in the same parallel batch as `last`.

    Only the timeline of `last` is searched. The segment just before the batch is included.
    """
    first = max(0, parse_segment(last) - BATCH)
    return list_segments(archives, f"{last[:8]}{first >> 8:08X}{first & 255:08X}", last)


def find_last_segment_before_gap(segments: Sequence[str]) -> str:
    """Return the last WAL segment before the first gap in `segments`, which is as far as a replay can get.

    Returns an empty string if there is no such segment.
    """
    for segment, following in pairwise(segments):
        if parse_segment(following) != parse_segment(segment) + 1:
            return segment
    return segments[-1] if segments else ""
