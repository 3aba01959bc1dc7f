"""Review rules for ingress rules (`openings`): nothing is exposed too widely, and required traffic is allowed."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.network_flows import list_flow_ingress
from topology.diagnostics.rules import Path, Problem
from topology.model import Opening
from topology.review.context import ReviewContext, note_rule, warning_rule
from topology.review.ports import find_department_only_product, find_non_public_product

EVERYONE, DEPARTMENT = "any", "department"
PLAIN_PORTS, ENCRYPTED_PORTS = frozenset({80, 8080}), frozenset({443, 8443})
WEB_PORTS = PLAIN_PORTS | ENCRYPTED_PORTS


def _list_ingress_rules(context: ReviewContext) -> Iterator[tuple[Path, tuple[Opening, ...], str]]:
    """Yield the path, the declared ingress rules and the zone of each template and service."""
    for name, template in context.cloud.templates.items():
        yield ("templates", name, "openings"), template.openings, template.zone
    for name, service in context.cloud.declared_services.items():
        yield ("services", name, "openings"), service.openings, context.zone(service)


def _find_public_sensitive_ports(context: ReviewContext) -> Iterator[Problem]:
    for path, openings, zone in _list_ingress_rules(context):
        for index, opening in enumerate(openings):
            if opening.source == EVERYONE and (what := find_non_public_product(opening)):
                message = Text(f"{what} ({opening.port}) is open to everyone", f"{what}（{opening.port}）对所有人开放")
                fix = Text(
                    f"restrict the source to department or to the zone {zone}",
                    f"请限定来源：department 或网络区 {zone}",
                )
                yield Problem((*path, index, "source"), message, fix)


def _find_zone_wide_sensitive_ports(context: ReviewContext) -> Iterator[Problem]:
    # An application that declares a port as its own serves HTTP there, whichever product has the same default.
    served = {(one.spec.template, one.spec.port) for one in list_applications(context.cloud) if not one.is_managed}
    for name, template in context.cloud.templates.items():
        for index, opening in enumerate(template.openings):
            zone = context.cloud.zones.get(opening.source)
            if zone is None or (zone.kind == "tenant" and (name, opening.port) in served):
                continue
            if (
                what := find_non_public_product(opening)
                if zone.kind == "edge"
                else find_department_only_product(opening)
            ):
                message = Text(
                    f"each department's {what} port is open to all departments in {opening.source}",
                    f"某一部门的 {what} 对 {opening.source} 内所有部门开放",
                )
                fix = Text("write source: department", "请写 source: department")
                yield Problem(("templates", name, "openings", index, "source"), message, fix)


def _find_cross_zone_rules(context: ReviewContext) -> Iterator[Problem]:
    for path, openings, zone in _list_ingress_rules(context):
        for index, opening in enumerate(openings):
            other = context.cloud.zones.get(opening.source)
            if other and other.kind == "tenant" and opening.source not in {zone, EVERYONE, DEPARTMENT}:
                message = Text(
                    f"servers in {zone} accept connections from {opening.source}",
                    f"{zone} 中的服务器接受来自 {opening.source} 的连接",
                )
                fix = Text(
                    f"write source: {zone}, or list this warning under `accepted` with a reason",
                    f"请写 source: {zone}，或注明理由予以接受",
                )
                yield Problem((*path, index, "source"), message, fix)


def _find_any_without_floating_ip(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each `source: any` ingress rule on servers that have no floating IP.

    Such a rule admits no internet clients; it only opens the port to all other zones.
    """
    for name, template in context.cloud.templates.items():
        for index, opening in enumerate(template.openings):
            if opening.source == EVERYONE and not template.floating and not find_non_public_product(opening):
                message = Text(
                    "without floating IPs, `source: any` admits no external client but admits every zone",
                    "没有浮动地址，外部无法访问，而所有网络区都可以",
                )
                fix = Text(
                    f"write source: {template.zone}, or floating: true",
                    f"请写 source: {template.zone}，或 floating: true",
                )
                yield Problem(("templates", name, "openings", index, "source"), message, fix)


