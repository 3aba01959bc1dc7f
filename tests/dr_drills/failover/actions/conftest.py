"""Fixtures for a real single-member etcd that uses the cloud's certificates."""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.parallel import NoAnswer
from health.probes import etcd
from health.probes.http_client import ProbeClient
from playbooks.host.etcd_api import encode_base64
from tests.dr_drills.pretence import AUTHORITY, KEYS, certified
from tests.ports import free_port

LOOPBACK = "127.0.0.1"


@pytest.fixture(scope="module")
def member(etcd_program: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    """Run a member and return its port."""
    folder, client, peer = tmp_path_factory.mktemp("member"), free_port(), free_port()
    with subprocess.Popen(
        [etcd_program, *build_member_command(folder, client, peer)],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as running:
        try:
            yield client
        finally:
            running.kill()


@pytest.fixture
def store(member: int, monkeypatch: pytest.MonkeyPatch) -> ProbeClient:
    """Return a client for the member at HOME, which holds no cluster keys."""
    monkeypatch.setattr(etcd, "PORT", member)
    client, until = ProbeClient(KEYS, 5), time.monotonic() + 20
    while True:
        try:
            everything = {"key": encode_base64("/"), "range_end": encode_base64("0")}
            etcd.call_etcd(client, LOOPBACK, "kv/deleterange", everything)
        except NoAnswer:
            if time.monotonic() > until:
                raise
            time.sleep(0.1)
        else:
            return client


def build_member_command(folder: Path, client: int, peer: int) -> list[str]:
    """Return the command line of a single-member etcd."""
    pair = certified("localhost", LOOPBACK)
    for name, text in (("ca", AUTHORITY.certificate), ("host", pair.certificate), ("key", pair.key)):
        (folder / name).write_text(text, encoding="ascii")
    said = {
        "name": "alone",
        "data-dir": folder / "data",
        "listen-client-urls": f"https://{LOOPBACK}:{client}",
        "advertise-client-urls": f"https://{LOOPBACK}:{client}",
        "listen-peer-urls": f"http://{LOOPBACK}:{peer}",
        "initial-advertise-peer-urls": f"http://{LOOPBACK}:{peer}",
        "initial-cluster": f"alone=http://{LOOPBACK}:{peer}",
        "client-cert-auth": "true",
        "trusted-ca-file": folder / "ca",
        "cert-file": folder / "host",
        "key-file": folder / "key",
    }
    return [f"--{name}={value}" for name, value in said.items()]
