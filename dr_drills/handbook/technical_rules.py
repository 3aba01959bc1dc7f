"""The handbook's chapter on technical rules: the sites, tiers, server templates and services of the topology."""

from __future__ import annotations

from collections.abc import Iterator

from dr_drills.papers.paper import GridTable, PaperBlock, PaperCell, Subheading
from dr_drills.papers.wording import NOT_DECLARED, format_limit, join_names, label_value, name_site
from govcloud.text import Text
from topology.derived.rehearsal_intervals import get_rehearsal_interval_s
from topology.model import Cloud, Service, Template

_ROLES = {"active": Text("Active site", "生产中心"), "dr": Text("DR site", "灾备中心")}
_FREQUENCIES = {"weekly": Text("Weekly", "每周"), "daily": Text("Daily", "每日")}
_SIZE = (Text("vCPUs / RAM GiB / disk GiB / volume GiB", "vCPU / 内存 GiB / 系统盘 GiB / 数据卷 GiB"), 24)


def list_technical_blocks(cloud: Cloud) -> Iterator[PaperBlock]:
    yield Subheading(Text("Sites", "数据中心"))
    yield _build_site_table(cloud)
    yield Subheading(Text("Tiers", "服务等级"))
    yield _build_tier_table(cloud)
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


def _build_tier_table(cloud: Cloud) -> GridTable:
    titles = (
        Text("Tier", "等级"),
        Text("Claimed GB/T 20988 level", "声明的 GB/T 20988 级别"),
        Text("Full database backup", "数据库全量备份"),
        Text("Backup retention in days", "备份保留天数"),
        Text("Drill interval", "演练周期"),
    )
    rows: list[list[PaperCell]] = [
        [
            name,
            str(one.gbt20988),
            _FREQUENCIES[one.full_backup],
            str(one.backup_days) if one.backup_days else NOT_DECLARED,
            format_limit(get_rehearsal_interval_s(one)),
        ]
        for name, one in cloud.tiers.items()
    ]
    return GridTable([(title, 20) for title in titles], rows or [[NOT_DECLARED]])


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
