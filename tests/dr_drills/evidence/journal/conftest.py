"""A real three-member etcd cluster on loopback addresses, whose members tests can stop individually."""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import DRILLS_PREFIX
from dr_drills.evidence.journal.replication import ReplicationTargets
from govcloud.parallel import NoAnswer
from health.probes import etcd
from playbooks.host.etcd_api import encode_base64
from tests.dr_drills.pretence import AUTHORITY, KEYS, certified
from tests.ports import free_port

ADDRESSES = ("127.0.0.1", "127.0.0.2", "127.0.0.3")
TTL_S = 3


class Trio:
    """Three etcd members, numbered 0 to 2 like the sites they represent."""

    def __init__(self, program: str, folder: Path) -> None:
        self.folder, self._program = folder, program
        self.client, self._peer = free_port(*ADDRESSES), free_port(*ADDRESSES)
        self._running: dict[int, subprocess.Popen[bytes]] = {}
        pair = certified("localhost", *ADDRESSES)
        for name, text in (("ca", AUTHORITY.certificate), ("host", pair.certificate), ("key", pair.key)):
            (folder / name).write_text(text, encoding="ascii")
        for name, text in (("operator", KEYS.certificate), ("operator-key", KEYS.key)):
            (folder / name).write_text(text, encoding="ascii")

    def start(self, number: int) -> None:
        running = self._running.get(number)
        if running is None or running.poll() is not None:
            argv = [self._program, *self._build_options(number)]
            self._running[number] = subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self, *numbers: int) -> None:
        """Kill members, as the loss of their sites would."""
        for number in numbers:
            if number in self._running:
                process = self._running.pop(number)
                process.kill()
                process.wait(10)

    def heal(self) -> None:
        """Start all members and wait for quorum."""
        for number in range(3):
            self.start(number)
        until = time.monotonic() + 30
        while True:
            try:
                self.quorum().get_key("/")
            except NoAnswer:
                if time.monotonic() > until:
                    raise
                time.sleep(0.1)
            else:
                return

    def quorum(self) -> EtcdClient:
        return EtcdClient("quorum", ADDRESSES, KEYS)

    def elsewhere(self) -> ReplicationTargets:
        return ReplicationTargets(self.quorum(), ttl_s=TTL_S)

    def _build_options(self, number: int) -> list[str]:
        address = ADDRESSES[number]
        options = {
            "name": f"member-{number}",
            "data-dir": self.folder / f"data-{number}",
            "listen-client-urls": f"https://{address}:{self.client}",
            "advertise-client-urls": f"https://{address}:{self.client}",
            "listen-peer-urls": f"http://{address}:{self._peer}",
            "initial-advertise-peer-urls": f"http://{address}:{self._peer}",
            "initial-cluster": ",".join(f"member-{n}=http://{ADDRESSES[n]}:{self._peer}" for n in range(3)),
            "client-cert-auth": "true",
            "trusted-ca-file": self.folder / "ca",
            "cert-file": self.folder / "host",
            "key-file": self.folder / "key",
        }
        return [f"--{name}={value}" for name, value in options.items()]


@pytest.fixture(scope="session")
def members(etcd_program: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Trio]:
    """Return the etcd cluster, which is stopped when the test session ends."""
    cluster = Trio(etcd_program, tmp_path_factory.mktemp("trio"))
    try:
        yield cluster
    finally:
        cluster.stop(0, 1, 2)


@pytest.fixture
def trio(members: Trio, monkeypatch: pytest.MonkeyPatch) -> Trio:
    """Return the etcd cluster with all members running and no drill keys."""
    monkeypatch.setattr(etcd, "PORT", members.client)
    members.heal()
    everything = {"key": encode_base64(DRILLS_PREFIX), "range_end": encode_base64(DRILLS_PREFIX[:-1] + "0")}
    members.quorum().call("kv/deleterange", everything)
    return members
