"""The calls to a mover. It is a stock Debian server, so they rely on nothing but Python's standard library."""

from __future__ import annotations

import os
from dataclasses import dataclass

from playbooks.host.calls import Call, Channel, PausingCall, Progress
from playbooks.host.disks.devices import NO_DEVICE, Device, Disk, open_device, open_writer
from playbooks.host.disks.diffs import Diff
from playbooks.host.disks.leases import BUSY, LEASE_LOST, Lease, hold_lease, require_lease
from playbooks.host.disks.link import LINK_FAILED, PORTS, Link, Tls, accept, build_context, connect, listen
from playbooks.host.disks.scan import hash_disk, receive_disk, send_disk

__all__ = [
    "BUSY",
    "LEASE_LOST",
    "LINK_FAILED",
    "NO_DEVICE",
    "PORTS",
    "ApplyDiff",
    "Copied",
    "Disk",
    "HashDisk",
    "HoldLease",
    "Lease",
    "ReceiveDisk",
    "RequireLease",
    "SendDisk",
    "Tls",
]


@dataclass(frozen=True)
class Copied:
    """The bytes written or zeroed, the bytes transferred in both directions, and the disk's digest if it was read."""

    changed: int
    sent: int
    digest: str


@dataclass(frozen=True)
class HoldLease(PausingCall[None, None]):
    """Takes a lease or fails with `BUSY`, and pauses. The lease ends with the call, and so with its controller."""

    lease: Lease
    is_recovery = True

    def run(self, channel: Channel) -> None:
        with hold_lease(self.lease):
            self.pause(channel, None)


@dataclass(frozen=True)
class RequireLease(Call[None]):
    """Fails with `LEASE_LOST` unless a running `HoldLease` has this token."""

    lease: Lease
    is_recovery = True

    def run(self, _: Channel) -> None:
        require_lease(self.lease)


@dataclass(frozen=True)
class ReceiveDisk(PausingCall[int, Copied]):
    """Pauses with the port on which it listens, and then makes the disk equal to that of one `SendDisk`."""

    lease: Lease
    disk: Disk
    tls: Tls
    is_recovery = True

    def run(self, channel: Channel) -> Copied:
        context = build_context(self.tls, is_server=True)
        with open_writer(self.disk, self.lease) as writer:
            with listen() as listener:
                self.pause(channel, listener.getsockname()[1])
                connection = accept(listener, context)
            with connection:
                _report_progress(channel, "copy", writer.device)
                changed, digest = receive_disk(writer, link := Link(connection))
        return Copied(changed, link.transferred, digest)


@dataclass(frozen=True)
class SendDisk(Call[Copied]):
    """Sends the blocks that differ to a `ReceiveDisk` of the same size. `bytes_per_second` is 0 for no limit."""

    disk: Disk
    address: str
    port: int
    tls: Tls
    bytes_per_second: int
    is_recovery = True

    def run(self, channel: Channel) -> Copied:
        context = build_context(self.tls, is_server=False)
        # It connects first, so that the receiver learns at once if the device is missing.
        with connect(self.address, self.port, context) as connection, open_device(self.disk) as device:
            _report_progress(channel, "copy", device)
            changed, digest = send_disk(device, link := Link(connection, self.bytes_per_second))
        return Copied(changed, link.transferred, digest)


@dataclass(frozen=True)
class ApplyDiff(Call[Copied]):
    """Applies its input, an rbd diff, to a disk that holds the diff's base.

    After a failure, the disk holds neither snapshot. Only the same diff or a scan repairs it.
    """

    lease: Lease
    disk: Disk
    is_recovery = True

    def run(self, channel: Channel) -> Copied:
        with open_writer(self.disk, self.lease) as writer, os.fdopen(0, "rb", closefd=False) as stream:
            _report_progress(channel, "copy", writer.device)
            changed = (diff := Diff(stream)).apply(writer)
        return Copied(changed, diff.consumed, "")


@dataclass(frozen=True)
class HashDisk(Call[str]):
    """Returns the digest that a scan of the disk would return."""

    disk: Disk
    is_recovery = True

    def run(self, channel: Channel) -> str:
        with open_device(self.disk) as device:
            _report_progress(channel, "hash", device)
            return hash_disk(device)


def _report_progress(channel: Channel, phase: str, device: Device) -> None:
    channel.watch(lambda: Progress(phase, device.position, device.disk.size))
