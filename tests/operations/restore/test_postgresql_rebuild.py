"""Tests the gates and the order of a rebuild on fake hosts; tests/lab/test_rebuild.py uses real ones."""

from dataclasses import replace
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
from inventories.fleet import Fleet
from operations.restore import postgresql_rebuild as rebuild
from operations.restore.postgresql_rebuild import rebuild_cluster
from playbooks.host.backup.restore_scratch import ArchiveEnd, FindArchiveEnd, ListBackups
from playbooks.host.backup.restore_types import BaseBackup
from playbooks.host.database.patroni_restore import InspectMember, MemberState, UnpackBackup
from tests.inventories import clouds
from tests.lab.serve.approvers import create_approvers
from tests.operations.restore.test_plan import AT

EAST, WEST, FAR = (f"citizen-db-{site}-1" for site in ("east", "west", "far"))
EMPTY = MemberState(has_data=False, running="", is_healthy=True, free=1 << 40)
UNREACHABLE = NoAnswer(Text("dark", "无应答"))


def archive_end(number: int) -> ArchiveEnd:
    return ArchiveEnd(f"{1:08X}{number:016X}", {}, 100, "7")


class FakeService:
    """A restore service whose hosts respond from `answers`; `done` lists the changes in order."""

    name, digest, note, operator = "citizen-db", "0" * 64, print, None

    def __init__(self, folder) -> None:
        register = clouds.hosts()
        self.cloud, self.path, self.done, self.requests = register.cloud, folder / "city.yaml", [], []
        self.home = get_state_directory(self.cloud.name, {"GOVCLOUD_HOME": str(folder)})
        self.deployed, self.registry = self, register
        self.fleet = Fleet.from_variables(derive_inventory(register).variables)
        self.stanzas = {"files-far-1": ["citizen-db"], "files-east-1": ["citizen-db"]}
        self.answers = {
            EAST: EMPTY,
            WEST: EMPTY,
            FAR: EMPTY,
            "files-far-1": archive_end(5),
            "files-east-1": archive_end(6),
        }
        self.hosts, self.meanwhile = self, {}
        self.path.touch()

    def call(self, host, call, *_):
        if isinstance(call, ListBackups):
            return [BaseBackup("citizen-db", "1F", 10, 1, 1, "0/1")]
        if isinstance(call, InspectMember | FindArchiveEnd):
            if isinstance(self.answers[host], Exception):
                raise self.answers[host]
            return self.answers[host]
        self.done.append((type(call).__name__, host, *([call.system] if hasattr(call, "system") else [])))
        if isinstance(call, UnpackBackup):
            self.requests.append(call)
            self.answers |= self.meanwhile
            return "2027-01-01 00:00:00.5+00"
        return ["kept"]

    def run(self, host, argv, _):
        self.done.append(({STOP_SCRIPT: "stop", START_SCRIPT: "start"}.get(argv[-1], "other"), host))

    def rebuild(self, at=None, approval=None):
        return rebuild_cluster(self, at, approval, print, print)


@pytest.fixture
def service(tmp_path, monkeypatch) -> FakeService:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "wang.fang")
    for module in ("postgresql_rebuild", "postgresql_hosts"):
        monkeypatch.setattr(f"operations.restore.{module}.list_stanzas", lambda service: service.stanzas)
    return FakeService(tmp_path)


def test_all_members_are_stopped_before_the_restored_one_starts(service) -> None:
    """The repository with the most WAL is used, and only the DR cluster is initialised again."""
    report = service.rebuild()

    verbs = [change[0] for change in service.done if change[0] != "other"]
    assert verbs == [
        "UnpackBackup",
        *["stop"] * 3,
        *["SetDataAside"] * 3,
        *["ResetClusterKeys"] * 2,
        "InstallCopy",
        *["start"] * 3,
    ]
    assert [change[1:] for change in service.done if change[0] == "ResetClusterKeys"] == [(WEST, "7"), (FAR, "")]
    assert next(change for change in service.done if change[0] == "start") == ("start", EAST)
    assert (report.exit_code, service.requests[0].repository, len(report.changes[0].kept)) == (
        0,
        "files-east-1",
        3,
    )


