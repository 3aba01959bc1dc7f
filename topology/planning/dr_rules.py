"""Plans that move a database's primary between the city (the two same-city active sites) and the DR site."""

from dataclasses import replace

from govcloud.text import Text
from topology.planning import group_rules as group
from topology.planning import predicates
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, NodeRole, Tristate
from topology.planning.shared_rules import (
    ALL_KINDS,
    AWAIT_SYNC_STANDBY,
    FENCE,
    PROVE_OFF,
    START_SURVIVOR,
    VERIFY_WRITE,
    build_preparation,
    build_route_rule,
    expect_unfenced,
    target_city_sites,
    target_dr_site,
    target_new_primary,
)
from topology.planning.steps import PlanContext, RequiredApproval, StepAction, StepRule, UndoPolicy

FAILBACK_UNDER_WAY = predicates.any_of(predicates.city_follows, predicates.dr_follows)
"""The condition that a failback has restarted the active sites as standbys, so that its earlier steps are skipped."""


def expect_dr_promoted(state: ClusterState, _context: PlanContext, _target: str) -> ClusterState:
    """Return the state expected after the DR cluster is promoted. The old primary's timeline may have diverged."""
    alone = state.with_follows(ClusterSide.DR, Tristate.NO).with_nodes({state.dr: NodeRole.PRIMARY})
    return replace(alone, writes=Tristate.UNKNOWN, forked=Tristate.UNKNOWN, saved=Tristate.UNKNOWN)


PROMOTE_DR = StepRule(
    id="promote-dr",
    action=StepAction.PROMOTE_DR,
    targets=target_dr_site,
    guard=predicates.all_of(predicates.is_reachable, predicates.lost_are_off, predicates.lost_are_fenced),
    done=predicates.dr_has_primary,
    expect=expect_dr_promoted,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=1.8,
    timeout_s=30.0,
    reason=Text(
        "writes that the city acknowledged but had not replicated are lost; the city must not resume writing by itself",
        "同城已确认但尚未复制的数据会丢失，且同城不得自行恢复写入",
    ),
)
STOP_CITY = replace(
    PROVE_OFF,
    id="stop-city",
    kinds=StepRule.kinds,
    targets=target_city_sites,
    guard=predicates.dr_has_primary,
    done=predicates.any_of(predicates.is_stopped, FAILBACK_UNDER_WAY),
    expect=lambda state, _context, target: replace(
        state.with_site(target, off=Tristate.YES).with_nodes({target: NodeRole.STOPPED}, Tristate.NO), holder=NO_SITE
    ),
    consent=RequiredApproval.START,
    timeout_s=120.0,
    predicted_s=20.0,
    usual_s=0.0,
    serves=True,
    reason=Text(
        "the city would accept writes within seconds of reconnecting, so its databases stay stopped "
        "until they are configured as standbys",
        "同城线路一旦恢复，数秒内就会自行写入：在配置为备库之前，数据库须保持停止",
    ),
)
UNFENCE_STOPPED = StepRule(
    id="unfence-stopped",
    action=StepAction.UNFENCE,
    targets=target_city_sites,
    guard=predicates.city_is_stopped,
    done=predicates.any_of(predicates.is_not_fenced, predicates.dr_follows),
    expect=expect_unfenced,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=0.3,
    timeout_s=20.0,
    serves=True,
    reason=Text("all databases in the city are stopped, so unfencing is safe", "同城数据库均已停止，可安全解除隔离"),
)
UNFENCE_DR = replace(
    UNFENCE_STOPPED,
    id="unfence-dr",
    targets=target_dr_site,
    guard=predicates.dr_has_primary,
    done=predicates.any_of(predicates.is_not_fenced, FAILBACK_UNDER_WAY),
    reason=Text(
        "an active site may still fence the DR site from a takeover that was interrupted",
        "生产中心可能仍因一次中断的接管而隔离着灾备中心",
    ),
    kinds=ALL_KINDS,
)
COMPARE_FORKS = StepRule(
    id="compare-forks",
    action=StepAction.COMPARE_FORKS,
    targets=target_dr_site,
    guard=predicates.all_of(predicates.city_is_stopped, predicates.dr_has_primary),
    done=predicates.any_of(predicates.divergence_is_known, FAILBACK_UNDER_WAY),
    expect=lambda state, _context, _target: replace(state, forked=Tristate.NO),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=1.0,
    timeout_s=30.0,
    serves=True,
    reason=Text(
        "both clusters can use the same timeline ID after branching at different points, so branch points are compared",
        "两侧可能在不同位置分叉却取得相同的时间线编号：只有分叉位置可信",
    ),
)
SAVE_DIVERGED = StepRule(
    id="save-diverged",
    action=StepAction.SAVE_DIVERGED,
    targets=target_new_primary,
    guard=predicates.all_of(predicates.city_is_stopped, predicates.dr_has_primary),
    done=predicates.any_of(predicates.diverged_writes_are_saved, FAILBACK_UNDER_WAY),
    expect=lambda state, _context, _target: replace(state, saved=Tristate.YES),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=3.0,
    timeout_s=60.0,
    serves=True,
    reason=Text(
        "transactions that never reached the DR site are counted and saved before a rewind or rebuild discards them",
        "在回退或重建之前，先清点并保存未到达灾备中心的事务",
    ),
)
REBUILD_CITY = StepRule(
    id="rebuild-city",
    action=StepAction.REBUILD_CITY,
    targets=target_new_primary,
    guard=predicates.all_of(
        predicates.city_is_stopped,
        predicates.dr_has_primary,
        predicates.divergence_is_known,
        predicates.diverged_writes_are_saved,
    ),
    done=predicates.any_of(predicates.histories_agree, FAILBACK_UNDER_WAY),
    expect=lambda state, _context, _target: replace(state, forked=Tristate.NO),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=60.0,
    timeout_s=3600.0,
    serves=True,
    reason=Text(
        "diverged timelines cannot be merged, so the city's replicas are rebuilt from the DR primary",
        "已分叉的时间线无法合并：同城副本须以灾备主库为准重建",
    ),
)


