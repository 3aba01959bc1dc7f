"""The etcd disk watch with three real members, each on a loop device of its own that the tests freeze."""

import http.client
import json
import os
import signal
import subprocess
import time
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from playbooks.host.quorum.etcd_watch import MemberWatch, is_serving
from playbooks.host.stall import Stall
from tests.playbooks.host.quorum.etcd_filter_site import LOOPBACK, wait_until
from tests.ports import free_port

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not os.access("/dev/loop-control", os.W_OK), reason="needs root and loop devices"),
]

STALL = Stall("volume-stalled", 6.0)
LEASE_S = 5


def run(*argv):
    subprocess.run(argv, check=True, timeout=60)


@dataclass
class Member:
    disk: Path
    port: int
    process: subprocess.Popen

    def connect(self):
        return http.client.HTTPConnection(LOOPBACK, self.port, timeout=1)

    def call(self, method, **body):
        with closing(self.connect()) as connection:
            connection.request("POST", f"/v3/{method}", json.dumps(body))
            return json.load(connection.getresponse())

    def is_follower(self):
        status = self.call("maintenance/status")
        return status["leader"] != status["header"]["member_id"]

    def react(self, members, stall):
        processes = self.disk.with_suffix(".procs")
        processes.write_text(f"{self.process.pid}\n")
        peers = [member.connect for member in members if member is not self]
        MemberWatch(self.connect, peers, processes).kill_if_left_behind(stall)


@pytest.fixture
def members(etcd_program, tmp_path):
    """The members of a cluster, its leader first."""
    peers, started = {name: f"http://{LOOPBACK}:{free_port()}" for name in "abc"}, []
    cluster = ",".join(f"{name}={url}" for name, url in peers.items())
    with ExitStack() as cleanup:
        for name, url in peers.items():
            disk, image, port = tmp_path / name, tmp_path / f"{name}.img", free_port()
            run("mkfs.xfs", "-q", "-d", f"file,name={image},size=400m")
            run("mount", "--mkdir", "-o", "loop", image, disk)
            image.unlink()
            cleanup.callback(run, "umount", disk)
            argv = [etcd_program, f"--name={name}", f"--data-dir={disk}/etcd", f"--initial-cluster={cluster}"]
            argv += [f"--{option}-peer-urls={url}" for option in ("listen", "initial-advertise")]
            argv += [f"--{option}-client-urls=http://{LOOPBACK}:{port}" for option in ("listen", "advertise")]
            process = cleanup.enter_context(subprocess.Popen([*argv, "--pre-vote"], stderr=subprocess.DEVNULL))
            cleanup.callback(process.kill)
            started.append(Member(disk, port, process))
        wait_until(lambda: all(is_serving(member.connect) for member in started))
        yield sorted(started, key=Member.is_follower)


@contextmanager
def stall_disks(*members):
    with ExitStack() as frozen:
        for member in members:
            assert member.disk.is_mount()
            run("fsfreeze", "--freeze", member.disk)
            frozen.callback(run, "fsfreeze", "--unfreeze", member.disk)
        with suppress(TimeoutError):  # A member blocks only when it has something to write.
            members[0].call("kv/put", key="AA==")
        yield


def keep_lease(member, lease, seconds):
    """Renew a lease for some time, and return whether it still exists."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with suppress(TimeoutError):
            member.call("lease/keepalive", ID=lease)
        time.sleep(0.3)
    return "TTL" in member.call("lease/keepalive", ID=lease)["result"]


@pytest.mark.parametrize("stall", [STALL, None], ids=["watched", "unwatched"])
def test_renewed_lease_survives_a_stalled_leader_only_if_that_is_killed(members, stall):
    """Left alone, the former leader revokes the lease when its disk returns."""
    leader, follower, _ = members
    lease = follower.call("lease/grant", TTL=LEASE_S)["ID"]

    with stall_disks(leader):
        wait_until(lambda: is_serving(follower.connect))
        leader.react(members, stall)
        assert keep_lease(follower, lease, LEASE_S + 1)

    assert keep_lease(follower, lease, 1.5) == bool(stall)
    assert leader.process.poll() == (-signal.SIGKILL if stall else None)


def test_member_is_not_killed_while_it_serves_or_the_others_do_not(members):
    """A false alarm and a stall of the majority restart nothing."""
    members[0].react(members, STALL)
    with stall_disks(*members[:2]):
        members[0].react(members, STALL)

    wait_until(lambda: all(is_serving(member.connect) for member in members))
    assert [member.process.poll() for member in members] == [None] * 3
