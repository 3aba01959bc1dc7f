"""Starts a drill under its guard rails, and heals the faults that interrupted drills left behind."""

from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cache

from dr_drills.drills.active_run import (
    ActiveRun,
    begin_journal,
    hold_drill_lock,
    list_excluded_applications,
    lock_for_new_run,
)
from dr_drills.drills.alert_mark import mark_drill
from dr_drills.drills.environment import EventCallback, RunEnvironment, RunListener
from dr_drills.drills.failover_tools import build_database_driver, build_fleet
from dr_drills.drills.fault_environment import FaultEnvironment
from dr_drills.drills.gates import require_executable_plan, require_injectable_faults
from dr_drills.drills.guards.policy import compute_impact, require_permitted
from dr_drills.drills.healing import heal_run
from dr_drills.drills.history import has_made_changes, is_production_run
from dr_drills.drills.lab_access import FindLab, LabAccess, LabCommandRunner, LabFaultInjector, OutOfBandAccess
from dr_drills.drills.leftovers import describe_clean_command, has_leftovers
from dr_drills.drills.planning import DrillOptions, PlannedRun, describe_operator
from dr_drills.drills.remote_journals import (
    EtcdUnavailable,
    fetch_open_runs,
    load_journal_replicas,
    require_run,
)
from dr_drills.drills.run import DrillRun
from dr_drills.drills.runs import (
    get_drills_directory,
    list_runs,
    read_run_scenario,
    require_no_open_run,
)
from dr_drills.drills.stop_conditions import ProductionSupervisor, watch_for_stop_request
from dr_drills.drills.watchdog import DrillSupervisor
from dr_drills.evidence.journal.etcd_client import build_etcd_clients
from dr_drills.evidence.journal.failover_agents import allow_automatic_failover
from dr_drills.evidence.journal.file import Journal
from dr_drills.failover.hosts.interfaces import PowerControl
from dr_drills.failover.next_steps import STATUS_HINT, suggest_next_step
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.injector import build_host_fault_injector
from govcloud.interrupts import allow_interrupts
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.fences import site_networks
from inventories.fleet import Fleet
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.applications import list_applications
from topology.derived.rehearsals import add_dependents


@contextmanager
def start_drill(planned: PlannedRun, options: DrillOptions) -> Iterator[ActiveDrill]:
    """Check a drill's preconditions, take the drill lock, create the journal, and yield the drill, ready to execute.

    Raises GateRefused if a precondition fails, for example a stale plan, a missing approval or a closed time window.
    """
    facts = build_scope_facts(planned, options.excluded_applications)
    require_injectable_faults(planned)
    require_executable_plan(planned, options.plan)
    with lock_for_new_run(planned, options, f"govcloud drill run {planned.resolved.scenario.scenario}") as approvals:
        require_no_open_run(get_drills_directory(planned.deployed.home))
        ends_at = require_permitted(planned, production=planned.environment is FaultEnvironment.PRODUCTION)
        with begin_journal(planned, options, facts) as journal:
            yield ActiveDrill(planned.tools, planned.resolved, journal, approvals, ends_at)


def build_scope_facts(planned: PlannedRun, excluded: Collection[str]) -> dict[str, list[str]]:
    """Return the `run-began` fields that list the affected and the excluded applications. Raises WrongUsage."""
    cloud = planned.deployed.cloud
    # A drill without faults, such as a switchover, still interrupts the users of the databases that it moves.
    moved = add_dependents(cloud, {"service": {step.service for step in planned.steps}})["service"]
    affected = set(moved).union(*compute_impact(planned).values())
    return {
        "excluded_applications": list_excluded_applications(planned.deployed, excluded),
        "affected_applications": sorted(affected & {one.name for one in list_applications(cloud)}),
    }


@dataclass(frozen=True)
class ActiveDrill(ActiveRun):
    """A drill that is ready to execute.

    `ends_at` is the deadline for undoing its faults: the end of the drill window or the start of a blackout. Only if
    `is_stoppable` can `govcloud drill stop` stop it, and do its alerts get a drill label.
    """

    ends_at: datetime | None = None
    is_stoppable: bool = True

    def _run(self, listener: RunListener) -> str:
        if self.resolved.scenario.recovery.is_unattended:
            self._release_agents()
        environment = self._build_environment(listener)
        with ExitStack() as lifetime:
            if self.is_stoppable:
                environment = self._add_guard_rails(environment, lifetime)
            return DrillRun(self.resolved, environment, self.journal, self.approvals).run()

    def _release_agents(self) -> None:
        """Let the failover agents act despite the drill lock. A cloud without etcd has neither."""
        for etcd in build_etcd_clients(self.tools.deployed.fleet, self.tools.credentials)[:1]:
            try:
                allow_automatic_failover(etcd)
            except NoAnswer:
                if not has_made_changes(self.journal.events):  # A resumed drill must heal even without a quorum.
                    raise

    def _add_guard_rails(self, environment: RunEnvironment, lifetime: ExitStack) -> RunEnvironment:
        """Return the environment with the drill's stop conditions and, on production, its fault injector."""
        tools, deployed, name = self.tools, self.tools.deployed, self.journal.folder.name
        has_faults = is_production_run(self.journal.events) and bool(self.resolved.faults)
        stop_request = lifetime.enter_context(watch_for_stop_request(tools, name, must_be_readable=has_faults))
        lifetime.enter_context(mark_drill(tools.ssh, self._list_monitors(), name, deployed.note))
        if not has_faults:
            return replace(environment, supervisor=DrillSupervisor([stop_request]))
        injector = lifetime.enter_context(build_host_fault_injector(deployed.inventory))
        power = MaskedPowerControl(tools.power, deployed.fleet, injector.is_api_unreachable)
        return replace(
            environment,
            injector=injector,
            driver=build_database_driver(tools, deployed.note, power),
            supervisor=ProductionSupervisor([stop_request], tools, self.resolved, injector, self.ends_at),
        )