def expect_city_attached(state: ClusterState, _context: PlanContext, _target: str) -> ClusterState:
    """Return the state expected once the active sites' Patroni cluster runs as a standby of the DR primary."""
    back = state
    for site in state.city:
        back = back.with_site(site, off=Tristate.NO)
    roles = {site: NodeRole.STANDBY_LEADER if n == 0 else NodeRole.STANDBY for n, site in enumerate(state.city)}
    return replace(back.with_follows(ClusterSide.CITY, Tristate.YES).with_nodes(roles), holder=state.city[0])


ATTACH_CITY = StepRule(
    id="attach-city",
    action=StepAction.ATTACH_CITY,
    targets=target_new_primary,
    guard=predicates.all_of(
        predicates.histories_agree,
        predicates.diverged_writes_are_saved,
        predicates.dr_has_primary,
        predicates.etcd_has_quorum,
        predicates.is_not_fenced,
    ),
    done=predicates.any_of(predicates.all_of(predicates.city_follows, predicates.city_streams), predicates.dr_follows),
    expect=expect_city_attached,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=23.5,
    timeout_s=300.0,
    serves=True,
    reason=Text(
        "the city cluster is configured as a standby of the DR site before any of its databases starts",
        "先将同城集群配置为灾备中心的备用集群，再启动任何数据库",
    ),
)
# A server that needs no rewind starts first, so the standby leader is often not at the former primary's site.
MOVE_STANDBY_LEADER = StepRule(
    id="move-standby-leader",
    action=StepAction.MOVE_STANDBY_LEADER,
    targets=target_new_primary,
    guard=predicates.all_of(predicates.city_streams, predicates.etcd_has_quorum),
    done=predicates.any_of(predicates.all_of(predicates.holds_lease, predicates.city_streams), predicates.dr_follows),
    expect=lambda state, _context, target: replace(
        state.with_nodes({**dict.fromkeys(state.city, NodeRole.STANDBY), target: NodeRole.STANDBY_LEADER}),
        holder=target,
    ),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=10.0,
    timeout_s=120.0,
    serves=True,
    reason=Text(
        "the future primary becomes the standby leader while the DR site still serves clients",
        "在灾备中心仍提供服务时，先让将来的主库成为备用集群的领导者",
    ),
)
DEMOTE_DR = StepRule(
    id="demote-dr",
    action=StepAction.DEMOTE_DR,
    targets=target_dr_site,
    guard=predicates.city_streams,
    done=predicates.dr_follows,
    expect=lambda state, _context, _target: replace(
        state.with_follows(ClusterSide.DR, Tristate.YES)
        .with_nodes({state.dr: NodeRole.STANDBY_LEADER})
        .with_complete(*state.city),
        writes=Tristate.NO,
    ),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=0.5,
    timeout_s=60.0,
    reason=Text(
        "the DR primary shuts down cleanly and sends its last WAL record while all city nodes are streaming",
        "在同城全部节点均处于流复制时，灾备主库正常停止并发送最后一条 WAL 记录",
    ),
)


