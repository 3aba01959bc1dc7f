"""An approver reads what a restore does from its plan file, and the signature covers exactly that."""

import io
import json
import shutil
from datetime import timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from cli import app
from commands import approve
from commands.registration import run_cli
from dr_drills.evidence.approvals import operator_identity
from dr_drills.evidence.approvals.plan_file import PLANS_FOLDER
from govcloud.console import Console
from govcloud.errors import GateRefused
from playbooks.controller.deployed_cloud import DeployedCloud
from tests.dr_drills.error_codes import raises_code
from tests.lab.serve.approvers import create_approvers
from tests.operations.restore.test_application import Hosts, hosts
from tests.operations.restore.test_plan import AT

__all__ = ["hosts"]


def sign(hosts: Hosts, plan: str, monkeypatch: pytest.MonkeyPatch) -> str:
    """Run `approve`, and return what the approver saw. It writes the file `signed`."""
    deployed = DeployedCloud(hosts.path, hosts.cloud, hosts.digest, print)
    monkeypatch.setattr("playbooks.controller.deployed_cloud.open_cloud", lambda *_: deployed)
    key, console = (
        create_approvers(Path(), hosts.path, ["li.na"])["li.na"],
        Console(out=io.StringIO(), err=io.StringIO()),
    )
    approve.write_approval(console, hosts.path, plan, "li.na", key, Path("signed"))
    Path("li.na").unlink()
    return " ".join(console.err.getvalue().split())  # type: ignore[attr-defined] # it is a StringIO


def test_approver_sees_the_application_the_time_and_the_loss(
    hosts: Hosts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The plan file is copied to another machine. Its approval is for that time alone, and its text cannot be edited."""
    monkeypatch.chdir(tmp_path)
    hosts.cloud = hosts.cloud.model_copy(update={"time_zone": "Asia/Shanghai"})
    compared = hosts.restore()
    (file,) = (hosts.home.folder / PLANS_FOLDER).iterdir()
    copy = Path(shutil.move(file, tmp_path))

    shown = sign(hosts, str(compared.plan_sha256), monkeypatch)

    actions, losses = shown.split("What may be lost")
    local_time = AT.astimezone(ZoneInfo("Asia/Shanghai")).isoformat(" ")
    assert all(word in actions for word in (hosts.name, local_time))
    assert all(word in losses for word in ("scans/", compared.changes[-1].database, local_time))
    assert hosts.restore(at=AT - timedelta(days=1), put_back=True, approval=Path("signed")).exit_code == 4
    assert hosts.restore(put_back=True, approval=Path("signed")).exit_code == 0
    document = json.loads(copy.read_text())
    document["plan"]["losses"].pop()
    copy.write_text(json.dumps(document))
    with raises_code(GateRefused, "plan-file-mismatch"):
        sign(hosts, str(copy), monkeypatch)


@pytest.mark.parametrize(
    ("options", "is_refused"), [(["--put-back"], True), (["--keep"], False), (["--rebuild"], False)]
)
def test_put_back_refuses_root_before_it_reads_anything(options, is_refused, monkeypatch, capsys) -> None:
    """A comparison can take hours. The other commands get as far as the missing topology."""
    monkeypatch.setattr(operator_identity, "_iter_account_names", lambda: iter(["root"]))

    run_cli(app, ["restore", "nowhere.yaml", "--json", "--at", "1m ago", *options])

    assert (json.loads(capsys.readouterr().out)["error"]["code"] == "operator-anonymous") == is_refused