def _find_unreachable_web_ports(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    with_flows = {one.spec.template for one in list_applications(cloud) if list_flow_ingress(cloud, one.name)}
    for name, template in cloud.templates.items():
        if name not in with_flows and all(one.source == DEPARTMENT for one in template.openings):
            for index, opening in enumerate(template.openings):
                if opening.port in WEB_PORTS:
                    message = Text(
                        f"only servers of the same department can reach port {opening.port}; users cannot",
                        f"只有本部门的服务器能访问端口 {opening.port}，用户无法访问",
                    )
                    fix = Text(
                        f"set source to where the application's users are: {template.zone}, or any",
                        f"请写明用户所在：{template.zone} 或 any",
                    )
                    yield Problem(("templates", name, "openings", index), message, fix)


def _find_unencrypted_public_ports(context: ReviewContext) -> Iterator[Problem]:
    for name, template in context.cloud.templates.items():
        public = {opening.port: index for index, opening in enumerate(template.openings) if opening.source == EVERYONE}
        plain = PLAIN_PORTS & public.keys()
        if template.floating and plain and not ENCRYPTED_PORTS & public.keys():
            port = min(plain)
            message = Text(
                f"the unencrypted port {port} is public, but no HTTPS port is", f"公众只能访问未加密的端口 {port}"
            )
            fix = Text("add {port: 443, source: any}", "请添加 {port: 443, source: any}")
            yield Problem(("templates", name, "openings", public[port]), message, fix)


def _find_redundant_rules(context: ReviewContext) -> Iterator[Problem]:
    for path, openings, _ in _list_ingress_rules(context):
        wide = {(one.port, one.protocol) for one in openings if one.source == EVERYONE}
        for index, opening in enumerate(openings):
            covered = opening.source != EVERYONE and (opening.port, opening.protocol) in wide
            if covered or opening in openings[:index]:
                message = Text(
                    f"another rule already opens port {opening.port} to this source",
                    f"端口 {opening.port} 已由另一条规则开放",
                )
                fix = Text("keep only the intended rule", "请只保留真正需要的一条")
                yield Problem((*path, index), message, fix)


def _find_unreachable_dependencies(context: ReviewContext) -> Iterator[Problem]:
    services, reported = context.cloud.services, set[str]()
    for name, need, other in context.needs:
        client_zone, server_zone = context.zone(services[name]), context.zone(services[other])
        is_allowed = any(opening.source in {client_zone, EVERYONE} for opening in services[other].openings)
        if client_zone != server_zone and not is_allowed and name not in reported:
            reported.add(name)
            message = Text(
                f"{name} is in zone {client_zone}, "
                f"but {other} ({need.kind}) accepts connections only from {server_zone}",
                f"它位于 {client_zone}，而 {other}（{need.kind}）只接受来自 {server_zone} 的连接",
            )
            fix = Text(
                f"place both services in one zone, or open {other} to {client_zone}",
                f"请放在同一网络区，或让 {other} 对 {client_zone} 开放",
            )
            yield Problem(("services", name, "zone"), message, fix)


def _find_reserved_zone_names(context: ReviewContext) -> Iterator[Problem]:
    for name in (EVERYONE, DEPARTMENT):
        if name in context.cloud.zones:
            message = Text(
                f"{name} is a reserved word as the source of an ingress rule",
                f"{name} 作为入站规则的来源时是保留词",
            )
            yield Problem(("zones", name), message, Text("give the zone another name", "请为该网络区另取名称"))


INGRESS_REVIEWS = (
    warning_rule(
        "T551",
        "Database, middleware, console and remote login ports are not open to everyone.",
        "数据库、中间件、管理控制台与远程登录端口不应对所有人开放。",
        _find_public_sensitive_ports,
    ),
    warning_rule(
        "T552",
        "A department's database, middleware and login ports are open only to its own servers, so worms cannot spread.",
        "部门的数据库、中间件与远程登录只供其自身的服务器使用：蠕虫正是由此扩散到其他部门。",
        _find_zone_wide_sensitive_ports,
    ),
    warning_rule(
        "T560",
        "Public web traffic is encrypted in transit.",
        "公众提交的内容须加密传输。",
        _find_unencrypted_public_ports,
    ),
    warning_rule(
        "T553",
        "Traffic between tenant zones needs a documented reason.",
        "网络区之间不应互通，除非注明理由。",
        _find_cross_zone_rules,
    ),
    warning_rule(
        "T554",
        "`source: any` is for internet-facing servers; on others it only opens their zone to all other zones.",
        "`any` 用于互联网可访问的服务器；否则等于向其他网络区全部开放。",
        _find_any_without_floating_ip,
    ),
    note_rule(
        "T558",
        "A web port is reachable by its users; without `source`, only the department's own servers can connect.",
        "省略 `source` 表示仅限本部门的服务器。",
        _find_unreachable_web_ports,
    ),
    note_rule("T555", "No ingress rule is redundant.", "入站规则不应重复。", _find_redundant_rules),
    warning_rule(
        "T556",
        "A service's built-in ports are open only to its own zone, so its dependents must be in that zone.",
        "各类服务所需的端口只对其所在网络区开放。",
        _find_unreachable_dependencies,
    ),
    warning_rule(
        "T557",
        "`any` and `department` are reserved words and must not be zone names.",
        "`any` 与 `department` 是保留词，不是网络区。",
        _find_reserved_zone_names,
    ),
)
