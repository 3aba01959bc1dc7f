"""Entry points that start a drill, resume an interrupted run, and heal leftover faults. The caller prints results."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event as Flag
from typing import Any

from dr_drills.drills.abandon import heal_run
from dr_drills.drills.attestation import verify_attestations
from dr_drills.drills.cloud import CloudConnection, build_fleet, build_ssh_hosts, connect_to_cloud
from dr_drills.drills.cloud_operations import operations_of
from dr_drills.drills.gates import require_executable_plan, require_lab_for_faults
from dr_drills.drills.lab_access import FindLab, LabAccess, LabCommandRunner, LabFaultInjector, OutOfBandAccess
from dr_drills.drills.planning import DrillOptions, PlannedDrill, describe_operator
from dr_drills.drills.remote_journals import (
    EtcdUnavailable,
    fetch_open_runs,
    get_journal_replicas,
    load_journal_replicas,
)
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run import RunApprovals, RunController
from dr_drills.drills.run_approvals import authorize_break_glass, check_resume_approvals, check_start_approvals
from dr_drills.drills.runs import (
    RecordedRun,
    find_run,
    generate_run_name,
    get_drills_directory,
    hold_local_drill_lock,
    list_runs,
    read_run_scenario,
    require_current_plan,
    require_no_open_run,
)
from dr_drills.drills.scenarios.faults import ActiveFault
from dr_drills.drills.window import require_open_window
from dr_drills.evidence.journal.etcd_client import build_etcd_clients
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.failover_agents import permit_agents
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.report.files import PAGE, write_report
from dr_drills.evidence.report.publish import publish_metrics
from dr_drills.failover.next_steps import STATUS_HINT, suggest_next_step
from govcloud.errors import GovcloudError, WrongUsage
from govcloud.home import StateDirectory, get_state_directory
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from inventories.fences import site_networks
from inventories.hosts import build_host_registry
from inventories.loading import open_inventory_for_hosts
from stacks.store.sharing import hold_shared_state
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud

NoteCallback = Callable[[Text], None]
EventCallback = Callable[[Event], None]


@dataclass(frozen=True)
class DrillResult:
    """The result of a finished run: its verdict and reasons, its directory, and its report as JSON and as a page."""

    verdict: str
    reasons: Sequence[Mapping[str, str]]
    folder: Path
    report: Mapping[str, Any]
    page: Path


@dataclass(frozen=True)
class ActiveRun:
    """A run that is ready to execute: it holds the cloud's drill lock, and signals are deferred until it ends."""

    opened: CloudConnection
    script: ResolvedScenario
    journal: Journal
    consents: RunApprovals

    def execute(self, on_event: EventCallback, note: NoteCallback) -> DrillResult:
        """Execute the rest of the drill. The report is written even if the run fails or is interrupted."""
        journal, page = self.journal, self.journal.folder / PAGE
        try:
            if self.script.scenario.recovery.by == "agent":
                permit_agents(build_etcd_clients(self.opened.fleet, self.opened.keys)[0])
            operations = operations_of(self.opened, journal.folder.name, on_event, note)
            verdict = RunController(self.script, operations, journal, self.consents).run()
        except BaseException:
            with suppress(GovcloudError, OSError):  # If the disk is full, `report show` can regenerate the report.
                write_report(journal.folder, journal.flush())
                note(Text(f"report: {page}", f"报告：{page}"))
            raise
        reasons = tuple(journal.events[-1].data.get("reasons", ()))
        return DrillResult(verdict, reasons, journal.folder, write_report(journal.folder, journal.flush()), page)

    def publish_results(self, note: NoteCallback) -> None:
        """Publish the results of the cloud's drills to its monitoring hosts."""
        if hosts := self.opened.hosts:
            publish_metrics(
                self.opened.home, hosts, (place.host for place in self.opened.fleet.of_kind("monitoring")), note
            )


@contextmanager
def _hold_drill_lock(home: StateDirectory, command: str, note: NoteCallback) -> Iterator[Path]:
    """Hold the cloud's drill lock, locally and in the state backend, and yield the directory of its runs.

    An unreachable state backend does not block the run, because it may be at the lost site.
    """
    folder = get_drills_directory(home)
    with hold_local_drill_lock(folder, command), hold_shared_state(home, command, note, Flag(), needed=False):
        yield folder