def expect_city_promoted(state: ClusterState, context: PlanContext, _target: str) -> ClusterState:
    promoted = replace(
        state.with_follows(ClusterSide.CITY, Tristate.NO),
        holder=context.to,
        copies=frozenset(),
        writes=Tristate.UNKNOWN,
    )
    return promoted.with_nodes(dict.fromkeys(state.city, NodeRole.STANDBY)).with_nodes({context.to: NodeRole.PRIMARY})


PROMOTE_CITY = StepRule(
    id="promote-city",
    action=StepAction.PROMOTE_CITY,
    targets=target_new_primary,
    guard=predicates.all_of(predicates.dr_follows, predicates.city_follows, predicates.city_has_all_writes),
    done=predicates.all_of(predicates.new_primary_is_promoted, predicates.negate(predicates.city_follows)),
    expect=expect_city_promoted,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=10.0,
    timeout_s=30.0,
    reason=Text(
        "no data is lost: once the DR database has restarted, the city is confirmed to have its last WAL record",
        "灾备库重新运行后可确认：同城已有其最后一条 WAL 记录，不会丢失数据",
    ),
)
CITY_STEPS_DOWN = StepRule(
    id="city-steps-down",
    action=StepAction.ATTACH_CITY,
    targets=lambda state, _context: (state.city[0],),
    guard=predicates.all_of(predicates.city_has_primary, predicates.dr_streams, predicates.etcd_has_quorum),
    done=predicates.city_follows,
    expect=lambda state, _context, _target: replace(
        state.with_follows(ClusterSide.CITY, Tristate.YES)
        .with_nodes(
            {site: NodeRole.STANDBY_LEADER if site == state.holder else NodeRole.STANDBY for site in state.city}
        )
        .with_complete(state.dr),
        writes=Tristate.NO,
    ),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=0.6,
    timeout_s=60.0,
    reason=Text(
        "a clean shutdown sends the last WAL record to the DR site", "正常停止并将最后一条 WAL 记录送达灾备中心"
    ),
)
DR_TAKES_OVER = replace(
    PROMOTE_DR,
    id="dr-takes-over",
    guard=predicates.all_of(predicates.is_reachable, predicates.city_follows, predicates.dr_has_all_writes),
    expect=lambda state, context, target: replace(
        expect_dr_promoted(state, context, target), forked=Tristate.NO, saved=Tristate.YES
    ),
    consent=RequiredApproval.START,
    predicted_s=3.9,
    reason=Text(
        "the DR site has the city's last WAL record, and the city cluster is already a standby",
        "灾备中心已有同城最后一条 WAL 记录，且同城集群已转为备用集群",
    ),
)
CITY_FAILOVER = (
    *(PROVE_OFF, FENCE, START_SURVIVOR, PROMOTE_DR),
    *(build_route_rule(ClusterSide.DR), group.TAKE_OVER_AT_DR, VERIFY_WRITE),
)
# A group moves first. If its step were still due later, it would run while another database waits without a primary.
CITY_SWITCHOVER = (
    build_preparation(predicates.city_follows),
    group.SWITCH_TO_DR,
    CITY_STEPS_DOWN,
    DR_TAKES_OVER,
    build_route_rule(ClusterSide.DR),
    VERIFY_WRITE,
)
FAILBACK = (
    STOP_CITY,
    UNFENCE_STOPPED,
    group.UNFENCE_MEMBER,
    UNFENCE_DR,
    COMPARE_FORKS,
    SAVE_DIVERGED,
    REBUILD_CITY,
    ATTACH_CITY,
    group.REJOIN,
    MOVE_STANDBY_LEADER,
    build_preparation(predicates.dr_follows),
    group.SWITCH_BACK,
    DEMOTE_DR,
    PROMOTE_CITY,
    build_route_rule(ClusterSide.CITY),
    VERIFY_WRITE,
    # The fences were lifted before the outage began. A host that is slow to confirm that must not delay the promotion.
    replace(AWAIT_SYNC_STANDBY, guard=predicates.new_primary_is_promoted),
)
