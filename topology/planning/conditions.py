"""Describes the unmet preconditions of a plan step, for refusal messages."""

from __future__ import annotations

from govcloud.text import Text
from topology.planning import looks
from topology.planning.steps import Case, Look, Step
from topology.planning.world import Seen, World

CONDITIONS: dict[Look, Text] = {
    looks.is_reached: Text("{target} is reachable", "{target} 可达"),
    looks.new_is_reached: Text("{to} is reachable", "{to} 可达"),
    looks.is_not_fenced: Text("{target} is no longer fenced", "{target} 的隔离已解除"),
    looks.is_off: Text("the database at {target} is off", "{target} 的数据库已关闭"),
    looks.is_member: Text("{target} is a member of etcd", "{target} 是 etcd 成员"),
    looks.lost_are_fenced: Text("the lost sites are fenced", "失效中心已隔离"),
    looks.lost_are_off: Text("the databases at the lost sites are off", "失效中心的数据库已关闭"),
    looks.lost_are_rid_of_old: Text("the old etcd members are wiped", "旧的 etcd 成员已清除"),
    looks.store_answers: Text("etcd has a majority", "etcd 具备多数派"),
    looks.store_was_forced: Text("etcd was restarted as a single member at {to}", "etcd 已在 {to} 以单成员方式重启"),
    looks.lease_is_known: Text("the holder of the lease is known", "租约持有者已知"),
    looks.lease_is_held_by_lost: Text("no surviving site holds the lease", "幸存中心未持有租约"),
    looks.was_copy: Text("{to} has a synchronous standby", "{to} 有同步备库"),
    looks.leads: Text("the primary is at {to}", "主库位于 {to}"),
    looks.nobody_took_over: Text("no site has taken over", "没有中心已接管"),
    looks.city_decides: Text("the city cluster's lease determines the primary", "由同城集群的租约决定主库"),
    looks.city_leads: Text("the city cluster has a primary", "同城集群有主库"),
    looks.city_is_stopped: Text("the city's databases are stopped", "同城数据库均已停止"),
    looks.city_follows: Text("the city cluster is a standby of the DR site", "同城集群是灾备中心的备用集群"),
    looks.city_streams: Text("the city streams from the DR site", "同城正从灾备中心复制"),
    looks.city_is_complete: Text("the city has every write", "同城已有全部写入"),
    looks.dr_leads: Text("the DR site has the primary", "主库位于灾备中心"),
    looks.dr_follows: Text("the DR site is a standby of the city cluster", "灾备中心是同城集群的备用集群"),
    looks.dr_streams: Text("the DR site streams from the city", "灾备中心正从同城复制"),
    looks.dr_is_complete: Text("the DR site has every write", "灾备中心已有全部写入"),
    looks.forks_are_known: Text("the timelines of all replicas were read", "各副本的时间线均已读取"),
    looks.diverged_writes_are_saved: Text("the city's diverged writes are saved", "同城分叉点之后的写入已保存"),
    looks.histories_agree: Text("no replica has diverged", "没有副本发生分叉"),
}
_ANSWERS = {Seen.NO: Text("not true", "不成立"), Seen.UNKNOWN: Text("not known", "未知")}


def conditions_of(guard: Look) -> tuple[Look, ...]:
    return guard.looks if isinstance(guard, looks.AllOf) else (guard,)


def unmet(step: Step, world: World, case: Case) -> Text:
    answers = ((look, look(world, case, step.target)) for look in conditions_of(step.rule.guard))
    found = [(CONDITIONS[look], _ANSWERS[answer]) for look, answer in answers if answer is not Seen.YES]
    en = "; ".join(f'"{condition.en}" is {answer.en}' for condition, answer in found)
    zh = "；".join(f"“{condition.zh}”{answer.zh}" for condition, answer in found)
    return Text(*(text.format(target=step.target, to=case.to) for text in (en, zh)))
