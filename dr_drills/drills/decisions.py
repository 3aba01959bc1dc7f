"""Defines who decides to start each kind of plan: two observers, the cluster itself, or a person."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from dr_drills.drills.script import Script
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.failover.detection.witnesses import AGREEING, Heard, agreed
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.planning.steps import Kind
from topology.planning.world import Seen


@dataclass(frozen=True)
class Decision:
    """Who decides to start a plan. With `needs_observers`, two observers must first confirm that the site is lost."""

    id: str
    observed: bool
    reason: Text


TWO_OBSERVERS = Decision(
    "two-observers",
    observed=True,
    reason=Text(
        "a single observer may itself be cut off, so two observers in different locations must find the site "
        "unreachable, and none may reach it",
        "单个观察点可能自身断网：须有两处观察点同时无法访问该中心，且没有任何观察点能访问",
    ),
)
BY_CLUSTER = Decision(
    "by-cluster",
    observed=False,
    reason=Text(
        "the etcd quorum decides when the leader lease expires, so no observers are needed",
        "由 etcd 多数派依据主库租约自行决定，无须观察点确认",
    ),
)
BY_PERSON = Decision(
    "by-person",
    observed=False,
    reason=Text(
        "a person decided, regardless of observers: service may pause for seconds, and fencing prevents data loss",
        "由人员决定，不论观察结果：可能中断数秒，但隔离保证不丢数据",
    ),
)
ROWS: Mapping[Kind, Decision] = {
    **dict.fromkeys(Kind, BY_PERSON),
    Kind.FAILOVER: TWO_OBSERVERS,
    Kind.FAILOVER_BY_LEASE: BY_CLUSTER,
}


def decision_of(script: Script) -> Decision | None:
    """Return the strictest decision policy among a drill's plans, or None if it has no plans."""
    rows = [ROWS[move.kind] for move in script.courses]
    if script.scenario.recovery.decided == "person":
        rows = [BY_PERSON for _ in rows]
    return next((row for row in (TWO_OBSERVERS, BY_PERSON, BY_CLUSTER) if row in rows), None)


def given_up(script: Script) -> tuple[str, ...]:
    """Return the sites that observers must confirm as unreachable before the drill continues."""
    moves = (move for move in script.courses if ROWS[move.kind].observed)
    return tuple(dict.fromkeys(site for move in moves for site in move.case.lost))


def is_decided(events: Sequence[Event]) -> bool:
    """Return whether observers already confirmed the loss. A resumed run cannot check again through its own fence."""
    return any(e.kind == EventKind.GATE and e.row == TWO_OBSERVERS.id and e.data.get("passed") for e in events)


def all_lost(said: Mapping[str, Sequence[Heard]]) -> bool:
    """Return whether the observers agree that every site is lost."""
    return bool(said) and all(agreed(one) is Seen.YES for one in said.values())


def document(said: Mapping[str, Sequence[Heard]]) -> list[dict[str, Any]]:
    """Return the observers' reports as JSON values."""
    return [{"site": site, **one.document()} for site, rows in said.items() for one in rows]


def not_agreed(said: Mapping[str, Sequence[Heard]], waited_s: float) -> GateRefused:
    told = "; ".join(f"{one.where}: {SEES[one.sees].en} {site}" for site, rows in said.items() for one in rows)
    zh = "；".join(f"{one.where}：{SEES[one.sees].zh} {site}" for site, rows in said.items() for one in rows)
    return GateRefused(
        Text(
            f"site loss was not confirmed by {AGREEING} observers in different locations within {waited_s:.0f} s "
            f"({told or 'no observers'})",
            f"{waited_s:.0f} 秒内没有 {AGREEING} 处观察点同时确认该中心不可达（{zh or '无观察点'}）",
        ),
        code="site-loss-unconfirmed",
        where=", ".join(said),
        fix=Text(
            "nothing was changed; wait for the lease to expire, or set `recovery.decided: person` in the scenario",
            "未执行任何操作；可等待租约到期，或在场景中设置 `recovery.decided: person` 由人员决定",
        ),
    )


SEES = {
    Seen.YES: Text("reaches", "可访问"),
    Seen.NO: Text("cannot reach", "无法访问"),
    Seen.UNKNOWN: Text("has no result for", "无法判断"),
}
