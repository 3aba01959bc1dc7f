"""Plans a drill against the current state of a cloud: its steps and their expected durations."""

import socket
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any

from dr_drills.drills.failover_tools import FailoverTools, build_failover_tools
from dr_drills.drills.fault_environment import (
    FaultEnvironment,
    choose_environment,
    describe_spared_primaries,
    list_untested,
)
from dr_drills.drills.forecast import PredictedStep, predict_steps
from dr_drills.drills.lab_access import FindLab
from dr_drills.drills.resolution import ResolutionContext, ResolvedScenario, TargetSelection, resolve_scenario
from dr_drills.drills.runs import build_plan_content
from dr_drills.drills.scenarios.catalogue import find_scenario_file, is_scenario, load_named_scenario
from dr_drills.drills.scenarios.scenario import DrillLevel, Scenario
from dr_drills.drills.scheduled_runs import get_drill_targets
from dr_drills.evidence.approvals.approvers_file import get_signed_approvers_digest
from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.approvals.plan_file import hash_plan
from dr_drills.evidence.report.history import collect_step_durations, read_drill_reports
from dr_drills.evidence.report.record import RULES_REVISION
from dr_drills.evidence.report.site_map import describe_sites_and_links
from govcloud.errors import GateRefused
from govcloud.text import Text
from govcloud.times import name_time_zone
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.model import Cloud
from topology.planning.cluster_state import ClusterState
from topology.planning.recovery import find_primary_site


@dataclass(frozen=True)
class DrillOptions:
    """The command-line options of a drill.

    `targets` holds options such as --site and --link, and `plan` is the hash of the approved plan (--plan).
    """

    level: DrillLevel = "full"
    targets: Mapping[str, str] = field(default_factory=dict)
    approval: Path | None = None
    allow_data_loss: bool = False
    plan: str = ""
    window: str = ""
    break_glass: bool = False
    signature_files: tuple[Path, ...] = ()
    attestation_files: tuple[Path, ...] = ()
    excluded_applications: tuple[str, ...] = ()


@dataclass(frozen=True)
class PlannedRun:
    """A drill or recovery that is ready to start. `digest` is the hash of its plan, which a second person approves.

    `approvers_sha256` is the hash of the list of approvers if a supervising organization signed that list, else "".
    `stated_loss` is the possible loss as `recover` shows it to the approver.
    """

    tools: FailoverTools
    resolved: ResolvedScenario
    steps: tuple[PredictedStep, ...]
    digest: str
    approvers_sha256: str = ""
    primary_sites: Mapping[str, str] = field(default_factory=dict)
    primary_hosts: Mapping[str, str] = field(default_factory=dict)
    stated_loss: Mapping[str, Any] | None = None

    @property
    def deployed(self) -> DeployedCloud:
        return self.tools.deployed

    @property
    def content(self) -> dict[str, Any]:
        """The JSON values that hash to `digest`."""
        steps = [predicted.document() for predicted in self.steps]
        return build_plan_content(self.resolved, steps, self.deployed.digest, self.approvers_sha256, self.stated_loss)

    def with_stated_loss(self, stated_loss: Mapping[str, Any]) -> PlannedRun:
        """Return this plan with a digest that also covers a statement of its possible loss."""
        stated = replace(self, stated_loss=stated_loss)
        return replace(stated, digest=hash_plan(stated.content))

    @property
    def predicted_s(self) -> float:
        return sum(predicted.predicted_s for predicted in self.steps)

    @cached_property
    def environment(self) -> FaultEnvironment:
        return choose_environment(self.tools.lab)

    def describe_environment(self) -> dict[str, Any]:
        """Return where the drill runs and what it does not test, as JSON values."""
        untested = list_untested(self.deployed.cloud, self.resolved, self.environment)
        untested += describe_spared_primaries(self.resolved, self.primary_sites)
        return {"environment": str(self.environment), "not_tested": [text._asdict() for text in untested]}

    @property
    def needs_second_person(self) -> bool:
        return any(predicted.needs_second_person for predicted in self.steps)

    def build_facts(self) -> dict[str, Any]:
        """Return the data for `run-began`, the journal's first event: the scenario, plan, hashes and operator."""
        return {
            **build_run_facts(self.deployed.cloud, self.resolved, self.steps),
            "topology_sha256": self.deployed.digest,
            "plan_sha256": self.digest,
            "approvers_sha256": self.approvers_sha256,
            "primaries": {"site": dict(self.primary_sites), "host": dict(self.primary_hosts)},
            **({"stated_loss": self.stated_loss} if self.stated_loss else {}),
            "rules_revision": RULES_REVISION,
            **self.describe_environment(),
            **describe_operator(),
        }


