"""Diffs in rbd's format. tests/operations/protection/test_rbd.py applies those of a real Ceph."""

import io
from contextlib import suppress
from random import Random
from types import SimpleNamespace

import pytest

from govcloud.errors import OutsideFailed
from govcloud.text import NOTHING
from playbooks.host.calls import Failed
from playbooks.host.disks.calls import ApplyDiff, Copied, Disk
from playbooks.host.disks.diffs import Diff
from tests.playbooks.host.disks.movers import HOST, KIB, MIB, build_diff

DIFF = build_diff(KIB, (10, b"data"), (KIB - 100, 100))


def test_diff_writes_and_zeroes_exactly_its_ranges(movers, lease):
    old, data = Random(1).randbytes(8 * MIB), Random(2).randbytes(5 * MIB)
    disk, diff = movers.attach(old), build_diff(8 * MIB, (3, data), (6 * MIB + 1, MIB), (8 * MIB - 1, b"x"))

    copied = movers.perform(HOST, ApplyDiff(lease, disk), chunks=[diff[:20], diff[20:]])

    expected = old[:3] + data + old[5 * MIB + 3 : 6 * MIB + 1] + bytes(MIB) + old[7 * MIB + 1 : -1] + b"x"
    assert (copied, movers.read(disk)) == (Copied(6 * MIB + 1, len(diff), ""), expected)


def test_complete_diff_fails_if_its_producer_does(movers, lease):
    def produce():
        yield DIFF
        raise OutsideFailed(NOTHING, code="rbd-failed")

    with pytest.raises(OutsideFailed) as failure:
        movers.perform(HOST, ApplyDiff(lease, movers.attach(KIB)), chunks=produce())

    assert failure.value.code == "rbd-failed"


def apply_diff(diff):
    """Apply a diff to a disk of 1 KiB, which notices a write outside it."""

    def write_zeros(offset, length):
        assert 0 <= offset <= offset + length <= KIB

    device = SimpleNamespace(disk=Disk("volume", KIB))
    writer = SimpleNamespace(device=device, write_zeros=write_zeros, write=lambda at, data: write_zeros(at, len(data)))
    return Diff(io.BytesIO(diff)).apply(writer)


def test_diff_that_is_cut_or_does_not_fit_is_refused():
    assert apply_diff(DIFF) == 104
    for diff in (
        *(DIFF[:length] for length in range(len(DIFF))),
        DIFF + b"e",
        DIFF.replace(b"v1", b"v2"),
        DIFF[:-1] + b"xe",
        b"rbd diff v1\ne",
        build_diff(KIB, base=b""),
        build_diff(KIB + 1),
        build_diff(KIB, (KIB - 1, b"ab")),
        build_diff(KIB, (2**64 - 1, 2)),
        build_diff(KIB, base=b"n" * MIB),
    ):
        with pytest.raises(Failed):
            apply_diff(diff)


def test_garbled_diff_never_writes_outside_the_disk():
    random = Random(3)
    for _ in range(3000):
        diff = bytearray(DIFF)
        diff[random.randrange(len(diff))] = random.randrange(256)
        with suppress(Failed):
            apply_diff(diff)
