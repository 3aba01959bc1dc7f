"""Maps every plan action to the function that implements it and to its requirements."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import StrEnum

from dr_drills.failover.actions import (
    attach,
    diverged,
    fence,
    forks,
    lease,
    patroni,
    prepare,
    route,
    servers,
    stores,
    waits,
    write,
)
from dr_drills.failover.actions.tools import Tools
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.planning.steps import Action, Case, Step
from topology.planning.world import World

Act = Callable[[Tools, World, Case, Step], None]


class Need(StrEnum):
    """A kind of access or a component that an action requires."""

    BORDERS = "borders"
    HOSTS = "hosts"
    REST = "rest"
    CLIENT = "client"
    DR = "dr"


class Watched(StrEnum):
    """The database servers whose progress extends the wait of a step."""

    NONE = "none"
    TARGET = "target"
    CITY = "city"
    ALL = "all"


@dataclass(frozen=True)
class ActionRow:
    """How to run one idempotent action. With `repeats` it is retried until its step completes, else it runs once."""

    act: Act
    needs: frozenset[Need] = frozenset()
    again: bool = False
    watched: Watched = Watched.NONE


REST_DR = frozenset({Need.REST, Need.DR})
HOSTS_DR = frozenset({Need.HOSTS, Need.DR})
ROWS: dict[Action, ActionRow] = {
    Action.AWAIT_LEASE: ActionRow(waits.wait, watched=Watched.TARGET),
    Action.AWAIT_COPY: ActionRow(waits.wait, watched=Watched.CITY),
    Action.SWITCH: ActionRow(patroni.switch, frozenset({Need.REST}), watched=Watched.CITY),
    Action.VERIFY_WRITE: ActionRow(write.verify_write, frozenset({Need.CLIENT}), again=True, watched=Watched.CITY),
    Action.FENCE: ActionRow(fence.fence, frozenset({Need.BORDERS}), again=True),
    Action.UNFENCE: ActionRow(fence.unfence, frozenset({Need.BORDERS}), again=True),
    Action.RELEASE_LEASE: ActionRow(lease.release, again=True, watched=Watched.TARGET),
    Action.PROVE_OFF: ActionRow(servers.prove_off, again=True, watched=Watched.TARGET),
    Action.FORCE_STORE: ActionRow(stores.force_store, frozenset({Need.HOSTS})),
    Action.WIPE_MEMBER: ActionRow(stores.wipe_member, frozenset({Need.HOSTS}), again=True),
    Action.ADD_MEMBER: ActionRow(stores.add_member, frozenset({Need.HOSTS}), again=True),
    Action.START: ActionRow(servers.start, frozenset({Need.HOSTS}), again=True, watched=Watched.TARGET),
    Action.COMPARE_FORKS: ActionRow(forks.compare_forks, HOSTS_DR, again=True),
    Action.REBUILD_CITY: ActionRow(servers.rebuild_city, HOSTS_DR, again=True),
    Action.ATTACH_CITY: ActionRow(attach.attach_city, REST_DR | HOSTS_DR, again=True, watched=Watched.ALL),
    Action.SAVE_DIVERGED: ActionRow(diverged.save_diverged, HOSTS_DR, again=True, watched=Watched.CITY),
    Action.PREPARE_MOVE: ActionRow(prepare.prepare_move, again=True, watched=Watched.ALL),
    Action.ROUTE: ActionRow(route.route, frozenset({Need.HOSTS}), again=True),
    Action.PROMOTE_DR: ActionRow(patroni.promote_dr, REST_DR, again=True, watched=Watched.ALL),
    Action.DEMOTE_DR: ActionRow(patroni.demote_dr, REST_DR, again=True, watched=Watched.ALL),
    Action.PROMOTE_CITY: ActionRow(patroni.promote_city, REST_DR, again=True, watched=Watched.ALL),
}

NO_HOSTS = Text("no SSH access to the hosts", "无法登录主机")
LACKING: dict[Need, tuple[Callable[[Tools], bool], Text]] = {
    Need.BORDERS: (
        lambda tools: tools.borders is not None,
        Text("no access to the host firewalls that fence a site", "无法访问用于隔离数据中心的主机防火墙"),
    ),
    Need.HOSTS: (lambda tools: tools.hosts is not None, NO_HOSTS),
    Need.REST: (
        lambda tools: bool(tools.keys.certificate and tools.keys.passwords.get(patroni.PASSWORD)),
        Text("the operator's client certificate or the Patroni password is missing", "缺少操作员证书或 Patroni 口令"),
    ),
    Need.CLIENT: (
        lambda tools: bool(tools.apps) or tools.hosts is not None,
        Text(
            "a test write needs SSH access or an application that uses the database",
            "验证写入需要能登录主机，或有应用使用该数据库",
        ),
    ),
    Need.DR: (
        lambda tools: tools.database.dr is not None,
        Text("the database has no cluster at a DR site", "该数据库在灾备中心没有集群"),
    ),
}


def require(steps: Iterable[Step], tools: Tools) -> None:
    """Raise GateRefused, before anything runs, naming each action of the plan whose requirements are not met."""
    reasons = {step.rule.action: reason for step in steps if (reason := _lacking(step.rule.action, tools))}
    if reasons:
        raise GateRefused(
            Text(
                "; ".join(f"cannot run {action}: {reason.en}" for action, reason in reasons.items()),
                "；".join(f"无法执行 {action}：{reason.zh}" for action, reason in reasons.items()),
            ),
            code="action-requirement-missing",
            where=tools.database.name,
        )


def _lacking(action: Action, tools: Tools) -> Text | None:
    missing = [LACKING[need][1] for need in sorted(ROWS[action].needs) if not LACKING[need][0](tools)]
    return missing[0] if missing else None
