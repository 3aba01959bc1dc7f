"""The etcd quota rules, against a real etcd member that fills its quota."""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.parallel import NoAnswer
from health.kinds.etcd import RULES, EtcdView, list_etcd_views
from health.probes import etcd
from health.probes.etcd import read_etcd, read_quota
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from inventories.fleet import Fleet, Host
from tests.dr_drills.failover.actions.conftest import LOOPBACK, build_member_command
from tests.dr_drills.pretence import KEYS
from tests.ports import free_port

QUOTA = 1 << 20
FLEET = Fleet(
    (Host("quorum-1", "east", "quorum", "etcd", LOOPBACK, active=True, _variables={"etcd_cluster": "quorum"}),)
)


@pytest.fixture
def web(etcd_program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ProbeClient]:
    """Start an etcd member with a quota of 1 MiB and return a client for it."""
    monkeypatch.setattr(etcd, "PORT", free_port())
    argv = [etcd_program, *build_member_command(tmp_path, etcd.PORT, free_port()), f"--quota-backend-bytes={QUOTA}"]
    # etcd measures its size at each commit. A batch of 100 ms can take it from below the warning to above the quota.
    argv.append("--backend-batch-limit=1")
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        client, until = ProbeClient(KEYS, 5), time.monotonic() + 20
        try:
            while time.monotonic() < until:
                try:
                    etcd.put(client, LOOPBACK, "/first", "1")
                except NoAnswer:
                    time.sleep(0.1)
                else:
                    break
            yield client
        finally:
            process.kill()


def evaluate_rules(web: ProbeClient) -> tuple[EtcdView, dict[str, str]]:
    """Return the status view of the cluster, and the message of each failing rule by rule id."""
    (view,) = list_etcd_views(FLEET, probe_fleet(FLEET, web, 10, readers=(read_etcd, read_quota)))
    return view, {rule.id: finding.message.en for rule in RULES for finding in rule.evaluate(view)}


def write_until(web: ProbeClient, rule: str) -> dict[str, str]:
    """Overwrite one key until a rule fails; every revision of the key takes space."""
    for _ in range(200):
        if rule in (findings := evaluate_rules(web)[1]):
            return findings
        try:
            etcd.put(web, LOOPBACK, "/same", "x" * 20_000)
        except NoAnswer as error:
            assert "space exceeded" in error.what.en  # noqa: PT017 - it is refused only when it is full
    raise AssertionError(f"{rule} says nothing")


@pytest.mark.slow
def test_etcd_quota_is_reported_before_and_after_it_is_reached(web: ProbeClient) -> None:
    """S15 warns while writes still work, and the commands that S14 suggests make a full member writable again."""
    assert evaluate_rules(web)[1] == {}
    assert set(write_until(web, "S15")) == {"S15"}
    etcd.put(web, LOOPBACK, "/still", "taken")

    findings = write_until(web, "S14")
    view, _ = evaluate_rules(web)
    member = view.responding["quorum-1"]
    assert view.may_lose == 0
    assert "etcdctl compact" in findings["S14"]
    with pytest.raises(NoAnswer, match="space exceeded"):
        etcd.put(web, LOOPBACK, "/more", "1")

    etcd.call_etcd(web, LOOPBACK, "kv/compaction", {"revision": member.revision, "physical": True})
    etcd.call_etcd(web, LOOPBACK, "maintenance/defragment", {})
    etcd.call_etcd(
        web, LOOPBACK, "maintenance/alarm", {"action": "DEACTIVATE", "memberID": member.member, "alarm": "NOSPACE"}
    )
    etcd.put(web, LOOPBACK, "/more", "1")
    assert evaluate_rules(web)[1] == {}
