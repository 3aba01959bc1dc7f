"""Step rules that several plans share."""

from __future__ import annotations

from dataclasses import replace

from govcloud.text import Text
from topology.planning import looks
from topology.planning.steps import Action, Case, Consent, Look, Rule, Undo
from topology.planning.world import Role, Seen, Side, World


def the_lost(_world: World, case: Case) -> tuple[str, ...]:
    return case.lost


def the_new(_world: World, case: Case) -> tuple[str, ...]:
    return (case.to,)


def the_dr(world: World, _case: Case) -> tuple[str, ...]:
    return (world.dr,)


def other_city_sites(world: World, case: Case) -> tuple[str, ...]:
    return tuple(site for site in world.city if site != case.to)


def city_sites(world: World, _case: Case) -> tuple[str, ...]:
    return world.city


def led_by_new(world: World, case: Case, _target: str) -> World:
    """Return the state after the new primary is promoted. No standby counts as synchronous until observed again."""
    led = replace(world, holder=case.to, copies=frozenset(), writes=Seen.UNKNOWN)
    return led.with_nodes({case.to: Role.PRIMARY})


def fenced(world: World, _case: Case, target: str) -> World:
    return world.with_site(target, fenced=Seen.YES)


def unfenced(world: World, _case: Case, target: str) -> World:
    return replace(world.with_site(target, fenced=Seen.NO, reached=Seen.YES), quorum=Seen.YES)


def routed(side: Side) -> Rule:
    """Return the rule that routes DNS and the database proxies to the given cluster."""
    return Rule(
        id=f"route-{side}",
        action=Action.ROUTE,
        targets=lambda _world, case: (case.to,),
        guard=looks.dr_leads if side is Side.DR else looks.city_leads,
        done=looks.routed_to(side),
        expect=lambda world, _case, _target: replace(world, route=side),
        undo=Undo.PERSON,
        consent=Consent.START,
        predicted_s=1.0,
        timeout_s=20.0,
        reason=Text(
            "DNS and the database proxies switch clusters only on an explicit decision, never on a health check alone",
            "全局负载均衡与数据库代理只按明确的决定切换集群，不单凭健康检查",
        ),
    )


def expect_prepared(world: World, case: Case, _target: str) -> World:
    """Return the state in which the running standbys of the target cluster have caught up."""
    successors = world.city if case.to in world.city else (case.to,)
    roles = {site: world.nodes[site].role for site in successors}
    standbys = {site: role for site, role in roles.items() if role in {Role.STANDBY, Role.STANDBY_LEADER}}
    return replace(world.with_nodes(standbys), prepared=case.to)


def build_preparation(has_moved: Look) -> Rule:
    """Return the rule that prepares a primary's clean shutdown. It is skipped once `has_moved` holds."""
    return Rule(
        id="prepare-move",
        action=Action.PREPARE_MOVE,
        targets=the_new,
        guard=looks.always,
        done=looks.either(looks.move_is_prepared, has_moved),
        expect=expect_prepared,
        undo=Undo.NONE,
        consent=Consent.START,
        predicted_s=0.5,
        timeout_s=30.0,
        serves=True,
        reason=Text(
            "the standby catches up and the primary writes a checkpoint while clients are still served",
            "在业务不中断时，先让备库追平，并在主库执行检查点",
        ),
    )


FENCE = Rule(
    id="fence",
    action=Action.FENCE,
    targets=the_lost,
    guard=looks.new_is_reached,
    done=looks.is_fenced,
    expect=fenced,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=0.3,
    timeout_s=5.0,
    reason=Text(
        "before any promotion, the hosts of all other sites must block the lost site's traffic and confirm it",
        "提升新主库之前，其余各中心的主机须先阻断来自失效中心的流量，并回读确认",
    ),
)
PROVE_OFF = Rule(
    id="prove-off",
    action=Action.PROVE_OFF,
    targets=the_lost,
    guard=looks.always,
    done=looks.is_off,
    expect=lambda world, _case, target: world.with_site(target, off=Seen.YES).with_nodes(
        {target: Role.STOPPED}, Seen.NO
    ),
    undo=Undo.PERSON,
    consent=Consent.SECOND_PERSON,
    predicted_s=30.0,
    usual_s=2.0,
    timeout_s=900.0,
    reason=Text(
        "two lost sites may still form a quorum and accept writes; fencing cannot stop that, so they must be off",
        "两个失效中心之间仍可能构成多数派：仅在本侧隔离并不能阻止它们写入，必须证明其已停止",
    ),
)
VERIFY_WRITE = Rule(
    id="verify-write",
    action=Action.VERIFY_WRITE,
    targets=the_new,
    guard=looks.always,
    done=looks.writes_pass,
    expect=lambda world, _case, _target: replace(world, writes=Seen.YES),
    undo=Undo.NONE,
    consent=Consent.START,
    predicted_s=1.0,
    timeout_s=30.0,
    reason=Text(
        "only an acknowledged client write shows that the service has recovered",
        "只有客户端得到确认的写入才能证明服务已恢复",
    ),
)
UNFENCE = Rule(
    id="unfence",
    action=Action.UNFENCE,
    targets=the_lost,
    guard=looks.leads,
    done=looks.is_not_fenced,
    expect=unfenced,
    undo=Undo.PERSON,
    consent=Consent.START,
    predicted_s=0.3,
    timeout_s=5.0,
    reason=Text(
        "the new primary holds the lease, so the returning site rewinds and rejoins as a standby",
        "新主库已持有租约，恢复的中心将回退并以备库身份重新加入",
    ),
)
AWAIT_COPY = Rule(
    id="await-copy",
    action=Action.AWAIT_COPY,
    targets=other_city_sites,
    guard=looks.both(looks.leads, looks.is_not_fenced),
    done=looks.is_copy,
    expect=lambda world, _case, target: replace(
        world.with_nodes({target: Role.STANDBY}), copies=(world.copies or frozenset()) | {target}
    ),
    undo=Undo.NONE,
    consent=Consent.START,
    predicted_s=12.0,
    timeout_s=120.0,
    reason=Text(
        "a synchronous standby is needed again so that the next failure loses no data",
        "只有重新具备同步备库，下一次故障才不会丢失数据",
    ),
)
