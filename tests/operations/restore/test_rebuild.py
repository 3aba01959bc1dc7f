"""The gates and the order of a rebuild, on hosts that answer from a table; tests/lab/test_rebuild.py has real ones."""

from __future__ import annotations

import json
from itertools import count
from types import SimpleNamespace

import pytest

from dr_drills.evidence.approvals.approval import sign_approval
from dr_drills.evidence.approvals.statement import ApprovalStatement
from dr_drills.failover.actions.servers import START_SCRIPT, STOP_SCRIPT
from govcloud.home import get_state_directory
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.derive import derive_inventory
from operations.restore import rebuild as rebuilding
from operations.restore.plan import BaseBackup
from operations.restore.rebuild import rebuild_cluster
from tests.inventories import clouds
from tests.lab.serve.people import enlist
from tests.operations.restore.test_plan import AT

EAST, WEST, FAR = (f"citizen-db-{site}-1" for site in ("east", "west", "far"))
EMPTY = {"has_data": False, "running": "", "in_order": True, "free": 1 << 40}
SILENT = NoAnswer(Text("dark", "无应答"))


def end(number: int) -> dict:
    return {"segment": f"{1:08X}{number:016X}", "forks": {}, "system": "7", "archived": 100}


class Town:
    """`answers` are by host; `done` is what was changed, in order."""

    name, digest, note = "citizen-db", "0" * 64, print

    def __init__(self, folder) -> None:
        register = clouds.hosts()
        self.cloud, self.path, self.done, self.orders = register.cloud, folder / "city.yaml", [], []
        self.home = get_state_directory(self.cloud.name, {"GOVCLOUD_HOME": str(folder)})
        self.inventory = SimpleNamespace(register=register, inventory=derive_inventory(register))
        self.stanzas = {"files-far-1": ["citizen-db"], "files-east-1": ["citizen-db"]}
        self.answers = {EAST: EMPTY, WEST: EMPTY, FAR: EMPTY, "files-far-1": end(5), "files-east-1": end(6)}
        self.hosts, self.meanwhile = self, {}
        self.path.touch()

    def call(self, host, *_):
        if isinstance(self.answers[host], Exception):
            raise self.answers[host]
        return self.answers[host]

    def backups(self):
        return {host: [BaseBackup("citizen-db", "1F", 10, 1, 1, "0/1")] for host in self.stanzas}

    def tool(self, host, words, _):
        if words[1] == "look":
            return self.call(host)
        self.done.append((words[1], host, *words[2:3] * (words[1] == "reset_store")))
        if words[1] == "unpack":
            self.orders.append(json.loads(words[2]))
            self.answers |= self.meanwhile
            return {"last_transaction": "2027-01-01 00:00:00.5+00"}
        return ["kept"]

    def run(self, host, words, _):
        self.done.append(({STOP_SCRIPT: "stop", START_SCRIPT: "start"}.get(words[-1], "other"), host))

    def rebuild(self, at=None, approval=None):
        return rebuild_cluster(self, at, approval, print, print)


@pytest.fixture
def town(tmp_path, monkeypatch) -> Town:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "wang.fang")
    return Town(tmp_path)


def test_all_copies_are_stopped_before_the_restored_one_starts(town) -> None:
    """From the repository that has most. The city stays marked as made; the DR cluster has to be made anew."""
    report = town.rebuild()

    verbs = [row[0] for row in town.done if row[0] != "other"]
    assert verbs == ["unpack", *["stop"] * 3, *["set_aside"] * 3, *["reset_store"] * 2, "install", *["start"] * 3]
    assert [row[1:] for row in town.done if row[0] == "reset_store"] == [(WEST, "7"), (FAR, "")]
    assert next(row for row in town.done if row[0] == "start") == ("start", EAST)
    assert (report.exit_code, town.orders[0]["repository"], len(report.changes[0]["kept"])) == (0, "files-east-1", 3)


@pytest.mark.parametrize(
    ("answers", "code", "why"),
    [
        ({FAR: EMPTY | {"has_data": True, "running": "7"}}, 4, "a copy of the database still runs"),
        ({FAR: EMPTY | {"free": 1 << 20}}, 4, "only 1 MB are free"),
        ({WEST: SILENT}, 4, "an old copy could return"),
        ({"files-far-1": SILENT}, 5, "it may have newer WAL"),
        ({"files-far-1": None, "files-east-1": None}, 5, "no repository has a backup"),
        ({WEST: EMPTY | {"has_data": True}}, 4, "a second person must sign"),
    ],
)
def test_rebuild_that_might_lose_more_changes_nothing(town, answers, code, why) -> None:
    """A copy or a repository may have newer rows."""
    town.answers |= answers

    report = town.rebuild()

    assert (report.exit_code, town.done) == (code, [])
    assert why in report.errors[0]["en"]


@pytest.mark.parametrize(
    "meanwhile", [{WEST: EMPTY | {"has_data": True}}, {WEST: EMPTY | {"running": "7"}}, {"files-far-1": end(7)}]
)
def test_cluster_that_returns_during_the_restore_is_left_alone(town, meanwhile) -> None:
    """A restore can take hours."""
    town.meanwhile = meanwhile

    assert (town.rebuild().exit_code, town.done) == (4, [("unpack", EAST)])


def test_giving_up_rows_needs_a_second_person_on_empty_hosts_too(town) -> None:
    """Those after a time, or those that only the repository has which was left out."""
    assert (town.rebuild(AT).exit_code, town.done) == (4, [])

    del town.stanzas["files-east-1"]

    assert (town.rebuild().exit_code, town.done) == (4, [])


def test_rebuild_that_was_killed_after_its_primary_started_starts_the_rest(town) -> None:
    """Nothing is stopped or restored a second time."""
    town.answers[EAST] = town.answers[WEST] = EMPTY | {"has_data": True, "running": "7"}

    assert (town.rebuild().exit_code, town.done) == (0, [("start", FAR)])


@pytest.mark.parametrize(("advances", "code"), [(True, 0), (False, 5)])
def test_replica_is_awaited_while_it_advances(town, monkeypatch, advances, code) -> None:
    """Copying takes many times the stall limit here."""
    clock = count(step=rebuilding.STALL_SECONDS / 2)
    sizes = iter(range(10))
    monkeypatch.setattr(rebuilding, "time", SimpleNamespace(monotonic=lambda: next(clock), sleep=lambda _: None))
    town.answers[FAR], tool = EMPTY | {"in_order": False}, town.tool

    def answer(host, words, seconds):
        if words[1] != "progress":
            return tool(host, words, seconds)
        size = next(sizes)
        town.answers[FAR]["in_order"] = size == 9
        return f"{size * advances} MB"

    town.tool = answer

    assert town.rebuild().exit_code == code


def test_approval_counts_for_its_time_and_end_of_archive(town, tmp_path) -> None:
    """An empty cluster that a deployment made is replaced, too."""
    town.answers[EAST] = EMPTY | {"has_data": True, "running": "8"}
    statement = ApprovalStatement.new(town.cloud.name, town.rebuild().plan_sha256, town.digest, "li.na")
    signed = tmp_path / "signed"
    signed.write_text(sign_approval(statement, enlist(tmp_path, town.path, ["li.na"])["li.na"]).text)

    codes = [town.rebuild(AT, signed).exit_code, town.rebuild(None, signed).exit_code]
    town.answers["files-far-1"] = end(7)

    assert [*codes, town.rebuild(None, signed).exit_code] == [4, 0, 4]
