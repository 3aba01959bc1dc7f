"""A database node stops for new settings only while the others of its cluster run."""

import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from playbooks.host.database import patroni_node
from playbooks.host.database.patroni_node import apply_settings
from playbooks.host.database.patroni_rest import PatroniNode, Refused

NODE = PatroniNode("db-1", "db", "https://127.0.0.1", "", None)
FakeCluster = Callable[..., list[str]]


@pytest.fixture
def fake_cluster(monkeypatch: pytest.MonkeyPatch) -> FakeCluster:
    """Fake the node's role and its peers' states; return the list that records its requests."""
    monkeypatch.setattr(patroni_node, "read_start_time", lambda: int(time.time()))
    monkeypatch.setattr(patroni_node, "reload_if_changed", lambda _: [])
    monkeypatch.setattr(patroni_node, "checkpoint", lambda _: None)
    monkeypatch.setattr(patroni_node, "read_newest_mtime", lambda *_: 0)

    def say(role: str, *others: str, pending: bool = True) -> list[str]:
        asked: list[str] = []
        members = [{"name": f"db-{n}", "state": state} for n, state in enumerate(("running", *others), 1)]

        def get(_: PatroniNode, path: str) -> dict[str, Any]:
            if path == "/cluster":
                return {"members": members}
            own = {"role": role, "state": "running", "replication_state": "streaming"}
            return {**own, "pending_restart": pending and not asked}

        monkeypatch.setattr(PatroniNode, "get", get)
        monkeypatch.setattr(PatroniNode, "act", lambda _, __, path, ___: asked.append(path))
        return asked

    return say


@pytest.mark.parametrize(("role", "mine", "other"), [("replica",) * 2 + ("leader",), ("primary", "leader", "replica")])
def test_node_restarts_in_its_turn_while_all_others_run(
    fake_cluster: FakeCluster, role: str, mine: str, other: str
) -> None:
    """A leader does nothing in the turn of the replicas, and the other way round."""
    asked = fake_cluster(role, "streaming")

    assert (apply_settings(NODE, other, 1, 0), asked) == ([], [])
    assert (apply_settings(NODE, mine, 1, 0), asked) == (["restarted PostgreSQL"], ["/restart"])


@pytest.mark.parametrize("others", [("start failed",), ()])
def test_node_stays_up_where_another_one_did_not_come_back(fake_cluster: FakeCluster, others: tuple[str, ...]) -> None:
    """The other node may be stopped or missing; no restart is requested."""
    asked = fake_cluster("primary", *others)
    with pytest.raises(Refused, match="db-1 was not restarted"):
        apply_settings(NODE, "leader", 1, 0)
    assert asked == []


def test_node_without_anything_to_restart_for_waits_for_nobody(fake_cluster: FakeCluster) -> None:
    """A broken peer does not fail a run that changes nothing."""
    fake_cluster("primary", "start failed", pending=False)

    assert apply_settings(NODE, "leader", 1, 0) == []


@pytest.mark.parametrize(("admitted", "changes"), [(1, ["reloaded"]), (2, [])])
def test_running_node_reloads_early_only_for_a_new_peer(
    fake_cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, admitted: int, changes: list[str]
) -> None:
    """A new replica cannot take its base backup before; other settings wait for the node's turn."""
    fake_cluster("replica")
    rules = [f"hostssl replication replicator 192.0.2.{n}/32 scram-sha-256\n" for n in (1, 2)]
    (tmp_path / "patroni.yml").write_text("".join(f"    - {rule}" for rule in rules))
    (tmp_path / "pg_hba.conf").write_text("".join(rules[:admitted]))
    monkeypatch.setattr(patroni_node, "DATA", tmp_path)
    monkeypatch.setattr(patroni_node, "YAML", tmp_path / "patroni.yml")
    monkeypatch.setattr(patroni_node, "reload_if_changed", lambda _: ["reloaded"])

    assert patroni_node.converge_node(NODE, {}, 0, 0) == changes


@pytest.fixture
def restarts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Give the node a pending build; return the list that records the version in use at each restart."""
    for name, version in (("patroni", "old"), ("patroni.new", "new")):
        (tmp_path / name / f"lib/python3.{sys.version_info.minor}").mkdir(parents=True)
        (tmp_path / name / "requirements.sha256").write_text(version)
    versions, mark = list[str](), tmp_path / "patroni/requirements.sha256"
    monkeypatch.setattr(patroni_node, "PATRONI_VENV", mark.parent)
    monkeypatch.setattr(patroni_node, "systemctl", lambda *_: versions.append(mark.read_text()))
    return versions


def test_node_switches_its_packages_only_with_its_restart(fake_cluster: FakeCluster, restarts: list[str]) -> None:
    """It keeps the old ones outside its turn, and while another node is down."""
    fake_cluster("replica", "start failed", pending=False)
    patroni_node.converge_node(NODE, {}, 0, 0)
    apply_settings(NODE, "leader", 1, 0)
    with pytest.raises(Refused):
        apply_settings(NODE, "replica", 1, 0)
    assert restarts == []

    fake_cluster("replica", "running", pending=False)
    assert [apply_settings(NODE, "replica", 1, 0) for _ in range(2)] == [["restarted Patroni"], []]
    assert restarts == ["new"]


def test_node_that_an_update_broke_takes_the_next_update(
    fake_cluster: FakeCluster, restarts: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Waiting for its health first would block the repair."""
    fake_cluster("replica", "running", pending=False)
    monkeypatch.setattr(patroni_node, "is_healthy", lambda _: restarts == ["new"])

    assert patroni_node.converge_node(NODE, {}, 0, 0) == ["restarted Patroni"]
