"""An etcd member without data starts only where that cannot lose committed data."""

import json
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from playbooks.host.etcd import EtcdUnavailable
from playbooks.host.quorum import etcd_member
from playbooks.host.quorum.etcd_member import (
    Gateway,
    Member,
    Refused,
    Settings,
    admit_member,
    build_start_environment,
    remove_undeclared,
    restart,
)

MEMBERS = tuple(Member(name, f"10.0.0.{number}") for number, name in enumerate(("a", "b", "c"), 1))


class Cluster(Gateway):
    """A fake gateway for the running members of a cluster; it records the requests."""

    def __init__(self, living: str, known: list[dict[str, Any]], refusals: int = 0) -> None:
        super().__init__(None)
        self.living, self.known, self.refusals = living, known, refusals
        self.calls: list[tuple[str, dict[str, Any]]] = []

    def call(self, url: str, path: str, body: dict[str, Any]) -> dict[str, Any]:
        if not any(m.name in self.living and m.address in url for m in MEMBERS):
            raise EtcdUnavailable("dark")
        if path.startswith("cluster/member/a") and self.refusals:
            self.refusals -= 1
            raise EtcdUnavailable("reconfigure breaks active quorum")
        if path not in {"kv/range", "cluster/member/list"}:
            self.calls.append((path, body))
        if path == "cluster/member/remove":
            self.known = [m for m in self.known if m["ID"] != body["ID"]]
        if path == "cluster/member/add":
            self.known = [*self.known, {"ID": "new", **body}]
        return {"members": self.known}


def known(*names: str) -> list[dict[str, Any]]:
    """Return members as etcd lists them."""
    return [
        {"ID": m.name * 3, "name": m.name, "peerURLs": [f"https://{m.address}:2380"]}
        for m in MEMBERS
        if m.name in names
    ]


@pytest.fixture
def lost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Settings:
    """Return the settings of member a, which has no data, on a host with a fake systemctl."""
    monkeypatch.setattr(etcd_member, "FIRST_START", tmp_path / "lib" / "etcd-first-start")
    monkeypatch.setattr(etcd_member, "CONFIG_DIGEST_FILE", tmp_path / "lib" / "etcd-runs-with")
    monkeypatch.setattr(etcd_member, "CONFIG_FILES", (tmp_path / "etcd.json", tmp_path / "etcd.env"))
    monkeypatch.setattr(etcd_member, "PAUSE_SECONDS", 0.01)
    monkeypatch.setattr(etcd_member, "systemctl", lambda *_: None)
    return Settings("a", "quorum", MEMBERS, tmp_path / "data", 2379, 2380)


def soon() -> float:
    """Return a deadline that a test can wait for."""
    return time.time() + 0.3


def started(settings: Settings) -> str | None:
    """Return the state that the member was started in."""
    token = etcd_member.FIRST_START
    return token.read_text() if token.exists() else None


def test_admit_starts_a_new_cluster_when_no_member_has_data(lost: Settings) -> None:
    """This is the first deployment."""
    admit_member(lost, Cluster("", []), {"a", "b", "c"}, soon())
    assert started(lost) == build_start_environment("new")


@pytest.mark.slow
def test_admit_is_refused_when_another_may_have_data_and_no_majority_answers(lost: Settings) -> None:
    """Bootstrapping a second cluster would cause split-brain."""
    with pytest.raises(Refused, match="b, c may have"):
        admit_member(lost, Cluster("", []), {"a"}, soon())
    assert started(lost) is None


def test_admit_removes_and_adds_a_member_that_lost_its_data(lost: Settings) -> None:
    """Under its old identity, it would have forgotten its Raft votes and log."""
    cluster = Cluster("abc", known("a", "b", "c"))

    admit_member(lost, cluster, {"a"}, soon())

    added = ("cluster/member/add", {"peerURLs": ["https://10.0.0.1:2380"]})
    assert cluster.calls == [("cluster/member/remove", {"ID": "aaa"}), added]


