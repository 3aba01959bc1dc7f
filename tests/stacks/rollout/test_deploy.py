"""Tests of deploy against in-memory sites: which stacks are built, skipped or refused."""

import json
import os
import signal
import threading
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import GateRefused, InputInvalid, Interrupted, OutcomeUnknown, SiteUnreachable
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from operations import deploy as deployment
from playbooks.controller.deployed_cloud import open_cloud
from stacks.engine.events import Op, ResourceFailure
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import StackStatus
from stacks.rollout.report import RunReport
from stacks.rollout.run import JobVerdict
from stacks.rollout.workspace import Workspace
from tests.stacks.city import FakeCloud, FakeTerminal, backends, records_of, write_city
from tests.stacks.commands import deploy, destroy, preview
from topology.addressing.ledger import ledger_path

TWO = {"health": 4, "roads": 4}
ALL = {f"smalltown.{s}.{d}" for s in ("east", "west") for d in ("foundation", "health", "roads")}


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    folder = tmp_path / "home"
    monkeypatch.setenv("GOVCLOUD_HOME", str(folder))
    return folder


@pytest.fixture
def fake_cloud(home: Path) -> FakeCloud:
    return FakeCloud()


def build(folder: Path, fake_cloud: FakeCloud, departments: dict[str, int], **options: Any) -> RunReport:
    return deploy(
        write_city(folder, departments), RunOptions(**{"yes": True, **options}), FakeTerminal(), backends(fake_cloud)
    )


def with_image(folder: Path) -> tuple[Path, Path]:
    """Write a topology with one image; return its path and that of the image, which is not created."""
    path, image = write_city(folder, TWO), folder / "images" / "a.raw"
    path.write_text(path.read_text() + "images: {debian-12: {file: images/a.raw}}\n", encoding="utf-8")
    image.parent.mkdir()
    return path, image


def test_deploy_of_a_new_cloud_builds_every_stack(tmp_path: Path, fake_cloud: FakeCloud, home: Path) -> None:
    """Every stack is built and recorded, and the address ledger is written."""
    report = build(tmp_path, fake_cloud, TWO)
    assert set(fake_cloud.deployed) == ALL
    assert report.exit_code == 0
    assert {r["result"] for r in records_of(home).values()} == {"done"}
    assert set(records_of(home)) == ALL
    assert "health" in (tmp_path / "smalltown.addresses.yaml").read_text()


