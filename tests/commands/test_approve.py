"""The commands that `recover` prints get a plan approved, and the approval covers the loss that was shown."""

import io
import json
import os
import shlex
import shutil
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

import topology
from commands.approve import write_approval
from dr_drills.drills.planning import DrillOptions
from dr_drills.evidence.approvals.approval import read_approval
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.recovery import planning
from govcloud.console import Console
from govcloud.errors import GovcloudError
from tests.commands.recover import test_run
from tests.commands.recover.test_run import NEWEST, PATH, FakeInspector
from tests.dr_drills.repair.model import QUANZHOU, ModelCloud
from tests.lab.serve.approvers import create_approvers
from tests.topology.planning.test_recovery import STATES
from topology.load import read


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture
def city(tmp_path, monkeypatch):
    """A city loss, in a folder with the topology and an approver's key. The approver has no state directory."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "approver"))
    monkeypatch.setattr("sys.stdin", io.StringIO())
    shutil.copy(QUANZHOU, PATH)
    shutil.copytree(Path(topology.__path__[0]) / "images", "images")
    create_approvers(tmp_path, PATH, ["li.na"])["li.na"].rename("li.na.key")
    monkeypatch.setattr(test_run.DEPLOYED, "digest", read(PATH).digest)
    return FakeInspector(ModelCloud.from_truth(STATES["city-lost"][0]), tmp_path / "operator", monkeypatch)


def plan(city, monkeypatch, newest=NEWEST, **options):
    monkeypatch.setattr(planning, "_estimate_data_loss", lambda *_: newest and DataLossEstimate(newest))
    output = city.recover(plan_only=True, as_json=True, drill_options=DrillOptions(**options))[1]
    return json.loads(output)["way_out"]


def approve(name, out=None):
    """Return the digest that was signed, and what the approver saw."""
    console = Console(out=out or io.StringIO(), err=io.StringIO())
    write_approval(console, PATH, name, "li.na", Path("li.na.key"), Path("signed"))
    return read_approval(Path("signed")).parsed_statement.plan_sha256, console.err.getvalue()


def refuse(name, out=None):
    with pytest.raises(GovcloudError) as refused:
        approve(name, out)
    assert not Path("signed").exists()
    return refused.value.code


def test_printed_approve_command_shows_the_plan_on_another_machine(city, monkeypatch):
    """The operator's state directory is gone, and only the plan file was copied."""
    way = plan(city, monkeypatch)
    lines = city.recover(plan_only=True)[1].replace("\\\n", "").splitlines()
    words = shlex.split(next(line for line in lines if "govcloud approve" in line))
    shutil.copy(way["plan_file"], ".")
    shutil.rmtree("operator")

    digest, shown = approve(words[words.index("--plan") + 1])

    assert digest == way["plan_sha256"]
    assert all(step["rule"] in shown for step in way["steps"])
    assert f"{NEWEST:%Y-%m-%d %H:%M:%S}" in shown


def test_digest_is_signed_only_if_its_plan_can_be_shown(city, monkeypatch):
    """Scripts pass the digest."""
    way = plan(city, monkeypatch)
    assert refuse(way["plan_sha256"]) == "plan-file-missing"

    monkeypatch.setenv("GOVCLOUD_HOME", str(Path("operator").absolute()))
    folder = Path("operator/stacks")
    (folder / "city").rename(folder / "quanzhou")
    assert "promote-dr" in approve(way["plan_sha256"])[1]


def test_plan_that_differs_from_its_digest_or_topology_is_not_signed(city, monkeypatch):
    """Neither is a damaged or missing file."""
    way = plan(city, monkeypatch)
    text, copy = Path(way["plan_file"]).read_text(), Path(Path(way["plan_file"]).name)
    copy.write_text(text.replace("possible data loss", "no data loss"))
    assert refuse(str(copy)) == refuse(way["plan_sha256"]) == "plan-file-mismatch"
    copy.write_text(Path(plan(city, monkeypatch, NEWEST + timedelta(seconds=5))["plan_file"]).read_text())
    assert refuse(way["plan_sha256"]) == "plan-file-mismatch"
    copy.write_text(text[:-20])
    assert (refuse(str(copy)), refuse("other.plan")) == ("plan-file-malformed", "plan-file-missing")
    PATH.write_text(PATH.read_text().replace("latency_ms: ", "latency_ms: 1", 1))
    assert refuse(way["plan_file"]) == "plan-file-mismatch"


def test_approver_at_a_terminal_must_confirm(city, monkeypatch):
    """Nothing is signed after any other answer."""
    way = plan(city, monkeypatch)
    monkeypatch.setattr("sys.stdin", Terminal("no\nyes\n"))

    assert refuse(way["plan_file"], Terminal()) == "not-confirmed"
    assert approve(way["plan_file"], Terminal())[0] == way["plan_sha256"]


@pytest.mark.parametrize(("seconds", "is_valid"), [(0, True), (30, True), (-30, False)])
def test_approval_is_void_only_if_the_loss_has_grown(city, monkeypatch, seconds, is_valid):
    """The copy to be promoted has since received more transactions, or has lost some."""
    digest, _ = approve(plan(city, monkeypatch)["plan_file"])

    later = plan(city, monkeypatch, NEWEST + timedelta(seconds=seconds), approval=Path("signed"))

    assert (later["plan_sha256"] == digest) is is_valid


def test_digest_survives_a_brief_lack_of_the_estimate(city, monkeypatch):
    """After an hour without one, the plan says that the loss is unknown. Approving that covers any loss."""
    first = plan(city, monkeypatch)
    written = Path(first["plan_file"]).stat().st_mtime
    assert plan(city, monkeypatch, None)["plan_sha256"] == first["plan_sha256"]
    assert Path(first["plan_file"]).stat().st_mtime == written

    os.utime(first["plan_file"], (0, written - 3601))
    unknown = plan(city, monkeypatch, None, plan=first["plan_sha256"])["plan_sha256"]
    assert unknown != first["plan_sha256"]
    assert plan(city, monkeypatch, plan=unknown)["plan_sha256"] == unknown
    assert plan(city, monkeypatch)["plan_sha256"] == first["plan_sha256"]


def test_earlier_statement_does_not_stand_in_for_another_plan(city, monkeypatch):
    """The situation has changed since the signature."""
    first = plan(city, monkeypatch)
    city.model = replace(city.model, truth=STATES["majority-lost"][0])

    assert plan(city, monkeypatch, plan=first["plan_sha256"])["plan_sha256"] != first["plan_sha256"]
