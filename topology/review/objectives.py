"""Review rules that compare RTO and RPO objectives with the replication and dependencies meant to achieve them."""

from collections.abc import Iterable, Iterator
from itertools import combinations

from govcloud.text import Text
from topology.derived.applications import DeclaredApplication, find_dns_service, list_applications
from topology.derived.durability import needs_second_site
from topology.derived.service_kind import get_kind_spec, is_database
from topology.diagnostics.rules import Problem
from topology.model import Tier
from topology.model.recovery_levels import LEVELS
from topology.model.values import duration
from topology.review.context import ReviewContext, error_rule, warning_rule

MAX_RPO_BY_LEVEL = {level: LEVELS[level].most_rpo for level in (6, 5)}
"""The maximum RPO in seconds per GB/T 20988 level (informative annex), where editions and interpretations agree."""


def find_zero_rpo_contradictions(context: ReviewContext) -> Iterator[Problem]:
    for name, declared in context.cloud.tiers.items():
        if declared.strict is False and not declared.rpo:
            message = Text(
                f"tier {name} has an RPO of 0, but strict: false would let one site acknowledge writes alone",
                f"{name} 不允许丢失数据，但 strict: false 允许单个中心独自确认写入",
            )
            fix = Text("remove strict, or set an rpo above 0", "请删除 strict，或将 rpo 设为大于零")
            yield Problem(("tiers", name, "strict"), message, fix)
    for name, service in context.cloud.services.items():
        tier = context.tier(service.tier)
        if tier is None or tier.rpo:
            continue
        if is_database(service) and service.sync == "none":
            message = Text(
                f"tier {service.tier} has an RPO of 0, but commits do not wait for a synchronous standby",
                f"{service.tier} 不允许丢失数据，但提交并不等待第二份副本",
            )
            if context.cloud.spans_active_sites(service):
                key, fix = "sync", Text("remove sync: none", "请删除 sync: none")
            else:
                key = "placement"
                fix = Text("place the database at two active sites in one city", "请将数据库部署到同城的两个生产中心")
            fix = Text(f"{fix.en}, or choose a tier with an rpo above 0", f"{fix.zh}，或选用 rpo 大于零的等级")
            yield Problem(("services", name, key), message, fix)
        elif service.kind == "object-store" and len(context.sites_of(service)) < 3:
            message = Text(
                f"tier {service.tier} has an RPO of 0, but with fewer than three sites a write may reach only one",
                f"{service.tier} 不允许丢失数据，但少于三个中心时，对象可能仅由一个中心确认",
            )
            fix = Text(
                "place the object store at three sites, or choose a tier with an rpo above 0",
                "请部署到三个中心，或选用 rpo 大于零的等级",
            )
            yield Problem(("services", name, "tier"), message, fix)
    yield from _find_databases_that_commit_alone(context)


