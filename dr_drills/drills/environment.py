"""The objects through which a drill or recovery changes and observes a cloud. Tests replace them with simulations."""

import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from dr_drills.drills.application_selection import ApplicationSelection, select_applications
from dr_drills.drills.failover_tools import FailoverTools, build_database_driver
from dr_drills.drills.flow_watch import FlowWatch
from dr_drills.drills.healing import OutOfBand
from dr_drills.drills.lab_access import LabFaultInjector, OutOfBandAccess
from dr_drills.drills.monitor import CloudMonitor, ProbingMonitor
from dr_drills.drills.runs import get_drills_directory
from dr_drills.drills.scenarios.faults import FaultInjector
from dr_drills.drills.watchdog import DrillSupervisor
from dr_drills.drills.workload import CloudWorkload, Workload
from dr_drills.evidence.journal.event import Event
from dr_drills.failover.drivers import DatabaseDriver
from dr_drills.failover.hosts.interfaces import NO_SSH_TEXT, CommandRunner
from dr_drills.incidents.host_records import HostRecordReader
from dr_drills.time_source import TimeSource
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from inventories.components import DATABASE_COMPONENTS
from inventories.fences import site_networks

EventCallback = Callable[[Event], None]
NoteCallback = Callable[[Text], None]


@dataclass(frozen=True)
class RunListener:
    """Callbacks for the output of a running drill: each journal event as it is written, and notes for the operator."""

    on_event: EventCallback = lambda _: None
    note: NoteCallback = lambda _: None


@dataclass(frozen=True)
class RunEnvironment:
    """The external dependencies of a drill or recovery, such as the database driver, fault injector and clock."""

    driver: DatabaseDriver
    workload: Workload
    monitor: CloudMonitor
    injector: FaultInjector
    out_of_band: OutOfBand
    listener: RunListener
    clock: TimeSource
    applications: ApplicationSelection | None = None
    supervisor: DrillSupervisor = field(default_factory=DrillSupervisor)
    flows: FlowWatch | None = None
    host_records: HostRecordReader | None = None


def build_run_environment(
    tools: FailoverTools, run: str, services: Collection[str], listener: RunListener, facts: Mapping[str, Any]
) -> RunEnvironment:
    """Return the real (not simulated) dependencies of the named run, which covers the databases `services`.

    `facts` is the data of its `run-began` event.
    """
    folder = get_drills_directory(tools.deployed.home) / run
    affected, excluded = facts.get("affected_applications"), facts.get("excluded_applications", ())
    applications = select_applications(tools, services, folder, listener.note, affected, excluded)
    tools.application_workload = applications.workload
    fleet = tools.deployed.fleet
    servers = [host for host in fleet.running(*DATABASE_COMPONENTS) if host.service in services]
    return RunEnvironment(
        driver=build_database_driver(tools, listener.note),
        workload=CloudWorkload(tools, run, services),
        monitor=ProbingMonitor(tools),
        injector=LabFaultInjector(tools.lab),
        out_of_band=OutOfBandAccess(
            fleet,
            site_networks(tools.deployed.inventory.registry),
            tools.lab,
            partial(_require_ssh, tools),
            listener.note,
        ),
        listener=listener,
        clock=time,
        applications=applications,
        flows=FlowWatch(tools, services) if tools.deployed.cloud.data_flows else None,
        host_records=HostRecordReader(servers, tools.ssh, tools.credentials) if tools.ssh else None,
    )


def _require_ssh(tools: FailoverTools) -> CommandRunner:
    if tools.ssh is None:
        raise OutsideFailed(NO_SSH_TEXT, code="ssh-access-missing", where=tools.deployed.cloud.name)
    return tools.ssh
