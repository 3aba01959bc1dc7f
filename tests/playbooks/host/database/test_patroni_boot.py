"""After a boot, a former primary does not start beside a cluster that took over."""

import base64
import json
import os
import time
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from playbooks.host.database import patroni_boot
from playbooks.host.database.patroni_boot import TAKEOVER_UNKNOWN, ClusterAddresses, find_start_blocker, wait_until_safe

DR, PEER = "10.0.3.1", "10.0.2.1"
MEMBERS = ["10.0.1.9", "10.0.2.9", "10.0.3.9"]
CITY = ClusterAddresses("records", [PEER], MEMBERS, [DR])
LED, FOLLOWS = {"ttl": 30}, {"ttl": 30, "standby_cluster": {"host": "10.0.0.1"}}
RUNS = {"state": "running", "role": "replica"}
Answers = Callable[..., None]


@pytest.fixture
def answers(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Answers:
    """Fake the responses of etcd, the peer and the DR site."""
    (tmp_path / "pg_wal").mkdir()
    (tmp_path / "pg_wal" / "000000010000000000000001").touch()
    monkeypatch.setattr(patroni_boot, "DATA", tmp_path)
    monkeypatch.setattr(patroni_boot, "STARTED_MARKER", tmp_path / "started")
    monkeypatch.setattr(patroni_boot, "PAUSE_SECONDS", 0.01)
    monkeypatch.setattr(patroni_boot, "create_tls_context", lambda: None)

    def say(own: dict[str, Any] = LED, members: int = 3, *, there: bool = True, **told: dict[str, Any]) -> None:
        def ask(url: str, _: object, question: dict[str, Any] | None = None) -> dict[str, Any]:
            if url.endswith("/member/list"):
                return {"members": [{}] * members} if members else {}
            if question is not None:
                assert base64.b64decode(question["key"]) == b"/service/records/config"
                return {"kvs": [{"key": "AA==", "value": base64.b64encode(json.dumps(own).encode()).decode()}]}
            who = "dr" if DR in url else "peer"
            return told.get(f"{who}_{url.rpartition('/')[2]}", {})

        monkeypatch.setattr(patroni_boot, "fetch_json", ask)
        monkeypatch.setattr(patroni_boot, "query_member", lambda _, method, body: ask(method, None, body))
        monkeypatch.setattr(patroni_boot, "is_reachable", lambda _: there)

    return say


def started(minutes_ago: float) -> dict[str, Any]:
    return {"postmaster_start_time": str(datetime.fromtimestamp(time.time() - minutes_ago * 60, UTC))}


def test_database_may_start_where_nobody_can_have_taken_over(answers: Answers) -> None:
    """Each reason by itself is enough."""
    answers(peer_patroni=RUNS)
    assert find_start_blocker(CITY) == ""  # its own cluster kept running
    answers(FOLLOWS, dr_config=LED)
    assert find_start_blocker(CITY) == ""  # it is a standby cluster
    answers(members=2, there=False)
    assert find_start_blocker(CITY) == ""  # the lost sites are rejoining its etcd
    answers(dr_config=FOLLOWS)
    assert find_start_blocker(CITY) == ""  # both active sites were down and both are back


def test_database_waits_while_another_cluster_leads(answers: Answers) -> None:
    """It would be a second primary."""
    answers(dr_config=LED)
    assert "took over from records" in find_start_blocker(CITY)


@pytest.mark.parametrize(("ago", "expected"), [(5, ""), (-1, TAKEOVER_UNKNOWN)])
def test_unreachable_peer_blocks_the_start_only_if_the_dr_site_was_off(
    answers: Answers, ago: float, expected: str
) -> None:
    """A peer that took over alone may have fenced this host, but the DR database would have been stopped first."""
    answers(dr_config=FOLLOWS, dr_patroni=started(ago), there=False)
    assert find_start_blocker(CITY) == expected


def test_start_is_blocked_while_etcd_or_the_dr_site_is_unreachable(answers: Answers) -> None:
    """Either of the two is enough to block it."""
    answers()
    assert find_start_blocker(CITY) == TAKEOVER_UNKNOWN
    answers(members=0, dr_config=FOLLOWS)
    assert "etcd" in find_start_blocker(CITY)


@pytest.mark.parametrize("others", [[DR], []])
def test_site_that_took_over_alone_waits_too(answers: Answers, others: list[str]) -> None:
    """The others may have returned and taken over while it was off."""
    answers(members=1, there=False)
    assert find_start_blocker(ClusterAddresses("records", [PEER], MEMBERS, others)) == TAKEOVER_UNKNOWN


@pytest.mark.usefixtures("answers")
def test_wait_ends_on_the_marker(capsys: pytest.CaptureFixture[str]) -> None:
    """Each reason is logged once."""
    asked = []

    def find_blocker() -> str:
        asked.append(1)
        if len(asked) == 5:
            patroni_boot.STARTED_MARKER.touch()
        return TAKEOVER_UNKNOWN

    wait_until_safe(find_blocker)

    assert (len(asked), capsys.readouterr().out) == (5, f"waiting: {TAKEOVER_UNKNOWN}\n")


def test_command_replaces_the_process_and_a_restart_skips_the_check(
    answers: Answers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the first start after a boot is checked."""
    ran: list[list[str]] = []
    monkeypatch.setattr(os, "execv", lambda _, words: ran.append(words))
    (patroni_boot.DATA / "PG_VERSION").touch()
    words = [
        "--scope=records",
        f"--peers={PEER}",
        f"--store={','.join(MEMBERS)}",
        f"--others={DR}",
        "--",
        "/bin/patroni",
        "x",
    ]
    answers(dr_config=FOLLOWS)
    patroni_boot.main(words)
    answers(dr_config=LED)
    patroni_boot.main(words)

    assert ran == [["/bin/patroni", "x"]] * 2


@pytest.mark.usefixtures("answers")
def test_marker_created_by_root_is_not_touched(monkeypatch: pytest.MonkeyPatch) -> None:
    """The user postgres cannot write to it, and Patroni would never start."""
    monkeypatch.setattr(os, "execv", lambda *_: None)
    patroni_boot.STARTED_MARKER.touch()
    os.utime(patroni_boot.STARTED_MARKER, (1, 1))
    patroni_boot.main(["--scope=records", "--", "/bin/patroni"])

    assert patroni_boot.STARTED_MARKER.stat().st_mtime == 1


@pytest.mark.parametrize(("code", "expected"), [(0, True), (1, False), (2, False)])
def test_peer_that_refuses_connections_is_reachable_only_if_it_answers_pings(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, code: int, *, expected: bool
) -> None:
    """The refusal may come from this host's own failover agent. Nothing listens on the loopback address."""
    (tmp_path / "ping").write_text(f"#!/bin/sh\nexit {code}\n")
    (tmp_path / "ping").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))

    assert patroni_boot.is_reachable("127.0.0.1") is expected


@pytest.mark.parametrize(
    ("members_at_peer", "there", "expected"),
    [(0, False, TAKEOVER_UNKNOWN), (1, False, TAKEOVER_UNKNOWN), (3, False, ""), (0, True, "")],
)
def test_database_without_dr_standby_waits_while_the_other_site_may_have_forced_etcd(
    answers: Answers, monkeypatch: pytest.MonkeyPatch, members_at_peer: int, expected: str, *, there: bool
) -> None:
    """The loss of only the peer, or of only the etcd member beside it, does not block the start."""
    answers(there=there)
    sizes = dict(zip(MEMBERS, (3, members_at_peer, 3), strict=True))
    monkeypatch.setattr(patroni_boot, "query_member", lambda member, *_: {"members": [{}] * sizes[member]})

    assert find_start_blocker(ClusterAddresses("records", [PEER], MEMBERS, [])) == expected
