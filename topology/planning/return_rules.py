"""Plans that bring a database back to the active sites when a move to or from the DR site cannot be completed."""

from dataclasses import replace

from govcloud.text import Text
from topology.planning import predicates
from topology.planning.cluster_state import ClusterSide, NodeRole, Tristate
from topology.planning.dr_rules import PROMOTE_CITY
from topology.planning.shared_rules import PROVE_OFF, VERIFY_WRITE, build_route_rule
from topology.planning.steps import RequiredApproval, StepAction, StepRule, UndoPolicy

STOP_DR = replace(
    PROVE_OFF,
    id="stop-dr",
    guard=predicates.city_follows,
    done=predicates.any_of(predicates.is_off, predicates.negate(predicates.city_follows)),
    reason=Text(
        "the DR site may have been promoted, and needs no other site to acknowledge a write, so it must be off",
        "灾备中心可能已被提升，且无需其他中心即可确认写入：必须证明其已停止",
    ),
    kinds=StepRule.kinds,
)
# The DR site is not fenced. When it returns, its boot guard must be able to see that the active sites took over.
FORCE_CITY = replace(
    PROMOTE_CITY,
    id="force-city",
    action=StepAction.FORCE_CITY,
    guard=predicates.all_of(
        predicates.is_reachable, predicates.etcd_has_quorum, predicates.city_follows, predicates.lost_are_off
    ),
    done=predicates.all_of(predicates.city_has_primary, predicates.negate(predicates.city_follows)),
    consent=RequiredApproval.SECOND_PERSON,
    timeout_s=60.0,
    reason=Text(
        "writes that only the DR site has are lost, and saved when it rejoins; "
        "without a standby at the other active site, commits stop waiting for a second site",
        "仅存在于灾备中心的写入会丢失，该中心重新加入时会先将其保存；若另一生产中心没有备库，提交不再等待第二个中心",
    ),
)
ROUTE_BACK = replace(build_route_rule(ClusterSide.CITY), id="route-back")
ATTACH_DR = StepRule(
    id="attach-dr",
    action=StepAction.ATTACH_DR,
    targets=lambda state, _context: (state.dr,) if state.following(ClusterSide.DR) is Tristate.NO else (),
    guard=predicates.all_of(predicates.city_has_primary, predicates.is_reachable),
    done=predicates.dr_follows,
    expect=lambda state, _context, target: (
        state.with_follows(ClusterSide.DR, Tristate.YES)
        .with_site(target, off=Tristate.NO)
        .with_nodes({target: NodeRole.STANDBY_LEADER})
    ),
    undo=UndoPolicy.PERSON,
    consent=RequiredApproval.START,
    predicted_s=2.0,
    timeout_s=60.0,
    serves=True,
    reason=Text(
        "the DR database becomes a standby before it starts, and saves the writes that only it has before a rewind",
        "灾备数据库先配置为备库再启动，并在回退之前保存仅存在于该库的写入",
    ),
)
FORCED_FAILBACK = (STOP_DR, FORCE_CITY, ROUTE_BACK, VERIFY_WRITE)
FINISH_FAILBACK = (ATTACH_DR, ROUTE_BACK)
