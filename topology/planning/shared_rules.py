"""The definitions of steps that several failover and recovery plans share, such as fencing a site."""

from dataclasses import replace

from govcloud.text import Text
from topology.derived.service_kind import get_kind_spec
from topology.kind_names import SERVICE_KIND_NAMES
from topology.planning import predicates
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, NodeRole, Tristate
from topology.planning.steps import Condition, PlanContext, RequiredApproval, StepAction, StepRule, UndoPolicy

GROUP_KINDS = frozenset(name for name in SERVICE_KIND_NAMES if get_kind_spec(name).elects_in_group)
"""The kinds of database that take the steps of `group_rules`."""
ALL_KINDS = StepRule.kinds | GROUP_KINDS


def target_lost_sites(_state: ClusterState, context: PlanContext) -> tuple[str, ...]:
    return context.lost


def target_new_primary(_state: ClusterState, context: PlanContext) -> tuple[str, ...]:
    return (context.to,)


def target_dr_site(state: ClusterState, _context: PlanContext) -> tuple[str, ...]:
    return (state.dr,)


def target_other_city_sites(state: ClusterState, context: PlanContext) -> tuple[str, ...]:
    return tuple(site for site in state.city if site != context.to)


def target_city_sites(state: ClusterState, _context: PlanContext) -> tuple[str, ...]:
    return state.city


def expect_new_primary(state: ClusterState, context: PlanContext, _target: str) -> ClusterState:
    """Return the state after the new primary is promoted. No standby counts as synchronous until observed again."""
    promoted = replace(state, holder=context.to, copies=frozenset(), writes=Tristate.UNKNOWN)
    return promoted.with_nodes({context.to: NodeRole.PRIMARY})


def expect_chosen_primary(state: ClusterState, context: PlanContext, target: str) -> ClusterState:
    """Return the state after a promotion at an active site or at the DR site."""
    if context.to != state.dr:
        return expect_new_primary(state, context, target)
    promoted = state.with_follows(ClusterSide.DR, Tristate.NO).with_nodes({state.dr: NodeRole.PRIMARY})
    return replace(promoted, holder=NO_SITE, writes=Tristate.UNKNOWN, needs_partner=False)


def expect_started(state: ClusterState, context: PlanContext, target: str) -> ClusterState:
    if target == state.dr and state.following(ClusterSide.DR) is Tristate.NO:
        return expect_chosen_primary(state, context, target)
    return state.with_nodes({target: NodeRole.STANDBY})


def expect_fenced(state: ClusterState, _context: PlanContext, target: str) -> ClusterState:
    return state.with_site(target, fenced=Tristate.YES)


def expect_unfenced(state: ClusterState, _context: PlanContext, target: str) -> ClusterState:
    return replace(state.with_site(target, fenced=Tristate.NO, reached=Tristate.YES), quorum=Tristate.YES)


def build_route_rule(side: ClusterSide) -> StepRule:
    """Return the plan step that routes DNS and the database proxies to the active sites or to the DR site."""
    return StepRule(
        id=f"route-{side}",
        action=StepAction.ROUTE,
        targets=lambda _state, context: (context.to,),
        guard=predicates.dr_has_primary if side is ClusterSide.DR else predicates.city_has_primary,
        done=predicates.routed_to(side),
        expect=lambda state, _context, _target: replace(state, route=side),
        undo=UndoPolicy.PERSON,
        consent=RequiredApproval.START,
        predicted_s=1.0,
        timeout_s=20.0,
        reason=Text(
            "DNS and the database proxies switch clusters only on an explicit decision, never on a health check alone",
            "全局负载均衡与数据库代理只按明确的决定切换集群，不单凭健康检查",
        ),
    )


def expect_prepared(state: ClusterState, context: PlanContext, _target: str) -> ClusterState:
    """Return the cluster state expected after preparing a switchover: the target cluster's standbys have caught up."""
    successors = state.city if context.to in state.city else (context.to,)
    roles = {site: state.nodes[site].role for site in successors}
    standbys = {site: role for site, role in roles.items() if role in {NodeRole.STANDBY, NodeRole.STANDBY_LEADER}}
    return replace(state.with_nodes(standbys), prepared=context.to)


