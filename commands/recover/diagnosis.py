"""One inspection of a cloud for `govcloud recover`: its findings, its recovery plan, and who must sign that plan."""

import shlex
from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from commands.recover.loss import bind_loss
from commands.recover.output import UNFINISHED
from topology.planning.cluster_state import Tristate, tristate_all
from topology.planning.recovery import apply_client_probes
from topology.planning.steps import PlanKind, StepAction

if TYPE_CHECKING:
    from commands.recover.execution import RecoverOptions
    from dr_drills.drills.planning import DrillOptions
    from dr_drills.recovery.planning import RecoveryAssessment
    from dr_drills.repair.observe import CloudInspector
    from dr_drills.repair.state import CloudState, RepairFinding
    from playbooks.controller.deployed_cloud import DeployedCloud


@dataclass(frozen=True)
class CloudDiagnosis:
    """The result of inspecting the cloud once: its state, the recovery plan needed and the failed components.

    `rejoin` is the plan that will bring back the sites of a takeover once their servers run.
    """

    state: CloudState
    assessment: RecoveryAssessment
    findings: tuple[RepairFinding, ...]
    warnings: tuple[RepairFinding, ...]
    rejoin: PlanKind | None

    @property
    def is_healthy(self) -> bool:
        return self.assessment.is_healthy and not self.findings

    @property
    def is_rejoin_planned(self) -> bool:
        planned = self.assessment.planned
        return planned is not None and planned.resolved.courses[0].kind in {PlanKind.FAILBACK, PlanKind.TAKE_BACK}

    @property
    def is_awaiting_lost_hosts(self) -> bool:
        """Whether every copy that the plan cannot read is on a host that `recover` can neither reach nor start."""
        services = self.assessment.planned.resolved.services if self.assessment.planned else ()
        unread = [
            host
            for host in self.state.hosts
            if host.host.service in services
            and not self.state.worlds[host.host.service].has_promotable_copy(host.host.site)
        ]
        return bool(unread) and not any(host.report or host.server == "SHUTOFF" for host in unread)

    def has_all_hosts_back(self, service: str) -> bool:
        """Return whether every server of a database is primary or replicating, whatever else is wrong in the cloud."""
        if service not in self.state.worlds or not self.assessment.diagnoses[service].is_healthy:
            return False
        world = self.state.worlds[service]
        names = {one.host.name for one in self.state.hosts if one.host.service == service}
        standbys = [world.nodes[site] for site in world.database_sites if site != world.holder]
        is_streaming = all(one.streaming is Tristate.YES for one in standbys)
        return self.is_healthy or (is_streaming and not any(one.where in names for one in self.findings))

    def list_unconfirmed_sites(self) -> list[str]:
        """Return the sites whose databases the plan must find off, although neither SSH nor Nova reaches them."""
        steps = self.assessment.planned.steps if self.assessment.planned else ()
        silent = {(host.host.service, host.host.site) for host in self.state.hosts if not (host.report or host.server)}
        stops = (one for one in steps if one.step.rule.action is StepAction.PROVE_OFF)
        return list(dict.fromkeys(one.step.target for one in stops if (one.service, one.step.target) in silent))


def inspect_cloud(inspector: CloudInspector, options: RecoverOptions) -> CloudDiagnosis:
    """Observe and diagnose a cloud without changing it."""
    from dr_drills.incidents.sightings import record_sightings
    from dr_drills.recovery.planning import plan_recovery
    from dr_drills.repair.diagnosis import diagnose_cloud, list_warnings
    from dr_drills.repair.guards import find_rejoin_plan, is_plan_needed

    deployed, state = inspector.deployed, inspector.observe()
    findings = tuple(
        replace(finding, command=finding.command.replace("TOPOLOGY", shlex.quote(str(deployed.path))))
        for finding in diagnose_cloud(state)
    )
    is_needed = partial(is_plan_needed, state)
    assessment = plan_recovery(inspector.tools, state.worlds, options.to, is_needed, alone=options.alone)
    served = {client.service: client.served for client in state.clients}
    record_sightings(deployed.home, served)
    diagnoses = {
        name: apply_client_probes(one, served.get(name, Tristate.UNKNOWN), tristate_all(served.values()))
        for name, one in assessment.diagnoses.items()
    }
    signed = _list_signed(options.drill_options)
    assessment = bind_loss(replace(assessment, diagnoses=diagnoses), get_plans_folder(deployed), signed)
    warnings = (*list_warnings(state), *_list_unfinished(deployed))
    return CloudDiagnosis(state, assessment, findings, warnings, find_rejoin_plan(state))


def _list_unfinished(deployed: DeployedCloud) -> list[RepairFinding]:
    from dr_drills.repair.state import FailedComponent, RepairFinding
    from health.status.unfinished import list_unfinished_operations

    warn = partial(RepairFinding, component=FailedComponent.SERVICE, needs_operator=True)
    unfinished = list_unfinished_operations(deployed.home, deployed.path, [host.name for host in deployed.fleet.hosts])
    return [
        warn(one.kind + UNFINISHED, where=one.subject, cause=one.message, command=one.command) for one in unfinished
    ]


def get_plans_folder(deployed: DeployedCloud) -> Path:
    from dr_drills.evidence.approvals.plan_file import PLANS_FOLDER

    return deployed.home.folder / PLANS_FOLDER


def _list_signed(options: DrillOptions) -> Collection[str]:
    """Return the plan digests that the command line names. Their signatures are verified when the plan starts."""
    from dr_drills.evidence.approvals.approval import list_approved_plans

    if options.plan:
        return {options.plan}
    return list_approved_plans(options.approval) if options.approval else ()