def test_admit_lists_only_members_that_were_already_added(lost: Settings) -> None:
    """A cluster grows from three to five one at a time: etcd does not start with members that the others lack."""
    declared = (*MEMBERS, Member("d", "10.0.0.4"), Member("e", "10.0.0.5"))
    with pytest.raises(Refused, match="d does not serve"):  # nobody starts it here
        admit_member(
            replace(lost, name="d", members=declared), Cluster("abc", known("a", "b", "c")), {"d", "e"}, soon()
        )

    urls = ",".join(f"{m.name}=https://{m.address}:2380" for m in declared[:4])
    assert started(lost) == f"ETCD_INITIAL_CLUSTER_STATE=existing\nETCD_INITIAL_CLUSTER={urls}\n"


def test_undeclared_members_are_removed(lost: Settings) -> None:
    """They count towards the quorum size until they are removed; a second run finds none."""
    gone = {"ID": "ddd", "name": "d", "peerURLs": ["https://10.0.0.4:2380"]}
    cluster = Cluster("abc", [*known("a", "b", "c"), gone])

    assert remove_undeclared(lost, cluster, soon()) == "no longer members: d"
    assert cluster.calls == [("cluster/member/remove", {"ID": "ddd"})]
    assert remove_undeclared(lost, cluster, soon()) == ""


def test_member_with_a_declared_name_or_address_is_kept(lost: Settings) -> None:
    """Its own play adds it again."""
    moved = {"ID": "ccc", "name": "c", "peerURLs": ["https://10.0.0.9:2380"]}
    unborn = {"ID": "bbb", "peerURLs": ["https://10.0.0.2:2380"]}
    cluster = Cluster("a", [*known("a"), unborn, moved])

    assert remove_undeclared(lost, cluster, soon()) == ""
    assert cluster.calls == []


def test_removal_without_quorum_is_refused(lost: Settings) -> None:
    """No member is removed by force."""
    with pytest.raises(Refused, match="cannot list or remove"):
        remove_undeclared(lost, Cluster("", known("a", "b", "c")), soon())


def test_admit_retries_while_etcd_refuses_a_change(lost: Settings) -> None:
    """A second membership change is refused for a few seconds."""
    cluster = Cluster("abc", known("b", "c"), refusals=3)
    admit_member(lost, cluster, {"a"}, time.time() + 5)
    assert [path for path, _ in cluster.calls] == ["cluster/member/add"]


def test_admit_after_a_kill_between_adding_and_starting_adds_nothing_twice(lost: Settings) -> None:
    """A member that was added and never started has no name yet."""
    unstarted = {"ID": "new", "peerURLs": ["https://10.0.0.1:2380"]}
    cluster = Cluster("abc", [*known("b", "c"), unstarted])
    admit_member(lost, cluster, {"a"}, soon())
    assert cluster.calls == []


def test_bootstrap_that_never_served_counts_as_no_data(lost: Settings) -> None:
    """A play killed before the first majority can be run again."""
    (lost.data_dir / "member" / "wal").mkdir(parents=True)
    assert lost.has_data
    etcd_member.FIRST_START.parent.mkdir()
    etcd_member.FIRST_START.write_text(build_start_environment("new"))
    assert not lost.has_data


def test_restart_is_refused_when_the_others_are_no_majority(lost: Settings) -> None:
    """New settings stay pending rather than cost etcd its quorum."""
    with pytest.raises(Refused, match="only 1 of the 2"):
        restart(lost, Cluster("ab", []), soon())


def test_restart_ends_when_the_member_serves_again(lost: Settings) -> None:
    """One member may restart while both others are up."""
    assert restart(lost, Cluster("abc", []), soon()) == "a serves"


def renewed(settings: Settings) -> bool:
    """Return whether the play is told that the member runs with outdated settings."""
    return bool(json.loads(etcd_member.describe_member(settings))["renewed"])


def test_outdated_settings_are_reported(lost: Settings, tmp_path: Path) -> None:
    """If a play dies between writing the settings and the restart, the next one restarts the member once."""
    admit_member(lost, Cluster("", []), {"a", "b", "c"}, soon())
    assert not renewed(lost)
    (tmp_path / "etcd.env").write_text("ETCD_HEARTBEAT_INTERVAL=200\n")
    assert renewed(lost)
    with pytest.raises(Refused):
        restart(lost, Cluster("ab", []), soon())
    assert renewed(lost)
    restart(lost, Cluster("abc", []), soon())
    assert not renewed(lost)
