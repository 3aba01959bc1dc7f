"""How a volume's device is found, and how a real block device is read and written."""

import os
import subprocess
from random import Random
from threading import Event, Timer

import pytest

from playbooks.host.calls import Failed
from playbooks.host.disks import devices
from playbooks.host.disks.calls import NO_DEVICE, ApplyDiff, Disk, HashDisk
from tests.playbooks.host.disks.movers import HOST, KIB, MIB, build_diff

VOLUME = "0b9f3a52-7c1d-4e88-9a40-5d2f6c8e1b77"


@pytest.fixture
def links(tmp_path, monkeypatch):
    monkeypatch.setattr(devices, "DEVICES", tmp_path)
    return tmp_path


@pytest.mark.parametrize("name", [f"virtio-{VOLUME[:20]}", f"scsi-0QEMU_QEMU_HARDDISK_{VOLUME}"])
def test_device_is_awaited_until_it_is_large_enough(links, name):
    (links / f"{name}-part1").write_bytes(bytes(KIB))
    (links / name).write_bytes(bytes(KIB - 1))
    Timer(0.15, os.truncate, (links / name, KIB)).start()

    assert devices.find_device(Disk(VOLUME, KIB)).stat().st_size == KIB
    assert devices.find_device(Disk(VOLUME, KIB)) == links / name


def test_other_volumes_and_dangling_links_are_not_taken(links, monkeypatch):
    monkeypatch.setattr(devices, "APPEAR_SECONDS", 0)
    (links / f"virtio-{VOLUME[:19]}f").write_bytes(bytes(KIB))
    (links / f"virtio-{VOLUME[:20]}").symlink_to("gone")

    with pytest.raises(Failed) as failure:
        devices.find_device(Disk(VOLUME, KIB))

    assert failure.value.cause == NO_DEVICE


def test_read_that_stalls_fails_the_work(links, monkeypatch):
    (links / VOLUME).write_bytes(bytes(KIB))
    released = Event()
    monkeypatch.setattr(devices, "STALL_SECONDS", 0.05)
    monkeypatch.setattr(devices.Device, "_read", lambda *_: released.wait(60))

    with pytest.raises(Failed, match=VOLUME), devices.open_device(Disk(VOLUME, KIB)) as device:
        next(device.read_chunks())
    released.set()


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, as on a host")
def test_block_device_is_never_read_from_a_stale_cache(movers, lease, tmp_path):
    """The volume changes behind a cache that an open descriptor keeps. A small write must not bring old bytes back."""
    old, new, backing = Random(1).randbytes(MIB), Random(2).randbytes(MIB), tmp_path / "volume"
    backing.write_bytes(old)
    disk, loop = Disk(VOLUME, MIB), subprocess.check_output(["losetup", "-f", "--show", backing], timeout=60).strip()
    movers.locate(disk).symlink_to(loop.decode())
    with movers.locate(disk).open("rb", buffering=0) as cached:
        subprocess.run(["losetup", "--detach", loop], check=True, timeout=60)  # takes effect at the last close
        assert cached.read() == old
        with backing.open("r+b") as file:
            file.write(new)
        assert os.pread(cached.fileno(), MIB, 0) == old

        assert movers.perform(HOST, HashDisk(disk)) == movers.perform(HOST, HashDisk(movers.attach(new)))
        diff = build_diff(MIB, (1, b"x"), (101, 7), (MIB // 2, MIB // 2))
        movers.perform(HOST, ApplyDiff(lease, disk), chunks=[diff])

        assert backing.read_bytes() == new[:1] + b"x" + new[2:101] + bytes(7) + new[108 : MIB // 2] + bytes(MIB // 2)
        assert backing.stat().st_blocks * 512 < MIB
