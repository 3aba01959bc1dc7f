"""Plans within the two same-city sites: switchover, failover, restoring redundancy, and single-site takeover."""

from dataclasses import replace

from govcloud.text import Text
from topology.planning import group_rules as group
from topology.planning import predicates
from topology.planning.cluster_state import ClusterSide, ClusterState, EtcdMemberState, Tristate
from topology.planning.shared_rules import (
    ALL_KINDS,
    AWAIT_SYNC_STANDBY,
    FENCE,
    PROVE_OFF,
    SERVE_ALONE,
    START_SURVIVOR,
    UNFENCE,
    VERIFY_WRITE,
    build_preparation,
    expect_new_primary,
    expect_unfenced,
    target_lost_sites,
    target_new_primary,
)
from topology.planning.steps import PlanContext, RequiredApproval, StepAction, StepRule, UndoPolicy

SWITCH = StepRule(
    id="switch",
    action=StepAction.SWITCH,
    targets=target_new_primary,
    guard=predicates.all_of(
        predicates.is_reachable,
        predicates.etcd_has_quorum,
        predicates.lease_is_known,
        predicates.city_has_primary,
        predicates.was_sync_standby,
    ),
    done=predicates.new_primary_is_promoted,
    expect=expect_new_primary,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=2.4,
    timeout_s=30.0,
    reason=Text(
        "the primary shuts down cleanly and sends all its WAL before the synchronous standby is promoted",
        "主库先正常降级并发送全部 WAL，再由同步备库接管",
    ),
)
RELEASE_LEASE = StepRule(
    id="release-lease",
    action=StepAction.RELEASE_LEASE,
    targets=target_new_primary,
    guard=predicates.all_of(
        predicates.lost_are_fenced,
        predicates.is_reachable,
        predicates.etcd_has_quorum,
        predicates.lease_is_held_by_lost,
        predicates.was_sync_standby,
    ),
    done=predicates.new_primary_is_promoted,
    expect=expect_new_primary,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=1.6,
    timeout_s=15.0,
    reason=Text(
        "one etcd transaction verifies the synchronous standbys and the lease, then gives the lease to the standby",
        "在一个 etcd 事务内核对同步备库与租约，再将租约交给同步备库",
    ),
)
AWAIT_LEASE = StepRule(
    id="await-lease",
    action=StepAction.AWAIT_LEASE,
    targets=target_new_primary,
    guard=predicates.all_of(
        predicates.is_reachable,
        predicates.etcd_has_quorum,
        predicates.lease_is_held_by_lost,
        predicates.was_sync_standby,
    ),
    done=predicates.new_primary_is_promoted,
    expect=expect_new_primary,
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=22.4,
    timeout_s=60.0,
    reason=Text(
        "the old primary demotes itself before its lease expires; the synchronous standby then acquires the lease",
        "旧主库在租约到期前自行降级，随后由同步备库取得租约",
    ),
)


def expect_etcd_forced(state: ClusterState, context: PlanContext, _target: str) -> ClusterState:
    """Return the state expected after etcd is restarted with the surviving site as its only member.

    The lost primary still holds the leader lease at that point.
    """
    alone = replace(state, quorum=Tristate.YES, forced=context.to, lost_saved=Tristate.UNKNOWN)
    for site in context.lost:
        alone = alone.with_member(site, EtcdMemberState.OLD)
    return alone.with_member(context.to, EtcdMemberState.IN)


