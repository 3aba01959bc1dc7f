"""Review rules for exposure: only web servers face the internet, and data stays in the zones meant for it."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.application_traffic import list_client_networks
from topology.derived.applications import list_applications
from topology.derived.network_flows import list_network_flows
from topology.derived.service_kind import get_kind_spec
from topology.diagnostics.rules import Problem
from topology.model import Cloud, Opening
from topology.review.context import ReviewContext, warning_rule
from topology.review.ingress import DEPARTMENT, EVERYONE
from topology.review.ports import (
    ADMIN_PORTS,
    find_database_product,
    find_department_only_product,
    find_non_public_port,
    find_non_public_product,
)

PUBLIC_PORTS = frozenset({("udp", 443), *(("tcp", port) for port in (25, 80, 443, 465, 587, 993, 995, 8443, 8883))})
"""The ports that may be open to the internet without a warning: web, mail, and MQTT over TLS."""
PUBLIC_PORTS_BY_KIND = {"app": (80, 443), "dns": (53,)}
MAX_ADMITTED_ADDRESSES = 256
"""A flow may open a database or management port to this many addresses without a warning."""
CLEARTEXT_PORTS = frozenset({21, 23, 512, 513})
_SENSITIVE_KINDS = frozenset({"etcd", "monitoring"})
"""Kinds that keep no application data, and that still do not belong in a zone that faces the internet."""
MAX_FLOW_PORTS = 128
"""A flow into another department may open this many ports without a warning."""


def _list_zones(cloud: Cloud, *exposures: str) -> list[str]:
    return [name for name, zone in cloud.zones.items() if zone.kind == "tenant" and zone.exposure in exposures]


def _is_from_outside(cloud: Cloud, opening: Opening) -> bool:
    zone = cloud.zones.get(opening.source)
    return opening.source == EVERYONE or (zone is not None and zone.kind == "edge")


def _find_unusual_public_ports(context: ReviewContext) -> Iterator[Problem]:
    encrypted = {(one.spec.template, one.spec.port) for one in list_applications(context.cloud) if one.spec.tls}
    for name, template in context.cloud.templates.items():
        for index, opening in enumerate(template.openings if template.floating else ()):
            is_usual = (opening.protocol, opening.port) in PUBLIC_PORTS or (name, opening.port) in encrypted
            if opening.source == EVERYONE and not is_usual and not find_non_public_product(opening):
                port = f"{opening.port}/{opening.protocol}"
                message = Text(
                    f"port {port} is open to the internet, but is not a standard web or mail port",
                    f"端口 {port} 对互联网开放，但它不是标准的 Web 或邮件端口",
                )
                fix = Text(
                    f"serve the public on port 443, and write source: department or source: {template.zone} here",
                    f"请通过 443 端口对公众服务，此处改为 source: department 或 source: {template.zone}",
                )
                yield Problem(("templates", name, "openings", index, "source"), message, fix)


def _find_wide_flows(context: ReviewContext) -> Iterator[Problem]:
    for flow in list_network_flows(context.cloud):
        count = sum(network.num_addresses for network in flow.source.networks)
        if count > MAX_ADMITTED_ADDRESSES and (
            found := find_non_public_port(flow.spec.protocol, flow.spec.port_ranges)
        ):
            port, product = found
            message = Text(
                f"port {port} ({product}) of {flow.spec.target} is open to {count:,} addresses",
                f"{flow.spec.target} 的端口 {port}（{product}）对 {count:,} 个地址开放",
            )
            fix = Text(
                "admit only the clients' addresses, or open fewer ports", "请只放行客户端的地址，或减少开放的端口"
            )
            yield Problem((*flow.path, "source"), message, fix)
    for application in list_applications(context.cloud):
        count = sum(network.num_addresses for network in list_client_networks(context.cloud, application))
        if count > MAX_ADMITTED_ADDRESSES:
            message = Text(
                f"the services with the data of {application.current_name} are open to {count:,} outside addresses",
                f"保存 {application.current_name} 数据的服务对 {count:,} 个云外地址开放",
            )
            fix = Text("name an external system that has only the clients' addresses", "请填写仅含客户端地址的外部系统")
            yield Problem((*application.path, "clients"), message, fix)


def _find_flows_with_many_ports(context: ReviewContext) -> Iterator[Problem]:
    for flow in list_network_flows(context.cloud):
        sources, targets = ({one.department for one in end.applications} for end in (flow.source, flow.target))
        count = sum(last - first + 1 for first, last in flow.spec.port_ranges)
        if targets - sources and count > MAX_FLOW_PORTS:
            message = Text(
                f"{count:,} ports of {flow.spec.target} are open to {flow.spec.source}, outside its department",
                f"{flow.spec.target} 的 {count:,} 个端口对本部门之外的 {flow.spec.source} 开放",
            )
            fix = Text("list only the ports that the client uses", "请只列出客户端使用的端口")
            yield Problem((*flow.path, "ports"), message, fix)


def _find_public_service_ports(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.declared_services.items():
        for index, opening in enumerate(service.openings):
            is_reported = opening.source == EVERYONE and find_non_public_product(opening)
            is_meant = opening.port in PUBLIC_PORTS_BY_KIND.get(service.kind, ())
            if _is_from_outside(context.cloud, opening) and not is_meant and not is_reported:
                message = Text(
                    f"port {opening.port} of a {service.kind} service accepts connections from outside the cloud",
                    f"{service.kind} 服务的端口 {opening.port} 接受来自云外的连接",
                )
                fix = Text(
                    f"remove the rule, or write source: {context.zone(service)}",
                    f"请删除该规则，或写 source: {context.zone(service)}",
                )
                yield Problem(("services", name, "openings", index, "source"), message, fix)


def _find_zone_wide_service_logins(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.declared_services.items():
        for index, opening in enumerate(service.openings):
            zone = context.cloud.zones.get(opening.source)
            is_admin = opening.port in ADMIN_PORTS and opening.protocol == "tcp"
            # Prometheus and Alertmanager accept any certificate of the cloud, so any host there could silence alerts.
            is_console = service.kind == "monitoring" and opening.port in {9090, 9093}
            if zone and zone.kind == "tenant" and (is_admin or is_console):
                message = Text(
                    f"every department in {opening.source} can reach {find_non_public_product(opening)} on {name}",
                    f"{opening.source} 内所有部门都能访问 {name} 的 {find_non_public_product(opening)}",
                )
                fix = Text(
                    "remove the rule; operators already have access from the `management` network",
                    "请删除该规则；运维人员已可从 `management` 网络访问",
                )
                yield Problem(("services", name, "openings", index, "source"), message, fix)


def _find_data_in_internet_zones(context: ReviewContext) -> Iterator[Problem]:
    cloud, zones = context.cloud, _list_zones(context.cloud, "internet")
    placed = [
        ("services", name, context.zone(one))
        for name, one in cloud.declared_services.items()
        if get_kind_spec(one.kind).keeps_data or one.kind in _SENSITIVE_KINDS
    ]
    placed += [
        ("templates", name, one.zone) for name, one in cloud.templates.items() if find_database_product(one.openings)
    ]
    for section, name, zone in placed:
        if zone in zones:
            message = Text(
                f"{name} holds data, but is in the internet-facing zone {zone}",
                f"{name} 保存数据，却位于面向互联网的网络区 {zone}",
            )
            fix = Text("place its servers in an internal zone", "请放在内部网络区")
            yield Problem((section, name, "zone"), message, fix)


def _find_databases_with_floating_ips(context: ReviewContext) -> Iterator[Problem]:
    for name, template in context.cloud.templates.items():
        if template.floating and (product := find_database_product(template.openings)):
            message = Text(
                f"these servers run {product} and have a public address", f"这些服务器运行 {product}，且有公网地址"
            )
            fix = Text(
                "move the database to a template without `floating`, or use needs: {db: {database: SERVICE}}",
                "请将数据库移到没有 `floating` 的模板，或使用 needs: {db: {database: 服务名}}",
            )
            yield Problem(("templates", name, "floating"), message, fix)


def _find_needless_floating_ips(context: ReviewContext) -> Iterator[Problem]:
    for name, template in context.cloud.templates.items():
        if template.floating and all(one.source == DEPARTMENT for one in template.openings):
            message = Text(
                "these servers get a public address, but no ingress rule admits a client outside their department",
                "这些服务器有公网地址，但没有任何入站规则允许本部门之外的客户端",
            )
            fix = Text(
                "remove `floating`; or add {port: 443, source: any} if they serve the public",
                "请删除 `floating`；若对公众服务，请添加 {port: 443, source: any}",
            )
            yield Problem(("templates", name, "floating"), message, fix)


def _find_floating_ips_in_inner_zones(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    # A cloud that has a zone for the internet keeps its public servers out of all others.
    allowed = _list_zones(cloud, "internet") or _list_zones(cloud, "internal")
    for name, template in cloud.templates.items():
        if template.floating and template.zone not in allowed:
            message = Text(
                f"public addresses connect the internal zone {template.zone} to the internet",
                f"公网地址使内部网络区 {template.zone} 与互联网相通",
            )
            fix = Text(
                "remove `floating`, or use a zone with `exposure: internet`",
                "请删除 `floating`，或改用 `exposure: internet` 的网络区",
            )
            yield Problem(("templates", name, "floating"), message, fix)


def _find_needs_across_isolation(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each data service that applications use across the boundary of an isolated network zone."""
    cloud, isolated = context.cloud, _list_zones(context.cloud, "isolated")
    crossings: dict[tuple[str, str], None] = {}
    for application in list_applications(cloud) if isolated else ():
        template = cloud.get_template(application.spec)
        for service in filter(None, (need.service for need in application.spec.needs.values())):
            is_inside = context.zone(cloud.services[service]) in isolated
            for source in (template.zone,) if application.spec.template else application.spec.clients:
                is_outside = template.floating or source not in cloud.zones
                leaves = source in isolated and not is_inside
                if leaves or (is_outside and is_inside and source not in isolated):
                    crossings[service, source] = None
    for service, zone in crossings:
        own = context.zone(cloud.services[service])
        message = Text(
            f"applications in {zone} keep their data in {service}, which connects that zone to the zone {own}",
            f"{zone} 中的应用将数据保存在 {service}，使该网络区与 {own} 相通",
        )
        fix = Text(f"give those applications a service in {zone}", f"请为这些应用在 {zone} 中另设服务")
        if zone not in cloud.zones:
            fix = Text(f"give those applications a service outside {own}", f"请为这些应用在 {own} 之外另设服务")
        yield Problem(("services", service, "zone"), message, fix)


