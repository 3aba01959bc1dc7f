"""The process that emulates one WAN link: forwards packets between two sites with added latency and loss."""

import contextlib
import json
import os
import select
import socket
import sys
import time
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from lab.daemons import daemonize, hold_lock, signal_ready
from lab.wan.faults import LinkState
from lab.wan.packet_queue import PacketQueue
from lab.wan.tun import MAX_PACKET_BYTES, open_tun, set_segmentation_offload

NICENESS = -15
READ_BATCH = 64
"""The maximum number of packets to read in one go before forwarding the queued packets whose delay has passed."""


@dataclass(frozen=True)
class LinkProcessSpec:
    """Startup configuration of a link's process."""

    edges: tuple[str, str]
    device: str
    socket: str
    lock: str
    state: LinkState


def read_spec(text: str) -> LinkProcessSpec:
    row = json.loads(text)
    return LinkProcessSpec(**{**row, "edges": tuple(row["edges"]), "state": LinkState(**row["state"])})


class LinkForwarder:
    """Forwards packets between two TUN devices, with one queue per direction, and handles control commands."""

    def __init__(self, tuns: tuple[int, int], control_socket: socket.socket, state: LinkState) -> None:
        self._queues = {tuns[0]: (tuns[1], PacketQueue()), tuns[1]: (tuns[0], PacketQueue())}
        self._control_socket = control_socket
        self._state = state
        self._apply_state(asdict(state))

    def run_once(self) -> None:
        """Run one event loop iteration: send due packets, then wait for and handle new packets and commands."""
        now = time.monotonic()
        for out, queue in self._queues.values():
            while (packet := queue.pop_due(now)) is not None:
                try:
                    os.write(out, packet)
                except OSError:  # like any router, drop the packet if the interface is down or full
                    queue.counts.dropped += 1
        # select has microsecond timeouts, whereas epoll rounds up to a millisecond
        ready, _, _ = select.select([*self._queues, self._control_socket.fileno()], [], [], self._next_timeout())
        for file in ready:
            if file in self._queues:
                self._receive(file)
            else:
                self._handle_command()

    def _next_timeout(self) -> float | None:
        times = [queue.next_due_at for _, queue in self._queues.values() if queue.next_due_at is not None]
        return max(0.0, min(times) - time.monotonic()) if times else None

    def _receive(self, tun: int) -> None:
        _, queue = self._queues[tun]
        for _ in range(READ_BATCH):
            try:
                packet = os.read(tun, MAX_PACKET_BYTES)
            except BlockingIOError:
                return
            queue.enqueue(packet, time.monotonic(), self._state)

    def _handle_command(self) -> None:
        """Apply a command from the control socket and reply with the link's state. A malformed one gets no reply."""
        text, sender = self._control_socket.recvfrom(4096)
        try:
            self._apply_state(json.loads(text))
        except (ValueError, TypeError) as error:
            print(f"invalid command {text!r}: {error}", file=sys.stderr, flush=True)
            return
        counts = [asdict(queue.counts) for _, queue in self._queues.values()]
        with contextlib.suppress(OSError):  # the sender may have exited
            self._control_socket.sendto(json.dumps({**asdict(self._state), "counts": counts}).encode(), sender)

    def _apply_state(self, changes: dict[str, Any]) -> None:
        self._state = replace(self._state, **changes)
        for tun, (_, queue) in self._queues.items():
            set_segmentation_offload(tun, enabled=not self._state.loss)
            if self._state.cut:
                queue.clear()


def raise_priority() -> None:
    """Let this process run before the lab's hosts, where the machine permits that.

    A real link does not slow down when the hosts are busy. At their priority, every packet would wait for a processor.
    """
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, NICENESS)
    # With the kernel's autogroup scheduling, a process's niceness counts only within its session.
    with contextlib.suppress(OSError):
        Path("/proc/self/autogroup").write_text(str(NICENESS))


def main() -> None:
    """Forward packets until the process is killed."""
    spec = read_spec(Path(sys.argv[1]).read_text())
    daemonize()
    raise_priority()
    hold_lock(Path(spec.lock))
    first, second = (open_tun(edge, spec.device) for edge in spec.edges)
    Path(spec.socket).unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as control_socket:
        control_socket.bind(spec.socket)
        forwarder = LinkForwarder((first, second), control_socket, spec.state)
        signal_ready()
        while True:
            forwarder.run_once()


if __name__ == "__main__":
    main()
