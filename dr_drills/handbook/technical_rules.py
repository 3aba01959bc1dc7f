"""The handbook's chapter on technical rules: the sites, tiers, backups, server templates and services."""

from collections.abc import Iterator

from dr_drills.papers.paper import CellPart, GridTable, PaperBlock, PaperCell, StyledText, Subheading
from dr_drills.papers.wording import NOT_DECLARED, join_names, label_value, name_site
from govcloud.durations import format_limit
from govcloud.text import Text
from topology.derived.backup_policy import BackupPolicy, map_backup_policies
from topology.derived.rehearsal_intervals import get_rehearsal_interval_s
from topology.formats.assessment_report import AssessmentReport
from topology.model import Cloud, Service, Template
from topology.standards.levels import LossScope, TierLevel

_ROLES = {"active": Text("Active site", "生产中心"), "dr": Text("DR site", "灾备中心")}
_LEVELS_NOTE = Text(
    "Note: the highest possible level is predicted from the topology. Staff, procedures and drills are not included.",
    "注：最高可达级别根据拓扑文件推算，不含人员、制度和演练方面的要求。",
)
_SIZE = (Text("vCPUs / RAM GiB / disk GiB / volume GiB", "vCPU / 内存 GiB / 系统盘 GiB / 数据卷 GiB"), 24)


def list_technical_blocks(report: AssessmentReport) -> Iterator[PaperBlock]:
    cloud = report.assessment.cloud
    yield Subheading(Text("Sites", "数据中心"))
    yield _build_site_table(cloud)
    yield Subheading(Text("Tiers", "服务等级"))
    yield _build_tier_table(report)
    yield StyledText(_LEVELS_NOTE, "note")
    yield Subheading(Text("Database backups", "数据库备份"))
    yield _build_backup_table(cloud)
    yield Subheading(Text("Server templates", "服务器模板"))
    yield _build_template_table(cloud)
    yield Subheading(Text("Databases and shared services", "数据库和公共服务"))
    yield _build_service_table(cloud)


def _build_site_table(cloud: Cloud) -> GridTable:
    columns = [
        (Text("Site", "数据中心"), 34),
        (Text("Role", "角色"), 16),
        (Text("City", "城市"), 20),
        (Text("vCPUs / RAM GiB / storage TiB", "vCPU / 内存 GiB / 存储 TiB"), 30),
    ]
    rows: list[list[PaperCell]] = [
        [
            name_site(cloud, name),
            _ROLES[one.role],
            one.city,
            f"{one.capacity.vcpus} / {one.capacity.ram_gb} / {one.capacity.disk_tb:g}",
        ]
        for name, one in cloud.sites.items()
    ]
    return GridTable(columns, rows)


def _build_tier_table(report: AssessmentReport) -> GridTable:
    """Return each tier's claimed level beside the highest that its design could meet."""
    titles = (
        Text("Tier", "等级"),
        Text("Claimed GB/T 20988 level", "声明的 GB/T 20988 级别"),
        Text("Highest possible if one active site is lost", "单个生产中心失效时最高可达"),
        Text("Highest possible if all active sites are lost", "全部生产中心失效时最高可达"),
        Text("A drill is overdue after", "演练逾期时限"),
    )
    levels = {(one.tier, one.lost): one for one in report.levels}
    rows: list[list[PaperCell]] = [
        [
            name,
            str(one.gbt20988),
            *(_describe_level(levels.get((name, lost))) for lost in LossScope),
            format_limit(get_rehearsal_interval_s(one)),
        ]
        for name, one in report.assessment.cloud.tiers.items()
    ]
    return GridTable([(title, 20) for title in titles], rows or [[NOT_DECLARED]])


def _describe_level(level: TierLevel | None) -> PaperCell:
    if level is None:
        return Text("Not in use", "未使用")
    parts: list[CellPart] = [str(level.at_most)]
    if level.at_most < level.claimed:
        lacks = join_names(one.requirement.text for one in level.missing)
        parts.append(StyledText(label_value(Text("Claim not met. Required", "未达到声明的级别，尚需"), lacks), "fail"))
    if level.unconfirmed_by:
        parts.append(StyledText(Text("Not all applications are protected", "并非所有应用均受保护"), "unknown"))
    return parts


def _build_backup_table(cloud: Cloud) -> GridTable:
    """Return the backups that each database gets. Databases with the same policy share a row."""
    groups: dict[BackupPolicy | None, list[Text]] = {}
    for name, policy in map_backup_policies(cloud).items():
        groups.setdefault(policy, []).append(cloud.services[name].title.to_text(name))
    columns = [
        (Text("Database", "数据库"), 34),
        (Text("Full backup", "全量备份"), 18),
        (Text("Kept for at least (days)", "至少保留天数"), 18),
        (Text("Stored in", "存放位置"), 30),
    ]
    rows: list[list[PaperCell]] = [
        [join_names(titles), *_describe_backups(cloud, one)] for one, titles in groups.items()
    ]
    return GridTable(columns, rows or [[NOT_DECLARED]])


def _describe_backups(cloud: Cloud, policy: BackupPolicy | None) -> list[PaperCell]:
    if policy is None:
        return [StyledText(Text("No backups", "没有备份"), "fail"), "–", "–"]
    store: list[CellPart] = [cloud.services[policy.store].title.to_text(policy.store)]
    if not policy.is_off_site:
        store.append(StyledText(Text("Not far enough from the database", "与数据库的距离不足"), "fail"))
    return [Text("Daily", "每日") if policy.is_daily else Text("Weekly", "每周"), str(policy.days), store]


def _build_template_table(cloud: Cloud) -> GridTable:
    counts = Text("Servers per active site / DR site", "每个生产中心 / 灾备中心的台数")
    columns = [(Text("Template", "模板"), 38), (Text("Image", "镜像"), 14), (counts, 24), _SIZE]
    rows: list[list[PaperCell]] = [
        [one.title.to_text(name), one.image, f"{one.count} / {one.dr_count}", _format_size(one)]
        for name, one in cloud.templates.items()
    ]
    return GridTable(columns, rows or [[NOT_DECLARED]])


def _build_service_table(cloud: Cloud) -> GridTable:
    """Return the table of services. Those with the same kind, placement and size share a row."""
    groups: dict[tuple[str, Text, str], list[Text]] = {}
    for name, one in cloud.declared_services.items():
        counts = (label_value(name_site(cloud, site), Text(str(n), str(n))) for site, n in one.placement.items() if n)
        groups.setdefault((one.kind, join_names(counts), _format_size(one)), []).append(one.title.to_text(name))
    columns = [(Text("Service", "服务"), 38), (Text("Kind", "类型"), 14), (Text("Servers", "台数"), 24), _SIZE]
    rows: list[list[PaperCell]] = [[join_names(titles), *cells] for cells, titles in groups.items()]
    return GridTable(columns, rows or [[NOT_DECLARED]])


def _format_size(servers: Template | Service) -> str:
    return f"{servers.flavor.vcpus} / {servers.flavor.ram_gb} / {servers.flavor.disk_gb} / {servers.volume_gb}"
