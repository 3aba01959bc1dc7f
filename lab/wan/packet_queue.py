"""One direction of an emulated link: a FIFO queue that applies bandwidth, latency and loss."""

import random
from collections import deque
from dataclasses import dataclass

from lab.wan.faults import LinkState

MAX_QUEUE_S = 0.1
MIN_QUEUE_BYTES = 256 * 1024
"""The queue holds 0.1 s of traffic at the link's bandwidth, but at least four maximum-size packets."""


@dataclass
class PacketCounters:
    packets: int = 0
    bytes: int = 0
    dropped: int = 0


class PacketQueue:
    """The packet queue of one link direction. The caller supplies times in seconds from a monotonic clock."""

    def __init__(self) -> None:
        self._queue: deque[tuple[float, bytes]] = deque()
        self._free_at = 0.0
        self.counts = PacketCounters()

    def enqueue(self, packet: bytes, now: float, state: LinkState) -> None:
        """Queue a packet, or drop it because of a cut, random loss or a full queue."""
        per_byte = 8e-6 / state.bandwidth_mbps
        start = max(now, self._free_at)
        full = (start - now) > max(MAX_QUEUE_S, MIN_QUEUE_BYTES * per_byte)
        if state.cut or full or (state.loss and random.random() < state.loss):  # noqa: S311 - not cryptographic
            self.counts.dropped += 1
            return
        self._free_at = start + len(packet) * per_byte
        self._queue.append((self._free_at + state.latency_ms / 1e3, packet))

    def pop_due(self, now: float) -> bytes | None:
        """Remove and return the next packet whose emulated delay has passed by `now`, or None."""
        if not self._queue or self._queue[0][0] > now:
            return None
        packet = self._queue.popleft()[1]
        self.counts.packets += 1
        self.counts.bytes += len(packet)
        return packet

    @property
    def next_due_at(self) -> float | None:
        """The time when the next packet is due, or None if the queue is empty."""
        return self._queue[0][0] if self._queue else None

    def clear(self) -> None:
        """Drop all packets in flight, as a cable cut would."""
        self.counts.dropped += len(self._queue)
        self._queue.clear()
