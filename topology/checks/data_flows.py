"""Checks of data flows and waves: their databases exist, and each table has one writer."""

from collections.abc import Collection, Iterator

from govcloud.text import Text
from topology.derived.data_flows import map_database_services
from topology.derived.service_kind import select_capable_services
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.language.suggestions import suggest_value
from topology.model import Cloud


def _check_reference(cloud: Cloud, path: Path, reference: str, databases: Collection[str]) -> Iterator[Problem]:
    system, _, name = reference.rpartition("/")
    if not system and name not in databases:
        message = Text(f"no application has a database named {name}", f"没有应用拥有名为 {name} 的数据库")
        yield Problem(path, message, suggest_value(name, list(databases)))
    elif system and not (system in cloud.external_systems and cloud.external_systems[system].postgresql):
        message = Text(f"{system} is not an external PostgreSQL server", f"{system} 不是外部 PostgreSQL 服务器")
        key = f"external_systems.{system}.postgresql"
        yield Problem(path, message, Text(f"declare {key}", f"请声明 {key}"))


def _find_invalid_ends(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each data flow whose source or target is undeclared, or that joins two external databases."""
    databases = map_database_services(cloud) if cloud.data_flows else {}
    for name, flow in cloud.data_flows.items():
        yield from _check_reference(cloud, ("data_flows", name, "source"), flow.source, databases)
        yield from _check_reference(cloud, ("data_flows", name, "target"), flow.target, databases)
        if "/" in flow.source and "/" in flow.target:
            message = Text("both databases are outside the cloud", "两个数据库都在云外")
            fix = Text("pass the tables through a database in the cloud", "请经由云内的数据库中转")
            yield Problem(("data_flows", name), message, fix)


def _find_second_writers(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each table that two data flows write to, or that is replicated in a cycle."""
    sources: dict[tuple[str, str], str] = {}
    for name, flow in cloud.data_flows.items():
        for table in flow.qualified_tables:
            origin = flow.source
            while (origin, table) in sources:
                origin = sources[origin, table]
            if (flow.target, table) in sources:
                message = Text(
                    f"another flow already writes {table} in {flow.target}",
                    f"已有其他数据流写入 {flow.target} 的 {table}",
                )
            elif origin == flow.target:
                message = Text(f"{table} would flow back to its origin {origin}", f"{table} 将流回其来源 {origin}")
            else:
                sources[flow.target, table] = flow.source
                continue
            fix = Text("use a separate table for each source", "请为每个来源使用单独的表")
            yield Problem(("data_flows", name, "tables"), message, fix)


def _find_hosts_outside_networks(cloud: Cloud) -> Iterator[Problem]:
    for name, system in cloud.external_systems.items():
        for host in system.postgresql.hosts if system.postgresql else ():
            if not any(host in network for network in system.networks):
                message = Text(f"{host} is outside the networks of {name}", f"{host} 不在 {name} 的网段内")
                fix = Text(
                    "correct the address, or add its range to `networks`", "请更正地址，或将其网段加入 `networks`"
                )
                yield Problem(("external_systems", name, "postgresql", "hosts"), message, fix)


def _is_internal_move(cloud: Cloud, source: str, database: str, to: str, current: str | None) -> bool:
    """Return whether a wave moves a database, keeping its name, between two of the cloud's PostgreSQL services.

    One of the two must be `current`, the service that the application uses.
    """
    service, _, name = source.partition("/")
    services = {service, to} & select_capable_services(cloud, lambda kind: kind.runs_data_flows).keys()
    return name == database and len(services) == 2 and current in services


def _find_invalid_waves(cloud: Cloud) -> Iterator[Problem]:
    databases = map_database_services(cloud) if cloud.waves else {}
    written = {flow.target for flow in cloud.data_flows.values()}
    for name, wave in cloud.waves.items():
        for target, source in wave.databases.items():
            path = ("waves", name, "databases", target)
            if "/" not in source:
                message = Text(f"{source} does not say where the database is", f"{source} 未指明数据库所在位置")
                yield Problem(
                    path,
                    message,
                    Text("write SYSTEM/DATABASE or SERVICE/DATABASE", "请写作 系统/数据库 或 服务/数据库"),
                )
                continue
            if wave.to and not _is_internal_move(cloud, source, target, wave.to, databases.get(target)):
                message = Text(
                    f"{target} cannot move from {source} to {wave.to}", f"{target} 无法从 {source} 迁至 {wave.to}"
                )
                fix = Text(
                    "keep the database's name, and name two PostgreSQL services of which the application uses one",
                    "请保持数据库名称不变，并指定两个 PostgreSQL 服务，其中之一为应用当前所用",
                )
                yield Problem(path, message, fix)
            for end in (target,) if wave.to else (source, target):
                yield from _check_reference(cloud, path, end, databases)
                if end in written:
                    message = Text(f"another migration or a flow writes to {end}", f"已有其他迁移或数据流写入 {end}")
                    yield Problem(path, message, Text("remove one of the two", "请去掉其中之一"))
                written.add(end)


DATA_FLOW_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T440",
            Text(
                "A data flow connects declared databases, at least one of them in the cloud.",
                "数据流须连接已声明的数据库，且至少一端在云内。",
            ),
        ),
        _find_invalid_ends,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T441",
            Text(
                "At most one data flow writes a table, and no table flows in a cycle.",
                "一张表至多由一个数据流写入，且数据流不得成环。",
            ),
        ),
        _find_second_writers,
    ),
    TopologyCheck(
        ValidationRule(
            "T442",
            Text(
                "An external PostgreSQL server is in the networks of its system.",
                "外部 PostgreSQL 服务器须位于所属系统的网段内。",
            ),
        ),
        _find_hosts_outside_networks,
    ),
    TopologyCheck(
        ValidationRule(
            "T443",
            Text(
                "A wave moves a declared database to an application's database, and no other flow writes to either.",
                "迁移批次须将已声明的数据库迁入应用的数据库，且两者均不得由其他数据流写入。",
            ),
        ),
        _find_invalid_waves,
        needs_all=True,
    ),
)
