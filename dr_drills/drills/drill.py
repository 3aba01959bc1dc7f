"""Entry points that start a drill, resume an interrupted run, and heal leftover faults. The caller prints results."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import datetime
from functools import cache
from pathlib import Path
from threading import Event as Flag
from threading import main_thread

from dr_drills.drills.active_run import ActiveRun
from dr_drills.drills.application_scope import build_scope_facts
from dr_drills.drills.attestation import verify_attestations
from dr_drills.drills.cloud import CloudConnection, build_fleet, connect_to_cloud
from dr_drills.drills.environment import EventCallback, NoteCallback
from dr_drills.drills.fault_environment import FaultEnvironment
from dr_drills.drills.gates import require_executable_plan, require_injectable_faults
from dr_drills.drills.guards.policy import require_permitted
from dr_drills.drills.healing import heal_run
from dr_drills.drills.history import has_made_changes, has_run_ended, is_production_run
from dr_drills.drills.incident_opening import build_incident_facts, describe_witnesses, note_outage
from dr_drills.drills.lab_access import FindLab, LabAccess, LabCommandRunner, LabFaultInjector, OutOfBandAccess
from dr_drills.drills.leftovers import describe_clean_command, has_leftovers
from dr_drills.drills.planning import DrillOptions, PlannedDrill, describe_operator, plan_resolved_scenario
from dr_drills.drills.remote_journals import (
    EtcdUnavailable,
    fetch_open_runs,
    get_journal_replicas,
    load_journal_replicas,
)
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import authorize_break_glass, check_resume_approvals, check_start_approvals
from dr_drills.drills.runs import (
    RecordedRun,
    find_run,
    generate_run_name,
    get_drills_directory,
    list_runs,
    read_run_scenario,
    require_current_plan,
    require_no_open_run,
)
from dr_drills.drills.scenarios.faults import FaultInjector
from dr_drills.drills.window import require_open_window
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.failover.next_steps import STATUS_HINT, suggest_next_step
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.injector import build_host_fault_injector
from govcloud.errors import WrongUsage
from govcloud.home import StateDirectory, get_state_directory
from govcloud.interrupts import allow_interrupts
from govcloud.locks import hold_cloud_lock
from inventories.fences import site_networks
from inventories.hosts import HostRegistry, build_host_registry
from inventories.loading import LoadedInventory, open_inventory_for_hosts
from playbooks.controller.connections import connect_hosts
from stacks.rollout.recovery_lock import RECOVER_COMMAND
from stacks.store.sharing import hold_shared_state_for_recovery
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud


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


@contextmanager
def start_run(
    planned: PlannedDrill, options: DrillOptions, note: NoteCallback, *, is_incident: bool = False
) -> Iterator[ActiveRun]:
    """Check a drill's preconditions, take the drill lock, create the journal, and yield the run, ready to execute.

    With `is_incident`, the plan recovers from a real failure and gets an incident report. Raises GateRefused if a
    precondition fails, for example a stale plan, a missing approval or a closed time window.
    """
    seen_down = note_outage(planned) if is_incident else {}  # first, because an approval may still be missing
    scope = build_scope_facts(planned, options.excluded_applications)
    require_injectable_faults(planned)
    require_executable_plan(planned, options.plan)
    check_start_approvals(planned, options.approval, allow_data_loss=options.allow_data_loss)
    require_open_window(options.window)
    connection, name = planned.connection, planned.resolved.scenario.scenario
    is_recovery, is_production = (
        planned.resolved.scenario.is_recovery,
        planned.environment is FaultEnvironment.PRODUCTION,
    )
    if is_production:  # A lab of the same name says nothing about the power state of this cloud's servers.
        connection.lab = None
    command = RECOVER_COMMAND if is_incident else f"govcloud drill run {name}"
    with hold_drill_lock(connection.state_directory, command, note) as folder:
        # Taking the lock downloads the shared state, in which a deployment may have removed a signer.
        approvals = check_start_approvals(planned, options.approval, allow_data_loss=options.allow_data_loss)
        connection.attestations = verify_attestations(connection, options.attestation_files)
        require_no_open_run(folder, for_recovery=is_recovery)
        ends_at = None if is_recovery else require_permitted(planned, production=is_production).ends_at
        run, facts = generate_run_name(name), planned.build_facts() | scope
        facts["witnesses"] = describe_witnesses(options.attestation_files)
        if is_incident:
            facts["incident"] = build_incident_facts(planned, seen_down)
        # Defer signals, so that a started run always ends cleanly. Interruptible sections enable them again.
        with (
            allow_interrupts(0),
            Journal.begin(folder / run, run, facts, targets=get_journal_replicas(connection)) as journal,
        ):
            yield ActiveRun(connection, planned.resolved, journal, approvals, ends_at)


@contextmanager
def resume_run(
    path: Path, name: str, options: DrillOptions, find_lab: FindLab, note: NoteCallback, *, for_recovery: bool = False
) -> Iterator[ActiveRun]:
    """Reopen a drill or recovery whose govcloud process died, and yield it so that it can continue.

    Actions with an unknown outcome are not blindly repeated. With `for_recovery`, which `govcloud recover` sets, drill
    windows, blackouts and the stop switch do not apply.
    """
    connection = connect_to_cloud(path, find_lab, note)
    command = RECOVER_COMMAND if for_recovery else "govcloud drill resume"
    with hold_drill_lock(connection.state_directory, command, note) as folder:
        replicas, etcd_unavailable = get_journal_replicas(connection), None
        if options.break_glass:
            authorize_break_glass(connection, folder, name, options.signature_files)
        else:
            etcd_unavailable = fetch_open_runs(replicas, folder, name, note)
        recorded = _require_run(folder, name, etcd_unavailable)
        resolved = read_run_scenario(recorded)
        require_current_plan(recorded, connection.digest, options.plan)
        approvals = check_resume_approvals(connection, recorded, options.approval)
        connection.attestations = verify_attestations(connection, options.attestation_files)
        if is_production_run(recorded.events):
            connection.lab = None
        ends_at = None if for_recovery else _require_permitted_to_resume(connection, recorded, resolved)
        facts = {**describe_operator(), "witnesses": describe_witnesses(options.attestation_files)}
        with allow_interrupts(0), Journal.resume(recorded.folder, facts, targets=replicas) as journal:
            yield ActiveRun(connection, resolved, journal, approvals, ends_at, is_stoppable=not for_recovery)


def _require_permitted_to_resume(
    connection: CloudConnection, recorded: RecordedRun, resolved: ResolvedScenario
) -> datetime | None:
    """Check again that a resumed drill is permitted, if it has not changed anything yet.

    Returns the deadline for undoing its faults, or None if there is none.
    """
    if resolved.scenario.is_recovery or has_made_changes(recorded.events) or has_run_ended(recorded.events):
        return None
    planned = plan_resolved_scenario(connection, connection.observer.observe_until_settled(), resolved)
    is_production = is_production_run(recorded.events)
    if is_production:
        require_injectable_faults(planned)
    return require_permitted(planned, production=is_production).ends_at


@dataclass(frozen=True)
class HealResult:
    """The result of `drill heal`: the drill runs that were cleaned up, and all injected faults that are still active.

    `etcd_unavailable` is set if etcd could not be checked for runs that other operator machines left unfinished.
    """

    runs: tuple[str, ...]
    active_faults: tuple[ActiveFault, ...]
    etcd_unavailable: EtcdUnavailable | None


def heal_runs(path: Path, name: str, find_lab: FindLab, on_event: EventCallback, note: NoteCallback) -> HealResult:
    """Undo the injected faults of the named drill run, or of all unfinished runs, and mark those runs as ended.

    Faults are undone with the fault injector that injected them. In a lab, this needs no network access or credentials.
    """
    cloud = load_cloud(path)
    hosts = build_host_registry(cloud, load_address_plan(cloud, path))
    replicas, lab = load_journal_replicas(path, hosts, note), find_lab(cloud)
    inventory = cache(lambda: open_inventory_for_hosts(hosts, path, os.environ, note))
    with (
        hold_drill_lock(get_state_directory(cloud.name, os.environ), "govcloud drill heal", note) as folder,
        ExitStack() as sessions,
    ):
        host_injector = cache(lambda: sessions.enter_context(build_host_fault_injector(inventory())))
        etcd_unavailable = fetch_open_runs(replicas, folder, name, note)
        chosen = (
            [_require_run(folder, name, etcd_unavailable)]
            if name
            else [run for run in list_runs(folder) if run.is_open]
        )
        remaining: set[ActiveFault] = set()
        for run in chosen:
            run_lab = None if is_production_run(run.events) else lab
            has_host_faults = is_production_run(run.events) and read_run_scenario(run).faults
            injector = host_injector() if has_host_faults else LabFaultInjector(run_lab)
            out_of_band = _build_out_of_band(hosts, run_lab, inventory, note)
            remaining.update(_heal_one_run(run, out_of_band, injector, replicas, on_event, note))
            if has_leftovers(run.folder):
                note(describe_clean_command(path, run.name))
        remaining |= LabFaultInjector(lab).in_force()
        if lab is None and cloud.rehearsals is not None and not chosen:
            remaining |= host_injector().in_force()
    return HealResult(tuple(run.name for run in chosen), tuple(sorted(remaining)), None if chosen else etcd_unavailable)


def _build_out_of_band(
    hosts: HostRegistry, lab: LabAccess | None, inventory: Callable[[], LoadedInventory], note: NoteCallback
) -> OutOfBandAccess:
    return OutOfBandAccess(
        build_fleet(hosts),
        site_networks(hosts),
        lab,
        lambda: LabCommandRunner(lab.injector) if lab else connect_hosts(inventory()),
        note,
    )


def _heal_one_run(
    run: RecordedRun,
    out_of_band: OutOfBandAccess,
    injector: FaultInjector,
    replicas: ReplicationTargets,
    on_event: EventCallback,
    note: NoteCallback,
) -> tuple[ActiveFault, ...]:
    with allow_interrupts(0), Journal.resume(run.folder, describe_operator(), targets=replicas) as journal:
        resolved = read_run_scenario(run)
        remaining = heal_run(journal, injector, out_of_band, resolved, on_event)
        if (advice := suggest_next_step(journal.events)) != STATUS_HINT:
            note(advice)
    return remaining


def _require_run(folder: Path, name: str, etcd_unavailable: EtcdUnavailable | None) -> RecordedRun:
    """Return the named drill run, or the newest unfinished one. Raises WrongUsage if there is none on this machine.

    If etcd also had no quorum, raises the etcd error instead, because another machine may have the run.
    """
    try:
        return find_run(folder, name)
    except WrongUsage as error:
        raise (etcd_unavailable.build_error() if etcd_unavailable else error) from error
