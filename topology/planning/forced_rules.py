"""The forced failover, which promotes a chosen copy of one database when no primary can be elected.

It stops only that database's other servers, so the other services and the sites' links stay as they are.
"""

from dataclasses import replace

from govcloud.text import Text
from topology.planning import group_rules as group
from topology.planning import predicates
from topology.planning.city_rules import FORCE_ETCD, expect_etcd_forced
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, Tristate
from topology.planning.shared_rules import (
    FENCE,
    PROVE_OFF,
    SERVE_ALONE,
    VERIFY_WRITE,
    build_route_rule,
    expect_chosen_primary,
)
from topology.planning.steps import PlanContext, RequiredApproval, StepAction, StepRule, UndoPolicy


def _limit_to_sole_survivor(rule: StepRule) -> StepRule:
    """Return a step of the takeover that applies only if the DR site is lost too, so that etcd has no quorum."""
    return replace(
        rule,
        targets=lambda state, context: rule.targets(state, context) if state.dr in context.lost else (),
        kinds=StepRule.kinds,
    )


def _expect_lease_expired(state: ClusterState, context: PlanContext, target: str) -> ClusterState:
    alone = expect_etcd_forced(state, context, target).with_follows(ClusterSide.CITY, Tristate.NO)
    return replace(alone, holder=NO_SITE, outdated=frozenset({context.to}))


STOP_NEWEST = replace(
    PROVE_OFF,
    id="stop-newest",
    guard=predicates.needs_forced_promotion,
    done=predicates.any_of(predicates.is_off, predicates.holds_lease, predicates.chosen_copy_is_primary),
    reason=Text(
        "the last primary needs no standby to acknowledge a write, so it must be off before another is promoted",
        "上一个主库无需备库即可确认写入：提升其他节点之前，必须证明其已停止",
    ),
    kinds=StepRule.kinds,
)
STOP_MEMBER = replace(
    STOP_NEWEST,
    id="stop-member",
    reason=Text(
        "the other two members could form a group, so each is held on its host or powered off",
        "另外两个成员可能自行组成一个组：须在其主机上停用，或将其关机",
    ),
    kinds=group.SWITCH.kinds,
)
FORCE_PROMOTION = StepRule(
    id="force-promotion",
    action=StepAction.FORCE_PROMOTION,
    targets=lambda _state, context: (context.to,),
    guard=predicates.all_of(
        predicates.lost_are_off, predicates.city_lease_is_authoritative, predicates.needs_forced_promotion
    ),
    done=predicates.chosen_copy_is_primary,
    expect=expect_chosen_primary,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=4.0,
    timeout_s=60.0,
    reason=Text(
        "acknowledged writes that this standby lacks are lost; a server that still has them saves them when it rejoins",
        "该备库没有的已确认写入会丢失；仍存有这些写入的服务器在重新加入时会先将其保存",
    ),
)
ROUTE_SERVICE = replace(
    build_route_rule(ClusterSide.DR),
    id="route-service",
    targets=lambda state, context: (context.to,) if context.to == state.dr else (),
    reason=Text(
        "the proxies route only this database to the DR site; the other databases stay at the active sites",
        "代理只将该数据库路由到灾备中心；其他数据库仍留在生产中心",
    ),
)
FORCED_FAILOVER = (
    *map(_limit_to_sole_survivor, (PROVE_OFF, FENCE, replace(FORCE_ETCD, expect=_expect_lease_expired))),
    *(STOP_NEWEST, STOP_MEMBER, FORCE_PROMOTION, SERVE_ALONE, group.FORCE_MEMBER),
    *(ROUTE_SERVICE, VERIFY_WRITE, group.RELEASE_HELD),
)
