"""The rbd reader against a real Ceph, with its diffs applied by a mover, and against programs that misbehave."""

import json
import os
import subprocess
from itertools import islice
from pathlib import Path
from random import Random
from uuid import uuid4

import pytest

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from operations.protection import rbd
from playbooks.host.disks.calls import ApplyDiff
from tests.operations.protection.ceph_cluster import POOL, run_ceph
from tests.playbooks.host.disks.conftest import lease, movers
from tests.playbooks.host.disks.movers import HOST, KIB, MIB
from tests.ports import free_port
from topology.model.whole_servers import Ceph

__all__ = ["lease", "movers"]  # fixtures
SIZE, OBJECT = 64 * MIB, 4 * MIB
CHANGE = """
import json, random, sys, rados, rbd
with rados.Rados(conffile="") as cluster, cluster.open_ioctx(sys.argv[1]) as pool, rbd.Image(pool, sys.argv[2]) as image:
    for action, offset, length in json.load(sys.stdin):
        if action == "write":
            image.write(random.Random(f"{sys.argv[3]} {offset}").randbytes(length), offset)
        else:
            image.discard(offset, length)
    image.create_snap(sys.argv[3])
    image.protect_snap(sys.argv[3])
"""


def read_failure(ceph, *ids):
    with pytest.raises(OutsideFailed) as failure:
        list(rbd.read_diff(ceph, *ids))
    return failure.value.code


@pytest.fixture
def stuck_program(tmp_path, monkeypatch):
    """Replace rbd with a program that prints its process ID and then hangs."""
    (tmp_path / "rbd").write_text("#!/bin/sh\nprintf %20s $$\nexec sleep 60\n")
    (tmp_path / "rbd").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    return rbd.read_diff(Ceph(config="/ceph.conf"), "volume", "base", "snapshot")


def test_silent_program_is_ended_and_reported(stuck_program, monkeypatch):
    process = Path("/proc", str(int(next(stuck_program))))
    monkeypatch.setattr(rbd, "SILENCE_SECONDS", 0.05)

    with pytest.raises(OutsideFailed) as failure:
        next(stuck_program)

    assert (failure.value.code, process.exists()) == ("rbd-timeout", False)


def test_abandoned_diff_ends_its_program(stuck_program):
    process = Path("/proc", str(int(next(stuck_program))))
    assert process.exists()

    stuck_program.close()

    assert not process.exists()


def test_missing_program_is_named_as_the_cause(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))

    assert read_failure(Ceph(config="/ceph.conf"), "volume", "base", "snapshot") == "rbd-program-missing"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with run_ceph(tmp_path_factory.mktemp("ceph")) as running:
        yield running


@pytest.fixture
def ceph(cluster, monkeypatch):
    monkeypatch.setenv("PATH", str(cluster.programs), prepend=os.pathsep)
    return Ceph(config=str(cluster.config))


