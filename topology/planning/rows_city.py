"""Plans within the two same-city sites: switchover, failover, restoring redundancy, and single-site takeover."""

from __future__ import annotations

from dataclasses import replace

from govcloud.text import Text
from topology.planning import looks
from topology.planning.rows_shared import (
    AWAIT_COPY,
    FENCE,
    PROVE_OFF,
    UNFENCE,
    VERIFY_WRITE,
    build_preparation,
    led_by_new,
    the_lost,
    the_new,
    unfenced,
)
from topology.planning.steps import Action, Case, Consent, Rule, Undo
from topology.planning.world import Member, Seen, Side, World

SWITCH = Rule(
    id="switch",
    action=Action.SWITCH,
    targets=the_new,
    guard=looks.both(looks.is_reached, looks.store_answers, looks.lease_is_known, looks.city_leads, looks.was_copy),
    done=looks.leads,
    expect=led_by_new,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=2.4,
    timeout_s=30.0,
    reason=Text(
        "the primary shuts down cleanly and sends all its WAL before the synchronous standby is promoted",
        "主库先正常降级并发送全部 WAL，再由同步备库接管",
    ),
)
RELEASE_LEASE = Rule(
    id="release-lease",
    action=Action.RELEASE_LEASE,
    targets=the_new,
    guard=looks.both(
        looks.lost_are_fenced, looks.is_reached, looks.store_answers, looks.lease_is_held_by_lost, looks.was_copy
    ),
    done=looks.leads,
    expect=led_by_new,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=1.6,
    timeout_s=15.0,
    reason=Text(
        "one etcd transaction verifies the synchronous standbys and the lease, then gives the lease to the standby",
        "在一个 etcd 事务内核对同步备库与租约，再将租约交给同步备库",
    ),
)
AWAIT_LEASE = Rule(
    id="await-lease",
    action=Action.AWAIT_LEASE,
    targets=the_new,
    guard=looks.both(looks.is_reached, looks.store_answers, looks.lease_is_held_by_lost, looks.was_copy),
    done=looks.leads,
    expect=led_by_new,
    undo=Undo.NONE,
    consent=Consent.START,
    predicted_s=22.4,
    timeout_s=60.0,
    reason=Text(
        "the old primary demotes itself before its lease expires; the synchronous standby then acquires the lease",
        "旧主库在租约到期前自行降级，随后由同步备库取得租约",
    ),
)


def forced(world: World, case: Case, _target: str) -> World:
    """Return the state in which the surviving site is etcd's only member and the lost primary still has the lease."""
    alone = replace(world, quorum=Seen.YES, forced=case.to)
    for site in case.lost:
        alone = alone.with_member(site, Member.OLD)
    return alone.with_member(case.to, Member.IN)


FORCE_STORE = Rule(
    id="force-store",
    action=Action.FORCE_STORE,
    targets=the_new,
    guard=looks.both(looks.lost_are_off, looks.lost_are_fenced, looks.is_reached),
    done=looks.store_was_forced,
    expect=forced,
    undo=Undo.PERSON,
    consent=Consent.SECOND_PERSON,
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
    guard=looks.both(looks.store_was_forced, looks.lost_are_off, looks.lost_are_fenced, looks.was_copy),
    consent=Consent.SECOND_PERSON,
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
    guard=looks.store_was_forced,
    done=looks.either(looks.is_off, looks.is_member),
    consent=Consent.START,
    timeout_s=120.0,
    predicted_s=5.0,
    usual_s=0.0,
    reason=Text(
        "a database that stopped with its server would restart with it, so it is kept stopped on its host",
        "仅因服务器关机而停止的数据库会随服务器恢复运行：须在其主机上将其停住",
    ),
)
WIPE_MEMBER = Rule(
    id="wipe-member",
    action=Action.WIPE_MEMBER,
    targets=the_lost,
    guard=looks.both(looks.is_off, looks.store_was_forced),
    done=looks.is_rid_of_old,
    expect=lambda world, _case, target: world.with_member(target, Member.WIPED),
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=2.0,
    timeout_s=60.0,
    reason=Text(
        "two old etcd members could reconnect and form a second quorum, so their data is wiped before unfencing",
        "两个旧 etcd 成员重新连通后会形成第二个多数派：须在解除隔离之前清除其数据",
    ),
)
UNFENCE_WIPED = replace(
    UNFENCE,
    id="unfence-wiped",
    guard=looks.both(looks.leads, looks.is_off, looks.lost_are_rid_of_old),
    reason=Text(
        "the site's database is stopped and its etcd member is wiped, so unfencing is safe",
        "该中心的数据库已停止、etcd 成员已清除，可安全解除隔离",
    ),
)
ADD_MEMBER = Rule(
    id="add-member",
    action=Action.ADD_MEMBER,
    targets=the_lost,
    guard=looks.both(looks.store_answers, looks.leads, looks.is_not_fenced),
    done=looks.is_member,
    expect=lambda world, _case, target: world.with_member(target, Member.IN),
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=5.0,
    timeout_s=60.0,
    reason=Text(
        "members join the running etcd cluster one at a time; the second is rejected for about 5 s and is retried",
        "成员逐个加入运行中的 etcd 集群；第二个成员会被拒绝约 5 秒，随后重试",
    ),
)
START = Rule(
    id="start",
    action=Action.START,
    targets=the_lost,
    guard=looks.both(looks.leads, looks.is_member, looks.is_not_fenced),
    done=looks.opposite(looks.is_off),
    expect=lambda world, _case, target: world.with_site(target, off=Seen.NO),
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=5.0,
    timeout_s=60.0,
    reason=Text("the database rejoins as a standby of the current primary", "数据库以当前主库的备库身份重新加入"),
)


def stands(world: World, case: Case, target: str) -> World:
    """Return the state in which the etcd members have reconnected and the lease determines the primary again."""
    met = unfenced(world, case, target).with_follows(Side.CITY, Seen.NO)
    return replace(met, one_store=Seen.YES)


UNFENCE_STANDING = replace(
    UNFENCE,
    id="unfence-standing",
    guard=looks.nobody_took_over,
    expect=stands,
    reason=Text(
        "no database was promoted during the fencing, so the lease still determines the primary",
        "隔离期间没有数据库被提升：仍由租约决定主库",
    ),
)
START_STOPPED = replace(
    START,
    id="start-stopped",
    guard=looks.both(looks.nobody_took_over, looks.city_decides, looks.is_not_fenced),
    done=looks.opposite(looks.is_stopped),
    reason=Text(
        "the database was stopped for a takeover that did not happen; the node that holds the lease, "
        "or has all writes, becomes primary again",
        "为接管而停止，但接管并未发生：由持有租约或拥有全部写入的一方重新成为主库",
    ),
)
SWITCHOVER = (build_preparation(looks.holds_lease), SWITCH, VERIFY_WRITE, AWAIT_COPY)
FAILOVER = (FENCE, RELEASE_LEASE, VERIFY_WRITE)
FAILOVER_BY_LEASE = (AWAIT_LEASE, VERIFY_WRITE)
REPROTECT = (UNFENCE, AWAIT_COPY)
TAKEOVER = (PROVE_OFF, FENCE, FORCE_STORE, TAKE_LEASE, VERIFY_WRITE)
RESTART = (UNFENCE_STANDING, START_STOPPED)
TAKE_BACK = (STOP_LOST, WIPE_MEMBER, UNFENCE_WIPED, ADD_MEMBER, START, AWAIT_COPY)
