"""Makes one mover's disk equal to another's, by comparing the hashes of their blocks.

It is not rsync or a similar program, because a mover has no package source. Nothing is remembered between two scans,
so a first copy, a later one and one after an interruption are the same.

The receiver sends the disk's size and a key, and then a tag for each block. For each chunk, the sender answers with one
byte for each block (`SAME`, `ZERO` or `DATA`), the length of the data, and the data, which is compressed if it is
shorter than its blocks. The sender thus never names an offset, and cannot make the receiver write outside the disk.
"""

from __future__ import annotations

import os
import struct
import zlib
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from hashlib import blake2s, sha256
from itertools import groupby

from playbooks.host.calls import Failed
from playbooks.host.disks.devices import CHUNK_BYTES, Device, Writer
from playbooks.host.disks.link import Link

BLOCK_BYTES, TAG_BYTES, KEY_BYTES = 16 << 10, 8, 16
SAME, ZERO, DATA = range(3)
GREETING, LENGTH = struct.Struct(f"<Q{KEY_BYTES}s"), struct.Struct("<I")
CHUNKS_AHEAD = 32
"""How far the tags are ahead of the answers. That is 128 MiB of the disk, which hides the latency of a WAN.

These 64 KiB of tags fit into the receiver's socket buffer. It therefore never waits to send while the sender does.
"""
COMPRESS_BELOW = 30_000_000
"""The bandwidth limit, in bytes per second, up to which the data is compressed.

zlib shrinks programs and text to 30 to 40 % at 55 to 75 MB/s, but passes only 33 MB/s of encrypted data.
"""
ZEROS = bytes(BLOCK_BYTES)


def hash_disk(device: Device) -> str:
    """Return a disk's digest: the SHA-256 of its blocks' SHA-256 hashes."""
    digest = sha256()
    for chunk in device.read_chunks():
        digest.update(b"".join(_hash_blocks(chunk)))
    return digest.hexdigest()


def send_disk(device: Device, link: Link) -> tuple[int, str]:
    """Return the size of the blocks that differed, and the digest of what was read."""
    size, key = GREETING.unpack(link.receive(GREETING.size))
    if size != device.disk.size:
        raise Failed(f"the other mover expects {size} bytes instead of {device.disk.size}")
    changed, digest = 0, sha256()
    for chunk in device.read_chunks():
        hashes = _hash_blocks(chunk)
        digest.update(b"".join(hashes))
        theirs, kinds, blocks = bytes(link.receive(len(hashes) * TAG_BYTES)), bytearray(len(hashes)), []
        for index, tag in enumerate(_build_tags(hashes, key)):
            if not theirs.startswith(tag, index * TAG_BYTES):
                block = chunk[index * BLOCK_BYTES : (index + 1) * BLOCK_BYTES]
                changed += len(block)
                kinds[index] = ZERO if ZEROS.startswith(block) else DATA
                if kinds[index] == DATA:
                    blocks.append(block)
        data = b"".join(blocks)
        if 0 < link.bytes_per_second <= COMPRESS_BELOW:
            data = min(data, zlib.compress(data, 1), key=len)
        link.send(b"".join((kinds, LENGTH.pack(len(data)), data)))
    link.receive(1)
    return changed, digest.hexdigest()


def receive_disk(writer: Writer, link: Link) -> tuple[int, str]:
    """Return the bytes written, and the digest of the blocks that were kept and written."""
    size, key = writer.device.disk.size, os.urandom(KEY_BYTES)
    link.send(GREETING.pack(size, key))
    changed, digest, chunks = 0, sha256(), writer.device.read_chunks()
    unanswered: deque[list[bytes]] = deque()
    for offset in range(0, size, CHUNK_BYTES):
        while len(unanswered) < CHUNKS_AHEAD and (chunk := next(chunks, None)):
            unanswered.append(_hash_blocks(chunk))
            link.send(b"".join(_build_tags(unanswered[-1], key)))
        hashes = unanswered.popleft()
        changed += _apply_answer(writer, link, offset, hashes)
        digest.update(b"".join(hashes))
    writer.flush()
    link.send(b"\0")  # the sender succeeds only once the copy is durable
    return changed, digest.hexdigest()


def _apply_answer(writer: Writer, link: Link, offset: int, hashes: list[bytes]) -> int:
    """Write the changed blocks of the chunk at `offset`, replace their `hashes`, and return their size."""
    head, runs, first = link.receive(len(hashes) + LENGTH.size), [], 0
    for kind, group in groupby(head[: len(hashes)]):
        count, start = len(list(group)), offset + first * BLOCK_BYTES
        if kind != SAME:
            runs.append((kind, first, start, min(count * BLOCK_BYTES, writer.device.disk.size - start)))
        first += count
    expected, (sent,) = sum(length for kind, *_, length in runs if kind == DATA), LENGTH.unpack(head[len(hashes) :])
    if sent > expected or any(kind > DATA for kind, *_ in runs):
        raise Failed("the other mover sent an invalid answer")
    data = link.receive(sent) if sent == expected else _decompress(link.receive(sent), expected)
    for kind, first, start, length in runs:
        if kind == DATA:
            content, data = data[:length], data[length:]
            writer.write(start, content)
        else:
            content = memoryview(bytes(length))
            writer.write_zeros(start, length)
        written = _hash_blocks(content)
        hashes[first : first + len(written)] = written
    return sum(length for *_, length in runs)


def _decompress(data: memoryview, length: int) -> memoryview:
    with suppress(zlib.error):
        if len(content := zlib.decompressobj().decompress(data, length + 1)) == length:
            return memoryview(content)
    raise Failed("the other mover sent invalid compressed data")


def _hash_blocks(content: memoryview) -> list[bytes]:
    blocks = (content[start : start + BLOCK_BYTES] for start in range(0, len(content), BLOCK_BYTES))
    return [_hash_zeros(len(block)) if ZEROS.startswith(block) else sha256(block).digest() for block in blocks]


@cache
def _hash_zeros(length: int) -> bytes:
    return sha256(bytes(length)).digest()


def _build_tags(hashes: Iterable[bytes], key: bytes) -> list[bytes]:
    # A guest chooses both the old and the new content of a block, so it could make truncated hashes collide. It cannot
    # do that for a key that is drawn after its snapshot. The digests, of whole hashes, would reveal a chance collision.
    return [blake2s(one, key=key, digest_size=TAG_BYTES).digest() for one in hashes]
