"""Replaces the zeros in an rbd diff by records that only state their range.

Ceph reports a new object from its start to its last write, so one small write to a thin volume can add 4 MiB of zeros.
"""

import struct
from collections.abc import Iterator
from itertools import groupby

from playbooks.host.disks.diffs import BANNER, FROM_SNAPSHOT, MAX_NAME_BYTES, SIZE, TO_SNAPSHOT, WRITE, ZERO

BLOCK_BYTES, PIECE_BYTES = 4096, 1 << 18
_RANGE = struct.Struct("<cQQ")


def shorten_zeros(chunks: Iterator[bytes]) -> Iterator[bytes]:
    """Yield a diff with the same effect. An invalid diff stays invalid, and the mover says what is wrong with it."""
    buffer = bytearray()

    def fill(size: int) -> bool:
        while len(buffer) < size and (chunk := next(chunks, None)) is not None:
            buffer.extend(chunk)
        return len(buffer) >= size

    if fill(len(BANNER)) and buffer.startswith(BANNER):
        yield buffer.take_bytes(len(BANNER))
        while fill(_RANGE.size):
            tag, offset, length = _RANGE.unpack_from(buffer)
            if tag == WRITE:
                del buffer[: _RANGE.size]
                for start in range(offset, offset + length, PIECE_BYTES):
                    if not fill(size := min(PIECE_BYTES, offset + length - start)):
                        return  # the rest is a guest's data, which the mover must not take for records
                    yield b"".join(_encode_piece(start, buffer.take_bytes(size)))
            elif (size := _measure_record(tag, int.from_bytes(buffer[1:5], "little"))) and fill(size):
                yield buffer.take_bytes(size)
            else:
                break
    yield bytes(buffer)
    yield from chunks


def _measure_record(tag: bytes, name_bytes: int) -> int:
    """Return the size of a record that has no disk content, or 0 if it is the last one or invalid."""
    if tag in {FROM_SNAPSHOT, TO_SNAPSHOT} and name_bytes <= MAX_NAME_BYTES:
        return 5 + name_bytes
    return {SIZE: 9, ZERO: _RANGE.size}.get(tag, 0)


def _encode_piece(offset: int, piece: bytes) -> Iterator[bytes]:
    zeros = bytes(BLOCK_BYTES)
    for is_zero, run in groupby(range(0, len(piece), BLOCK_BYTES), lambda at: piece.startswith(zeros, at)):
        starts = list(run)
        content = piece[starts[0] : starts[-1] + BLOCK_BYTES]
        yield _RANGE.pack(ZERO if is_zero else WRITE, offset + starts[0], len(content))
        if not is_zero:
            yield content
