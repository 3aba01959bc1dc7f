"""Describes the unmet preconditions of a plan step, for refusal messages."""

from govcloud.text import Text
from topology.planning import predicates
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.steps import Condition, PlanContext, PlanStep

CONDITION_TEXTS: dict[Condition, Text] = {
    predicates.is_reachable: Text("{target} is reachable", "{target} 可达"),
    predicates.new_primary_is_reachable: Text("{to} is reachable", "{to} 可达"),
    predicates.is_not_fenced: Text("{target} is no longer fenced", "{target} 的隔离已解除"),
    predicates.is_off: Text("the database at {target} is off", "{target} 的数据库已关闭"),
    predicates.is_etcd_member: Text("{target} is a member of etcd", "{target} 是 etcd 成员"),
    predicates.lost_are_fenced: Text("the lost sites are fenced", "失效中心已隔离"),
    predicates.lost_are_off: Text("the databases at the lost sites are off", "失效中心的数据库已关闭"),
    predicates.lost_have_no_old_etcd_data: Text("the old etcd members are wiped", "旧的 etcd 成员已清除"),
    predicates.etcd_has_quorum: Text("etcd has a majority", "etcd 具备多数派"),
    predicates.etcd_was_forced: Text(
        "etcd was restarted as a single member at {to}", "etcd 已在 {to} 以单成员方式重启"
    ),
    predicates.lease_is_known: Text("the holder of the lease is known", "租约持有者已知"),
    predicates.lease_is_held_by_lost: Text("no surviving site holds the lease", "幸存中心未持有租约"),
    predicates.was_sync_standby: Text("{to} has a synchronous standby", "{to} 有同步备库"),
    predicates.needs_forced_promotion: Text(
        "no primary can be elected, and {to} has a copy of the data", "无法选出主库，且 {to} 存有数据副本"
    ),
    predicates.new_primary_is_promoted: Text("the primary is at {to}", "主库位于 {to}"),
    predicates.no_site_took_over: Text("no site has taken over", "没有中心已接管"),
    predicates.city_lease_is_authoritative: Text(
        "the active sites' leader lease determines the primary", "由同城集群的租约决定主库"
    ),
    predicates.city_has_primary: Text("the active sites have a primary", "同城集群有主库"),
    predicates.has_primary: Text("the database has a primary", "数据库有主库"),
    predicates.is_streaming: Text("{target} is a member of the group", "{target} 是组成员"),
    predicates.city_is_stopped: Text("the databases at the active sites are stopped", "同城数据库均已停止"),
    predicates.city_follows: Text(
        "the active sites' cluster is a standby of the DR site", "同城集群是灾备中心的备用集群"
    ),
    predicates.city_streams: Text("the active sites are streaming from the DR site", "同城正从灾备中心复制"),
    predicates.city_has_all_writes: Text("the active sites have every write", "同城已有全部写入"),
    predicates.dr_has_primary: Text("the DR site has the primary", "主库位于灾备中心"),
    predicates.dr_follows: Text(
        "the DR site is a standby of the active sites' cluster", "灾备中心是同城集群的备用集群"
    ),
    predicates.dr_streams: Text("the DR site is streaming from the active sites", "灾备中心正从同城复制"),
    predicates.dr_has_all_writes: Text("the DR site has every write", "灾备中心已有全部写入"),
    predicates.divergence_is_known: Text("the timelines of all replicas were read", "各副本的时间线均已读取"),
    predicates.diverged_writes_are_saved: Text(
        "the active sites' diverged writes are saved", "同城分叉点之后的写入已保存"
    ),
    predicates.lost_writes_are_saved: Text(
        "the lost sites' diverged writes are saved", "失效中心分叉点之后的写入已保存"
    ),
    predicates.histories_agree: Text("no replica has diverged", "没有副本发生分叉"),
}
_ANSWERS = {Tristate.NO: Text("not true", "不成立"), Tristate.UNKNOWN: Text("not known", "未知")}


def split_guard(guard: Condition) -> tuple[Condition, ...]:
    return guard.conditions if isinstance(guard, predicates.AllOf) else (guard,)


def describe_unmet_conditions(step: PlanStep, state: ClusterState, context: PlanContext) -> Text:
    answers = ((predicate, predicate(state, context, step.target)) for predicate in split_guard(step.rule.guard))
    found = [
        (CONDITION_TEXTS[predicate], _ANSWERS[answer]) for predicate, answer in answers if answer is not Tristate.YES
    ]
    en = "; ".join(f'"{condition.en}" is {answer.en}' for condition, answer in found)
    zh = "；".join(f"“{condition.zh}”{answer.zh}" for condition, answer in found)
    return Text(*(text.format(target=step.target, to=context.to) for text in (en, zh)))
