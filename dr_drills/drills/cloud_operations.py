"""The operations of a run on an open cloud: joins the clients, the planner's actions and observers with the cloud."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from dr_drills.drills.cloud import CloudConnection
from dr_drills.drills.forecast import PredictedStep
from dr_drills.drills.lab_access import LabFaultInjector, LabPowerControl, OutOfBandAccess
from dr_drills.drills.operations import Operations
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.report.assemble import compute_final_verdict
from dr_drills.evidence.report.files import attempts_of
from dr_drills.failover.actions.execute import StepResult, run_step, watch_progress
from dr_drills.failover.actions.registry import NO_SSH_TEXT, check_action_requirements
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.detection.probes import CONNECT_TIMEOUT_S, build_site_observers
from dr_drills.failover.detection.watch import SiteMonitor
from dr_drills.failover.hosts.ssh import SshCommandRunner
from dr_drills.failover.observe.progress import watch_servers
from dr_drills.workloads.attempts import WorkloadClient
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.measure import compute_measurements
from dr_drills.workloads.objects import ObjectWorkload
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.probes.http_client import ProbeClient
from health.status.report import check_health
from stacks.budget import uniform_budget
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep

HZ = 10.0
STATUS_S = 5.0


def operations_of(
    opened: CloudConnection, run: str, tell: Callable[[Event], None], note: Callable[[Text], None]
) -> Operations:
    """Return what a run works with."""
    clients: tuple[WorkloadClient, ...] = build_test_clients(opened.fleet, opened.keys, run)
    markers = MarkerTables(opened.fleet, opened.keys, run)
    folder = get_drills_directory(opened.home) / run
    objects = ObjectWorkload(opened.fleet, opened.keys, folder)
    tools = cache(lambda service: replace(_tools(opened, service), show=note))
    return Operations(
        injector=LabFaultInjector(opened.lab),
        out_of_band=OutOfBandAccess(opened.fleet, opened.networks, opened.lab, partial(_entered, opened)),
        observe=opened.observer.observe_unless_fresh,
        act=_actions(opened, tools),
        unwell=lambda: unwell(opened),
        watch=lambda record: _watched(opened, clients, record),
        sight=lambda sites: _sighting(opened, sites),
        prepare=markers.prepare,
        present=markers.present,
        forget=markers.forget,
        measure=lambda counted: compute_measurements(clients, counted),
        judge=lambda events: compute_final_verdict(events, attempts_of(folder)),
        tell=tell,
        note=note,
        objects=objects if objects.clients else None,
        watch_step=lambda service, step: watch_progress(tools(service), step),
        watch_rejoin=lambda: [
            watch_servers(opened.keys, opened.hosts, database.places, database.places, note)
            for database in opened.observer.databases.values()
        ],
    )


def unwell(opened: CloudConnection) -> tuple[str, ...]:
    """Return what `status` does not know to be well."""
    report = check_health(opened.cloud, opened.variables, opened.keys, uniform_budget(opened.cloud.sites, STATUS_S))
    return tuple(f"{row.rule} {row.subject} {row.where}: {row.message.en}" for row in report.findings)


def refuse_lacking(opened: CloudConnection, steps: Sequence[PredictedStep]) -> None:
    """Raise GateRefused when a step of a plan cannot be done from here, before anything is."""
    for service in dict.fromkeys(one.service for one in steps):
        check_action_requirements((one.step for one in steps if one.service == service), _tools(opened, service))


def _entered(opened: CloudConnection) -> SshCommandRunner:
    if opened.hosts is None:
        raise OutsideFailed(NO_SSH_TEXT, where=opened.cloud.name)
    return opened.hosts


def _tools(opened: CloudConnection, service: str) -> ActionTools:
    return replace(
        ActionTools.for_service(opened.fleet, service, opened.keys),
        borders=opened.borders,
        hosts=opened.hosts,
        power=LabPowerControl(opened.lab.injector, opened.power) if opened.lab else opened.power,
        attestations=opened.attestations,
        evidence=opened.observer.evidence,
    )


def _actions(
    opened: CloudConnection, tools: Callable[[str], ActionTools]
) -> Callable[[str, PlanStep, PlanContext], StepResult]:
    def act(service: str, step: PlanStep, case: PlanContext) -> StepResult:
        def look() -> ClusterState:
            return opened.observer.observe_service(service)

        return run_step(step, case, tools(service), look, opened.observer.observe_unless_fresh()[service])

    return act


@contextmanager
def _sighting(opened: CloudConnection, sites: Sequence[str]) -> Iterator[SiteMonitor]:
    """Let observers look at sites; the planner's first look afterwards does not wait for those that they miss."""
    watching = (
        build_site_observers(opened.fleet, sites, ProbeClient(opened.keys, CONNECT_TIMEOUT_S), opened.hosts)
        if sites
        else ()
    )
    with SiteMonitor(watching) as sighting:
        yield sighting
    if sites:
        _miss(opened, sighting.is_unreachable)
        opened.observer.observe_all()
        _miss(opened, lambda _: False)


def _miss(opened: CloudConnection, is_missed: Callable[[str], bool]) -> None:
    """Let the planner's looks end without the sites that nobody sees."""
    opened.observer.is_site_unreachable = is_missed
    if opened.borders:
        opened.borders.is_site_unreachable = is_missed


@contextmanager
def _watched(opened: CloudConnection, clients: Sequence[WorkloadClient], record: Path) -> Iterator[WorkloadRunner]:
    with WorkloadRunner(clients, HZ, record) as watch:
        opened.watch = watch
        try:
            yield watch
        finally:
            opened.watch = None