FORCE_ETCD = StepRule(
    id="force-store",
    action=StepAction.FORCE_STORE,
    targets=target_new_primary,
    guard=predicates.all_of(predicates.lost_are_off, predicates.lost_are_fenced, predicates.is_reachable),
    done=predicates.etcd_was_forced,
    expect=expect_etcd_forced,
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=2.4,
    timeout_s=30.0,
    reason=Text(
        "forcing a single-member etcd cluster is unsafe while a quorum is alive, so both other sites must be off first",
        "多数派仍存活时，强制以单成员方式重启 etcd 并不安全：必须先确认另外两个中心已停止",
    ),
)
TAKE_LEASE = replace(
    RELEASE_LEASE,
    id="take-lease",
    guard=predicates.all_of(
        predicates.etcd_was_forced, predicates.lost_are_off, predicates.lost_are_fenced, predicates.was_sync_standby
    ),
    consent=RequiredApproval.SECOND_PERSON,
    predicted_s=0.8,
    timeout_s=30.0,
    reason=Text(
        "the surviving site's record of synchronous standbys may be stale, but with both other sites off "
        "it is the best evidence available",
        "幸存中心自己的同步记录本身不足为凭；在另外两个中心已停止时，它是现有的最好依据",
    ),
)
STOP_LOST = replace(
    PROVE_OFF,
    id="stop-lost",
    kinds=StepRule.kinds,
    guard=predicates.etcd_was_forced,
    done=predicates.any_of(predicates.is_off, predicates.is_etcd_member),
    consent=RequiredApproval.START,
    timeout_s=120.0,
    predicted_s=5.0,
    usual_s=0.0,
    reason=Text(
        "a database that stopped with its server would restart with it, so it is kept stopped on its host",
        "仅因服务器关机而停止的数据库会随服务器恢复运行：须在其主机上将其停住",
    ),
)
WIPE_MEMBER = StepRule(
    id="wipe-member",
    action=StepAction.WIPE_MEMBER,
    targets=target_lost_sites,
    guard=predicates.all_of(predicates.is_off, predicates.etcd_was_forced),
    done=predicates.has_no_old_etcd_data,
    expect=lambda state, _case, target: state.with_member(target, EtcdMemberState.WIPED),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=2.0,
    timeout_s=60.0,
    reason=Text(
        "two old etcd members could reconnect and form a second quorum, so their data is wiped before unfencing",
        "两个旧 etcd 成员重新连通后会形成第二个多数派：须在解除隔离之前清除其数据",
    ),
)
# It follows the wipe because it may power a server on, whose database must not find the old etcd quorum.
SAVE_LOST = StepRule(
    id="save-lost",
    action=StepAction.SAVE_DIVERGED,
    targets=lambda state, context: tuple(site for site in context.lost if site in state.city),
    guard=predicates.all_of(
        predicates.new_primary_is_promoted, predicates.is_off, predicates.lost_have_no_old_etcd_data
    ),
    done=predicates.lost_writes_are_saved,
    expect=lambda state, _context, _target: replace(state, lost_saved=Tristate.YES),
    undo=UndoPolicy.NONE,
    consent=RequiredApproval.START,
    predicted_s=3.0,
    timeout_s=120.0,
    serves=True,
    reason=Text(
        "transactions that never reached the surviving site are counted and saved; "
        "a server that cannot be rewound then has its data deleted and is re-created",
        "先清点并保存未到达幸存中心的事务，再删除无法回退的服务器的数据并重建",
    ),
)
UNFENCE_WIPED = replace(
    UNFENCE,
    id="unfence-wiped",
    guard=predicates.all_of(
        predicates.new_primary_is_promoted, predicates.is_off, predicates.lost_have_no_old_etcd_data
    ),
    reason=Text(
        "the site's database is stopped and its etcd member is wiped, so unfencing is safe",
        "该中心的数据库已停止、etcd 成员已清除，可安全解除隔离",
    ),
)
UNFENCE_SURVIVOR = replace(
    UNFENCE,
    id="unfence-survivor",
    targets=target_new_primary,
    guard=predicates.all_of(predicates.new_primary_is_promoted, predicates.lost_have_no_old_etcd_data),
    reason=Text(
        "the returning sites may still fence the primary's site from an earlier failure",
        "恢复的中心可能仍因更早的故障而隔离着主库所在的中心",
    ),
    kinds=ALL_KINDS,
)
ADD_MEMBER = StepRule(
    id="add-member",
    action=StepAction.ADD_MEMBER,
    targets=target_lost_sites,
    guard=predicates.all_of(
        predicates.etcd_has_quorum,
        predicates.new_primary_is_promoted,
        predicates.is_not_fenced,
        predicates.lost_writes_are_saved,
    ),
    done=predicates.is_etcd_member,
    expect=lambda state, _case, target: state.with_member(target, EtcdMemberState.IN),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=5.0,
    timeout_s=60.0,
    reason=Text(
        "members join the running etcd cluster one at a time; the second is rejected for about 5 s and is retried",
        "成员逐个加入运行中的 etcd 集群；第二个成员会被拒绝约 5 秒，随后重试",
    ),
)
START = StepRule(
    id="start",
    action=StepAction.START,
    targets=target_lost_sites,
    guard=predicates.all_of(
        predicates.new_primary_is_promoted,
        predicates.is_etcd_member,
        predicates.is_not_fenced,
        predicates.lost_writes_are_saved,
    ),
    done=predicates.negate(predicates.is_off),
    expect=lambda state, _case, target: state.with_site(target, off=Tristate.NO),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=5.0,
    timeout_s=60.0,
    reason=Text("the database rejoins as a standby of the current primary", "数据库以当前主库的备库身份重新加入"),
)


