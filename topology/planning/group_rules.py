"""The plan steps for a database whose members elect the primary themselves and rejoin through their own agents."""

from dataclasses import replace

from govcloud.text import Text
from topology.planning import predicates
from topology.planning.cluster_state import ClusterSide, ClusterState, NodeRole, Tristate
from topology.planning.shared_rules import (
    GROUP_KINDS,
    UNFENCE,
    expect_chosen_primary,
    expect_new_primary,
    target_dr_site,
    target_lost_sites,
    target_new_primary,
)
from topology.planning.steps import PlanContext, RequiredApproval, StepAction, StepRule, UndoPolicy

_MAY_TAKE_OVER = (predicates.is_reachable, predicates.lost_are_off, predicates.lost_are_fenced)


def _expect_city_primary(state: ClusterState, context: PlanContext, target: str) -> ClusterState:
    replicas = {site: NodeRole.STANDBY for site in state.city if state.nodes[site].role is NodeRole.PRIMARY}
    if state.nodes[state.dr].role is NodeRole.PRIMARY:
        replicas[state.dr] = NodeRole.STANDBY_LEADER
    demoted = state.with_nodes(replicas).with_follows(ClusterSide.DR, Tristate.YES)
    return expect_new_primary(demoted, context, target)


def _expect_joined(state: ClusterState, _context: PlanContext, target: str) -> ClusterState:
    role = NodeRole.STANDBY_LEADER if target == state.dr else NodeRole.STANDBY
    return state.with_site(target, off=Tristate.NO).with_nodes({target: role})


SWITCH = StepRule(
    id="switch-member",
    action=StepAction.SWITCH,
    targets=target_new_primary,
    guard=predicates.all_of(predicates.city_has_primary, predicates.is_streaming),
    done=predicates.new_primary_is_promoted,
    expect=_expect_city_primary,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=2.0,
    timeout_s=60.0,
    reason=Text(
        "the group waits for open transactions, and the new primary applies every write before it takes clients",
        "组先等待未结束的事务；新主库应用全部写入后才接受客户端",
    ),
    kinds=GROUP_KINDS,
)
SWITCH_TO_DR = replace(
    SWITCH,
    id="switch-member-to-dr",
    action=StepAction.PROMOTE_DR,
    targets=target_dr_site,
    done=predicates.dr_has_primary,
    expect=expect_chosen_primary,
)
SWITCH_BACK = replace(
    SWITCH,
    id="switch-member-back",
    action=StepAction.PROMOTE_CITY,
    guard=predicates.all_of(predicates.has_primary, predicates.is_streaming),
)
AWAIT_ELECTION = replace(
    SWITCH,
    id="await-election",
    action=StepAction.AWAIT_LEASE,
    guard=predicates.all_of(predicates.is_reachable, predicates.was_sync_standby),
    undo=UndoPolicy.NONE,
    predicted_s=8.0,
    reason=Text(
        "the other two members expel the lost primary after 5 s and elect its successor",
        "其余两个成员在 5 秒后剔除失联的主库并选出新主库",
    ),
)
TAKE_OVER = replace(
    SWITCH,
    id="restart-alone",
    action=StepAction.FORCE_STORE,
    guard=predicates.all_of(*_MAY_TAKE_OVER, predicates.was_sync_standby),
    expect=expect_new_primary,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=10.0,
    timeout_s=120.0,
    reason=Text(
        "the surviving member starts a group of its own; acknowledged writes that it lacks are lost",
        "幸存成员独自组建新组；它没有的已确认写入会丢失",
    ),
)
TAKE_OVER_AT_DR = replace(
    TAKE_OVER,
    id="restart-alone-at-dr",
    action=StepAction.PROMOTE_DR,
    targets=target_dr_site,
    guard=predicates.all_of(*_MAY_TAKE_OVER),
    done=predicates.dr_has_primary,
    expect=expect_chosen_primary,
)
FORCE_MEMBER = replace(
    TAKE_OVER,
    id="force-member",
    action=StepAction.FORCE_PROMOTION,
    guard=predicates.all_of(predicates.lost_are_off, predicates.needs_forced_promotion),
    done=predicates.chosen_copy_is_primary,
    expect=expect_chosen_primary,
    reason=Text(
        "the chosen member starts a new group; the other members save the transactions that it lacks when they rejoin",
        "所选成员组建新组；其他成员重新加入时，会先保存该成员没有的事务",
    ),
)
UNFENCE_MEMBER = replace(
    UNFENCE,
    id="unfence-member",
    guard=predicates.has_primary,
    serves=True,
    reason=Text(
        "a member that has left the group cannot write, so unfencing is safe", "已退出组的成员无法写入，可安全解除隔离"
    ),
    kinds=GROUP_KINDS,
)
UNFENCE_UNCHANGED = replace(UNFENCE_MEMBER, id="unfence-group", guard=predicates.no_site_took_over, serves=False)
RELEASE = replace(
    SWITCH,
    id="release-member",
    action=StepAction.START,
    targets=target_lost_sites,
    guard=predicates.all_of(predicates.no_site_took_over, predicates.is_not_fenced),
    done=predicates.negate(predicates.is_stopped),
    expect=_expect_joined,
    reason=Text(
        "the member was held for a takeover that did not happen, and may form a group again",
        "该成员为接管而被停用，但接管并未发生：可重新加入组",
    ),
)
REJOIN = replace(
    RELEASE,
    id="rejoin-member",
    guard=predicates.all_of(predicates.has_primary, predicates.is_not_fenced),
    done=predicates.is_streaming,
    predicted_s=20.0,
    timeout_s=180.0,
    serves=True,
    reason=Text(
        "the member saves any transactions that the primary lacks, copies what it has missed, and joins the group",
        "该成员先保存主库没有的事务，再复制其缺少的数据并加入组",
    ),
)
RELEASE_HELD = replace(
    REJOIN,
    id="release-held",
    guard=predicates.has_primary,
    done=predicates.negate(predicates.is_off),
    targets=lambda state, context: tuple(site for site in context.lost if site in state.data_copies),
    predicted_s=2.0,
    timeout_s=60.0,
)
