"""Parses the metrics of the data flow agent, and explains the problems that it reports."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from govcloud.text import Text, make_printable

_RETRY = Text("wait, then try again", "请稍后重试")
_RESYNC = Text(
    "save any rows that you need from the target, then run `govcloud flow resync`",
    "请先保存目标库中需要保留的行，再执行 `govcloud flow resync`",
)
PROBLEMS: dict[str, tuple[Text, Text]] = {
    "busy": (Text("the tables are being copied or compared", "正在复制或比对各表"), _RETRY),
    "tables-changed": (
        Text("the tables or the slot changed during the operation", "操作期间表或复制槽发生了变化"),
        _RETRY,
    ),
    "not-running": (
        Text("no reachable primary runs the flow", "没有可达的主库在运行该数据流"),
        Text(
            "run `govcloud deploy`, or see `systemctl status govcloud-flows` on the primary",
            "请执行 `govcloud deploy`，或在主库查看 `systemctl status govcloud-flows`",
        ),
    ),
    "unreachable": (
        Text("cannot connect to a database", "无法连接数据库"),
        Text("check the server, the link and the account", "请检查服务器、线路与账号"),
    ),
    "failed": (
        Text("a database operation failed", "数据库操作失败"),
        Text("fix the cause; the flow then continues by itself", "请排除原因，数据流随后会自动继续"),
    ),
    "password-missing": (
        Text("the external server's password is not stored", "尚未保存外部服务器的密码"),
        Text("run `govcloud flow password`, then deploy", "请执行 `govcloud flow password` 后部署"),
    ),
    "setting-required": (
        Text("a PostgreSQL setting is missing", "缺少必需的 PostgreSQL 设置"),
        Text("ask the server's administrator to set it", "请该服务器的管理员进行设置"),
    ),
    "source-table-missing": (
        Text("the source has no such ordinary table", "源库中没有该普通表"),
        Text("create the table, or list the partitions of a partitioned table", "请创建该表；分区表请列出其各分区"),
    ),
    "target-table-missing": (
        Text("a table is missing at the target", "目标库缺少表"),
        Text("create it with the same definition as at the source", "请按源库的定义创建该表"),
    ),
    "table-unlogged": (
        Text("an unlogged table cannot be replicated", "无日志表无法复制"),
        Text("run ALTER TABLE ... SET LOGGED", "请执行 ALTER TABLE ... SET LOGGED"),
    ),
    "key-missing": (
        Text("a table has no usable primary key", "表没有可用的主键"),
        Text("add one, or set REPLICA IDENTITY FULL at the source", "请添加主键，或在源库设置 REPLICA IDENTITY FULL"),
    ),
    "filter-outside-key": (
        Text("a column of `where` is not in the primary key", "`where` 中的列不属于主键"),
        Text("set REPLICA IDENTITY FULL at the source", "请在源库设置 REPLICA IDENTITY FULL"),
    ),
    "columns-differ": (
        Text("a column exists at only one end", "有列仅存在于一端"),
        Text("make the same change at the other end", "请在另一端做相同的修改"),
    ),
    "target-ahead": (
        Text("stopped, because the target has rows that the source lacks", "已停止：目标库有源库没有的行"),
        _RESYNC,
    ),
    "rows-differ": (Text("stopped, because rows differ between the two ends", "已停止：两端的行不一致"), _RESYNC),
}
"""What each problem code of the agent means, and what to do about it."""


@dataclass(frozen=True)
class FlowReading:
    """The state of a flow. The target has every commit that is older than `lag_s`, which is None if unknown."""

    lag_s: float | None
    problem: str = ""
    detail: str = ""
    differing_rows: int = 0


def parse_flow_metrics(samples: Sequence[tuple[str, dict[str, str], float]], clock: float) -> dict[str, FlowReading]:
    times, rows = (
        {labels["flow"]: value for name, labels, value in samples if name == f"govcloud_flow_{metric}"}
        for metric in ("current_timestamp_seconds", "differing_rows")
    )
    problems = {
        one["flow"]: (one["code"], one["detail"]) for name, one, _ in samples if name == "govcloud_flow_problem"
    }
    return {
        flow: FlowReading(round(clock - at, 1) if at else None, *problems.get(flow, ("", "")), int(rows.get(flow, 0)))
        for flow, at in times.items()
    }


def explain_problem(code: str, detail: str) -> tuple[Text, Text]:
    """Return what has happened and what to do."""
    (what, fix), detail = PROBLEMS.get(code, PROBLEMS["failed"]), make_printable(detail)
    return Text(f"{what.en}: {detail}", f"{what.zh}：{detail}") if detail else what, fix