def test_repeated_deploy_changes_nothing(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The second run succeeds without contacting any site."""
    build(tmp_path, fake_cloud, TWO)
    fake_cloud.calls.clear()
    fake_cloud.unreachable = {"east", "west"}
    report = build(tmp_path, fake_cloud, TWO)
    assert (report.exit_code, report.ended, len(report.unchanged)) == (0, (), 6)
    assert not fake_cloud.calls


def test_plan_warns_if_the_ledger_of_a_deployed_cloud_is_missing(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """There is no warning before the first deploy or while the ledger exists."""
    terminal, path = FakeTerminal(), write_city(tmp_path, TWO)
    deploy(path, RunOptions(yes=True), terminal, backends(fake_cloud))
    preview(path, RunOptions(), terminal, backends(fake_cloud))
    assert not any(str(ledger_path(path)) in note for note in terminal.notes)

    ledger_path(path).unlink()
    preview(path, RunOptions(), terminal, backends(fake_cloud))
    assert any(str(ledger_path(path)) in note for note in terminal.notes)


def test_deploy_of_a_new_department_changes_only_its_stacks(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The other stacks make no API calls."""
    build(tmp_path, fake_cloud, TWO)
    fake_cloud.calls.clear()
    build(tmp_path, fake_cloud, {**TWO, "schools": 4})
    assert set(fake_cloud.calls) == {"smalltown.east.schools", "smalltown.west.schools"}


def test_deploy_of_a_changed_department_changes_only_its_stacks(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """A changed quota updates only that department."""
    build(tmp_path, fake_cloud, TWO)
    fake_cloud.calls.clear()
    report = build(tmp_path, fake_cloud, {**TWO, "roads": 8})
    assert set(fake_cloud.calls) == {"smalltown.east.roads", "smalltown.west.roads"}
    assert report.site("east").ops[Op.UPDATE] == 2


def test_removing_a_department_requires_the_delete_option(tmp_path: Path, fake_cloud: FakeCloud, home: Path) -> None:
    """The error lists the options that allow deleting the stacks and their records."""
    build(tmp_path, fake_cloud, TWO)
    with pytest.raises(GateRefused) as refused:
        build(tmp_path, fake_cloud, {"health": 4})
    gone = frozenset({"smalltown.east.roads", "smalltown.west.roads"})
    assert all(f"--delete {stack}" in refused.value.say("en") for stack in gone)
    assert set(fake_cloud.deployed) == ALL
    build(tmp_path, fake_cloud, {"health": 4}, delete=gone)
    assert set(fake_cloud.deployed) == set(records_of(home)) == ALL - gone


def test_deploy_with_an_unreachable_site_builds_the_others(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The site is reported once with exit code 5, and a rerun completes the cloud."""
    fake_cloud.unreachable = {"west"}
    report = build(tmp_path, fake_cloud, TWO)
    assert set(fake_cloud.deployed) == {s for s in ALL if ".east." in s}
    assert report.exit_code == 5
    assert [(type(m), m.where) for m in report.messages] == [(SiteUnreachable, "west")]
    fake_cloud.unreachable = set()
    assert build(tmp_path, fake_cloud, TWO).exit_code == 0
    assert set(fake_cloud.deployed) == ALL


def test_failed_foundation_skips_its_departments(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Departments at that site are skipped, and the other site is built."""
    fake_cloud.failures = {"smalltown.west.foundation": ResourceFailure("a::b::c::d", Op.CREATE, "HTTP 409")}
    report = build(tmp_path, fake_cloud, TWO)
    verdicts = {end.plan.stack: end.verdict for end in report.ended}
    assert verdicts["smalltown.west.foundation"] is JobVerdict.FAILED
    assert verdicts["smalltown.west.roads"] is JobVerdict.SKIPPED
    assert verdicts["smalltown.east.roads"] is JobVerdict.DONE
    assert report.exit_code == 5


def test_unknown_outcome_exits_with_6(tmp_path: Path, fake_cloud: FakeCloud, home: Path) -> None:
    """A lost response is recorded as unknown, and the next deploy runs that stack again."""
    stack = "smalltown.west.roads"
    fake_cloud.failures = {stack: ResourceFailure("a::b::c::d", Op.CREATE, "lost", unknown=True)}
    report = build(tmp_path, fake_cloud, TWO)
    assert report.exit_code == 6
    assert [type(m) for m in report.messages] == [OutcomeUnknown]
    assert records_of(home)[stack]["result"] == "unknown"
    fake_cloud.failures, fake_cloud.calls = {}, type(fake_cloud.calls)()
    assert build(tmp_path, fake_cloud, TWO).exit_code == 0
    assert set(fake_cloud.calls) == {stack}


def test_stack_recorded_as_in_progress_is_planned_again(tmp_path: Path, fake_cloud: FakeCloud, home: Path) -> None:
    """A stack whose build was interrupted is never skipped."""
    build(tmp_path, fake_cloud, TWO)
    path = home / "stacks" / "smalltown" / "records" / "smalltown.east.roads.json"
    path.write_text(path.read_text().replace('"done"', '"acting"'))
    plan = preview(write_city(tmp_path, TWO), RunOptions(), FakeTerminal(), backends(fake_cloud))
    assert [(s.stack, s.status) for s in plan.stacks_to_run] == [("smalltown.east.roads", StackStatus.UNFINISHED)]


def test_unconfirmed_deploy_changes_nothing(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The prompt shows the counts, and any answer but yes cancels."""
    terminal = FakeTerminal(says="no")
    with pytest.raises(GateRefused) as caught:
        deploy(write_city(tmp_path, TWO), RunOptions(), terminal, backends(fake_cloud))
    assert caught.value.code == "not-confirmed"
    assert "create 12" in terminal.questions[0]
    assert not fake_cloud.deployed
    assert not (tmp_path / "smalltown.addresses.yaml").exists()


def test_deploy_refused_by_its_gate_changes_nothing(
    tmp_path: Path, fake_cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The gate checks the selected sites before the user is prompted."""
    asked = []

    def gate(workspace: Workspace) -> None:
        asked.append(workspace.sites)
        raise GateRefused(Text("it cannot be built there yet", "尚不能在此建设"), code="test-gate")

    monkeypatch.setattr(deployment, "require_deployable", gate)
    cloud, terminal = open_cloud(write_city(tmp_path, TWO), print), FakeTerminal()
    with pytest.raises(GateRefused) as caught:
        deployment.deploy(cloud, RunOptions(), deployment.HostOptions(), terminal, backends(fake_cloud))
    assert caught.value.code == "test-gate"
    assert (asked, terminal.questions, fake_cloud.deployed) == ([("east", "west")], [], {})


def test_ctrl_c_at_the_prompt_exits_immediately(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """One Ctrl-C is enough while nothing is running."""
    terminal = FakeTerminal(meanwhile=lambda: os.kill(os.getpid(), signal.SIGINT))
    with pytest.raises(KeyboardInterrupt):
        deploy(write_city(tmp_path, TWO), RunOptions(), terminal, backends(fake_cloud))
    assert not fake_cloud.deployed


def test_topology_changed_during_the_prompt_is_refused(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Only the confirmed topology is deployed."""
    terminal = FakeTerminal(meanwhile=lambda: write_city(tmp_path, {**TWO, "schools": 1}))
    with pytest.raises(GateRefused) as caught:
        deploy(write_city(tmp_path, TWO), RunOptions(), terminal, backends(fake_cloud))
    assert caught.value.code == "topology-changed-after-plan"
    assert not fake_cloud.deployed


def test_image_changed_during_the_prompt_is_refused(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The confirmation also covers the contents of images."""
    path, image = with_image(tmp_path)
    image.write_bytes(b"first")
    terminal = FakeTerminal(meanwhile=lambda: image.write_bytes(b"second"))
    with pytest.raises(GateRefused) as caught:
        deploy(path, RunOptions(), terminal, backends(fake_cloud))
    assert caught.value.code == "topology-changed-after-plan"
    assert not fake_cloud.deployed


def test_changed_image_with_the_same_name_is_detected(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """New contents replan the foundations, and identical contents do not."""
    path, image = with_image(tmp_path)
    for content in (b"first", b"second", b"second"):
        image.write_bytes(content)
        plan = preview(path, RunOptions(), FakeTerminal(), backends(fake_cloud))
        deploy(path, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    image.write_bytes(b"third")
    assert [stack.stack for stack in plan.stacks_to_run] == []
    plan = preview(path, RunOptions(), FakeTerminal(), backends(fake_cloud))
    assert [stack.stack for stack in plan.stacks_to_run] == ["smalltown.east.foundation", "smalltown.west.foundation"]


def test_deploy_with_a_missing_image_file_changes_nothing(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The error names the file, and destroy still works."""
    path, image = with_image(tmp_path)
    with pytest.raises(InputInvalid, match="debian-12") as refused:
        deploy(path, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert refused.value.code == "image-file-unreadable"
    assert refused.value.where == str(image)
    assert not fake_cloud.deployed
    assert destroy(path, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud)).exit_code == 0


def test_concurrent_deploy_is_refused(tmp_path: Path, fake_cloud: FakeCloud, home: Path) -> None:
    """The error names the command that holds the lock."""
    build(tmp_path, fake_cloud, TWO)
    with (
        hold_cloud_lock(home / "stacks" / "smalltown" / "lock", "govcloud destroy"),
        pytest.raises(GateRefused, match="govcloud destroy") as caught,
    ):
        build(tmp_path, fake_cloud, TWO)
    assert caught.value.code == "cloud-locked"


def test_deploy_of_one_site_leaves_the_other_unchanged(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """With --site, the stacks of other sites are neither built nor removed."""
    build(tmp_path, fake_cloud, TWO, sites=("east",))
    assert set(fake_cloud.deployed) == {s for s in ALL if ".east." in s}
    build(tmp_path, fake_cloud, TWO, sites=("west",))
    assert set(fake_cloud.deployed) == ALL


def test_interrupted_deploy_finishes_only_running_stacks(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Ctrl-C exits with 130, and a rerun completes the cloud."""
    fake_cloud.may_finish = threading.Event()
    terminal = FakeTerminal()

    def interrupt() -> None:
        fake_cloud.build_started.wait(10)
        os.kill(os.getpid(), signal.SIGINT)
        fake_cloud.may_finish.set() if fake_cloud.may_finish else None

    interrupter = threading.Thread(target=interrupt)
    interrupter.start()
    report = deploy(write_city(tmp_path, TWO), RunOptions(yes=True), terminal, backends(fake_cloud))
    interrupter.join()
    assert report.exit_code == 130
    assert isinstance(report.messages[-1], Interrupted)
    assert any("Ctrl-C" in note for note in terminal.notes)
    assert set(fake_cloud.deployed) < ALL
    assert {e.verdict for e in report.ended} <= {JobVerdict.DONE, JobVerdict.SKIPPED}
    fake_cloud.may_finish = None
    assert build(tmp_path, fake_cloud, TWO).exit_code == 0
    assert set(fake_cloud.deployed) == ALL


def test_changed_foundation_reruns_its_departments(tmp_path: Path, fake_cloud: FakeCloud, home: Path) -> None:
    """Departments receive the foundation's new outputs in the same run."""
    build(tmp_path, fake_cloud, TWO)
    path = home / "stacks" / "smalltown" / "records" / "smalltown.east.foundation.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), "result": "acting", "outputs": "others"}))
    fake_cloud.deployed["smalltown.east.foundation"] = "older"
    fake_cloud.calls.clear()
    before = records_of(home)["smalltown.east.roads"]["needs"]
    build(tmp_path, fake_cloud, TWO)
    assert records_of(home)["smalltown.east.roads"]["needs"] == before
    assert set(fake_cloud.calls) == {f"smalltown.east.{d}" for d in ("foundation", "health", "roads")}


def test_json_report_has_the_code_of_each_error(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Scripts can identify a failure by its code instead of its wording."""
    fake_cloud.failures = {"smalltown.west.roads": ResourceFailure("a::b::c::d", Op.CREATE, "HTTP 409")}

    (error,) = build(tmp_path, fake_cloud, TWO).document()["errors"]

    assert (error["code"], error["exit_code"]) == ("resource-operation-failed", 5)
