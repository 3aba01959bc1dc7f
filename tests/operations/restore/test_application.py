"""The order and the gates of an application's restore, with scripted hosts. The lab tests run it on real ones."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from dr_drills.evidence.approvals.approval import sign_approval
from dr_drills.evidence.approvals.statement import ApprovalStatement
from govcloud.home import get_state_directory
from operations.restore import application, postgresql, run
from operations.restore.postgresql_scratch import ScratchCopy
from operations.restore.report import RestoreReport
from playbooks.controller.calls import decode_reply
from playbooks.host.backup.restore_survey import DatabaseSurvey
from playbooks.host.object_store import restore_calls
from tests.inventories import clouds
from tests.lab.serve.approvers import create_approvers
from tests.operations.restore.test_plan import AT, survey
from tests.playbooks.host.local_calls import build_service

DIFFERENT = {"same": 1, "changed": 1, "missing": 1, "new": 0, "changes": 2, "overwrites": True, "bytes": 9}
RESULT = {**DIFFERENT, "examples": {"data/张三.pdf": "missing"}, "began": 7.0, "limit": 10, "earliest": 1, "files": 2}
ACTIONS = {
    restore_calls.CompareFiles: "compare",
    restore_calls.PutBackFiles: "put_back",
    restore_calls.ReconcileFiles: "reconcile",
    restore_calls.RemoveNewFiles: "remove_new",
}


class Hosts:
    """Stands in for `RestoreService`, its cloud and its hosts. `answers` replaces a host's reply; `steps` are the calls."""

    name, digest, repository, operator = "roads-cases", "0" * 64, "", None

    def __init__(self, folder: Path) -> None:
        data = clouds.topology(files=clouds.service("object-store"))
        needs = {"db": {"database": "citizen-db"}, "scans": {"bucket": "files"}}
        data["departments"]["roads"]["applications"] = {
            "cases": {"template": "office", "tier": "critical", "count": 0, "needs": needs}
        }
        self.registry, self.deployed, self.hosts = clouds.hosts(data), self, self
        self.cloud, self.path = self.registry.cloud, folder / "city.yaml"
        self.home = get_state_directory(self.cloud.name, {"GOVCLOUD_HOME": str(folder)})
        self.steps, self.answers, self.note = list[str](), dict[str, Any](), print
        self.path.touch()

    def select_database(self, name: str) -> Any:
        return build_service(Mock(call=lambda *_: True), name)

    def perform(self, host: str, call: Any, _show: object) -> Any:
        self.steps.append(f"{ACTIONS[type(call)]} {host}")
        return decode_reply(host, call, json.dumps(self.answers.get(self.steps[-1], {"reply": RESULT})) + "\n")

    def restore(self, **options: Any) -> RestoreReport:
        self.steps.clear()
        return application.restore_application(self, replace(run.RestoreRequest(AT), **options), print, print)

    def sign(self, plan: str) -> Path:
        key = create_approvers(self.path.parent, self.path, ["li.na"])["li.na"]
        statement = ApprovalStatement.new(self.cloud.name, plan, self.digest, "li.na")
        (file := key.with_suffix(".ok")).write_text(sign_approval(statement, key).text)
        return file


@pytest.fixture
def hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Hosts:
    made = Hosts(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "wang.fang")
    monkeypatch.setattr(postgresql, "list_stanzas", print)
    monkeypatch.setattr(postgresql, "_flush_wal", lambda *_: "head")
    monkeypatch.setattr(postgresql, "_open_first_scratch_copy", lambda *_: ScratchCopy("store", "socket", "1F"))
    monkeypatch.setattr(
        postgresql, "_ask_both_sides", lambda *_: [{"db": DatabaseSurvey(survey(checksum=one)["db"])} for one in "ab"]
    )
    monkeypatch.setattr(postgresql, "copy_to_primary", lambda *_: made.steps.append("database") or [])
    return made


def list_actions(hosts: Hosts) -> list[str]:
    return [step.split()[0] for step in hosts.steps]


def test_files_come_back_before_the_rows_and_leave_after_them(hosts: Hosts) -> None:
    """One approval covers both, and nothing changes without it. The report holds no file name."""
    refused = hosts.restore(put_back=True)
    assert (refused.exit_code, list_actions(hosts)) == (4, ["compare"])

    report = hosts.restore(put_back=True, approval=hosts.sign(refused.plan_sha256))

    assert (report.exit_code, list_actions(hosts)) == (
        0,
        ["compare", "put_back", "database", "reconcile", "remove_new"],
    )
    assert {change.state for change in report.changes} == {"done"}
    assert report.examples == {"scans/张三.pdf": "missing"}
    for file in report.journal.folder.iterdir():
        assert "张三" not in file.read_text()
        assert json.dumps("张三")[1:-1] not in file.read_text()


@pytest.mark.parametrize(
    ("found", "code", "states"),
    [({"files": 0}, 0, ["done"]), ({"files": 1}, 0, ["done", "done"]), ({"unrestored": 1}, 1, ["done", "unknown"])],
)
def test_files_that_were_the_same_are_compared_again_after_the_rows(hosts: Hosts, found, code, states) -> None:
    """Users can delete one while the database is loaded."""
    server = hosts.registry.of_service("files")[0].name
    hosts.answers[f"compare {server}"] = {"reply": RESULT | {"changes": 0, "overwrites": False}}
    hosts.answers[f"reconcile {server}"] = {"reply": {"files": 0} | found}

    report = hosts.restore(put_back=True, approval=hosts.sign(hosts.restore().plan_sha256))

    assert list_actions(hosts) == ["compare", "database", "reconcile"]
    assert (report.exit_code, [change.state for change in report.changes]) == (code, states)


def test_an_approval_for_one_path_does_not_cover_another(hosts: Hosts) -> None:
    """A path leaves the database alone."""
    approval = hosts.sign(hosts.restore(path="scans/a").plan_sha256)

    assert hosts.restore(path="scans/b", put_back=True, approval=approval).exit_code == 4
    assert hosts.restore(path="scans/a/", put_back=True, approval=approval).exit_code == 0
    assert list_actions(hosts) == ["compare", "put_back", "remove_new"]
    assert hosts.restore(path="scansion").exit_code == 3


def test_another_server_continues_after_a_site_is_lost(hosts: Hosts) -> None:
    """The lost one is not tried again."""
    first, second, *_ = (host.name for host in hosts.registry.of_service("files"))
    approval = hosts.sign(hosts.restore(path="scans").plan_sha256)
    hosts.answers[f"put_back {first}"] = None

    report = hosts.restore(path="scans", put_back=True, approval=approval)

    assert (report.exit_code, hosts.steps[1:]) == (
        0,
        [f"put_back {first}", f"put_back {second}", f"remove_new {second}"],
    )


@pytest.mark.parametrize(
    ("action", "error", "code"),
    [("compare", "time-not-covered", 3), ("compare", "no-history", 3), ("put_back", "no-space", 4)],
)
def test_the_database_stays_if_the_files_cannot_come_back(hosts: Hosts, action: str, error: str, code: int) -> None:
    """Rows without their files would be a restore only in name."""
    approval = hosts.sign(hosts.restore().plan_sha256)
    hosts.answers[f"{action} {hosts.steps[0].split()[1]}"] = {"error": [error, "1700000000"]}

    assert hosts.restore(put_back=True, approval=approval).exit_code == code
    assert list_actions(hosts)[-1] == action
