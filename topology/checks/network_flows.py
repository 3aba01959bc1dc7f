"""Checks of external systems and network flows."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.network_flows import find_flow_ends, list_network_flows
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule, format_value
from topology.language.suggestions import suggest_value
from topology.model import Cloud

LAST_PORT = 65535


def _find_unknown_ends(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each network flow whose source or target is unknown, ambiguous or an invalid CIDR."""
    for name, flow in cloud.network_flows.items():
        for key, text in (("source", flow.source), ("target", flow.target)):
            path, ends, shown = ("network_flows", name, key), find_flow_ends(cloud, text), format_value(text)
            if len(ends) > 1:
                kinds = ", ".join(end.kind for end in ends)
                message = Text(f"the name {shown} is ambiguous: {kinds}", f"名称 {shown} 有歧义：{kinds}")
                yield Problem(path, message, Text("rename one of them", "请为其中之一另取名称"))
            elif not ends and "/" in text:
                fix = Text(
                    "write its first address and prefix length, such as 192.0.2.0/24",
                    "请写首地址和前缀长度，如 192.0.2.0/24",
                )
                yield Problem(path, Text(f"{shown} is not a network", f"{shown} 不是有效的网段"), fix)
            elif not ends:
                message = Text(
                    f"there is no application, department or external system {shown}",
                    f"没有名为 {shown} 的应用、部门或外部系统",
                )
                yield Problem(path, message, suggest_value(text, _list_end_names(cloud)))


def _list_end_names(cloud: Cloud) -> Iterator[str]:
    yield from cloud.external_systems
    yield from map(cloud.current_names.translate_department, cloud.departments)
    yield from (application.current_name for application in list_applications(cloud))


def _find_impossible_flows(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each network flow to a CIDR or a department without applications, or outside the cloud."""
    for flow in list_network_flows(cloud):
        source, target = flow.source, flow.target
        if target.kind == "cidr":
            message = Text("the target of a flow cannot be a CIDR", "网络访问关系的目标不能是网段")
            fix = Text("declare it under external_systems", "请在 external_systems 下声明该系统")
            yield Problem((*flow.path, "target"), message, fix)
        elif source.networks and target.networks:
            message = Text("neither end of the flow is in this cloud", "该访问关系的两端都不在本云中")
            yield Problem(flow.path, message, Text("remove the flow", "请删除该访问关系"))
        elif name := next((end.name for end in (source, target) if end.runs_elsewhere), None):
            message = Text(f"{name} has no servers that govcloud builds", f"{name} 没有由 govcloud 创建的服务器")
            fix = Text("name the external system on which it runs", "请改为填写其所在的外部系统")
            yield Problem(flow.path, message, fix)
        elif not target.networks and not target.applications:
            message = Text(
                f"{flow.spec.target} has no applications with servers", f"{flow.spec.target} 没有带服务器的应用"
            )
            fix = Text("to open a port of a service, use its `openings`", "如需开放服务的端口，请使用其 `openings`")
            yield Problem((*flow.path, "target"), message, fix)


def _find_floating_sources(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each network flow whose clients all use floating IPs, which are not known in advance."""
    for flow in list_network_flows(cloud):
        templates = [cloud.templates.get(one.spec.template or "") for one in flow.source.applications]
        if flow.target.applications and templates and all(one and one.floating for one in templates):
            message = Text(
                f"{flow.spec.source} connects from floating IPs, which are not known before they are allocated",
                f"{flow.spec.source} 通过浮动地址发起连接，而浮动地址在分配之前无法确定",
            )
            fix = Text(
                "use a template without `floating`, or write an allocated floating IP as the source: ADDRESS/32",
                "请改用不带 `floating` 的模板，或以已分配的浮动地址作为来源：地址/32",
            )
            yield Problem((*flow.path, "source"), message, fix)


def _find_invalid_ports(cloud: Cloud) -> Iterator[Problem]:
    for name, flow in cloud.network_flows.items():
        for index, (first, last) in enumerate(flow.port_ranges):
            if not first <= last <= LAST_PORT:
                text = flow.ports[index]
                message = Text(f"{text} is not a port or a range of ports", f"{text} 不是有效的端口或端口范围")
                fix = Text(
                    f"use ports from 1 to {LAST_PORT}, the lower one first",
                    f"请使用 1 至 {LAST_PORT} 的端口，较小者在前",
                )
                yield Problem(("network_flows", name, "ports", index), message, fix)


def _find_systems_inside_zones(cloud: Cloud) -> Iterator[Problem]:
    zones = {name: zone.cidr for name, zone in cloud.zones.items() if zone.kind == "tenant" and zone.cidr}
    for name, system in cloud.external_systems.items():
        for index, network in enumerate(system.networks):
            if zone := next((zone for zone, cidr in zones.items() if network.overlaps(cidr)), None):
                message = Text(
                    f"{network} overlaps zone {zone}, so a flow from {name} would also admit the cloud's tenants",
                    f"{network} 与网络区 {zone} 重叠，来自 {name} 的访问关系会同时放行本云的租户",
                )
                fix = Text("list only the system's own networks", "请只列出该系统自己的网段")
                yield Problem(("external_systems", name, "networks", index), message, fix)


NETWORK_FLOW_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T431",
            Text(
                "Each end of a network flow is exactly one application, department, external system or CIDR.",
                "网络访问关系的每一端须唯一对应一个应用、部门、外部系统或网段。",
            ),
        ),
        _find_unknown_ends,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T432",
            Text(
                "A network flow leads to applications, or from the cloud to an external system.",
                "网络访问关系须指向应用，或由本云指向外部系统。",
            ),
        ),
        _find_impossible_flows,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T433",
            Text(
                "The source addresses of a network flow are known in advance.", "网络访问关系的来源地址须能预先确定。"
            ),
        ),
        _find_floating_sources,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule("T434", Text("The port ranges of a network flow are valid.", "网络访问关系的端口范围须有效。")),
        _find_invalid_ports,
    ),
    TopologyCheck(
        ValidationRule(
            "T435", Text("An external system is outside the tenant zones.", "外部系统的网段须位于租户网络区之外。")
        ),
        _find_systems_inside_zones,
    ),
)
