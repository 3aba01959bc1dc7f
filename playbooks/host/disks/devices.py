"""Reads and writes the attached volumes of a mover, which are never mounted."""

from __future__ import annotations

import ctypes
import fcntl
import mmap
import os
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from playbooks.host.calls import Failed
from playbooks.host.disks.leases import BUSY, Lease, require_lease

DEVICES = Path("/dev/disk/by-id")
NO_DEVICE = "no-device"
APPEAR_SECONDS, LOCK_SECONDS, STALL_SECONDS = 60.0, 60.0, 120.0
CHUNK_BYTES, READS_AHEAD, UNFLUSHED_BYTES = 4 << 20, 4, 32 << 20
VIRTIO_SERIAL_LENGTH = 20
PUNCH_HOLE_KEEP_SIZE = 3
_fallocate = ctypes.CDLL(None).fallocate64
Result = TypeVar("Result")


@dataclass(frozen=True)
class Disk:
    """The first `size` bytes of the Cinder volume with the ID `volume`."""

    volume: str
    size: int


def find_device(disk: Disk) -> Path:
    """Return a volume's device, as soon as it is attached and large enough."""
    serials, until = (disk.volume, disk.volume[:VIRTIO_SERIAL_LENGTH]), time.monotonic() + APPEAR_SECONDS
    problem = "is not attached"
    while True:
        for link in DEVICES.glob("*"):
            if link.name.endswith(serials):
                with suppress(OSError), link.open("rb", buffering=0) as device:
                    if (size := device.seek(0, os.SEEK_END)) >= disk.size:
                        return link
                    problem = f"has {size} bytes instead of {disk.size}"
        if time.monotonic() > until:
            raise Failed(f"volume {disk.volume} {problem}", NO_DEVICE)
        time.sleep(0.1)


class Device:
    """An open disk. `position` is how far the work on it has come."""

    def __init__(self, disk: Disk, descriptor: int, threads: ThreadPoolExecutor) -> None:
        self.disk, self.position, self.descriptor, self.threads = disk, 0, descriptor, threads

    def read_chunks(self) -> Iterator[memoryview]:
        """Yield the whole disk. A chunk is valid until the next one is requested."""
        memory = mmap.mmap(-1, READS_AHEAD * CHUNK_BYTES, mmap.MAP_PRIVATE)  # aligned, as direct reads require
        with suppress(OSError):  # huge pages halve the CPU time of the reads, but not every kernel has them
            memory.madvise(mmap.MADV_HUGEPAGE)
        reads: deque[Future[memoryview]] = deque()
        for index, offset in enumerate(range(0, self.disk.size, CHUNK_BYTES)):
            buffer = memoryview(memory)[index % READS_AHEAD * CHUNK_BYTES :][:CHUNK_BYTES]
            reads.append(self.threads.submit(self._read, buffer, offset))
            while len(reads) == READS_AHEAD or (reads and offset + CHUNK_BYTES >= self.disk.size):
                chunk = self.wait_for(reads.popleft())
                yield chunk
                self.position += len(chunk)

    def _read(self, buffer: memoryview, offset: int) -> memoryview:
        wanted = min(CHUNK_BYTES, self.disk.size - offset)
        if os.preadv(self.descriptor, [buffer], offset) < wanted:
            raise Failed(f"volume {self.disk.volume} ends before byte {offset + wanted}", NO_DEVICE)
        return buffer[:wanted]

    def wait_for(self, work: Future[Result]) -> Result:
        if not wait([work], STALL_SECONDS).done:
            raise Failed(f"volume {self.disk.volume} has not responded for {STALL_SECONDS:g} s")
        return work.result()


@contextmanager
def open_device(disk: Disk) -> Iterator[Device]:
    with ExitStack() as stack:
        # Direct reads bypass the page cache, which could hold what the volume contained earlier.
        descriptor = os.open(find_device(disk), os.O_RDONLY | os.O_DIRECT)
        stack.callback(os.close, descriptor)
        threads = ThreadPoolExecutor(READS_AHEAD + 1)
        stack.callback(threads.shutdown, wait=False, cancel_futures=True)  # a stalled read never returns
        yield Device(disk, descriptor, threads)


class Writer:
    """Writes to a disk through the page cache, which merges small writes, and keeps that cache small."""

    def __init__(self, device: Device, lease: Lease, descriptor: int) -> None:
        self.device, self._lease, self._descriptor, self._unflushed = device, lease, descriptor, 0

    def write(self, offset: int, content: bytes | memoryview) -> None:
        done = 0
        while done < len(content):
            done += os.pwrite(self._descriptor, content[done:], offset + done)
        self._unflushed += max(done, mmap.PAGESIZE)
        if self._unflushed >= UNFLUSHED_BYTES:
            self.flush()

    def write_zeros(self, offset: int, length: int) -> None:
        """Zero a range. A hole keeps a thin volume thin, but not every device or range can have one."""
        if _fallocate(self._descriptor, PUNCH_HOLE_KEEP_SIZE, ctypes.c_int64(offset), ctypes.c_int64(length)):
            for start in range(offset, offset + length, CHUNK_BYTES):
                self.write(start, bytes(min(CHUNK_BYTES, offset + length - start)))

    def flush(self) -> None:
        """Make the writes durable, and drop the cached pages. Raises Failed if the lease is lost."""
        # Only a descriptor that was open during a failed write is sure to report it, so `flush_path` will not do.
        self.device.wait_for(self.device.threads.submit(os.fdatasync, self._descriptor))
        os.posix_fadvise(self._descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        self._unflushed = 0
        require_lease(self._lease)


@contextmanager
def open_writer(disk: Disk, lease: Lease) -> Iterator[Writer]:
    """Lock a disk for the block. The writes are durable if the block ends without an error."""
    with open_device(disk) as device, Path(f"/proc/self/fd/{device.descriptor}").open("r+b", buffering=0) as file:
        until = time.monotonic() + LOCK_SECONDS
        while not _try_lock(file.fileno()):  # udev, or a writer that is about to notice the loss of its lease
            if time.monotonic() > until:
                raise Failed(f"another copy is still writing to volume {disk.volume}", BUSY)
            time.sleep(0.1)
        # The device is locked first, and the lease is checked after that, by this flush. A controller that lost its
        # lease therefore either had the device before the new holder's copy, which waits for it, or fails here. It
        # can never write between that copy and its snapshot. The flush also settles what a killed writer left cached.
        writer = Writer(device, lease, file.fileno())
        writer.flush()
        yield writer
        writer.flush()


def _try_lock(descriptor: int) -> bool:
    with suppress(BlockingIOError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False
