"""Resumes a run whose govcloud process died, as the recovery or the drill that its journal records."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime

from dr_drills.drills.active_run import ActiveRun, hold_drill_lock
from dr_drills.drills.attestation import describe_witnesses, verify_attestations
from dr_drills.drills.drill import ActiveDrill
from dr_drills.drills.failover_tools import FailoverTools, build_failover_tools
from dr_drills.drills.gates import require_injectable_faults
from dr_drills.drills.guards.policy import require_permitted
from dr_drills.drills.history import has_made_changes, has_run_ended, is_production_run
from dr_drills.drills.lab_access import FindLab
from dr_drills.drills.planning import DrillOptions, describe_operator, plan_resolved_scenario
from dr_drills.drills.remote_journals import (
    fetch_open_runs,
    get_journal_replicas,
    require_run,
)
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import (
    authorize_break_glass,
    check_resume_approvals,
)
from dr_drills.drills.runs import (
    RecordedRun,
    get_drills_directory,
    list_runs,
    read_run_scenario,
    require_current_plan,
    require_no_open_run,
)
from dr_drills.evidence.journal.file import Journal
from dr_drills.recovery.run import ActiveRecovery
from govcloud.interrupts import allow_interrupts
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.rollout.recovery_lock import RECOVER_COMMAND


def find_interrupted_recovery(deployed: DeployedCloud) -> str:
    """Return the name of an interrupted recovery, or "" if there is none.

    Raises GateRefused if the newest unfinished run is a drill that injects faults, or if its journal is unreadable.
    """
    folder = get_drills_directory(deployed.home)
    open_runs = [run for run in list_runs(folder) if run.blocks_recovery and not run.is_running]
    if open_runs and (open_runs[-1].read_error or read_run_scenario(open_runs[-1]).faults):
        require_no_open_run(folder, for_recovery=True)
    return open_runs[-1].name if open_runs else ""


@contextmanager
def resume_run(
    deployed: DeployedCloud, name: str, options: DrillOptions, find_lab: FindLab, *, for_recovery: bool = False
) -> Iterator[ActiveRun]:
    """Reopen an interrupted run, and yield it so that it can continue.

    Actions with an unknown outcome are not blindly repeated. `govcloud recover` sets `for_recovery`. It also finishes
    drills without faults, and then drill windows, blackouts and the stop switch do not apply to them.
    """
    tools, note = build_failover_tools(deployed, find_lab), deployed.note
    command = RECOVER_COMMAND if for_recovery else "govcloud drill resume"
    with hold_drill_lock(deployed.home, command, note) as folder:
        replicas, etcd_unavailable = get_journal_replicas(tools), None
        if options.break_glass:
            authorize_break_glass(tools, folder, name, options.signature_files)
        else:
            etcd_unavailable = fetch_open_runs(replicas, folder, name, note)
        recorded = require_run(folder, name, etcd_unavailable)
        resolved = read_run_scenario(recorded)
        require_current_plan(recorded, deployed.digest, options.plan)
        approvals = check_resume_approvals(deployed, recorded, options.approval)
        tools.attestations = verify_attestations(deployed, options.attestation_files)
        if is_production_run(recorded.events):
            tools.lab = None
        is_guarded = not (for_recovery or resolved.scenario.is_recovery)
        ends_at = _require_permitted_to_resume(tools, recorded, resolved) if is_guarded else None
        facts = {**describe_operator(), "witnesses": describe_witnesses(options.attestation_files)}
        with allow_interrupts(0), Journal.resume(recorded.folder, facts, targets=replicas) as journal:
            if resolved.scenario.is_recovery:
                yield ActiveRecovery(tools, resolved, journal, approvals)
            else:
                yield ActiveDrill(tools, resolved, journal, approvals, ends_at, is_stoppable=is_guarded)


def _require_permitted_to_resume(
    tools: FailoverTools, recorded: RecordedRun, resolved: ResolvedScenario
) -> datetime | None:
    """Check again that a resumed drill is permitted, if it has not changed anything yet.

    Returns the deadline for undoing its faults, or None if there is none.
    """
    if has_made_changes(recorded.events) or has_run_ended(recorded.events):
        return None
    planned = plan_resolved_scenario(tools, tools.observer.observe_until_settled(), resolved)
    is_production = is_production_run(recorded.events)
    if is_production:
        require_injectable_faults(planned)
    return require_permitted(planned, production=is_production)
