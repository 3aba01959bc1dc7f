"""Defines who decides to start each kind of plan: two observers, the cluster itself, or a person."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.failover.detection.site_loss import REQUIRED_OBSERVERS, ObserverReport, is_site_lost
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind


@dataclass(frozen=True)
class DecisionPolicy:
    """Who decides to start a plan. With `needs_observers`, two observers must first confirm that the site is lost."""

    id: str
    needs_observers: bool
    reason: Text


TWO_OBSERVERS = DecisionPolicy(
    "two-observers",
    needs_observers=True,
    reason=Text(
        "a single observer may itself be cut off, so two observers in different locations must find the site "
        "unreachable, and none may reach it",
        "单个观察点可能自身断网：须有两处观察点同时无法访问该中心，且没有任何观察点能访问",
    ),
)
BY_CLUSTER = DecisionPolicy(
    "by-cluster",
    needs_observers=False,
    reason=Text(
        "the etcd quorum decides when the leader lease expires, so no observers are needed",
        "由 etcd 多数派依据主库租约自行决定，无须观察点确认",
    ),
)
BY_PERSON = DecisionPolicy(
    "by-person",
    needs_observers=False,
    reason=Text(
        "a person decided, regardless of observers: service may pause for seconds, and fencing prevents data loss",
        "由人员决定，不论观察结果：可能中断数秒，但隔离保证不丢数据",
    ),
)
DECISION_POLICIES: Mapping[PlanKind, DecisionPolicy] = {
    **dict.fromkeys(PlanKind, BY_PERSON),
    PlanKind.FAILOVER: TWO_OBSERVERS,
    PlanKind.FAILOVER_BY_LEASE: BY_CLUSTER,
}


def choose_decision_policy(script: ResolvedScenario) -> DecisionPolicy | None:
    """Return the strictest decision policy among a drill's plans, or None if it has no plans."""
    rows = [DECISION_POLICIES[move.kind] for move in script.courses]
    if script.scenario.recovery.decided == "person":
        rows = [BY_PERSON for _ in rows]
    return next((row for row in (TWO_OBSERVERS, BY_PERSON, BY_CLUSTER) if row in rows), None)


def list_sites_to_confirm(script: ResolvedScenario) -> tuple[str, ...]:
    """Return the sites that observers must confirm as unreachable before the drill continues."""
    moves = (move for move in script.courses if DECISION_POLICIES[move.kind].needs_observers)
    return tuple(dict.fromkeys(site for move in moves for site in move.case.lost))


def is_loss_confirmed(events: Sequence[Event]) -> bool:
    """Return whether observers already confirmed the loss. A resumed run cannot check again through its own fence."""
    return any(e.kind == EventKind.GATE and e.row == TWO_OBSERVERS.id and e.data.get("passed") for e in events)


def are_all_sites_lost(reports: Mapping[str, Sequence[ObserverReport]]) -> bool:
    """Return whether the observers agree that every site is lost."""
    return bool(reports) and all(is_site_lost(one) is Tristate.YES for one in reports.values())


def serialize_observer_reports(reports: Mapping[str, Sequence[ObserverReport]]) -> list[dict[str, Any]]:
    """Return the observers' reports as JSON values."""
    return [{"site": site, **one.document()} for site, rows in reports.items() for one in rows]


def build_unconfirmed_error(reports: Mapping[str, Sequence[ObserverReport]], waited_s: float) -> GateRefused:
    en = "; ".join(
        f"{one.where}: {REACHABILITY_LABELS[one.sees].en} {site}" for site, rows in reports.items() for one in rows
    )
    zh = "；".join(
        f"{one.where}：{REACHABILITY_LABELS[one.sees].zh} {site}" for site, rows in reports.items() for one in rows
    )
    return GateRefused(
        Text(
            f"site loss was not confirmed by {REQUIRED_OBSERVERS} observers in different locations within {waited_s:.0f} s "
            f"({en or 'no observers'})",
            f"{waited_s:.0f} 秒内没有 {REQUIRED_OBSERVERS} 处观察点同时确认该中心不可达（{zh or '无观察点'}）",
        ),
        code="site-loss-unconfirmed",
        where=", ".join(reports),
        fix=Text(
            "nothing was changed; wait for the lease to expire, or set `recovery.decided: person` in the scenario",
            "未执行任何操作；可等待租约到期，或在场景中设置 `recovery.decided: person` 由人员决定",
        ),
    )


REACHABILITY_LABELS = {
    Tristate.YES: Text("reaches", "可访问"),
    Tristate.NO: Text("cannot reach", "无法访问"),
    Tristate.UNKNOWN: Text("has no result for", "无法判断"),
}
