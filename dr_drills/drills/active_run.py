"""Executes a drill or recovery against the real cloud while holding the drill lock, and writes its report."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

from dr_drills.drills.alert_mark import mark_drill
from dr_drills.drills.cloud import CloudConnection, build_database_driver
from dr_drills.drills.environment import EventCallback, NoteCallback, RunEnvironment, RunListener, build_run_environment
from dr_drills.drills.history import has_made_changes, is_production_run
from dr_drills.drills.leftovers import describe_clean_command, has_leftovers
from dr_drills.drills.masked_power import MaskedPowerControl
from dr_drills.drills.publish import publish_metrics
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run import RunController
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.stop_conditions import ProductionSupervisor, watch_for_stop_request
from dr_drills.drills.supervision import DrillSupervisor
from dr_drills.evidence.journal.etcd_client import build_etcd_clients
from dr_drills.evidence.journal.failover_agents import allow_automatic_failover
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, write_report
from dr_drills.faults.injector import build_host_fault_injector
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.text import Text


@dataclass(frozen=True)
class DrillResult:
    """The result of a finished drill: its verdict and reasons, its directory, and its report as JSON and HTML.

    For an incident, `verdict` says only how the plan went, which decides the exit code; the report has the incident's.
    """

    verdict: str
    reasons: Sequence[Mapping[str, str]]
    folder: Path
    report: Mapping[str, Any]
    page: Path


@dataclass(frozen=True)
class ActiveRun:
    """A drill or recovery that is ready to execute. It holds the cloud's drill lock and defers signals to its end.

    `ends_at` is the deadline for undoing its faults: the end of the drill window or the start of a blackout. `govcloud
    drill stop` can stop the run only if `is_stoppable` is true.
    """

    connection: CloudConnection
    resolved: ResolvedScenario
    journal: Journal
    approvals: RunApprovals
    ends_at: datetime | None = None
    is_stoppable: bool = True

    def execute(self, on_event: EventCallback, note: NoteCallback) -> DrillResult:
        """Execute the rest of the drill. The report is written even if the run fails or is interrupted."""
        journal, page = self.journal, self.journal.folder / REPORT_HTML
        try:
            if self.resolved.scenario.recovery.is_unattended:
                self._release_agents()
            with ExitStack() as lifetime:
                environment = self._open_environment(lifetime, RunListener(on_event, note))
                verdict = RunController(self.resolved, environment, journal, self.approvals).run()
        except BaseException:
            with suppress(GovcloudError, OSError):  # If the disk is full, `report show` can regenerate the report.
                write_report(journal.folder, journal.flush())
                note(Text(f"report: {page}", f"报告：{page}"))
            raise
        finally:
            if has_leftovers(journal.folder):
                note(describe_clean_command(self.connection.path, journal.folder.name))
        reasons = tuple(journal.events[-1].data.get("reasons", ()))
        return DrillResult(verdict, reasons, journal.folder, write_report(journal.folder, journal.flush()), page)

    def publish_results(self, note: NoteCallback) -> None:
        """Publish the results of the cloud's drills to its monitoring hosts."""
        if hosts := self.connection.hosts:
            publish_metrics(self.connection.state_directory, hosts, self._list_monitors(), note)

    def _release_agents(self) -> None:
        """Let the failover agents act despite the drill lock. A cloud without etcd has neither."""
        for etcd in build_etcd_clients(self.connection.fleet, self.connection.credentials)[:1]:
            try:
                allow_automatic_failover(etcd)
            except NoAnswer:
                if not has_made_changes(self.journal.events):  # A resumed drill must heal even without a quorum.
                    raise

    def _list_monitors(self) -> list[str]:
        return [host.name for host in self.connection.fleet.of_kind("monitoring")]

    def _open_environment(self, lifetime: ExitStack, listener: RunListener) -> RunEnvironment:
        """Return the run's driver, fault injector and other dependencies.

        Unlike a drill, a real recovery or switchover ignores `drill stop`, and its alerts get no drill label.
        """
        connection, resolved, name = self.connection, self.resolved, self.journal.folder.name
        environment = build_run_environment(connection, name, resolved.services, listener, self.journal.events[0].data)
        if resolved.scenario.is_recovery or not self.is_stoppable:
            return environment
        has_faults = is_production_run(self.journal.events) and bool(resolved.faults)
        stop_request = lifetime.enter_context(watch_for_stop_request(connection, name, must_be_readable=has_faults))
        lifetime.enter_context(mark_drill(connection.hosts, self._list_monitors(), name, listener.note))
        if not has_faults:
            return replace(environment, supervisor=DrillSupervisor([stop_request]))
        injector = lifetime.enter_context(build_host_fault_injector(connection.inventory))
        power = MaskedPowerControl(connection.power, connection.fleet, injector.is_api_unreachable)
        return replace(
            environment,
            injector=injector,
            driver=build_database_driver(connection, listener.note, power),
            supervisor=ProductionSupervisor([stop_request], connection, resolved, injector, self.ends_at),
        )
