"""Decides which Swift partitions to replicate to the other servers, so that an idle object store does no work."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

FULL_PASS_SECONDS = 900.0
Peers = Mapping[str, float | None]
"""The start time of each other object store server; None for a server that does not answer."""


@dataclass
class Schedule:
    """Tracks which partitions need replication. `replicate` pushes partitions and returns whether it succeeded."""

    folder: Path
    replicate: Callable[[set[int]], bool]
    compared_with: Peers | None = None
    _stamps: Mapping[int, int] = field(default_factory=dict)
    _full_pass_at: float = 0.0
    _failed: bool = False

    def run(self, peers: Peers, now: float) -> None:
        """Replicate the changed partitions, or all of them periodically and when a peer appears, fails or restarts."""
        if peers != self.compared_with or now >= self._full_pass_at:
            self._stamps, self._full_pass_at = {}, now + FULL_PASS_SECONDS
        stamps = {int(path.name): _stamp(path) for path in self.folder.glob("*") if path.name.isdigit()}
        due = {partition for partition, stamp in stamps.items() if self._stamps.get(partition) != stamp}
        self._failed = bool(due) and not self.replicate(due)
        self.compared_with = peers
        # While a peer is away every pass fails, and its return starts a full one anyway.
        if not self._failed or None in peers.values():
            self._stamps = stamps

    def in_sync(self, peers: Peers) -> bool:
        """Return whether, at the last replication pass, every other server had all of this server's objects."""
        return peers == self.compared_with and None not in peers.values() and not self._failed


def _stamp(partition: Path) -> int:
    """Return the modification time of the file that Swift appends to with every write to the partition."""
    try:
        return (partition / "hashes.invalid").stat().st_mtime_ns
    except OSError:
        return 0
