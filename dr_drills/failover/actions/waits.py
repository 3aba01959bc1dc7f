"""The no-op action of steps that only wait for a state to be observed."""

from __future__ import annotations

from dr_drills.failover.actions.tools import Tools
from topology.planning.steps import Case, Step
from topology.planning.world import World


def wait(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Do nothing: Patroni acquires the lease, or a standby joins, without intervention."""
