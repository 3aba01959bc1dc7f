"""Plans that move a service between the city and the DR site."""

from __future__ import annotations

from dataclasses import replace

from govcloud.text import Text
from topology.planning import looks
from topology.planning.rows_shared import (
    AWAIT_COPY,
    FENCE,
    PROVE_OFF,
    VERIFY_WRITE,
    build_preparation,
    city_sites,
    routed,
    the_dr,
    the_new,
    unfenced,
)
from topology.planning.steps import Action, Case, Consent, Rule, Undo
from topology.planning.world import NOBODY, Role, Seen, Side, World

COMING_BACK = looks.either(looks.city_follows, looks.dr_follows)
"""Holds once a failback has restarted the city as a standby, or got further. Earlier steps must not be repeated."""


def dr_promoted(world: World, _case: Case, _target: str) -> World:
    """Return the state after the DR cluster is promoted. The city's timeline may have diverged from it."""
    alone = world.with_follows(Side.DR, Seen.NO).with_nodes({world.dr: Role.PRIMARY})
    return replace(alone, writes=Seen.UNKNOWN, forked=Seen.UNKNOWN, saved=Seen.UNKNOWN)


PROMOTE_DR = Rule(
    id="promote-dr",
    action=Action.PROMOTE_DR,
    targets=the_dr,
    guard=looks.both(looks.is_reached, looks.lost_are_off, looks.lost_are_fenced),
    done=looks.dr_leads,
    expect=dr_promoted,
    undo=Undo.PERSON,
    consent=Consent.SECOND_PERSON,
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
    targets=city_sites,
    guard=looks.dr_leads,
    done=looks.either(looks.is_stopped, COMING_BACK),
    expect=lambda world, _case, target: replace(
        world.with_site(target, off=Seen.YES).with_nodes({target: Role.STOPPED}, Seen.NO), holder=NOBODY
    ),
    consent=Consent.START,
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
UNFENCE_STOPPED = Rule(
    id="unfence-stopped",
    action=Action.UNFENCE,
    targets=city_sites,
    guard=looks.city_is_stopped,
    done=looks.either(looks.is_not_fenced, looks.dr_follows),
    expect=unfenced,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=0.3,
    timeout_s=5.0,
    serves=True,
    reason=Text("all databases in the city are stopped, so unfencing is safe", "同城数据库均已停止，可安全解除隔离"),
)
COMPARE_FORKS = Rule(
    id="compare-forks",
    action=Action.COMPARE_FORKS,
    targets=the_dr,
    guard=looks.both(looks.city_is_stopped, looks.dr_leads),
    done=looks.either(looks.forks_are_known, COMING_BACK),
    expect=lambda world, _case, _target: replace(world, forked=Seen.NO),
    undo=Undo.NONE,
    consent=Consent.START,
    predicted_s=1.0,
    timeout_s=30.0,
    serves=True,
    reason=Text(
        "both clusters can use the same timeline ID after branching at different points, so branch points are compared",
        "两侧可能在不同位置分叉却取得相同的时间线编号：只有分叉位置可信",
    ),
)
SAVE_DIVERGED = Rule(
    id="save-diverged",
    action=Action.SAVE_DIVERGED,
    targets=the_new,
    guard=looks.both(looks.city_is_stopped, looks.dr_leads),
    done=looks.either(looks.diverged_writes_are_saved, COMING_BACK),
    expect=lambda world, _case, _target: replace(world, saved=Seen.YES),
    undo=Undo.NONE,
    consent=Consent.START,
    predicted_s=3.0,
    timeout_s=60.0,
    serves=True,
    reason=Text(
        "transactions that never reached the DR site are counted and saved before a rewind or rebuild discards them",
        "在回退或重建之前，先清点并保存未到达灾备中心的事务",
    ),
)
REBUILD_CITY = Rule(
    id="rebuild-city",
    action=Action.REBUILD_CITY,
    targets=the_new,
    guard=looks.both(looks.city_is_stopped, looks.dr_leads, looks.forks_are_known, looks.diverged_writes_are_saved),
    done=looks.either(looks.histories_agree, COMING_BACK),
    expect=lambda world, _case, _target: replace(world, forked=Seen.NO),
    undo=Undo.PERSON,
    consent=Consent.SECOND_PERSON,
    predicted_s=60.0,
    timeout_s=3600.0,
    serves=True,
    reason=Text(
        "diverged timelines cannot be merged, so the city's replicas are rebuilt from the DR primary",
        "已分叉的时间线无法合并：同城副本须以灾备主库为准重建",
    ),
)


def attached(world: World, _case: Case, _target: str) -> World:
    """Return the state in which the city cluster runs as a standby of the DR primary."""
    back = world
    for site in world.city:
        back = back.with_site(site, off=Seen.NO)
    roles = {site: Role.STANDBY_LEADER if n == 0 else Role.STANDBY for n, site in enumerate(world.city)}
    return replace(back.with_follows(Side.CITY, Seen.YES).with_nodes(roles), holder=world.city[0])


ATTACH_CITY = Rule(
    id="attach-city",
    action=Action.ATTACH_CITY,
    targets=the_new,
    guard=looks.both(
        looks.histories_agree, looks.diverged_writes_are_saved, looks.dr_leads, looks.store_answers, looks.is_not_fenced
    ),
    done=looks.either(looks.both(looks.city_follows, looks.city_streams), looks.dr_follows),
    expect=attached,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=23.5,
    timeout_s=300.0,
    serves=True,
    reason=Text(
        "the city cluster is configured as a standby of the DR site before any of its databases starts",
        "先将同城集群配置为灾备中心的备用集群，再启动任何数据库",
    ),
)
DEMOTE_DR = Rule(
    id="demote-dr",
    action=Action.DEMOTE_DR,
    targets=the_dr,
    guard=looks.city_streams,
    done=looks.dr_follows,
    expect=lambda world, _case, _target: replace(
        world.with_follows(Side.DR, Seen.YES).with_nodes({world.dr: Role.STANDBY_LEADER}).with_complete(*world.city),
        writes=Seen.NO,
    ),
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=0.5,
    timeout_s=60.0,
    reason=Text(
        "the DR primary shuts down cleanly and sends its last WAL record while all city nodes are streaming",
        "在同城全部节点均处于流复制时，灾备主库正常停止并发送最后一条 WAL 记录",
    ),
)


def city_promoted(world: World, case: Case, _target: str) -> World:
    led = replace(world.with_follows(Side.CITY, Seen.NO), holder=case.to, copies=frozenset(), writes=Seen.UNKNOWN)
    return led.with_nodes(dict.fromkeys(world.city, Role.STANDBY)).with_nodes({case.to: Role.PRIMARY})


PROMOTE_CITY = Rule(
    id="promote-city",
    action=Action.PROMOTE_CITY,
    targets=the_new,
    guard=looks.both(looks.dr_follows, looks.city_follows, looks.city_is_complete),
    done=looks.both(looks.leads, looks.opposite(looks.city_follows)),
    expect=city_promoted,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=10.0,
    timeout_s=30.0,
    reason=Text(
        "no data is lost: once the DR database has restarted, the city is confirmed to have its last WAL record",
        "灾备库重新运行后可确认：同城已有其最后一条 WAL 记录，不会丢失数据",
    ),
)
CITY_STEPS_DOWN = Rule(
    id="city-steps-down",
    action=Action.ATTACH_CITY,
    targets=lambda world, _case: (world.city[0],),
    guard=looks.both(looks.city_leads, looks.dr_streams, looks.store_answers),
    done=looks.city_follows,
    expect=lambda world, _case, _target: replace(
        world.with_follows(Side.CITY, Seen.YES)
        .with_nodes({site: Role.STANDBY_LEADER if site == world.holder else Role.STANDBY for site in world.city})
        .with_complete(world.dr),
        writes=Seen.NO,
    ),
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=0.6,
    timeout_s=60.0,
    reason=Text(
        "a clean shutdown sends the last WAL record to the DR site", "正常停止并将最后一条 WAL 记录送达灾备中心"
    ),
)
DR_TAKES_OVER = replace(
    PROMOTE_DR,
    id="dr-takes-over",
    guard=looks.both(looks.is_reached, looks.city_follows, looks.dr_is_complete),
    expect=lambda world, case, target: replace(dr_promoted(world, case, target), forked=Seen.NO, saved=Seen.YES),
    consent=Consent.START,
    predicted_s=3.9,
    reason=Text(
        "the DR site has the city's last WAL record, and the city cluster is already a standby",
        "灾备中心已有同城最后一条 WAL 记录，且同城集群已转为备用集群",
    ),
)
CITY_FAILOVER = (PROVE_OFF, FENCE, PROMOTE_DR, routed(Side.DR), VERIFY_WRITE)
CITY_SWITCHOVER = (build_preparation(looks.city_follows), CITY_STEPS_DOWN, DR_TAKES_OVER, routed(Side.DR), VERIFY_WRITE)
FAILBACK = (
    STOP_CITY,
    UNFENCE_STOPPED,
    COMPARE_FORKS,
    SAVE_DIVERGED,
    REBUILD_CITY,
    ATTACH_CITY,
    build_preparation(looks.dr_follows),
    DEMOTE_DR,
    PROMOTE_CITY,
    routed(Side.CITY),
    VERIFY_WRITE,
    AWAIT_COPY,
)