def _find_cleartext_logins(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each ingress rule that opens Telnet, FTP or rsh within a department.

    Other review rules report these ports for wider sources.
    """
    cloud = context.cloud
    for section, owners in (("templates", cloud.templates), ("services", cloud.declared_services)):
        for name, owner in owners.items():
            for index, opening in enumerate(owner.openings):
                if opening.source == DEPARTMENT and opening.protocol == "tcp" and opening.port in CLEARTEXT_PORTS:
                    product = find_department_only_product(opening)
                    message = Text(f"{product} sends passwords unencrypted", f"{product} 以明文传输口令")
                    fix = Text("remove the rule, and use SSH or SFTP", "请删除该规则，改用 SSH 或 SFTP")
                    yield Problem((section, name, "openings", index, "port"), message, fix)


EXPOSURE_REVIEWS = (
    warning_rule(
        "T801",
        "Only standard web and mail ports are public; other ports usually lead to a console or an unencrypted backend.",
        "只有标准的 Web 与邮件端口对公众开放；其他端口通常通向管理控制台或未加密的后端。",
        _find_unusual_public_ports,
    ),
    warning_rule(
        "T802",
        "Of all services, only DNS and an app's web ports accept connections from outside the cloud.",
        "各类服务中，只有 DNS 与应用的 Web 端口接受来自云外的连接。",
        _find_public_service_ports,
    ),
    warning_rule(
        "T803",
        "The login and management ports of a service are not open to a whole zone, since all departments depend on it.",
        "公共服务为所有部门所依赖，其登录与管理端口不应对整个网络区开放。",
        _find_zone_wide_service_logins,
    ),
    warning_rule(
        "T804",
        "No data is kept in a zone with `exposure: internet`.",
        "`exposure: internet` 的网络区不存放数据。",
        _find_data_in_internet_zones,
    ),
    warning_rule(
        "T805",
        "A server with a floating IP runs no database: "
        "one vulnerability in its web application would expose all the data.",
        "带浮动地址的服务器不运行数据库：其 Web 应用的一个漏洞即可暴露全部数据。",
        _find_databases_with_floating_ips,
    ),
    warning_rule(
        "T806",
        "Only servers with clients outside their department have a floating IP.",
        "只有对本部门之外提供服务的服务器才有浮动地址。",
        _find_needless_floating_ips,
    ),
    warning_rule(
        "T807",
        "Floating IPs are in the internet-facing zone if there is one, and never in a zone that is `isolated`.",
        "若有面向互联网的网络区，浮动地址只用于该区；`isolated` 网络区不使用浮动地址。",
        _find_floating_ips_in_inner_zones,
    ),
    warning_rule(
        "T808",
        "Data does not leave a zone with `exposure: isolated`, and public servers do not use the services in it.",
        "`isolated` 网络区的数据不得存放到区外，公网服务器也不得使用其中的服务。",
        _find_needs_across_isolation,
    ),
    warning_rule(
        "T809",
        "Telnet, FTP and rsh are not used even within a department, because their passwords can be intercepted.",
        "Telnet、FTP 与 rsh 的口令可被窃听，即使在部门内部也不应使用。",
        _find_cleartext_logins,
    ),
    warning_rule(
        "T890",
        "Network flows and `clients` open database and management ports to at most 256 outside addresses.",
        "网络访问关系与 `clients` 至多向 256 个云外地址开放数据库与管理端口。",
        _find_wide_flows,
    ),
    warning_rule(
        "T891",
        f"A network flow from outside the target's department opens at most {MAX_FLOW_PORTS} ports.",
        f"来自目标部门之外的网络访问关系至多开放 {MAX_FLOW_PORTS} 个端口。",
        _find_flows_with_many_ports,
    ),
)