class Volume:
    """An image and its snapshots, named and protected as by Cinder's driver."""

    def __init__(self, cluster, parent=""):
        self.cluster, self.id = cluster, str(uuid4())
        self.image = f"{POOL}/volume-{self.id}"
        cluster.run("rbd", *(("clone", parent) if parent else ("create", "--size", SIZE // MIB)), self.image)

    def change(self, *changes):
        """Write and discard as a guest does, and return the ID of a snapshot of the result."""
        snapshot = str(uuid4())
        arguments = POOL, f"volume-{self.id}", f"snapshot-{snapshot}"
        self.cluster.run("python3", "-c", CHANGE, *arguments, stdin=json.dumps(changes).encode())
        return snapshot

    def locate(self, snapshot):
        return f"{self.image}@snapshot-{snapshot}"

    def read(self, snapshot):
        return self.cluster.run("rbd", "export", "--no-progress", self.locate(snapshot), "-")

    def delete(self, snapshot):
        for action in ("unprotect", "rm"):
            self.cluster.run("rbd", "snap", action, self.locate(snapshot))


@pytest.mark.extended
@pytest.mark.parametrize("is_clone", [False, True])
def test_diffs_follow_writes_discards_and_growth_and_send_little_more(cluster, ceph, movers, lease, is_clone):
    """A volume that was made from an image or a snapshot is a clone, whose first writes copy whole objects."""
    volume = Volume(cluster)
    base = volume.change(("write", 0, SIZE - 2 * OBJECT))
    if is_clone:
        volume = Volume(cluster, volume.locate(base))
        base = volume.change()
    disk, random = movers.attach(volume.read(base).ljust(2 * SIZE, b"\0")), Random(1)

    def follow(*changes):
        nonlocal base
        snapshot = volume.change(*changes)
        copied = movers.perform(HOST, ApplyDiff(lease, disk), chunks=rbd.read_diff(ceph, volume.id, base, snapshot))
        assert movers.read(disk) == volume.read(snapshot).ljust(disk.size, b"\0")
        volume.delete(base)
        base = snapshot
        return copied

    for extent in (4 * KIB, 64 * KIB):
        offsets = random.sample(range(0, SIZE // 2, extent), SIZE // 100 // extent)
        changed, copied = len(offsets) * extent, follow(*(("write", offset, extent) for offset in offsets))
        print(f"\n{extent // KIB} KiB extents: sent {copied.sent / changed:.3f} times the {changed} bytes changed")
        assert changed <= copied.sent <= 1.3 * changed
    whole, tail, middle = (10 * OBJECT, OBJECT), (12 * OBJECT - MIB, MIB), (12 * OBJECT + MIB, MIB)
    assert follow(*(("discard", *one) for one in (whole, tail, middle))).changed >= 6 * MIB
    cluster.run("rbd", "resize", "--no-progress", "--size", 2 * SIZE // MIB, volume.image)
    follow(("write", 2 * SIZE - KIB, KIB), ("write", SIZE - 512, KIB))
    assert follow().changed == 0


@pytest.mark.extended
def test_killed_diff_is_repaired_by_applying_it_again(cluster, ceph, movers, lease):
    volume = Volume(cluster)
    base, snapshot = volume.change(), volume.change(("write", 0, SIZE))
    disk = movers.attach(SIZE)

    def kill_halfway():
        diff, sent = rbd.read_diff(ceph, volume.id, base, snapshot), 0
        while sent < SIZE // 2:
            sent += len(chunk := next(diff))
            yield chunk
        applying.process.kill()

    with movers.start(HOST, ApplyDiff(lease, disk), chunks=kill_halfway()) as applying, pytest.raises(NoAnswer):
        applying.wait()
    assert movers.read(disk) not in {bytes(SIZE), volume.read(snapshot)}

    movers.perform(HOST, ApplyDiff(lease, disk), chunks=rbd.read_diff(ceph, volume.id, base, snapshot))

    assert movers.read(disk) == volume.read(snapshot)


@pytest.mark.extended
def test_snapshot_that_is_deleted_during_the_export_fails_the_diff(cluster, ceph):
    volume = Volume(cluster)
    base, snapshot = volume.change(), volume.change(("write", 0, SIZE))
    volume.change(("write", 0, SIZE))
    diff = rbd.read_diff(ceph, volume.id, base, snapshot)
    assert len(list(islice(diff, 3))) == 3

    volume.delete(snapshot)

    with pytest.raises(OutsideFailed) as failure:
        list(diff)
    assert failure.value.code == rbd.NOT_IN_POOL


@pytest.mark.extended
def test_each_failure_has_its_code_and_the_key_cannot_write(cluster, ceph, tmp_path, monkeypatch):
    volume, other = Volume(cluster), str(uuid4())
    ids = volume.id, volume.change(), volume.change()
    assert b"".join(rbd.read_diff(ceph, *ids)).endswith(b"e")
    for action in (("snap", "create", f"{volume.image}@new"), ("snap", "unprotect", volume.locate(ids[1]))):
        argv = ["rbd", "--id", ceph.user, *action]
        assert subprocess.run(argv, capture_output=True, timeout=120, check=False).returncode
    assert len(json.loads(cluster.run("rbd", "snap", "ls", "--format=json", volume.image))) == 2

    def configure(**settings):
        lines = "".join(f"{name} = {value}\n" for name, value in settings.items())
        (tmp_path / "ceph.conf").write_text(f"{cluster.config.read_text()}[client]\n{lines}")
        return Ceph(config=str(tmp_path / "ceph.conf"))

    for index in range(3):
        assert read_failure(ceph, *ids[:index], other, *ids[index + 1 :]) == rbd.NOT_IN_POOL
    for user in ("unknown", "outsider"):
        assert read_failure(Ceph(config=ceph.config, user=user), *ids) == "rbd-access-refused"
    assert read_failure(configure(keyring=tmp_path / "missing"), *ids) == "rbd-access-refused"
    assert read_failure(Ceph(config=ceph.config, pool="missing"), *ids) == "rbd-failed"
    assert read_failure(Ceph(config=str(tmp_path / "missing")), *ids) == "rbd-failed"
    monkeypatch.setattr(rbd, "REQUEST_SECONDS", 2)
    assert read_failure(configure(mon_host=f"v2:127.0.0.1:{free_port()}"), *ids) == "rbd-timeout"