@contextmanager
def start_run(planned: PlannedDrill, options: DrillOptions, note: NoteCallback) -> Iterator[ActiveRun]:
    """Check the gates, then start a run and yield it. Raises GateRefused if a gate refuses."""
    require_lab_for_faults(planned)
    require_executable_plan(planned, options.plan)
    consents = check_start_approvals(planned, options.approval, allow_data_loss=options.allow_data_loss)
    require_open_window(options.window)
    opened, name = planned.opened, planned.script.scenario.scenario
    opened.attestations = verify_attestations(opened, options.attestation_files)
    with _hold_drill_lock(opened.home, f"govcloud drill run {name}", note) as folder:
        require_no_open_run(folder)
        # Defer signals, so that a started run always ends cleanly. Interruptible sections enable them again.
        run, facts = generate_run_name(name), planned.build_facts()
        with (
            allow_interrupts(0),
            Journal.begin(folder / run, run, facts, targets=get_journal_replicas(opened)) as journal,
        ):
            yield ActiveRun(opened, planned.script, journal, consents)


@contextmanager
def resume_run(
    path: Path, name: str, options: DrillOptions, find_lab: FindLab, note: NoteCallback
) -> Iterator[ActiveRun]:
    """Reopen a run whose controller died and yield it. Actions with an unknown outcome are not blindly repeated."""
    opened = connect_to_cloud(path, find_lab, note)
    with _hold_drill_lock(opened.home, "govcloud drill resume", note) as folder:
        elsewhere, etcd_unavailable = get_journal_replicas(opened), None
        if options.break_glass:
            authorize_break_glass(opened, folder, name, options.signature_files)
        else:
            etcd_unavailable = fetch_open_runs(elsewhere, folder, name, note)
        found = _require_run(folder, name, etcd_unavailable)
        script = read_run_scenario(found)
        require_current_plan(found, opened.digest, options.plan)
        consents = check_resume_approvals(opened, found, options.approval)
        opened.attestations = verify_attestations(opened, options.attestation_files)
        with allow_interrupts(0), Journal.resume(found.folder, describe_operator(), targets=elsewhere) as journal:
            yield ActiveRun(opened, script, journal, consents)


@dataclass(frozen=True)
class HealResult:
    """The result of `drill heal`: the healed runs, and all faults that are still active, whoever injected them.

    `etcd_unavailable` is set if etcd could not be checked for runs that other controllers left open.
    """

    runs: tuple[str, ...]
    active_faults: tuple[ActiveFault, ...]
    etcd_unavailable: EtcdUnavailable | None


def heal_runs(path: Path, name: str, find_lab: FindLab, on_event: EventCallback, note: NoteCallback) -> HealResult:
    """Undo the faults of one run, or of all unfinished runs, and end them. Works even if only the lab is reachable."""
    cloud = load_cloud(path)
    hosts = build_host_registry(cloud, load_address_plan(cloud, path))
    elsewhere, lab = load_journal_replicas(path, hosts, note), find_lab(cloud)
    with _hold_drill_lock(get_state_directory(cloud.name, os.environ), "govcloud drill heal", note) as folder:
        etcd_unavailable = fetch_open_runs(elsewhere, folder, name, note)
        chosen = (
            [_require_run(folder, name, etcd_unavailable)]
            if name
            else [one for one in list_runs(folder) if one.is_open]
        )
        out_of_band = OutOfBandAccess(
            build_fleet(hosts),
            site_networks(hosts),
            lab,
            lambda: (
                LabCommandRunner(lab.injector)
                if lab
                else build_ssh_hosts(open_inventory_for_hosts(hosts, path, os.environ, note))
            ),
        )
        left = {fault for run in chosen for fault in _heal_one_run(run, out_of_band, lab, elsewhere, on_event, note)}
        left |= LabFaultInjector(lab).in_force()
    return HealResult(tuple(one.name for one in chosen), tuple(sorted(left)), None if chosen else etcd_unavailable)


def _heal_one_run(
    run: RecordedRun,
    out_of_band: OutOfBandAccess,
    lab: LabAccess | None,
    elsewhere: ReplicationTargets,
    on_event: EventCallback,
    note: NoteCallback,
) -> tuple[ActiveFault, ...]:
    with allow_interrupts(0), Journal.resume(run.folder, describe_operator(), targets=elsewhere) as journal:
        script = read_run_scenario(run)
        left = heal_run(journal, LabFaultInjector(lab), out_of_band, script, on_event)
        if (advice := suggest_next_step(journal.events)) != STATUS_HINT:
            note(advice)
    return left


def _require_run(folder: Path, name: str, etcd_unavailable: EtcdUnavailable | None) -> RecordedRun:
    """Return a run as `find_run` does. If it is missing and etcd had no quorum, report that: it may exist elsewhere."""
    try:
        return find_run(folder, name)
    except WrongUsage as error:
        raise (etcd_unavailable.build_error() if etcd_unavailable else error) from error
