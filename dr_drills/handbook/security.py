"""The handbook's chapter on security measures: networks, open ports and the backup requirements of GB/T 22239."""

from collections.abc import Iterator

from dr_drills.papers.paper import GridTable, PaperBlock, PaperCell, StyledText, Subheading
from dr_drills.papers.verification import RESULT_LABELS
from dr_drills.papers.wording import NOT_DECLARED, RESULT, capitalize, join_names, label_value, name_site
from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.formats.assessment_report import AssessmentReport
from topology.model import Cloud, Service, Template
from topology.standards import gbt22239

_TENANCY = Text(
    "Each department has its own OpenStack project, subnets and security groups.",
    "每个部门拥有独立的 OpenStack 项目、子网和安全组。",
)
_OTHER_PORTS = Text(
    "Note: these are the ports listed under openings and network_flows. govcloud also opens the ports for "
    "administration, and those that the declared services, applications and their connections need.",
    "注：上表为拓扑文件 openings 与 network_flows 中列出的端口。"
    "govcloud 还会开放运维管理以及已声明的服务、应用及其连接所需的端口。",
)
_SCOPE = Text(
    "Note: these results are predicted from the topology and are not a classified protection evaluation. Not measured: "
    "physical security, staff vetting, vulnerabilities, intrusion detection and all other requirements.",
    "注：以上结果根据拓扑文件推算，不能代替等级保护测评。未测量：物理安全、人员审查、漏洞、入侵检测及其他各项要求。",
)
_RESULTS = {
    "yes": StyledText(Text("Met by the design", "设计满足"), "plain"),
    "no": StyledText(Text("Not met", "不满足"), "fail"),
    "unknown": RESULT_LABELS["unknown"],
}


def list_security_blocks(report: AssessmentReport) -> Iterator[PaperBlock]:
    yield _TENANCY
    yield _build_network_table(report.assessment.cloud)
    yield Subheading(Text("Declared ingress rules", "已声明的入站规则"))
    yield _build_ingress_table(report.assessment.cloud)
    yield StyledText(_OTHER_PORTS, "note")
    standard = f"{gbt22239.STANDARD}-{gbt22239.EDITION}"
    yield Subheading(Text(f"Backup and recovery requirements of {standard}", f"{standard} 的备份恢复要求"))
    rows: list[list[PaperCell]] = [
        [capitalize(one.requirement.text), str(one.requirement.level), _RESULTS[one.met]] for _, one in report.items
    ]
    columns = [(Text("Requirement", "要求"), 66), (Text("Level", "级别"), 12), (RESULT, 22)]
    yield GridTable(columns, rows, frozenset({1, 2}))
    yield StyledText(_SCOPE, "note")


def _build_network_table(cloud: Cloud) -> GridTable:
    access = Text("Operators' source addresses", "运维接入源地址")
    networks = [(zone.title.to_text(name), cloud.ranges_of(name)) for name, zone in cloud.zones.items()]
    networks += [(label_value(access, name_site(cloud, site)), cloud.management_at(site)) for site in cloud.sites]
    rows: list[list[PaperCell]] = [
        [title, join_names(map(str, ranges)) if ranges else NOT_DECLARED] for title, ranges in networks
    ]
    return GridTable([(Text("Network", "网络"), 66), (Text("Addresses", "地址范围"), 34)], rows)


def _build_ingress_table(cloud: Cloud) -> GridTable:
    sources = {name: zone.title.to_text(name) for name, zone in cloud.zones.items()}
    sources |= {"any": Text("Any address", "任意地址"), "department": Text("The same department", "本部门")}
    servers: list[tuple[str, Template | Service]] = [*cloud.templates.items(), *cloud.declared_services.items()]
    rows: list[list[PaperCell]] = [
        [one.title.to_text(name), f"{rule.port}/{rule.protocol}", sources.get(rule.source, rule.source)]
        for name, one in servers
        for rule in one.openings
    ]
    systems = {name: system.title.to_text(name) for name, system in cloud.external_systems.items()}
    rows += [
        [flow.target, f"{', '.join(flow.ports)}/{flow.protocol}", systems.get(flow.source, flow.source)]
        for flow in cloud.network_flows.values()
        if flow.target not in systems
    ]
    rows += [
        [f"{need.service} ({one.current_name})", Text("Client port", "客户端端口"), (sources | systems)[client]]
        for one in list_applications(cloud)
        for client in one.spec.clients
        for need in one.list_needs("database", "bucket")
    ]
    columns = [
        (Text("Template, service or application", "模板、服务或应用"), 48),
        (Text("Port", "端口"), 18),
        (Text("Source", "来源"), 34),
    ]
    return GridTable(columns, rows or [[NOT_DECLARED]])
