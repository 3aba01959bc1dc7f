"""A database node stops for new settings only while the others of its cluster run."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import patroni_node
from patroni_node import turn
from patroni_rest import Node, Refused

NODE = Node("db-1", "db", "https://127.0.0.1", "", None)
Speak = Callable[..., list[str]]


@pytest.fixture
def speak(monkeypatch: pytest.MonkeyPatch) -> Speak:
    """Give the node a role and neighbours in these states; returned are the changes that it is then asked for."""
    monkeypatch.setattr(patroni_node, "began", lambda: int(time.time()))
    monkeypatch.setattr(patroni_node, "reload", lambda _: [])
    monkeypatch.setattr(patroni_node, "checkpoint", lambda _: None)
    monkeypatch.setattr(patroni_node, "newest", lambda *_: 0)

    def say(role: str, *others: str, pending: bool = True) -> list[str]:
        asked: list[str] = []
        members = [{"name": f"db-{n}", "state": state} for n, state in enumerate(("running", *others), 1)]

        def get(_: Node, path: str) -> dict[str, Any]:
            if path == "/cluster":
                return {"members": members}
            own = {"role": role, "state": "running", "replication_state": "streaming"}
            return {**own, "pending_restart": pending and not asked}

        monkeypatch.setattr(Node, "get", get)
        monkeypatch.setattr(Node, "act", lambda _, __, path, ___: asked.append(path))
        return asked

    return say


@pytest.mark.parametrize(("role", "mine", "other"), [("replica",) * 2 + ("leader",), ("primary", "leader", "replica")])
def test_node_restarts_in_its_turn_while_all_others_run(speak: Speak, role: str, mine: str, other: str) -> None:
    """A leader does nothing in the turn of the replicas, and the other way round."""
    asked = speak(role, "streaming")

    assert (turn(NODE, other, 1, 0), asked) == ([], [])
    assert (turn(NODE, mine, 1, 0), asked) == (["restarted PostgreSQL"], ["/restart"])


@pytest.mark.parametrize("others", [("start failed",), ()])
def test_node_stays_up_where_another_one_did_not_come_back(speak: Speak, others: tuple[str, ...]) -> None:
    """Whether its Patroni says so or is gone; nothing is asked of the database."""
    asked = speak("primary", *others)
    with pytest.raises(Refused, match="db-1 was not restarted"):
        turn(NODE, "leader", 1, 0)
    assert asked == []


def test_node_without_anything_to_restart_for_waits_for_nobody(speak: Speak) -> None:
    """A broken neighbour is no reason to fail what changes nothing."""
    speak("primary", "start failed", pending=False)

    assert turn(NODE, "leader", 1, 0) == []


@pytest.mark.parametrize(("admitted", "changes"), [(1, ["reloaded"]), (2, [])])
def test_running_node_reloads_early_only_for_a_new_peer(
    speak: Speak, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, admitted: int, changes: list[str]
) -> None:
    """A new replica cannot take its base backup before; other settings wait for the node's turn."""
    speak("replica")
    rules = [f"hostssl replication replicator 192.0.2.{n}/32 scram-sha-256\n" for n in (1, 2)]
    (tmp_path / "patroni.yml").write_text("".join(f"    - {rule}" for rule in rules))
    (tmp_path / "pg_hba.conf").write_text("".join(rules[:admitted]))
    monkeypatch.setattr(patroni_node, "DATA", tmp_path)
    monkeypatch.setattr(patroni_node, "YAML", tmp_path / "patroni.yml")
    monkeypatch.setattr(patroni_node, "reload", lambda _: ["reloaded"])

    assert patroni_node.settle(NODE, {}, 0, 0) == changes
