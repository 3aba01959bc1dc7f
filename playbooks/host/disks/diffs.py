"""Applies the output of `rbd export-diff`, in version 1 of its format, to a disk."""

from __future__ import annotations

from typing import IO

from playbooks.host.calls import Failed
from playbooks.host.disks.devices import CHUNK_BYTES, Writer

BANNER = b"rbd diff v1\n"
FROM_SNAPSHOT, TO_SNAPSHOT, SIZE, WRITE, ZERO, END = b"f", b"t", b"s", b"w", b"z", b"e"
MAX_NAME_BYTES = 4096


class Diff:
    """A diff that is being read. `consumed` counts its bytes."""

    def __init__(self, stream: IO[bytes]) -> None:
        self._stream, self.consumed = stream, 0

    def apply(self, writer: Writer) -> int:
        """Return the size of the ranges that the diff changed."""
        tag, size = self._read_header()
        if size > writer.device.disk.size:
            raise Failed(f"the diff is for {size} bytes, but the disk has {writer.device.disk.size}")
        changed = 0
        while tag != END:
            if tag not in {WRITE, ZERO}:
                raise Failed(f"the diff has an unknown record at byte {self.consumed}")
            offset, length = self._read_number(8), self._read_number(8)
            if (end := offset + length) > size:
                raise Failed(f"the diff changes bytes up to {end}, but its image has {size}")
            if tag == ZERO:
                writer.write_zeros(offset, length)
            else:
                for start in range(offset, end, CHUNK_BYTES):
                    writer.write(start, self._read(min(CHUNK_BYTES, end - start)))
            changed, writer.device.position, tag = changed + length, end, self._read(1)
        if self._stream.read(1):  # this also waits until the controller has seen rbd succeed
            raise Failed("the diff continues after its end")
        return changed

    def _read_header(self) -> tuple[bytes, int]:
        """Return the tag of the first record after the header, and the image's size."""
        if self._read(len(BANNER)) != BANNER:
            raise Failed("the input is not an rbd diff of version 1")
        numbers = {}
        while (tag := self._read(1)) in {FROM_SNAPSHOT, TO_SNAPSHOT, SIZE}:
            numbers[tag] = self._read_number(8 if tag == SIZE else 4)
            if tag != SIZE:
                if numbers[tag] > MAX_NAME_BYTES:
                    raise Failed("the diff has an invalid snapshot name")
                self._read(numbers[tag])
        # A diff without a base omits the image's holes, where the disk may hold anything.
        if not {SIZE, FROM_SNAPSHOT} <= numbers.keys():
            raise Failed("the diff does not state its base and its image's size")
        return tag, numbers[SIZE]

    def _read_number(self, length: int) -> int:
        return int.from_bytes(self._read(length), "little")

    def _read(self, length: int) -> bytes:
        content = self._stream.read(length)
        self.consumed += len(content)
        if len(content) < length:
            raise Failed(f"the diff is cut off after {self.consumed} bytes")
        return content