def expect_etcd_reconnected(state: ClusterState, context: PlanContext, target: str) -> ClusterState:
    """Return the cluster state expected after unfencing a site: the etcd members and the leader lease work again."""
    met = expect_unfenced(state, context, target).with_follows(ClusterSide.CITY, Tristate.NO)
    return replace(met, one_store=Tristate.YES)


UNFENCE_WITHOUT_TAKEOVER = replace(
    UNFENCE,
    id="unfence-standing",
    guard=predicates.no_site_took_over,
    expect=expect_etcd_reconnected,
    reason=Text(
        "no database was promoted during the fencing, so the lease still determines the primary",
        "隔离期间没有数据库被提升：仍由租约决定主库",
    ),
)
START_STOPPED = replace(
    START,
    id="start-stopped",
    guard=predicates.all_of(
        predicates.no_site_took_over, predicates.city_lease_is_authoritative, predicates.is_not_fenced
    ),
    done=predicates.negate(predicates.is_stopped),
    reason=Text(
        "the database was stopped for a takeover that did not happen; the node that holds the lease, "
        "or has all writes, becomes primary again",
        "为接管而停止，但接管并未发生：由持有租约或拥有全部写入的一方重新成为主库",
    ),
)
UNFENCE_STANDBY_DR = replace(
    UNFENCE_SURVIVOR,
    id="unfence-standby-dr",
    targets=lambda state, _context: (state.dr,) if state.dr and state.following(ClusterSide.DR) is Tristate.YES else (),
    guard=predicates.new_primary_is_promoted,
    done=predicates.any_of(predicates.is_not_fenced, predicates.negate(predicates.is_reachable)),
    reason=Text(
        "the returning site may still fence the DR site, which is a standby, from an earlier takeover",
        "恢复的中心可能仍因更早的接管而隔离着作为备库的灾备中心",
    ),
)
SWITCHOVER = (build_preparation(predicates.holds_lease), SWITCH, group.SWITCH, VERIFY_WRITE, AWAIT_SYNC_STANDBY)
FAILOVER = (FENCE, RELEASE_LEASE, group.AWAIT_ELECTION, VERIFY_WRITE)
FAILOVER_BY_LEASE = (group.AWAIT_ELECTION, AWAIT_LEASE, VERIFY_WRITE)
REPROTECT = (UNFENCE, group.UNFENCE_MEMBER, UNFENCE_STANDBY_DR, AWAIT_SYNC_STANDBY)
TAKEOVER = (PROVE_OFF, FENCE, FORCE_ETCD, START_SURVIVOR, TAKE_LEASE, SERVE_ALONE, group.TAKE_OVER, VERIFY_WRITE)
ALONE = (SERVE_ALONE, VERIFY_WRITE)
RESTART = (UNFENCE_WITHOUT_TAKEOVER, group.UNFENCE_UNCHANGED, START_STOPPED, group.RELEASE)
TAKE_BACK = (
    *(STOP_LOST, WIPE_MEMBER, SAVE_LOST, UNFENCE_WIPED, group.UNFENCE_MEMBER, UNFENCE_SURVIVOR),
    *(ADD_MEMBER, START, group.REJOIN, AWAIT_SYNC_STANDBY),
)
