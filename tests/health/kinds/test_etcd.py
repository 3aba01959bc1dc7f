"""A real store that fills its quota, and the way out that is told."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.parallel import NoAnswer
from health.kinds.etcd import RULES, EtcdView, list_etcd_views
from health.probes import etcd
from health.probes.etcd import read_etcd, read_quota
from health.probes.fleet import Fleet, Host
from health.probes.http_client import ProbeClient
from health.status.readings import probe_fleet
from tests.dr_drills.failover.actions.conftest import HOME, member_words
from tests.dr_drills.pretence import KEYS
from tests.ports import free_port

QUOTA = 1 << 20
FLEET = Fleet((Host("quorum-1", "east", "quorum", "etcd", HOME, active=True, variables={"etcd_cluster": "quorum"}),))


@pytest.fixture
def web(etcd_program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ProbeClient]:
    """A client of a store whose data may take 1 MiB."""
    monkeypatch.setattr(etcd, "PORT", free_port())
    words = [etcd_program, *member_words(tmp_path, etcd.PORT, free_port()), f"--quota-backend-bytes={QUOTA}"]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as running:
        client, until = ProbeClient(KEYS, 5), time.monotonic() + 20
        try:
            while time.monotonic() < until:
                try:
                    etcd.put(client, HOME, "/first", "1")
                except NoAnswer:
                    time.sleep(0.1)
                else:
                    break
            yield client
        finally:
            running.kill()


def seen(web: ProbeClient) -> tuple[EtcdView, dict[str, str]]:
    """Return the view of the store, and what its rules say by their ids."""
    (view,) = list_etcd_views(FLEET, probe_fleet(FLEET, web, 10, readers=(read_etcd, read_quota)))
    return view, {rule.id: remark.message.en for rule in RULES for remark in rule.evaluate(view)}


def write_until(web: ProbeClient, rule: str) -> dict[str, str]:
    """Write one key again and again until a rule speaks; every version of it takes room."""
    for _ in range(200):
        if rule in (said := seen(web)[1]):
            return said
        try:
            etcd.put(web, HOME, "/same", "x" * 20_000)
        except NoAnswer as error:
            assert "space exceeded" in error.what.en  # noqa: PT017 - it is refused only when it is full
    raise AssertionError(f"{rule} says nothing")


@pytest.mark.slow
def test_store_that_fills_its_quota_is_told_before_and_after_with_the_way_out(web: ProbeClient) -> None:
    """Early enough to make room; once it is full it may lose none, and what is told makes it take writes again."""
    assert seen(web)[1] == {}
    assert set(write_until(web, "S15")) == {"S15"}
    etcd.put(web, HOME, "/still", "taken")

    said = write_until(web, "S14")
    view, _ = seen(web)
    member = view.responding["quorum-1"]
    assert view.may_lose == 0
    assert "etcdctl compact" in said["S14"]
    with pytest.raises(NoAnswer, match="space exceeded"):
        etcd.put(web, HOME, "/more", "1")

    etcd.call_etcd(web, HOME, "kv/compaction", {"revision": member.revision, "physical": True})
    etcd.call_etcd(web, HOME, "maintenance/defragment", {})
    etcd.call_etcd(
        web, HOME, "maintenance/alarm", {"action": "DEACTIVATE", "memberID": member.member, "alarm": "NOSPACE"}
    )
    etcd.put(web, HOME, "/more", "1")
    assert seen(web)[1] == {}
