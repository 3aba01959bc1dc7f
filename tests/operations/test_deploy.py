"""Tests of the phases of `deploy` and their combined result."""

from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from threading import Event
from typing import Any
from unittest.mock import MagicMock

import pytest

from commands.deploy.plays import PlayTerminal
from govcloud.console import Console
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.text import Text
from operations.deploy import DeployReport, HostOptions, deploy, require_achievable_rpo
from operations.maintenance.rollout import HostRollout
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
from playbooks.controller.report import ConfigureReport, HostResult, HostVerdict
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import StackPlan, StackStatus
from stacks.rollout.report import RunReport
from stacks.rollout.run import JobResult, JobVerdict
from tests.inventories import clouds
from tests.stacks.city import write_city
from topology.model import Cloud

BUILT = RunReport("city", "deploy", ("east",), (), (), 1.0)
DONE = ConfigureReport("city", (HostResult("a", "east", HostVerdict.CONFIGURED),), (), 1.0)
FAILED = ConfigureReport(
    "city", (HostResult("a", "east", HostVerdict.FAILED, error=OutsideFailed(Text("no room", "没有空间"))),), (), 1.0
)
EMPTY = ConfigureReport("city", (), (), 0.0)


@pytest.fixture
def phases(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Replace each phase with a stub that returns a configurable result and records the call."""
    answers: dict[str, Any] = {"build": BUILT, "configure": DONE, "called": []}

    def stub_phase(phase: str) -> Any:
        def stub(*_: Any, **__: Any) -> Any:
            answers["called"].append(phase)
            return answers.get(phase)

        return stub

    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.chdir(write_city(tmp_path, {"health": 1}).parent)
    answers["stacks"] = build = MagicMock(stacks=[], report=stub_phase("build"))
    monkeypatch.setattr(DeployedCloud, "inventory", None)
    for name, stub in {
        "plan_build": lambda *_: nullcontext(build),
        "require_deployable": lambda _: None,
        "hosts_within_limit": lambda _, options: options,
        "configure": stub_phase("configure"),
        "run_smoke_tests": stub_phase("verify"),
        "patch_hosts": stub_phase("patch"),
    }.items():
        monkeypatch.setattr(f"operations.deploy.{name}", stub)
    return answers


def test_deploy_that_cannot_configure_also_reports_build_errors(
    phases: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The build error is usually the cause of the later one."""

    def refuse(*_: Any) -> Any:
        raise InputInvalid(Text("no line between them", "没有线路"))

    monkeypatch.setattr("operations.deploy.configure", refuse)
    with pytest.raises(InputInvalid):
        run_deploy()
    busy = OutsideFailed(Text("network answers 503", "network 应答 503"))
    stack = StackPlan("city.east.foundation", "east", "foundation", StackStatus.NEW)
    phases["build"] = replace(BUILT, ended=(JobResult(stack, JobVerdict.FAILED, error=busy),))
    report = run_deploy()
    assert [message.what.en for message in report.messages] == ["network answers 503", "no line between them"]
    assert report.exit_code == 5
    assert [error["what"] for error in report.document()["errors"]] == [message.what.en for message in report.messages]


def run_deploy(until: str = "verify") -> DeployReport:
    return deploy(
        open_cloud(Path("smalltown.yaml"), print),
        RunOptions(until=until, yes=True),
        HostOptions(),
        PlayTerminal(Console()),
    )


@pytest.mark.parametrize(
    ("until", "expected_phases"),
    [
        ("build", ["build"]),
        ("configure", ["build", "configure", "patch"]),
        ("verify", ["build", "configure", "patch", "verify"]),
    ],
)
def test_deploy_stops_after_the_until_phase(phases: dict[str, Any], until: str, expected_phases: list[str]) -> None:
    """--until names the last phase that runs."""
    assert run_deploy(until).exit_code == 0
    assert phases["called"] == expected_phases


def test_deploy_with_failed_host_skips_smoke_tests(phases: dict[str, Any]) -> None:
    """The exit code is 5, and unconfigured services are not tested."""
    phases["configure"] = FAILED

    report = run_deploy()
    assert report.exit_code == 5
    assert phases["called"] == ["build", "configure"]
    assert report.document()["ok"] is False


def test_deploy_interrupted_during_build_stops(phases: dict[str, Any]) -> None:
    """No further phase starts after Ctrl-C."""
    phases["build"] = RunReport("city", "deploy", ("east",), (), (), 1.0, interrupted=True)

    assert run_deploy().exit_code == 130
    assert phases["called"] == ["build"]


def test_deploy_without_hosts_succeeds_without_smoke_tests(phases: dict[str, Any]) -> None:
    """A cloud without services has nothing to patch or test."""
    phases["configure"] = EMPTY

    assert run_deploy().exit_code == 0
    assert phases["called"] == ["build", "configure"]


def test_deploy_prints_build_result_before_configuring(
    phases: dict[str, Any], capsys: pytest.CaptureFixture[str]
) -> None:
    """The table of sites goes to stderr after the build, unless nothing was built."""
    run_deploy()
    assert capsys.readouterr() == ("", "")

    stack = StackPlan("city.east.parks", "east", "department", StackStatus.NEW)
    phases["build"] = RunReport("city", "deploy", ("east",), (JobResult(stack, JobVerdict.DONE),), (), 1.0)
    run_deploy()
    out, err = capsys.readouterr()
    assert out == ""
    assert [line.split()[0] for line in err.splitlines()] == ["city:", "site", "east"]


def test_deploy_with_failed_patch_lists_pending_hosts(phases: dict[str, Any]) -> None:
    """Smoke tests do not run after a failed patch."""
    phases["patch"] = HostRollout(["a"], messages=(OutsideFailed(Text("undone", "已回退")),))

    report = run_deploy().document()
    assert (report["exit_code"], report["patch"]["waiting"], phases["called"][-1]) == (5, ["a"], "patch")


@pytest.mark.usefixtures("phases")
@pytest.mark.parametrize(("department", "expected"), [("finance", [("treasury", "budget")]), ("archives", [])])
def test_department_deploy_configures_only_its_own_hosts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, department: str, expected: list[tuple[str, ...]]
) -> None:
    """An empty limit would select every host, and pruning would cover every department."""
    path, limits = tmp_path / "city.yaml", []
    hangzhou = (Path(__file__).parents[2] / "topology" / "hangzhou.yaml").read_text(encoding="utf-8")
    added = "\ndepartments:\n  archives: {quota: {vcpus: 1, ram_gb: 1, disk_gb: 1}}\n"
    path.write_text(hangzhou.replace("\ndepartments:\n", added), encoding="utf-8")
    monkeypatch.setattr("operations.deploy.configure", lambda *given: limits.append(given[1].limit) or DONE)
    monkeypatch.setattr("operations.deploy.prune", lambda *_: pytest.fail("pruned the whole site"))
    options = RunOptions(refresh=True, until="verify", departments=(department,))

    deploy(open_cloud(path, print), options, HostOptions(), PlayTerminal(Console("en")))

    assert limits == expected


