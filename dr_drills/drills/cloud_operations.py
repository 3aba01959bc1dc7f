"""The operations of a run on an open cloud: joins the clients, the planner's actions and observers with the cloud."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from dr_drills.drills.cloud import OpenCloud
from dr_drills.drills.forecast import Foreseen
from dr_drills.drills.lab_access import DrillPower, LabFaults, OutOfBandAccess
from dr_drills.drills.operations import Operations
from dr_drills.drills.runs import drills_folder
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.report.assemble import verdict_of
from dr_drills.evidence.report.files import attempts_of
from dr_drills.failover.actions.execute import StepResult, run_step, watch_progress
from dr_drills.failover.actions.table import NO_HOSTS, require
from dr_drills.failover.actions.tools import Tools
from dr_drills.failover.detection.looks import CONNECT_S, observers
from dr_drills.failover.detection.watch import Sighting
from dr_drills.failover.hosts.ssh import SshHosts
from dr_drills.failover.observe.progress import watch_servers
from dr_drills.workloads.attempts import Client
from dr_drills.workloads.clients import clients_of
from dr_drills.workloads.markers import Markers
from dr_drills.workloads.measure import measured
from dr_drills.workloads.objects import Objects
from dr_drills.workloads.watch import Watch
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.probes.web import Web
from health.status.report import health_of
from stacks.budget import alike
from topology.planning.steps import Case, Step
from topology.planning.world import World

HZ = 10.0
STATUS_S = 5.0


def operations_of(
    opened: OpenCloud, run: str, tell: Callable[[Event], None], note: Callable[[Text], None]
) -> Operations:
    """Return what a run works with."""
    clients: tuple[Client, ...] = clients_of(opened.fleet, opened.keys, run)
    markers = Markers(opened.fleet, opened.keys, run)
    folder = drills_folder(opened.home) / run
    objects = Objects(opened.fleet, opened.keys, folder)
    tools = cache(lambda service: replace(_tools(opened, service), show=note))
    return Operations(
        injector=LabFaults(opened.lab),
        out_of_band=OutOfBandAccess(opened.fleet, opened.networks, opened.lab, partial(_entered, opened)),
        observe=opened.observer.recent,
        act=_actions(opened, tools),
        unwell=lambda: unwell(opened),
        watch=lambda record: _watched(opened, clients, record),
        sight=lambda sites: _sighting(opened, sites),
        prepare=markers.prepare,
        present=markers.present,
        forget=markers.forget,
        measure=lambda counted: measured(clients, counted),
        judge=lambda events: verdict_of(events, attempts_of(folder)),
        tell=tell,
        note=note,
        objects=objects if objects.clients else None,
        watch_step=lambda service, step: watch_progress(tools(service), step),
        watch_rejoin=lambda: [
            watch_servers(opened.keys, opened.hosts, database.places, database.places, note)
            for database in opened.observer.databases.values()
        ],
    )


def unwell(opened: OpenCloud) -> tuple[str, ...]:
    """Return what `status` does not know to be well."""
    report = health_of(opened.cloud, opened.variables, opened.keys, alike(opened.cloud.sites, STATUS_S))
    return tuple(f"{row.rule} {row.subject} {row.where}: {row.message.en}" for row in report.remarks)


def refuse_lacking(opened: OpenCloud, steps: Sequence[Foreseen]) -> None:
    """Raise GateRefused when a step of a plan cannot be done from here, before anything is."""
    for service in dict.fromkeys(one.service for one in steps):
        require((one.step for one in steps if one.service == service), _tools(opened, service))


def _entered(opened: OpenCloud) -> SshHosts:
    if opened.hosts is None:
        raise OutsideFailed(NO_HOSTS, where=opened.cloud.name)
    return opened.hosts


def _tools(opened: OpenCloud, service: str) -> Tools:
    return replace(
        Tools.of(opened.fleet, service, opened.keys),
        borders=opened.borders,
        hosts=opened.hosts,
        power=DrillPower(opened.lab.injector, opened.power) if opened.lab else opened.power,
        vouched=opened.vouched,
        evidence=opened.observer.evidence,
    )


def _actions(opened: OpenCloud, tools: Callable[[str], Tools]) -> Callable[[str, Step, Case], StepResult]:
    def act(service: str, step: Step, case: Case) -> StepResult:
        def look() -> World:
            return opened.observer.world(service)

        return run_step(step, case, tools(service), look, opened.observer.recent()[service])

    return act


@contextmanager
def _sighting(opened: OpenCloud, sites: Sequence[str]) -> Iterator[Sighting]:
    """Let observers look at sites; the planner's first look afterwards does not wait for those that they miss."""
    watching = observers(opened.fleet, sites, Web(opened.keys, CONNECT_S), opened.hosts) if sites else ()
    with Sighting(watching) as sighting:
        yield sighting
    if sites:
        _miss(opened, sighting.misses)
        opened.observer.look()
        _miss(opened, lambda _: False)


def _miss(opened: OpenCloud, is_missed: Callable[[str], bool]) -> None:
    """Let the planner's looks end without the sites that nobody sees."""
    opened.observer.is_missed = is_missed
    if opened.borders:
        opened.borders.is_missed = is_missed


@contextmanager
def _watched(opened: OpenCloud, clients: Sequence[Client], record: Path) -> Iterator[Watch]:
    with Watch(clients, HZ, record) as watch:
        opened.watch = watch
        try:
            yield watch
        finally:
            opened.watch = None