def _find_databases_that_commit_alone(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each database whose own tier would lose the writes of an application with an RPO of 0."""
    cloud = context.cloud
    users = {
        other: name
        for name, tier, other in _list_dependencies(context, list_applications(cloud))
        if tier and not cloud.tiers[tier].rpo and other in cloud.services and is_database(cloud.services[other])
    }
    for database, name in users.items():
        own = context.tier(cloud.services[database].tier)
        if not needs_second_site(cloud, database) and (own is None or own.rpo):
            message = Text(
                f"{name} has an RPO of 0, but its database {database} can acknowledge writes at one site alone",
                f"{name} 不允许丢失数据，但其数据库 {database} 可能仅由一个中心确认写入",
            )
            fix = Text(
                f"give {database} a tier with rpo: 0s or strict: true, or give {name} one with an rpo above 0",
                f"请为 {database} 选用 rpo: 0s 或 strict: true 的等级，或为 {name} 选用 rpo 大于零的等级",
            )
            yield Problem(("services", database, "tier"), message, fix)


def _find_inverted_tiers(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each tier that claims a higher GB/T 20988 level than another but has a longer RTO or RPO."""
    tiers = sorted(context.cloud.tiers.items(), key=lambda entry: -entry[1].gbt20988)
    for (higher, high), (lower, low) in combinations(tiers[:_MAX_TIERS], 2):
        for key in ("rto", "rpo"):
            objective, other = getattr(high, key), getattr(low, key)
            if high.gbt20988 > low.gbt20988 and objective > other:
                message = Text(
                    f"tier {higher} claims level {high.gbt20988} and allows an {key.upper()} of {duration(objective)}; "
                    f"{lower}, of level {low.gbt20988}, allows {duration(other)}",
                    f"{higher} 声明 {high.gbt20988} 级却允许 {duration(objective)} 的 {key.upper()}；"
                    f"{low.gbt20988} 级的 {lower} 只允许 {duration(other)}",
                )
                fix = Text("check the units and the levels of both tiers", "请核对两者的单位与等级")
                yield Problem(("tiers", higher, key), message, fix)


_MAX_TIERS = 50


def _find_rpo_above_level(context: ReviewContext) -> Iterator[Problem]:
    for name, tier in context.cloud.tiers.items():
        most = MAX_RPO_BY_LEVEL.get(tier.gbt20988)
        if most is not None and tier.rpo > most:
            message = Text(
                f"GB/T 20988 level {tier.gbt20988} allows an RPO of at most {duration(most)}, not {duration(tier.rpo)}",
                f"{tier.gbt20988} 级允许丢失 {duration(most)} 的数据，而非 {duration(tier.rpo)}",
            )
            fix = Text("claim a lower level, or shorten the rpo", "请声明较低等级，或缩短 rpo")
            yield Problem(("tiers", name, "gbt20988"), message, fix)


def _find_weaker_dependencies(context: ReviewContext) -> Iterator[Problem]:
    """Yield one problem for each service or application whose RTO or RPO is looser than that of a dependent."""
    cloud, declared, reported = context.cloud, context.cloud.declared_services, set()
    applications = {one.name: one for one in list_applications(cloud)}
    for name, tier, other in _list_dependencies(context, applications.values()):
        user_tier = context.tier(tier)
        if user_tier is None or other in reported:
            continue
        if other in applications and other not in declared:
            path, theirs, keeps_data = applications[other].path, applications[other].spec.tier, False
        else:
            service = cloud.services[other]
            path, keeps_data = ("services", other), get_kind_spec(service.kind).keeps_data
            theirs = service.tier or ""
        if not theirs and is_database(cloud.services[other]):
            message = Text(
                f"{other} has no tier, but {name} depends on it and has tier {tier}",
                f"它未设等级，而依赖它的 {name} 等级为 {tier}",
            )
            reported.add(other)
            yield Problem(path, message, Text(f"add `tier: {tier}`", f"请添加 `tier: {tier}`"))
        elif theirs and _is_weaker(user_tier, cloud.tiers[theirs], data=keeps_data):
            message = Text(
                f"{name} depends on {other} and has a stricter tier: {tier}, not {theirs}",
                f"{name} 依赖它，而等级更高：{tier}，而非 {theirs}",
            )
            fix = Text(
                f"give {other} tier {tier} too, or lower the tier of {name}", f"请同样采用 {tier}，或降低依赖方的等级"
            )
            reported.add(other)
            yield Problem((*path, "tier"), message, fix)


def _list_dependencies(
    context: ReviewContext, applications: Iterable[DeclaredApplication]
) -> Iterator[tuple[str, str | None, str]]:
    """Yield (dependent, its tier, dependency) for required dependencies, `uses`, and the needs of applications."""
    services = context.cloud.services
    yield from ((name, services[name].tier, other) for name, _, other in context.needs)
    for name, service in context.cloud.declared_services.items():
        yield from ((name, service.tier, other) for other in service.uses if services[other].kind != "app")
    for one in applications:
        others = [need.service or need.spec.application for need in one.list_needs()]
        if one.is_routed or one.list_needs("database"):
            others.append(find_dns_service(context.cloud, one))
        yield from ((one.name, one.spec.tier, other) for other in others if other)


def _is_weaker(mine: Tier, theirs: Tier, *, data: bool) -> bool:
    return theirs.rto > mine.rto or (data and theirs.rpo > mine.rpo)


def _find_ineffective_sync(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.services.items():
        if service.sync != "none" and not is_database(service):
            message = Text(
                f"sync has no effect on a service of kind {service.kind}", f"sync 对 {service.kind} 类型的服务不起作用"
            )
            yield Problem(("services", name, "sync"), message, Text("remove the sync key", "请删除"))


OBJECTIVE_REVIEWS = (
    error_rule(
        "T521",
        "Zero data loss (rpo: 0s) requires a write to reach a second site before it is acknowledged.",
        "不丢数据（rpo: 0s）要求写入在确认之前已到达第二个中心。",
        find_zero_rpo_contradictions,
    ),
    warning_rule(
        "T525",
        "A tier with a higher GB/T 20988 level does not have a longer RTO or RPO than one with a lower level.",
        "GB/T 20988 等级越高，允许的中断与丢失不应越大。",
        _find_inverted_tiers,
    ),
    warning_rule(
        "T526",
        "GB/T 20988 gives an RPO of 0 for level 6, and of up to 30 minutes for level 5 (informative annex, 2007).",
        "GB/T 20988 资料性附录（2007 版）：6 级 RPO 为 0，5 级 RPO 不超过 30 分钟。",
        _find_rpo_above_level,
    ),
    warning_rule(
        "T527",
        "A service cannot achieve a better RTO or RPO than the services it depends on.",
        "服务的 RTO 与 RPO 不可能优于其所依赖的服务。",
        _find_weaker_dependencies,
    ),
    warning_rule("T529", "`sync` applies only to databases.", "`sync` 只适用于数据库。", _find_ineffective_sync),
)