@pytest.mark.parametrize(
    ("answers", "code", "why"),
    [
        ({FAR: replace(EMPTY, has_data=True, running="7")}, 4, "still running"),
        ({FAR: replace(EMPTY, free=1 << 20)}, 4, " 1 MB"),
        ({WEST: UNREACHABLE}, 4, WEST),
        ({"files-far-1": UNREACHABLE}, 5, "files-far-1"),
        ({"files-far-1": None, "files-east-1": None}, 5, "backup"),
        ({WEST: replace(EMPTY, has_data=True)}, 4, "second person"),
    ],
)
def test_rebuild_that_might_lose_more_changes_nothing(service, answers, code, why) -> None:
    """A member or a repository may have newer rows."""
    service.answers |= answers

    report = service.rebuild()

    assert (report.exit_code, service.done) == (code, [])
    assert why in report.errors[0]["en"]


@pytest.mark.parametrize(
    "meanwhile",
    [{WEST: replace(EMPTY, has_data=True)}, {WEST: replace(EMPTY, running="7")}, {"files-far-1": archive_end(7)}],
)
def test_cluster_that_returns_during_the_restore_is_left_alone(service, meanwhile) -> None:
    """A restore can take hours."""
    service.meanwhile = meanwhile

    assert (service.rebuild().exit_code, service.done) == (4, [("UnpackBackup", EAST)])


def test_discarding_rows_needs_approval_on_empty_hosts_too(service) -> None:
    """This applies to a target time and to a repository that is left out."""
    assert (service.rebuild(AT).exit_code, service.done) == (4, [])

    del service.stanzas["files-east-1"]

    assert (service.rebuild().exit_code, service.done) == (4, [])


def test_rebuild_that_was_killed_after_its_primary_started_starts_the_rest(service) -> None:
    """Nothing is stopped or restored a second time."""
    service.answers[EAST] = service.answers[WEST] = replace(EMPTY, has_data=True, running="7")

    assert (service.rebuild().exit_code, service.done) == (0, [("start", FAR)])


@pytest.mark.parametrize(("advances", "code"), [(True, 0), (False, 5)])
def test_replica_is_awaited_while_it_advances(service, monkeypatch, advances, code) -> None:
    """Copying takes many times the stall limit here."""
    clock = count(step=rebuild.STALL_SECONDS / 2)
    sizes = iter(range(10))
    monkeypatch.setattr(rebuild, "time", SimpleNamespace(monotonic=lambda: next(clock), sleep=lambda _: None))
    service.answers[FAR], run_command = replace(EMPTY, is_healthy=False), service.call

    def answer(host, call, *more):
        if type(call).__name__ != "ReadRebuildProgress":
            return run_command(host, call, *more)
        size = next(sizes)
        service.answers[FAR] = replace(EMPTY, is_healthy=size == 9)
        return f"{size * advances} MB"

    service.call = answer

    assert service.rebuild().exit_code == code


def test_approval_is_bound_to_the_target_time_and_archive_end(service, tmp_path) -> None:
    """An empty cluster that a deployment created is replaced too."""
    service.answers[EAST] = replace(EMPTY, has_data=True, running="8")
    statement = ApprovalStatement.new(service.cloud.name, service.rebuild().plan_sha256, service.digest, "li.na")
    signed = tmp_path / "signed"
    signed.write_text(sign_approval(statement, create_approvers(tmp_path, service.path, ["li.na"])["li.na"]).text)

    codes = [service.rebuild(AT, signed).exit_code, service.rebuild(None, signed).exit_code]
    service.answers["files-far-1"] = archive_end(7)

    assert [*codes, service.rebuild(None, signed).exit_code] == [4, 0, 4]
