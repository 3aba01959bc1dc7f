"""The phases of `deploy` and what they come to together."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from commands import deployment
from commands.deployment import DeployReport, HostOptions, deploy
from commands.plays import PlayTerminal
from govcloud.console import Console
from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from operations.maintenance.rollout import HostRollout
from playbooks.controller.report import ConfigureReport, HostResult, HostVerdict
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import StackPlan, StackStatus
from stacks.rollout.report import RunReport
from stacks.rollout.run import JobResult, JobVerdict

BUILT = RunReport("city", "deploy", ("east",), (), (), 1.0)
DONE = ConfigureReport("city", (HostResult("a", "east", HostVerdict.CONFIGURED),), (), 1.0)
FAILED = ConfigureReport(
    "city", (HostResult("a", "east", HostVerdict.FAILED, error=OutsideFailed(Text("no room", "没有空间"))),), (), 1.0
)
EMPTY = ConfigureReport("city", (), (), 0.0)


@pytest.fixture
def phases(monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Let each phase answer what the test says, and note which were asked."""
    answers: dict[str, Any] = {"build": BUILT, "configure": DONE, "asked": []}

    def answer(phase: str) -> Any:
        def give(*_: Any, **__: Any) -> Any:
            answers["asked"].append(phase)
            return answers.get(phase)

        return give

    monkeypatch.setattr("stacks.rollout.deploy.deploy", answer("build"))
    monkeypatch.setattr("playbooks.controller.configure.configure", answer("configure"))
    monkeypatch.setattr(deployment, "run_smoke_tests", answer("verify"))
    monkeypatch.setattr(deployment.Maintenance, "patch", answer("patch"))
    return answers


def test_deploy_whose_configuring_cannot_begin_says_what_building_met_too(
    phases: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The cause is most often there."""

    def refuse(*_: Any) -> Any:
        raise InputInvalid(Text("no line between them", "没有线路"))

    monkeypatch.setattr("playbooks.controller.configure.configure", refuse)
    with pytest.raises(InputInvalid):
        go()
    busy = OutsideFailed(Text("network answers 503", "network 应答 503"))
    stack = StackPlan("city.east.foundation", "east", "foundation", StackStatus.NEW)
    phases["build"] = replace(BUILT, ended=(JobResult(stack, JobVerdict.FAILED, error=busy),))
    found = go()
    assert [message.what.en for message in found.messages] == ["network answers 503", "no line between them"]
    assert found.exit_code == 5
    assert [error["what"] for error in found.document()["errors"]] == [message.what.en for message in found.messages]


def go(until: str = "verify") -> DeployReport:
    return deploy(Path("city.yaml"), RunOptions(until=until, yes=True), HostOptions(), PlayTerminal(Console()))


@pytest.mark.parametrize(
    ("until", "asked"),
    [
        ("build", ["build"]),
        ("configure", ["build", "configure", "patch"]),
        ("verify", ["build", "configure", "patch", "verify"]),
    ],
)
def test_deploy_goes_as_far_as_it_is_told(phases: dict[str, Any], until: str, asked: list[str]) -> None:
    """Each word names the last phase."""
    assert go(until).exit_code == 0
    assert phases["asked"] == asked


def test_deploy_after_a_failed_host_proves_nothing(phases: dict[str, Any]) -> None:
    """Exit code 5, and no word about services that were not configured."""
    phases["configure"] = FAILED

    found = go()
    assert found.exit_code == 5
    assert phases["asked"] == ["build", "configure"]
    assert found.document()["ok"] is False


def test_deploy_interrupted_while_building_ends_there(phases: dict[str, Any]) -> None:
    """Ctrl-C is not followed by a second phase."""
    phases["build"] = RunReport("city", "deploy", ("east",), (), (), 1.0, interrupted=True)

    assert go().exit_code == 130
    assert phases["asked"] == ["build"]


def test_deploy_of_a_city_without_services_has_nothing_to_configure(phases: dict[str, Any]) -> None:
    """No hosts, no proofs, no failure."""
    phases["configure"] = EMPTY

    assert go().exit_code == 0
    assert phases["asked"] == ["build", "configure"]


def test_deploy_tells_of_the_sites_while_it_configures(
    phases: dict[str, Any], capsys: pytest.CaptureFixture[str]
) -> None:
    """Their table stands with the progress as soon as they are built; where nothing was built there is nothing to tell."""
    go()
    assert capsys.readouterr() == ("", "")

    stack = StackPlan("city.east.parks", "east", "department", StackStatus.NEW)
    phases["build"] = RunReport("city", "deploy", ("east",), (JobResult(stack, JobVerdict.DONE),), (), 1.0)
    go()
    out, err = capsys.readouterr()
    assert out == ""
    assert [line.split()[0] for line in err.splitlines()] == ["city:", "site", "east"]


def test_deploy_after_a_failed_patch_names_who_waits(phases: dict[str, Any]) -> None:
    """And proves nothing."""
    phases["patch"] = HostRollout(["a"], messages=(OutsideFailed(Text("undone", "已回退")),))

    found = go().document()
    assert (found["exit_code"], found["patch"]["waiting"], phases["asked"][-1]) == (5, ["a"], "patch")
