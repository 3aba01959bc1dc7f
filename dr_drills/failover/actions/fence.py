"""Fences a site by blocking its traffic at every other site, and lifts the fence again."""

import time
from collections.abc import Mapping

from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.hosts.interfaces import SiteFencer
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep

IN_FLIGHT_SECONDS = 0.1
"""Time for packets sent before the fence to arrive: the slowest WAN links take tens of milliseconds."""


def fence_site(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    del state, context
    assert tools.fencer is not None
    set_fence(tools.fencer, step.target, is_wanted=True)


def unfence_site(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    del state, context
    assert tools.fencer is not None
    set_fence(tools.fencer, step.target, is_wanted=False)


def set_fence(fencer: SiteFencer, site: str, *, is_wanted: bool) -> None:
    """Fence a site or lift its fence, and verify that by reading the rules back. Raises OutsideFailed."""
    _require_fence_state(site, fencer.fence(site) if is_wanted else fencer.unfence(site), wanted=is_wanted)
    if is_wanted:
        time.sleep(IN_FLIGHT_SECONDS)


def _require_fence_state(site: str, blocking: Mapping[str, bool | None], *, wanted: bool) -> None:
    others = [other for other, blocks in blocking.items() if blocks is not wanted]
    if others or not blocking:
        names = ", ".join(others) or "-"
        en = "the fence is not confirmed" if wanted else "removal of the fence is not confirmed"
        zh = "未确认隔离已生效" if wanted else "未确认隔离已解除"
        raise OutsideFailed(Text(f"{en} on: {names}", f"{zh}：{names}"), code="fence-not-confirmed", where=site)
