"""A real etcd cluster grows from three members to five and shrinks again while a client writes."""

import base64
import os
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

import pytest
from jinja2 import Environment

from govcloud.parallel import NoAnswer
from health.probes import etcd
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from inventories.certificates import NO_ETCD, create_ca, derive_etcd_ca, issue_certificate
from operations.maintenance.etcd_space import reclaim_etcd_space
from playbooks.host.etcd import EtcdUnavailable
from playbooks.host.quorum import etcd_member
from playbooks.host.quorum.etcd_member import Gateway, Member, Settings
from tests.repository.sources import ROOT

TEMPLATE = ROOT / "playbooks" / "roles" / "etcd" / "templates" / "etcd.env.j2"
MEMBERS = tuple(Member(f"m{number}", f"127.9.0.{number}") for number in range(1, 6))
WAIT_SECONDS = 60.0


class Store:
    """Members on addresses of this machine's loopback, started with the role's own tool and settings."""

    def __init__(self, folder: Path, program: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.program, self._patch = folder, program, monkeypatch
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.authority = authority = create_ca("town", datetime.now(UTC))
        (folder / "ca.crt").write_text(authority.certificate, encoding="utf-8")
        (folder / "etcd-ca.crt").write_text(derive_etcd_ca(authority), encoding="utf-8")
        self.quota = 2**30
        for member in MEMBERS:
            (folder / member.name).mkdir()
            # peers come from 127.0.0.1; without a name in it, etcd asks no resolver
            pair = issue_certificate(authority, member.name, (member.address, "127.0.0.1"), datetime.now(UTC))
            (folder / member.name / "host.crt").write_text(pair.certificate, encoding="utf-8")
            (folder / member.name / "host.key").write_text(pair.key, encoding="utf-8")
        context = ssl.create_default_context(cafile=str(folder / "ca.crt"))
        context.load_cert_chain(folder / "m1" / "host.crt", folder / "m1" / "host.key")
        self.gateway = Gateway(context)

    def play(self, declared: Sequence[Member]) -> None:
        """Do with the declared members what the role does, in its order."""
        each = [self._settings(member, declared) for member in declared]
        old = [settings for settings in each if self._on(settings).has_data]
        new = [settings for settings in each if settings not in old]
        for settings in old:
            etcd_member.remove_undeclared(self._on(settings), self.gateway, time.time() + WAIT_SECONDS)
        for settings in new:
            etcd_member.admit_member(
                self._on(settings), self.gateway, {s.name for s in new}, time.time() + WAIT_SECONDS
            )
        for settings in old:
            etcd_member.restart(self._on(settings), self.gateway, time.time() + WAIT_SECONDS)
        for settings in each:
            etcd_member.wait_until_serving(self._on(settings), self.gateway, time.time() + WAIT_SECONDS)

    def names(self) -> set[str]:
        answer = self.gateway.call(f"https://{MEMBERS[0].address}:2379", "cluster/member/list", {})
        return {member["name"] for member in answer["members"]}

    def _settings(self, member: Member, declared: Sequence[Member]) -> Settings:
        own = self.folder / member.name
        words = {"name": member.name, "address": member.address, "members": declared, "data_dir": own / "data"}
        ports = {"client_port": 2379, "peer_port": 2380, "metrics_port": 24000 + MEMBERS.index(member)}
        rest = {"cluster": "quorum", "heartbeat_ms": 100, "election_ms": 1000, "compaction_retention": "1h"}
        values = {f"etcd_{key}": value for key, value in {**words, **ports, **rest, "quota_bytes": self.quota}.items()}
        text = Environment(trim_blocks=True).from_string(TEMPLATE.read_text(encoding="utf-8")).render(values)
        text = text.replace("/etc/govcloud/etcd-ca.crt", str(self.folder / "etcd-ca.crt"))
        text = text.replace("/etc/govcloud/tls", str(own)).replace(",https://127.0.0.1:2379", "")
        (own / "env").write_text(text, encoding="utf-8")
        return Settings(member.name, "quorum", tuple(declared), own / "data", 2379, 2380)

    def _on(self, settings: Settings) -> Settings:
        """Let the tool act on the host of a member."""
        own = self.folder / settings.name

        def system(verb: str, *_: str) -> None:
            if verb == "restart":
                self.stop(settings.name)
            if verb in {"start", "restart"}:
                lines = [line for name in ("env", "first") for line in _lines(own / name)]
                environ = {"PATH": os.environ["PATH"], **dict(line.split("=", 1) for line in lines if line[:1] == "E")}
                with (own / "log").open("ab") as log:
                    self.running[settings.name] = subprocess.Popen([self.program], env=environ, stdout=log, stderr=log)

        for name, value in (
            ("FIRST_START", own / "first"),
            ("CONFIG_DIGEST_FILE", own / "runs"),
            ("CONFIG_FILES", (own / "env",)),
        ):
            self._patch.setattr(etcd_member, name, value)
        self._patch.setattr(etcd_member, "systemctl", system)
        return settings

    def stop(self, name: str) -> None:
        self.running[name].kill()
        self.running[name].wait(10)


def _lines(path: Path) -> list[str]:
    return path.read_text(encoding="utf-8").splitlines() if path.exists() else []


@pytest.fixture
def store(etcd_program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Store]:
    made = Store(tmp_path, Path(etcd_program), monkeypatch)
    try:
        yield made
    finally:
        for name in made.running:
            made.stop(name)


@pytest.mark.slow
def test_store_of_three_grows_to_five_and_back_while_a_client_writes(store: Store) -> None:
    """Every acknowledged write is found again."""
    acknowledged: list[str] = []
    over = threading.Event()

    def write() -> None:
        for number in range(10**6):
            key = base64.b64encode(str(number).encode()).decode()
            for member in MEMBERS[:3]:
                try:
                    store.gateway.call(f"https://{member.address}:2379", "kv/put", {"key": key, "value": key})
                except EtcdUnavailable:
                    continue
                acknowledged.append(key)
                break
            if over.wait(0.05):
                return

    store.play(MEMBERS[:3])
    client = threading.Thread(target=write)
    client.start()
    try:
        store.play(MEMBERS)
        five = store.names()
        store.stop("m4")
        store.stop("m5")
        store.play(MEMBERS[:3])
    finally:
        over.set()
        client.join()

    assert five == {member.name for member in MEMBERS}
    assert store.names() == {"m1", "m2", "m3"}
    found = [
        store.gateway.call("https://127.9.0.2:2379", "kv/range", {"key": key}).get("count") for key in acknowledged
    ]
    assert len(acknowledged) > 10
    assert found == ["1"] * len(acknowledged)


def client(store: Store, *names: str) -> ProbeClient:
    pair = issue_certificate(store.authority, "host", ("host", *names), datetime.now(UTC))
    return ProbeClient(ProbeCredentials(store.authority.certificate, pair.certificate, pair.key), 20)


@pytest.mark.slow
def test_host_that_is_no_client_cannot_write(store: Store) -> None:
    """It is refused although the same CA signed its certificate."""
    store.play(MEMBERS[:1])

    etcd.put(client(store), MEMBERS[0].address, "key", "value")
    with pytest.raises(NoAnswer):
        etcd.put(client(store, NO_ETCD), MEMBERS[0].address, "key", "value")
    assert derive_etcd_ca(store.authority) == (store.folder / "etcd-ca.crt").read_text(encoding="utf-8")


@pytest.mark.slow
def test_full_store_takes_writes_after_reclaiming(store: Store) -> None:
    """It is filled for real, with old versions of one key."""
    store.quota, web, member = 4 << 20, client(store), MEMBERS[0].address
    store.play(MEMBERS[:1])
    with pytest.raises(NoAnswer, match="space exceeded"):
        _ = [etcd.put(web, member, "key", "x" * 200_000) for _ in range(200)]

    reclaim_etcd_space(web, [member])

    etcd.put(web, member, "key", "value")
    assert not etcd.read_etcd(web, member).alarms
