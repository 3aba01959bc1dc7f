"""Says why a test failover cannot copy its data from a production service."""

from govcloud.errors import GateRefused
from govcloud.text import Text
from operations.isolated_failover.plan import PlannedTestServer


def build_serving_error(copy: PlannedTestServer) -> GateRefused:
    return GateRefused(
        Text(
            "the DR site is serving production, so it has no replica to copy", "灾备中心正在承载生产，没有可复制的备库"
        ),
        code="test-failover-site-active",
        where=copy.source_host,
        fix=Text("fail back to an active site first", "请先回切到生产中心"),
    )


def build_undeployed_error(copy: PlannedTestServer, database: str) -> GateRefused:
    return GateRefused(
        Text(f"the DR replica has no database {database}", f"灾备中心的备库中没有数据库 {database}"),
        code="application-not-deployed",
        where=copy.source_host,
        fix=Text("run `govcloud deploy PATH` first", "请先执行 `govcloud deploy PATH`"),
    )


def build_no_backup_error(service: str, host: str) -> GateRefused:
    return GateRefused(
        Text(f"the repository has no backup of {service}", f"该备份库没有 {service} 的备份"),
        code="test-failover-source-missing",
        where=host,
        fix=Text("wait for the first backup, or use --source replica", "请等待首次备份，或使用 --source replica"),
    )
