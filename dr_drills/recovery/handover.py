"""Stops running drills and cleans up interrupted runs, so that `govcloud recover` can handle a real failure."""

from collections.abc import Callable
from functools import partial

from dr_drills.drills.active_run import hold_drill_lock
from dr_drills.drills.drill import heal_runs
from dr_drills.drills.environment import EventCallback
from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.guards.stop import stop_drills
from dr_drills.drills.history import is_production_run
from dr_drills.drills.lab_access import FindLab
from dr_drills.drills.runs import find_run, get_drills_directory, list_runs, read_run_scenario
from dr_drills.recovery.planning import observe_stable_states
from govcloud.errors import GateRefused
from govcloud.polling import poll
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.rollout.recovery_lock import take_over_cloud_lock
from stacks.store.lease import LEASE_TTL_S
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind

STOP_REASON = "govcloud recover"
STOP_STALL_TIMEOUT_S = 30.0
PLANNED_MOVES = frozenset({PlanKind.SWITCHOVER, PlanKind.CITY_SWITCHOVER, PlanKind.FAILBACK})
LOCK_TIMEOUT_S = LEASE_TTL_S + 5
"""How long to wait for the drill lock: long enough for the locks of a dead process on another machine to expire."""
POLL_INTERVAL_S = 1.0
LOCK_ERROR_CODES = frozenset({"cloud-locked", "backend-lease-held", "drill-lock-held"})


def stop_running_drills(deployed: DeployedCloud) -> None:
    """Set the stop switch and wait until the cloud's lock is free. It is taken from a drill that does not stop.

    The switch stays set, so that no scheduled drill starts during the incident.
    """

    def take_lock() -> None:
        with hold_drill_lock(deployed.home, STOP_REASON, deployed.note):
            pass

    stop_drills(deployed, STOP_REASON, STOP_STALL_TIMEOUT_S)
    allow = f"govcloud drill allow {deployed.path}"
    deployed.note(
        Text(f"new drills are blocked until you run: {allow}", f"在执行以下命令之前不会开始新的演练：{allow}")
    )
    try:
        _retry_while_locked(take_lock)
    except GateRefused as error:
        if error.code not in LOCK_ERROR_CODES:
            raise
        take_over_cloud_lock(deployed.home, deployed.note)
        _retry_while_locked(take_lock)


def close_interrupted_drills(deployed: DeployedCloud, find_lab: FindLab, on_event: EventCallback) -> bool:
    """End the drills on production whose controller died, and return whether there were any.

    Their faults have expired or soon will, and a diagnosis must not take them for real failures.
    """
    runs = [run for run in list_runs(get_drills_directory(deployed.home)) if run.blocks_recovery]
    names = [run.name for run in runs if is_production_run(run.events) and read_run_scenario(run).faults]
    for name in names:
        deployed.note(
            Text(
                f"drill {name} was interrupted; confirming that its faults are gone",
                f"演练 {name} 已中断；正在确认其故障已撤除",
            )
        )
        _retry_while_locked(partial(heal_runs, deployed, name, find_lab, on_event))
    return bool(names)


def close_stranded_move(tools: FailoverTools, name: str, find_lab: FindLab, on_event: EventCallback) -> bool:
    """End the interrupted run `name` if it is a planned move and a site is now unreachable. Return whether it was.

    Resuming it would only wait for that site, while the diagnosis has a plan for every state that it can leave.
    """
    resolved = read_run_scenario(find_run(get_drills_directory(tools.deployed.home), name))
    if any(request.kind not in PLANNED_MOVES for request in resolved.courses):
        return False
    states = observe_stable_states(tools)
    sites = (
        state.sites[site] for one, state in states.items() if one in resolved.services for site in state.database_sites
    )
    if all(site.reached is Tristate.YES for site in sites):
        return False
    tools.deployed.note(
        Text(
            f"{name} was interrupted and is given up, because a site is unreachable",
            f"{name} 已中断；因有中心不可达，不再继续",
        )
    )
    heal_runs(tools.deployed, name, find_lab, on_event)
    return True


def _retry_while_locked(act: Callable[[], object]) -> None:
    for _ in poll(LOCK_TIMEOUT_S, POLL_INTERVAL_S):
        try:
            act()
        except GateRefused as error:
            if error.code not in LOCK_ERROR_CODES:
                raise
            refusal = error
        else:
            return
    raise refusal
