"""What starting a drill and starting a recovery share: the lock, the approvals, the journal and the report."""

import signal
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event as Flag
from threading import main_thread
from typing import Any

from dr_drills.drills.attestation import describe_witnesses, verify_attestations
from dr_drills.drills.environment import EventCallback, NoteCallback, RunEnvironment, RunListener, build_run_environment
from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.fault_environment import FaultEnvironment
from dr_drills.drills.leftovers import describe_clean_command, has_leftovers
from dr_drills.drills.planning import DrillOptions, PlannedRun
from dr_drills.drills.publish import publish_metrics
from dr_drills.drills.remote_journals import (
    get_journal_replicas,
)
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import (
    RunApprovals,
    check_start_approvals,
)
from dr_drills.drills.runs import (
    generate_run_name,
    get_drills_directory,
)
from dr_drills.drills.window import require_open_window
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, write_report
from govcloud.errors import GovcloudError, WrongUsage
from govcloud.home import StateDirectory
from govcloud.interrupts import allow_interrupts
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.rollout.recovery_lock import RECOVER_COMMAND
from stacks.store.sharing import hold_shared_state_for_recovery
from topology.derived.applications import list_applications


@dataclass(frozen=True)
class RunResult:
    """The result of a finished run: its verdict and reasons, its directory, and its report as JSON and HTML.

    For an incident, `verdict` says only how the plan went, which decides the exit code; the report has the incident's.
    """

    verdict: str
    reasons: Sequence[Mapping[str, str]]
    folder: Path
    report: Mapping[str, Any]
    page: Path


@dataclass(frozen=True)
class ActiveRun(ABC):
    """A drill or recovery that is ready to execute. It holds the cloud's drill lock and defers signals to its end."""

    tools: FailoverTools
    resolved: ResolvedScenario
    journal: Journal
    approvals: RunApprovals

    def execute(self, on_event: EventCallback) -> RunResult:
        """Execute the rest of the run. The report is written even if the run fails or is interrupted."""
        journal, page, note = self.journal, self.journal.folder / REPORT_HTML, self.tools.deployed.note
        try:
            verdict = self._run(RunListener(on_event, note))
        except BaseException:
            with suppress(GovcloudError, OSError):  # If the disk is full, `report show` can regenerate the report.
                write_report(journal.folder, journal.flush())
                note(Text(f"report: {page}", f"报告：{page}"))
            raise
        finally:
            if has_leftovers(journal.folder):
                note(describe_clean_command(self.tools.deployed.path, journal.folder.name))
        reasons = tuple(journal.events[-1].data.get("reasons", ()))
        return RunResult(verdict, reasons, journal.folder, write_report(journal.folder, journal.flush()), page)

    def publish_results(self) -> None:
        """Publish the results of the cloud's drills to its monitoring hosts."""
        if hosts := self.tools.ssh:
            publish_metrics(self.tools.deployed.home, hosts, self._list_monitors(), self.tools.deployed.note)

    @abstractmethod
    def _run(self, listener: RunListener) -> str:
        """Execute the remaining phases and return the verdict."""

    def _build_environment(self, listener: RunListener) -> RunEnvironment:
        name, facts = self.journal.folder.name, self.journal.events[0].data
        return build_run_environment(self.tools, name, self.resolved.services, listener, facts)

    def _list_monitors(self) -> list[str]:
        return [host.name for host in self.tools.deployed.fleet.of_kind("monitoring")]


@contextmanager
def hold_drill_lock(state_directory: StateDirectory, command: str, note: NoteCallback) -> Iterator[Path]:
    """Hold the cloud's lock, which deployments take too, and yield the directory of the cloud's drill runs.

    The lock is taken locally and in the state backend. An unreachable state backend does not block the drill, because
    the backend may be at the lost site. If a recovery on another machine takes the lock over, the run is interrupted.
    """

    def interrupt() -> None:
        if not command.startswith(RECOVER_COMMAND):
            signal.pthread_kill(main_thread().ident or 0, signal.SIGTERM)

    state_directory.make()
    (folder := get_drills_directory(state_directory)).mkdir(mode=0o700, exist_ok=True)
    with (
        hold_cloud_lock(state_directory.lock, command),
        hold_shared_state_for_recovery(state_directory, command, note, Flag(), interrupt),
    ):
        yield folder


def list_excluded_applications(deployed: DeployedCloud, excluded: Collection[str]) -> list[str]:
    """Return the applications that --exclude-application names, as the journal records them. Raises WrongUsage."""
    names = {name: one.name for one in list_applications(deployed.cloud) for name in (one.name, one.current_name)}
    if unknown := ", ".join(sorted(set(excluded) - names.keys())):
        listing = f"govcloud app list {deployed.path}"
        raise WrongUsage(
            Text(f"unknown application: {unknown}", f"没有此应用：{unknown}"),
            code="drill-application-unknown",
            where="--exclude-application",
            fix=Text(f"use a name from: {listing}", f"请使用以下命令列出的名称：{listing}"),
        )
    return sorted({names[name] for name in excluded})


@contextmanager
def lock_for_new_run(planned: PlannedRun, options: DrillOptions, command: str) -> Iterator[RunApprovals]:
    """Check a plan's signatures and time window, take the drill lock, and yield the approvals. Raises GateRefused."""
    tools, deployed = planned.tools, planned.deployed
    check_start_approvals(planned, options.approval, allow_data_loss=options.allow_data_loss)
    require_open_window(options.window)
    if planned.environment is FaultEnvironment.PRODUCTION:
        tools.lab = None  # A lab of the same name says nothing about the power state of this cloud's servers.
    with hold_drill_lock(deployed.home, command, deployed.note):
        # Taking the lock downloads the shared state, in which a deployment may have removed a signer.
        approvals = check_start_approvals(planned, options.approval, allow_data_loss=options.allow_data_loss)
        tools.attestations = verify_attestations(deployed, options.attestation_files)
        yield approvals


@contextmanager
def begin_journal(planned: PlannedRun, options: DrillOptions, more_facts: Mapping[str, Any]) -> Iterator[Journal]:
    """Create the journal of a new run. The caller holds the drill lock."""
    run = generate_run_name(planned.resolved.scenario.scenario)
    folder = get_drills_directory(planned.deployed.home) / run
    facts = {**planned.build_facts(), **more_facts, "witnesses": describe_witnesses(options.attestation_files)}
    # Defer signals, so that a started run always ends cleanly. Interruptible sections enable them again.
    with allow_interrupts(0), Journal.begin(folder, run, facts, targets=get_journal_replicas(planned.tools)) as journal:
        yield journal