@dataclass(frozen=True)
class HealResult:
    """The result of `drill heal`: the drill runs that were cleaned up, and all injected faults that are still active.

    `etcd_unavailable` is set if etcd could not be checked for runs that other operator machines left unfinished.
    """

    runs: tuple[str, ...]
    active_faults: tuple[ActiveFault, ...]
    etcd_unavailable: EtcdUnavailable | None


def heal_runs(deployed: DeployedCloud, name: str, find_lab: FindLab, on_event: EventCallback) -> HealResult:
    """Undo the injected faults of the named drill run, or of all unfinished runs, and mark those runs as ended.

    Faults are undone with the fault injector that injected them. In a lab, this needs no network access or credentials.
    """
    note = deployed.note
    replicas, lab = load_journal_replicas(deployed), find_lab(deployed.cloud)
    with hold_drill_lock(deployed.home, "govcloud drill heal", note) as folder, ExitStack() as sessions:
        host_injector = cache(lambda: sessions.enter_context(build_host_fault_injector(deployed.inventory)))
        etcd_unavailable = fetch_open_runs(replicas, folder, name, note)
        chosen = (
            [require_run(folder, name, etcd_unavailable)] if name else [run for run in list_runs(folder) if run.is_open]
        )
        remaining: set[ActiveFault] = set()
        for run in chosen:
            run_lab = None if is_production_run(run.events) else lab
            has_host_faults = is_production_run(run.events) and read_run_scenario(run).faults
            injector = host_injector() if has_host_faults else LabFaultInjector(run_lab)
            out_of_band = _build_out_of_band(deployed, run_lab)
            with allow_interrupts(0), Journal.resume(run.folder, describe_operator(), targets=replicas) as journal:
                remaining.update(heal_run(journal, injector, out_of_band, read_run_scenario(run), on_event))
                if (advice := suggest_next_step(journal.events)) != STATUS_HINT:
                    note(advice)
            if has_leftovers(run.folder):
                note(describe_clean_command(deployed.path, run.name))
        remaining |= LabFaultInjector(lab).in_force()
        if lab is None and deployed.cloud.rehearsals is not None and not chosen:
            remaining |= host_injector().in_force()
    return HealResult(tuple(run.name for run in chosen), tuple(sorted(remaining)), None if chosen else etcd_unavailable)


def _build_out_of_band(deployed: DeployedCloud, lab: LabAccess | None) -> OutOfBandAccess:
    """The hosts are taken from the topology alone, because healing a lab must not need the passphrase."""
    return OutOfBandAccess(
        build_fleet(deployed.registry),
        site_networks(deployed.registry),
        lab,
        lambda: LabCommandRunner(lab.injector) if lab else deployed.hosts,
        deployed.note,
    )


class MaskedPowerControl:
    """Power control that fails for a site whose OpenStack API would be unreachable if the drill's fault were real."""

    def __init__(self, power: PowerControl, fleet: Fleet, is_api_unreachable: Callable[[str], bool]) -> None:
        self._power, self._is_api_unreachable = power, is_api_unreachable
        self._sites = {host.name: host.site for host in fleet.hosts}

    def off(self, host: str) -> bool:
        return self._require_api(host).off(host)

    def shut_off(self, host: str) -> bool:
        return self._require_api(host).shut_off(host)

    def start(self, host: str) -> None:
        self._require_api(host).start(host)

    def _require_api(self, host: str) -> PowerControl:
        if self._is_api_unreachable(site := self._sites[host]):
            raise NoAnswer(
                Text(
                    f"the OpenStack API of {site} is treated as unreachable, because this drill simulates its failure",
                    f"本次演练模拟 {site} 失效，其 OpenStack API 视为不可达",
                ),
                code="site-api-masked",
            )
        return self._power