def resolve_drill_name(
    cloud: Cloud, name: str, level: DrillLevel | None, given: Mapping[str, str]
) -> tuple[str, DrillLevel, dict[str, str]]:
    """Return the scenario, level and targets for `name`, which names a scenario or a drill declared in the topology.

    A declared drill supplies the defaults for the level and for target options that were not given.
    """
    drills = {} if is_scenario(name) else cloud.drills
    if name not in drills:
        find_scenario_file(name, drills)
        return name, level or "full", dict(given)
    drill = drills[name]
    declared = get_drill_targets(drill)
    return drill.scenario, level or drill.level, {key: value or declared.get(key) or "" for key, value in given.items()}


def plan_drill(deployed: DeployedCloud, name: str, options: DrillOptions, find_lab: FindLab) -> PlannedRun:
    """Plan a drill without changing anything. Raises WrongUsage, InputInvalid, GateRefused."""
    scenario = load_named_scenario(name)
    _require_supported_level(scenario, options.level)
    tools = build_failover_tools(deployed, find_lab)
    states = tools.observer.observe_until_settled()
    machines = tuple(host.name for host in deployed.fleet.hosts)
    context = ResolutionContext(
        deployed.cloud, states, tools.map_database_hosts(), TargetSelection(**options.targets), machines
    )
    return plan_resolved_scenario(tools, states, resolve_scenario(scenario, context, options.level))


def plan_resolved_scenario(
    tools: FailoverTools, states: Mapping[str, ClusterState], resolved: ResolvedScenario
) -> PlannedRun:
    """Predict a scenario's steps from the observed cluster states, and return them with the hash of the plan."""
    deployed = tools.deployed
    measured_s = {rule: one.seconds for rule, one in collect_step_durations(read_drill_reports(deployed.home)).items()}
    steps = predict_steps(resolved, states, measured_s)
    approvers = get_signed_approvers_digest(deployed.path, deployed.cloud, deployed.home.folder)
    documents = [predicted.document() for predicted in steps]
    digest = hash_plan(build_plan_content(resolved, documents, deployed.digest, approvers))
    sites = {name: site for name, one in states.items() if (site := find_primary_site(one)) in deployed.cloud.sites}
    hosts = {name: one.holder_host for name, one in states.items() if sites.get(name) == one.holder}
    return PlannedRun(tools, resolved, steps, digest, approvers, sites, hosts)


def describe_operator() -> dict[str, str]:
    """Return the operator's name and this machine's hostname as journal fields."""
    return {"operator": get_operator_name(), "host": socket.gethostname()}


def _require_supported_level(scenario: Scenario, level: str) -> None:
    if level not in scenario.levels:
        levels = ", ".join(scenario.levels)
        raise GateRefused(
            Text(
                f"scenario {scenario.scenario} does not support --level {level}",
                f"{scenario.scenario} 不支持 {level} 级别",
            ),
            code="drill-level-unsupported",
            fix=Text(f"choose one of: {levels}", f"可用级别：{levels}"),
        )


def build_run_facts(cloud: Cloud, resolved: ResolvedScenario, steps: Sequence[PredictedStep]) -> dict[str, Any]:
    """Return the fields of the journal's first event (`run-began`) that come from the topology, scenario and plan."""
    scenario = resolved.scenario
    return {
        "cloud": cloud.name,
        "time_zone": name_time_zone(cloud.time_zone),
        "scenario": scenario.scenario,
        "title": scenario.title.model_dump(),
        "meaning": scenario.meaning.model_dump(),
        "level": resolved.level,
        "target": resolved.choice.document(),
        "versions": _read_versions(),
        "expect": {
            "outage": scenario.expect.outage,
            "rto_s": resolved.outage_limit_s,
            "rpo_s": resolved.rpo_s,
            "rpo_rows": 0 if scenario.expect.rows == "none" else None,
        },
        "steps": [predicted.document() for predicted in steps],
        **describe_sites_and_links(cloud),
        "script": resolved.document(),
    }


def _read_versions() -> dict[str, str]:
    try:
        return {"govcloud": version("govcloud")}
    except PackageNotFoundError:
        return {}
