"""Choosing between the lab and production, what production refuses, and how its runs are recorded."""

import io
import json
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from commands.drill.run import show_drill_plan
from commands.injector import find_lab
from dr_drills.drills.fault_environment import ENVIRONMENT_VARIABLE
from dr_drills.drills.gates import require_injectable_faults
from dr_drills.drills.history import serialize_fault
from dr_drills.drills.lab_access import LabAccess
from dr_drills.drills.planning import DrillOptions, PlannedRun
from dr_drills.drills.resolution import PlannedFault
from dr_drills.drills.runs import describe_runs_with_faults, require_no_open_run
from dr_drills.drills.scenarios.scenario import DrillLevel
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, write_report
from govcloud.console import Console
from govcloud.errors import GateRefused, WrongUsage
from lab.layout import resolve_layout
from lab.up import plan_sites
from tests.dr_drills.drills.simulated_cloud import FAST
from tests.dr_drills.drills.test_gates import NAME, FakeTools, tools
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.report.runs import FACTS
from topology.model.rehearsals import Rehearsals

__all__ = ["tools"]
SITE_CUT = PlannedFault("cut", "site", "donghai", 0.0, None)


def plan(tools: FakeTools, fault: PlannedFault = SITE_CUT, *, opted_in: bool = True) -> PlannedRun:
    cloud = tools.deployed.cloud.model_copy(update={"rehearsals": Rehearsals() if opted_in else None})
    resolved = replace(FAST, faults=(fault,), services=tuple(cloud.of_kind("postgresql")))
    return PlannedRun(cast("Any", tools.change(cloud=cloud)), resolved, (), "")


@pytest.mark.parametrize("is_lab_url", [True, False])
def test_lab_is_chosen_only_if_clouds_yaml_points_to_it(
    tools: FakeTools, monkeypatch: pytest.MonkeyPatch, *, is_lab_url: bool
) -> None:
    """A lab of the same name does not make another cloud a lab."""
    indexes = {name: index for index, name in enumerate(tools.deployed.cloud.sites)}
    sites = plan_sites(tools.deployed.cloud, resolve_layout(NAME), 9, indexes)
    urls = {site.entry: site.auth_url if is_lab_url else "https://keystone.example/v3" for site in sites}
    clouds = tools.deployed.path.parent / "clouds.yaml"
    clouds.write_text(json.dumps({"clouds": {entry: {"auth": {"auth_url": url}} for entry, url in urls.items()}}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(clouds))
    facts = plan(replace(tools, lab=LabAccess(cast("Any", None), lambda: sites))).describe_environment()

    assert facts["environment"] == ("lab" if is_lab_url else "production")
    assert facts["not_tested"]


def test_variable_overrides_the_choice_of_environment(tools: FakeTools, monkeypatch: pytest.MonkeyPatch) -> None:
    """`production` hides a running lab, `lab` forbids production, and a typing mistake chooses neither."""
    monkeypatch.setattr("lab.wan.wiring.wiring_file", lambda _: tools.deployed.path)
    assert find_lab(tools.deployed.cloud)
    monkeypatch.setenv(ENVIRONMENT_VARIABLE, "production")
    assert find_lab(tools.deployed.cloud) is None
    require_injectable_faults(plan(tools))
    monkeypatch.setenv(ENVIRONMENT_VARIABLE, "lab")
    with raises_code(GateRefused, "lab-required"):
        require_injectable_faults(plan(tools))
    monkeypatch.setenv(ENVIRONMENT_VARIABLE, "labs")
    with raises_code(WrongUsage, "fault-environment-unknown"):
        find_lab(tools.deployed.cloud)


@pytest.mark.parametrize("opted_in", [True, False])
def test_lab_only_fault_is_refused_with_an_alternative(tools: FakeTools, *, opted_in: bool) -> None:
    """The error code is the one that released versions gave."""
    with raises_code(GateRefused, "lab-required") as raised:
        require_injectable_faults(plan(tools, PlannedFault("cut", "carrier", "x", 0.0, None), opted_in=opted_in))

    assert "city-partition" in raised.value.fix.en


@pytest.mark.parametrize(
    ("kind", "level", "code"), [("carrier", "full", 4), ("carrier", "tabletop", 0), ("site", "full", 0)]
)
def test_plan_fails_only_for_a_drill_that_production_can_never_run(
    tools: FakeTools, monkeypatch: pytest.MonkeyPatch, kind: str, level: DrillLevel, code: int
) -> None:
    """A missing opt-in is only listed, as released versions showed the plan in that case too."""
    planned, output = plan(tools, replace(SITE_CUT, kind=kind), opted_in=False), io.StringIO()
    monkeypatch.setattr("dr_drills.drills.planning.plan_drill", lambda *_: planned)
    console = Console("en", as_json=True, out=output, err=io.StringIO())

    assert show_drill_plan(console, tools.deployed, "any", DrillOptions(level)) == code
    refusals = [one["code"] for one in json.loads(output.getvalue())["refusals"]]
    assert refusals == ([] if level == "tabletop" else ["lab-required"])


def test_database_without_clients_may_not_be_hit(tools: FakeTools) -> None:
    """No stop condition would notice its outage."""
    planned = plan(tools)

    with raises_code(GateRefused, "drill-databases-unwatched"):
        require_injectable_faults(replace(planned, resolved=replace(planned.resolved, services=())))


def leave_run(folder: Path, *, is_ended: bool, **facts: Any) -> Path:
    """Leave a run whose fault is not recorded as healed."""
    with Journal.begin(folder / "run", "run", {**FACTS, **facts}) as journal:
        journal.append(EventKind.FAULT_INTENT, "cut", **serialize_fault(SITE_CUT.key))
        if is_ended:
            journal.append(EventKind.RUN_ENDED, "", verdict="unknown")
    return folder / "run"


def test_unconfirmed_healing_on_production_does_not_block_recovery(tmp_path: Path) -> None:
    """It still blocks the next drill, and a lab's fault, which never expires, blocks both."""
    leave_run(tmp_path / "production", is_ended=True, environment="production")
    leave_run(tmp_path / "old", is_ended=True)
    require_no_open_run(tmp_path / "production", for_recovery=True)

    for name, for_recovery in (("production", False), ("old", True)):
        with raises_code(GateRefused, "run-unfinished"):
            require_no_open_run(tmp_path / name, for_recovery=for_recovery)


def test_next_command_names_an_interrupted_production_drill(tmp_path: Path) -> None:
    """It points to `recover`, because the faults have expired and only fences remain."""
    leave_run(tmp_path, is_ended=False, environment="production")
    (line,) = describe_runs_with_faults(tmp_path, Path("city.yaml"))

    assert "govcloud recover city.yaml" in line.en


def test_report_has_the_environment_only_if_the_run_recorded_it(tmp_path: Path) -> None:
    """The report of an older run stays as it was, so that it still verifies."""
    untested = [{"en": "<b>routers", "zh": "路由器"}]
    new = leave_run(tmp_path / "new", is_ended=True, environment="production", not_tested=untested)
    report, old_report = write_report(new), write_report(leave_run(tmp_path / "old", is_ended=True))

    assert (report["environment"], report["not_tested"]) == ("production", untested)
    assert report.keys() - old_report.keys() == {"environment", "not_tested"}
    assert "&lt;b&gt;routers" in (new / REPORT_HTML).read_text(encoding="utf-8")
