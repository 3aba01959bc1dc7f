"""A database whose host was off does not lead beside who took over meanwhile."""

from __future__ import annotations

import base64
import json
import os
import time
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

import patroni_boot
from patroni_boot import UNHEARD, Cluster, wait, waits_for

DR, PEER = "10.0.3.1", "10.0.2.1"
MEMBERS = ["10.0.1.9", "10.0.2.9", "10.0.3.9"]
CITY = Cluster("records", [PEER], MEMBERS, [DR])
LED, FOLLOWS = {"ttl": 30}, {"ttl": 30, "standby_cluster": {"host": "10.0.0.1"}}
RUNS = {"state": "running", "role": "replica"}
Answers = Callable[..., None]


@pytest.fixture
def answers(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Answers:
    """Let hosts answer: the store with settings and members, the peer and the DR site with documents by path."""
    (tmp_path / "pg_wal").mkdir()
    (tmp_path / "pg_wal" / "000000010000000000000001").touch()
    monkeypatch.setattr(patroni_boot, "DATA", tmp_path)
    monkeypatch.setattr(patroni_boot, "STARTED", tmp_path / "started")
    monkeypatch.setattr(patroni_boot, "PAUSE_SECONDS", 0.01)
    monkeypatch.setattr(patroni_boot, "tls", lambda: None)

    def say(own: dict[str, Any] = LED, members: int = 3, *, there: bool = True, **told: dict[str, Any]) -> None:
        def ask(url: str, _: object, question: dict[str, Any] | None = None) -> dict[str, Any]:
            if url.endswith("/member/list"):
                return {"members": [{}] * members} if members else {}
            if question is not None:
                assert base64.b64decode(question["key"]) == b"/service/records/config"
                return {"kvs": [{"value": base64.b64encode(json.dumps(own).encode()).decode()}]}
            who = "dr" if DR in url else "peer"
            return told.get(f"{who}_{url.rpartition('/')[2]}", {})

        monkeypatch.setattr(patroni_boot, "ask", ask)
        monkeypatch.setattr(patroni_boot, "is_there", lambda _: there)

    return say


def started(minutes_ago: float) -> dict[str, Any]:
    return {"postmaster_start_time": str(datetime.fromtimestamp(time.time() - minutes_ago * 60, UTC))}


def test_database_may_start_where_nobody_can_have_taken_over(answers: Answers) -> None:
    """Each reason by itself is enough."""
    answers(peer_patroni=RUNS)
    assert waits_for(CITY) == ""  # its own cluster went on
    answers(FOLLOWS, dr_config=LED)
    assert waits_for(CITY) == ""  # it is told to follow
    answers(members=1, there=False)
    assert waits_for(CITY) == ""  # it took over alone itself
    answers(dr_config=FOLLOWS)
    assert waits_for(CITY) == ""  # the whole city was dark, and the other site of it is back, too


def test_database_waits_while_another_cluster_leads(answers: Answers) -> None:
    """It would be a second primary."""
    answers(dr_config=LED)
    assert "took over from records" in waits_for(CITY)


@pytest.mark.parametrize(("ago", "expected"), [(5, ""), (-1, UNHEARD)])
def test_other_site_that_is_silent_took_over_alone_only_if_the_dr_site_was_off(
    answers: Answers, ago: float, expected: str
) -> None:
    """It may shut this host out; the DR site's database would have been stopped first."""
    answers(dr_config=FOLLOWS, dr_patroni=started(ago), there=False)
    assert waits_for(CITY) == expected


def test_nobody_answers_is_never_a_pass_in_the_city(answers: Answers) -> None:
    """Neither a silent DR site nor a silent store lets it start."""
    answers()
    assert waits_for(CITY) == UNHEARD
    answers(members=0, dr_config=FOLLOWS)
    assert "store does not answer" in waits_for(CITY)


def test_wait_ends_when_a_person_says_so_and_at_its_limit(answers: Answers, capsys: pytest.CaptureFixture[str]) -> None:
    """The limit is for who led last: nobody could take over from it. Each reason is told once."""
    answers()
    wait(lambda: UNHEARD, unheard=0.03)
    assert capsys.readouterr().out == f"waiting: {UNHEARD}\n"

    asked = []

    def taken_over() -> str:
        asked.append(1)
        if len(asked) == 5:
            patroni_boot.STARTED.touch()
        return "another cluster took over"

    wait(taken_over, unheard=0.0)
    assert len(asked) == 5


def test_command_replaces_the_process_and_a_restart_asks_nobody(
    answers: Answers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the first start after a boot has to know."""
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
def test_mark_that_root_has_made_is_left_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """The database's user may not write to it, and would never start."""
    monkeypatch.setattr(os, "execv", lambda *_: None)
    patroni_boot.STARTED.touch()
    os.utime(patroni_boot.STARTED, (1, 1))
    patroni_boot.main(["--scope=records", "--", "/bin/patroni"])

    assert patroni_boot.STARTED.stat().st_mtime == 1
