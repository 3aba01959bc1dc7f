"""Tests the approval gate before live rows are overwritten, with real signatures and fake hosts."""

from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from dr_drills.evidence.approvals.approval import sign_approval
from dr_drills.evidence.approvals.statement import ApprovalStatement
from govcloud.home import get_state_directory
from operations.restore import postgresql, run
from operations.restore.postgresql_scratch import ScratchCopy
from playbooks.host.backup.restore_survey import DatabaseSurvey
from tests.inventories import clouds
from tests.lab.serve.approvers import create_approvers
from tests.operations.restore.test_plan import AT, survey
from tests.playbooks.host.local_calls import build_service


def test_overwrite_needs_another_person_each_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing is loaded without an approval, with the operator's own, or with one that was already used."""
    cloud, path, loaded = clouds.hosts().cloud, tmp_path / "city.yaml", []
    home = get_state_directory(cloud.name, {"GOVCLOUD_HOME": str(tmp_path)})
    hosts = Mock(call=lambda host, _: host.endswith("east-1"), perform=lambda *_: [("db", "public.t")])
    members = {"path": path, "cloud": cloud, "digest": "0" * 64, "home": home, "registry": clouds.hosts()}
    service = build_service(hosts, "citizen-db", **members)
    monkeypatch.setattr(postgresql, "list_stanzas", print)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "wang.fang")
    monkeypatch.setattr(postgresql, "_flush_wal", lambda *_: "head")
    monkeypatch.setattr(postgresql, "_open_first_scratch_copy", lambda *_: ScratchCopy("store", "socket", "1F"))
    monkeypatch.setattr(
        postgresql, "_ask_both_sides", lambda *_: [{"db": DatabaseSurvey(survey(checksum=one)["db"])} for one in "ab"]
    )
    monkeypatch.setattr(postgresql, "copy_to_primary", lambda *args: loaded.append(args) or [])
    request = run.RestoreRequest(AT, table="t", put_back=True)
    path.touch()
    unsigned = run.run_restore(service, request, print, print)
    for who, key in create_approvers(tmp_path, path, ("wang.fang", "li.na")).items():
        statement = ApprovalStatement.new(cloud.name, unsigned.plan_sha256, service.deployed.digest, who)
        (tmp_path / f"{who}.ok").write_text(sign_approval(statement, key).text)

    signed = [replace(request, approval=tmp_path / f"{who}.ok") for who in ("wang.fang", "li.na", "li.na")]
    codes = [run.run_restore(service, signed_request, print, print).exit_code for signed_request in signed]

    assert (unsigned.exit_code, codes, len(loaded)) == (4, [4, 0, 4], 1)