def build_preparation(has_moved: Condition) -> StepRule:
    """Return the plan step that prepares a switchover: the standby catches up and the primary writes a checkpoint.

    The step is skipped once `has_moved` shows that the switchover is past this point.
    """
    return StepRule(
        id="prepare-move",
        action=StepAction.PREPARE_MOVE,
        targets=target_new_primary,
        guard=predicates.always,
        done=predicates.any_of(predicates.switchover_is_prepared, has_moved),
        expect=expect_prepared,
        undo=UndoPolicy.NONE,
        consent=RequiredApproval.START,
        predicted_s=0.5,
        timeout_s=30.0,
        serves=True,
        reason=Text(
            "the standby catches up and the primary writes a checkpoint while clients are still served",
            "在业务不中断时，先让备库追平，并在主库执行检查点",
        ),
    )


FENCE = StepRule(
    id="fence",
    action=StepAction.FENCE,
    targets=target_lost_sites,
    guard=predicates.new_primary_is_reachable,
    done=predicates.is_fenced,
    expect=expect_fenced,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=0.3,
    timeout_s=5.0,
    reason=Text(
        "before any promotion, the hosts of all other sites must block the lost site's traffic and confirm it",
        "提升新主库之前，其余各中心的主机须先阻断来自失效中心的流量，并回读确认",
    ),
    kinds=ALL_KINDS,
)
PROVE_OFF = StepRule(
    id="prove-off",
    action=StepAction.PROVE_OFF,
    targets=target_lost_sites,
    guard=predicates.always,
    done=predicates.is_off,
    expect=lambda state, _context, target: state.with_site(target, off=Tristate.YES).with_nodes(
        {target: NodeRole.STOPPED}, Tristate.NO
    ),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=30.0,
    usual_s=2.0,
    timeout_s=900.0,
    reason=Text(
        "two lost sites may still form a quorum and accept writes; fencing cannot stop that, so they must be off",
        "两个失效中心之间仍可能构成多数派：仅在本侧隔离并不能阻止它们写入，必须证明其已停止",
    ),
    kinds=ALL_KINDS,
)
START_SURVIVOR = StepRule(
    id="start-survivor",
    action=StepAction.START,
    targets=target_new_primary,
    guard=predicates.all_of(predicates.lost_are_off, predicates.lost_are_fenced),
    done=predicates.is_running,
    expect=expect_started,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=5.0,
    timeout_s=120.0,
    reason=Text(
        "a database that has booted waits, because another site may have taken over while it was off",
        "重新启动的数据库无法得知其他中心是否已在此期间接管，因此处于等待状态",
    ),
)
VERIFY_WRITE = StepRule(
    id="verify-write",
    action=StepAction.VERIFY_WRITE,
    targets=target_new_primary,
    guard=predicates.always,
    done=predicates.writes_succeed,
    expect=lambda state, _context, _target: replace(state, writes=Tristate.YES),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=1.0,
    timeout_s=30.0,
    reason=Text(
        "only an acknowledged client write shows that the service has recovered",
        "只有客户端得到确认的写入才能证明服务已恢复",
    ),
    kinds=ALL_KINDS,
)
SERVE_ALONE = StepRule(
    id="serve-alone",
    action=StepAction.SERVE_ALONE,
    targets=target_new_primary,
    guard=predicates.has_primary,
    done=predicates.commits_without_lost,
    expect=lambda state, _context, _target: replace(state, needs_partner=False),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=0.5,
    timeout_s=30.0,
    reason=Text(
        "commits stop waiting for a second site, so the loss of this one loses them until a standby is back",
        "提交不再等待第二个中心：在备库恢复之前，该中心失效会丢失这些数据",
    ),
)
UNFENCE = StepRule(
    id="unfence",
    action=StepAction.UNFENCE,
    targets=target_lost_sites,
    guard=predicates.new_primary_is_promoted,
    done=predicates.is_not_fenced,
    expect=expect_unfenced,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=0.3,
    timeout_s=20.0,
    reason=Text(
        "the new primary holds the lease, so the returning site rewinds and rejoins as a standby",
        "新主库已持有租约，恢复的中心将回退并以备库身份重新加入",
    ),
)
AWAIT_SYNC_STANDBY = StepRule(
    id="await-copy",
    action=StepAction.AWAIT_COPY,
    targets=target_other_city_sites,
    guard=predicates.all_of(predicates.new_primary_is_promoted, predicates.is_not_fenced),
    done=predicates.is_sync_standby,
    expect=lambda state, _context, target: replace(
        state.with_nodes({target: NodeRole.STANDBY}), copies=(state.copies or frozenset()) | {target}
    ),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=12.0,
    timeout_s=120.0,
    reason=Text(
        "a synchronous standby is needed again so that the next failure loses no data",
        "只有重新具备同步备库，下一次故障才不会丢失数据",
    ),
    kinds=ALL_KINDS,
)
