"""Movers that are this machine. Their volumes are files, and each call brings its code, as it does over SSH."""

import struct
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from uuid import uuid4

from inventories.certificates import create_ca, issue_certificate
from playbooks.controller.calls import ProgressCallback, RunningCall
from playbooks.controller.connections import HostConnections
from playbooks.host.calls import Call
from playbooks.host.disks.calls import Copied, Disk, HoldLease, Lease, ReceiveDisk, SendDisk, Tls

KIB, MIB = 1 << 10, 1 << 20
HOST, LOOPBACK = "mover", "127.0.0.1"


def issue_credentials() -> tuple[Tls, Tls]:
    ca = create_ca("transfer", now := datetime.now(UTC))
    first, second = (issue_certificate(ca, name, [name], now) for name in ("sender", "receiver"))
    return Tls(ca.certificate, first.certificate, first.key), Tls(ca.certificate, second.certificate, second.key)


def build_diff(size: int, *records: tuple[int, bytes | int], base: bytes = b"old") -> bytes:
    """Return an rbd diff. A record has an offset, and either data or a number of zeros."""
    names = (tag + struct.pack("<I", len(name)) + name for tag, name in ((b"f", base), (b"t", b"new")) if name)
    changes = (
        struct.pack("<cQQ", b"z", at, one) if isinstance(one, int) else struct.pack("<cQQ", b"w", at, len(one)) + one
        for at, one in records
    )
    return b"".join((b"rbd diff v1\n", *names, struct.pack("<cQ", b"s", size), *changes, b"e"))


class LocalMovers(HostConnections):
    """Every host name is the same mover. `settings` replaces constants, by the name of their module in `disks`."""

    def __init__(self, folder: Path) -> None:
        super().__init__({})
        self.devices = folder / "by-id"
        self.devices.mkdir()
        self.sender_tls, self.receiver_tls = issue_credentials()
        self.settings: dict[str, dict[str, object]] = {
            "devices": {"DEVICES": self.devices},
            "leases": {"LEASES": folder / "leases"},
            "link": {"LISTEN_ADDRESS": LOOPBACK},
        }

    def attach(self, content: bytes | int) -> Disk:
        """Return a new disk with this content, or of this size."""
        disk = Disk(str(uuid4()), content if isinstance(content, int) else len(content))
        with self.locate(disk).open("wb") as file:
            file.truncate(content) if isinstance(content, int) else file.write(content)
        return disk

    def locate(self, disk: Disk) -> Path:
        return self.devices / f"virtio-{disk.volume[:20]}"

    def read(self, disk: Disk) -> bytes:
        return self.locate(disk).read_bytes()

    def write(self, disk: Disk, offset: int, content: bytes) -> None:
        with self.locate(disk).open("r+b") as file:
            file.seek(offset)
            file.write(content)

    @contextmanager
    def hold(self, name: str = "copy-server") -> Iterator[Lease]:
        with self.start(HOST, HoldLease(lease := Lease(name, uuid4().hex))) as holder:
            holder.wait_for_pause()
            yield lease

    @contextmanager
    def receive(self, lease: Lease, disk: Disk) -> Iterator[tuple[RunningCall[ReceiveDisk], int]]:
        with self.start(HOST, ReceiveDisk(lease, disk, self.receiver_tls)) as receiver:
            yield receiver, receiver.wait_for_pause()

    @contextmanager
    def send(
        self, disk: Disk, port: int, limit: int = 0, show: ProgressCallback | None = None
    ) -> Iterator[RunningCall[SendDisk]]:
        with self.start(HOST, SendDisk(disk, LOOPBACK, port, self.sender_tls, limit), show) as sender:
            yield sender

    def copy(
        self, lease: Lease, source: Disk, target: Disk, limit: int = 0, show: ProgressCallback | None = None
    ) -> Copied:
        """Return the result of a scan, on which both ends must agree."""
        with self.receive(lease, target) as (receiver, port), self.send(source, port, limit, show) as sender:
            received = receiver.resume()
            assert sender.wait() == received
        return received

    def _read_sources(self, call: Call[Any]) -> Mapping[str, str]:
        sources = dict(super()._read_sources(call))
        for module, constants in self.settings.items():
            name = module if "." in module else f"playbooks.host.disks.{module}"
            sources[name] += "from pathlib import PosixPath\n"
            sources[name] += "".join(f"{constant} = {value!r}\n" for constant, value in constants.items())
        return sources

    def _build_login(self, host: str, argv: Sequence[str]) -> Sequence[str]:
        return [argv[0], "-S", *argv[1:]]  # without this machine's libraries
