"""The no-op action of steps that only wait for a state to be observed."""

from __future__ import annotations

from dr_drills.failover.actions.tools import ActionTools
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep


def wait_for_patroni(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Do nothing: Patroni acquires the lease, or a standby joins, without intervention."""