@pytest.fixture
def overlapped(phases, monkeypatch):
    """The stubs of `phases`, with a build that has the hosts configured before it ends."""

    def configure(*_):
        phases["called"].append("configure early")
        if isinstance(phases["configure"], Exception):
            raise phases["configure"]
        return phases["configure"]

    phases["stacks"].configure_mock(
        stacks=["one"], can_apply_hosts_first=True, apply_hosts_first=lambda: nullcontext(True)
    )
    monkeypatch.setattr("operations.deploy.configure_with_lock", configure)
    return phases


def test_hosts_configured_during_the_build_are_not_configured_again(overlapped):
    """The later phases still run."""
    assert run_deploy().configure == DONE
    assert overlapped["called"] == ["configure early", "build", "patch", "verify"]


def test_error_of_an_early_configuration_lets_the_build_end(overlapped):
    """The error is raised afterwards, and no later phase runs."""
    overlapped["configure"] = InputInvalid(Text("the bundle is missing", "缺少软件包"))

    with pytest.raises(InputInvalid):
        run_deploy()
    assert overlapped["called"] == ["configure early", "build"]


def test_interrupted_build_reports_the_hosts_that_were_configured(overlapped):
    """The operator must learn that hosts were changed before Ctrl-C."""
    overlapped["build"] = replace(BUILT, interrupted=True)

    report = run_deploy()
    assert (report.exit_code, report.configure) == (130, DONE)
    assert overlapped["called"] == ["configure early", "build"]


def test_hosts_on_another_release_are_left_to_the_reimaging(phases, monkeypatch):
    """They are not configured, but the later phases must not skip them."""
    skipped = {}

    def record(phase, result=None):
        return lambda _, options, *__, **___: skipped.update({phase: options.skip}) or result

    for name in ("has_hosts", "reclaim_all_etcd_space", "probe_configured_hosts", "build_host_maintenance_view"):
        monkeypatch.setattr(f"operations.deploy.{name}", MagicMock())
    monkeypatch.setattr(DeployedCloud, "configured_fleet", None)
    monkeypatch.setattr("operations.deploy.find_release_mismatches", lambda *_: ("old",))
    monkeypatch.setattr("operations.deploy.configure", record("configure", EMPTY))
    monkeypatch.setattr("operations.deploy.reimage_hosts", record("reimage"))
    monkeypatch.setattr("operations.deploy.patch_hosts", record("patch"))

    deploy(
        open_cloud(Path("smalltown.yaml"), print),
        RunOptions(until="verify", yes=True),
        HostOptions(reimage=True),
        PlayTerminal(Console()),
    )

    assert skipped == {"configure": {"old"}, "reimage": set(), "patch": set()}
    assert phases["called"] == ["build", "verify"]


@pytest.mark.usefixtures("phases")
def test_deployment_that_contradicts_an_rpo_of_zero_is_refused() -> None:
    """An operator who skips `validate` would otherwise get a primary that commits alone."""
    data = clouds.topology()
    require_achievable_rpo(Cloud.model_validate(data))
    data["services"]["citizen-db"]["sync"] = "none"
    cloud = DeployedCloud(Path("smalltown.yaml"), Cloud.model_validate(data), "", print)

    with pytest.raises(GateRefused) as refusal:
        deploy(cloud, RunOptions(), HostOptions(), None)

    assert (refusal.value.code, refusal.value.where) == ("rpo-contradicted", "services.citizen-db.sync")


@pytest.mark.parametrize(("until", "lease", "reads"), [("build", None, 1), ("build", "east", 0), ("verify", None, 0)])
def test_run_that_ends_with_the_build_reads_host_keys(
    phases: dict[str, Any], monkeypatch: pytest.MonkeyPatch, until: str, lease: str | None, reads: int
) -> None:
    phases["stacks"].configure_mock(site_lease=lease, stop=Event())
    monkeypatch.setattr("operations.deploy.save_new_host_keys", save := MagicMock())

    run_deploy(until)

    assert save.call_count == reads
