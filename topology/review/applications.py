"""Review rules for the departments' applications: their data is protected and fits, and users can reach them."""

from collections import Counter
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import HTTPS_PORT, list_applications
from topology.derived.history import compute_store_capacity_gb
from topology.derived.network_flows import list_flow_ingress
from topology.derived.protection import ProtectionCause, ProtectionState, list_data_needs
from topology.derived.service_kind import list_databases
from topology.diagnostics.rules import Problem
from topology.model import Cloud
from topology.review.context import ReviewContext, get_data_capacity_gb, warning_rule


def _find_unprotected_volumes(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    declare_data = _suggest_data_keys(cloud)
    for one in context.protection:
        application = one.application
        is_unreplicated = one.state is ProtectionState.UNPROTECTED and one.cause is not ProtectionCause.NO_HISTORY
        if is_unreplicated and cloud.get_template(application.spec).volume_gb:
            title, tier = application.title, application.spec.tier
            message = Text(
                f"{title.en} is unprotected: {one.reason.en}; losing a site can violate the RPO of tier {tier}",
                f"{title.zh}未受保护：{one.reason.zh}；失去一个中心即可能违反等级 {tier} 的 RPO",
            )
            yield Problem(application.path, message, declare_data if one.cause is ProtectionCause.VOLUME else one.fix)


def _suggest_data_keys(cloud: Cloud) -> Text:
    """Return the suggested fix for an application with an unreplicated volume: how to set `data` and `needs`."""
    database = next(iter(list_databases(cloud)), "SERVICE")
    keys = f"`data: needs, needs: {{db: {{database: {database}}}}}`"
    return Text(
        f"keep the application's data in a replicated service and write {keys}; or write `data: "
        "none` if the volume holds nothing "
        "that must be kept, or `data: own-replication` if the department replicates it; "
        "or copy its servers with `protect: {to: SITE, consistency: pause}`",
        f"请将数据存入有副本的服务并写 {keys}；若卷上没有须保留的数据，请写 `data: none`；"
        "若由部门自行复制，请写 `data: own-replication`；"
        "或用 `protect: {to: 中心, consistency: pause}` 整机复制其服务器",
    )


def _find_closed_applications(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each application whose port is opened by neither its template nor a network flow."""
    for application in list_applications(context.cloud):
        name, title = application.spec.template, application.title
        template = context.cloud.get_template(application.spec)
        port = HTTPS_PORT if application.is_managed else application.spec.port
        is_open = any((one.port, one.protocol) == (port, "tcp") for one in template.openings) or any(
            rule.protocol == "tcp" and rule.port and port in range(rule.port, (rule.last_port or rule.port) + 1)
            for rule in list_flow_ingress(context.cloud, application.name)
        )
        if application.is_routed and not is_open:
            message = Text(
                f"users cannot reach {title.en}: it serves on port {port}, which its template {name} does not open",
                f"用户无法访问{title.zh}：它在端口 {port} 提供服务，而模板 {name} 未开放该端口",
            )
            rule = f"{{port: {port}, source: {template.zone}}}"
            fix = Text(
                f"add {rule} to templates.{name}.openings, or choose another template",
                f"请在 templates.{name}.openings 中添加 {rule}，或改用其他模板",
            )
            yield Problem((*application.path, "template"), message, fix)


def _find_overcommitted_storage(context: ReviewContext) -> Iterator[Problem]:
    limits: Counter[str] = Counter()
    for application in list_applications(context.cloud):
        for need in list_data_needs(application):
            limits[need.service or ""] += need.spec.size_gb or 0
    for name, service in context.cloud.declared_services.items():
        is_store = service.kind == "object-store"
        capacity = compute_store_capacity_gb(service) if is_store else get_data_capacity_gb(service)
        if limits[name] > capacity:
            message = Text(
                f"the applications' size_gb add up to {limits[name]:,} GiB, but {name} has {capacity:,} GiB",
                f"各应用的 size_gb 合计 {limits[name]:,} GiB，而 {name} 只有 {capacity:,} GiB",
            )
            fix = Text(
                "raise volume_gb, or lower size_gb in the applications' `needs`",
                "请增大 volume_gb，或调低 needs 中的 size_gb",
            )
            yield Problem(("services", name, "volume_gb"), message, fix)


APPLICATION_REVIEWS = (
    warning_rule(
        "T575",
        "An application with a volume declares how its data reaches another site; only `protect` copies volumes.",
        "带数据卷的应用须说明其数据如何到达其他中心；只有 `protect` 会复制数据卷。",
        _find_unprotected_volumes,
    ),
    warning_rule(
        "T576",
        "The template of an application with a `port` opens the port on which it serves: 443 if it is managed.",
        "设有 `port` 的应用，其模板须开放对外服务的端口：托管应用为 443。",
        _find_closed_applications,
    ),
    warning_rule(
        "T577",
        "A service has space for the `size_gb` of all its applications, so that one application cannot fill its disk.",
        "服务的空间须能容纳各应用 `size_gb` 之和，否则一个应用即可占满其他应用的空间。",
        _find_overcommitted_storage,
    ),
)
