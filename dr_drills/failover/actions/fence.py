"""Fences a site by blocking its traffic at every other site, and lifts the fence again."""

from __future__ import annotations

import time
from collections.abc import Mapping

from dr_drills.failover.actions.tools import ActionTools
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep

IN_FLIGHT_SECONDS = 0.1
"""Time for packets sent before the fence to arrive: the slowest WAN links take tens of milliseconds."""


def fence_site(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Fence the target site and verify the fence by reading the rules back. Raises OutsideFailed."""
    del state, context
    assert tools.fencer is not None
    _require_fence_state(step.target, tools.fencer.fence(step.target), wanted=True)
    time.sleep(IN_FLIGHT_SECONDS)


def unfence_site(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Lift the fence around the target site. Raises OutsideFailed if any other site still blocks it."""
    del state, context
    assert tools.fencer is not None
    _require_fence_state(step.target, tools.fencer.unfence(step.target), wanted=False)


def _require_fence_state(site: str, blocking: Mapping[str, bool | None], *, wanted: bool) -> None:
    others = [other for other, blocks in blocking.items() if blocks is not wanted]
    if others or not blocking:
        names = ", ".join(others) or "-"
        en = "the fence is not confirmed" if wanted else "removal of the fence is not confirmed"
        zh = "未确认隔离已生效" if wanted else "未确认隔离已解除"
        raise OutsideFailed(Text(f"{en} on: {names}", f"{zh}：{names}"), code="fence-not-confirmed", where=site)
