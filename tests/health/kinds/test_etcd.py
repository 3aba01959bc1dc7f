"""A real store that fills its quota, and the way out that is told."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.parallel import NoAnswer
from health.kinds.etcd import RULES, QuorumView, quorum_views
from health.probes import etcd
from health.probes.etcd import read_etcd, read_quota
from health.probes.fleet import Fleet, Place
from health.probes.web import Web
from health.status.readings import read_all
from tests.dr_drills.failover.actions.conftest import HOME, member_words
from tests.dr_drills.pretence import KEYS
from tests.ports import free_port

QUOTA = 1 << 20
FLEET = Fleet((Place("quorum-1", "east", "quorum", "etcd", HOME, active=True, own={"etcd_cluster": "quorum"}),))


@pytest.fixture
def web(etcd_program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Web]:
    """A client of a store whose data may take 1 MiB."""
    monkeypatch.setattr(etcd, "PORT", free_port())
    words = [etcd_program, *member_words(tmp_path, etcd.PORT, free_port()), f"--quota-backend-bytes={QUOTA}"]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as running:
        client, until = Web(KEYS, 5), time.monotonic() + 20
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


def seen(web: Web) -> tuple[QuorumView, dict[str, str]]:
    """Return the view of the store, and what its rules say by their ids."""
    (view,) = quorum_views(FLEET, read_all(FLEET, web, 10, readers=(read_etcd, read_quota)))
    return view, {rule.id: remark.message.en for rule in RULES for remark in rule.judge(view)}


def write_until(web: Web, rule: str) -> dict[str, str]:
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
def test_store_that_fills_its_quota_is_told_before_and_after_with_the_way_out(web: Web) -> None:
    """Early enough to make room; once it is full it may lose none, and what is told makes it take writes again."""
    assert seen(web)[1] == {}
    assert set(write_until(web, "S15")) == {"S15"}
    etcd.put(web, HOME, "/still", "taken")

    said = write_until(web, "S14")
    view, _ = seen(web)
    member = view.told["quorum-1"]
    assert view.may_lose == 0
    assert "etcdctl compact" in said["S14"]
    with pytest.raises(NoAnswer, match="space exceeded"):
        etcd.put(web, HOME, "/more", "1")

    etcd.call(web, HOME, "kv/compaction", {"revision": member.revision, "physical": True})
    etcd.call(web, HOME, "maintenance/defragment", {})
    etcd.call(web, HOME, "maintenance/alarm", {"action": "DEACTIVATE", "memberID": member.member, "alarm": "NOSPACE"})
    etcd.put(web, HOME, "/more", "1")
    assert seen(web)[1] == {}
