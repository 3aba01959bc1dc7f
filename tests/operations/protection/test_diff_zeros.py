import io
import struct
from itertools import batched
from random import Random
from types import SimpleNamespace

import pytest

from operations.protection.diff_zeros import shorten_zeros
from playbooks.host.calls import Failed
from playbooks.host.disks.diffs import BANNER, Diff

SIZE = 1 << 20


def build_diff(writes: list[tuple[int, bytes]]) -> bytes:
    header = BANNER + b"f\x04\0\0\0base" + b"t\x03\0\0\0new" + struct.pack("<cQ", b"s", SIZE)
    records = (struct.pack("<cQQ", b"w", offset, len(content)) + content for offset, content in writes)
    return header + struct.pack("<cQQ", b"z", 512, 1024) + b"".join(records) + b"e"


def shorten(diff: bytes, chunk_bytes: int = 65521) -> bytes:
    return b"".join(shorten_zeros(map(bytes, batched(diff, chunk_bytes, strict=False))))


def apply(diff: bytes) -> bytearray:
    """Return a disk that held no zeros before the diff."""
    disk = bytearray(b"\xff" * SIZE)

    def write(offset: int, content: bytes) -> None:
        disk[offset : offset + len(content)] = content

    device = SimpleNamespace(disk=SimpleNamespace(size=SIZE))
    writer = SimpleNamespace(device=device, write=write, write_zeros=lambda at, length: write(at, bytes(length)))
    Diff(io.BytesIO(diff)).apply(writer)
    return disk


@pytest.mark.parametrize("seed", range(20))
def test_shortened_diff_has_the_same_effect(seed: int) -> None:
    random, writes = Random(seed), []
    for _ in range(4):
        runs = (random.choice((bytes, random.randbytes))(random.choice((1, 4096, 9000, 70_000))) for _ in range(8))
        content = b"".join(runs)
        writes.append((random.randrange(SIZE - len(content)), content))
    diff = build_diff(writes)

    assert apply(shorten(diff, random.choice((7, 4096, SIZE)))) == apply(diff)


def test_zeros_before_a_write_to_a_new_object_are_not_sent() -> None:
    written = Random(1).randbytes(64 << 10)

    assert len(written) < len(shorten(build_diff([(0, bytes(SIZE - len(written)) + written)]))) < 1.01 * len(written)


def test_cut_diff_is_refused_even_if_its_data_looks_like_the_end() -> None:
    diff = build_diff([(0, b"e" * 40)])
    for length in range(len(diff)):
        with pytest.raises(Failed):
            apply(shorten(diff[:length]))
