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
    "not-started": (
        Text("the wave has not started", "该批次尚未开始"),
        Text("run `govcloud wave start`", "请执行 `govcloud wave start`"),
    ),
    "target-in-use": (
        Text("the new database is in use or has rows", "新数据库已在使用或已有数据"),
        Text("start a wave only before its cut-over, and with an empty database", "只能在割接前、向空数据库开始迁移"),
    ),
    "schema-not-copied": (
        Text("the schema could not be copied", "无法复制数据库结构"),
        Text("fix the cause, then run `govcloud wave start` again", "请排除原因后重新执行 `govcloud wave start`"),
    ),
    "objects-differ": (
        Text("an object differs between the two databases", "两个数据库的对象不一致"),
        Text("make the same change at the other end", "请在另一端做相同的修改"),
    ),
    "privileged-client": (
        Text("a role cannot be kept out of the database", "无法阻止某角色访问数据库"),
        Text(
            "end its sessions; clients must use neither a superuser nor govcloud's account",
            "请结束其会话；客户端不得使用超级用户或 govcloud 的账号",
        ),
    ),
    "prepared-transaction": (
        Text("a prepared transaction is pending", "存在未结束的预备事务"),
        Text("commit it or roll it back, then try again", "请提交或回滚该事务后重试"),
    ),
    "window-closed": (
        Text("the window closed during the comparison", "比对期间割接窗口已结束"),
        Text("try again in the next window", "请在下一个窗口重试"),
    ),
    "downtime-exceeded": (
        Text("the switch took too long and was undone", "切换耗时过长，已撤销"),
        Text(
            "try again at a quieter time, or raise `max_downtime` and deploy",
            "请在低峰时重试，或调大 `max_downtime` 后部署",
        ),
    ),
    "both-open": (
        Text("both databases accept clients, so nothing is replicated", "两个数据库均对客户端开放，复制已停止"),
        Text(
            "stop the clients of one database and save its new rows; see docs/migration.md",
            "请停止其中一个数据库的客户端并保存其新增的行，见 docs/migration.md",
        ),
    ),
    "both-closed": (
        Text("both databases are closed to clients", "两个数据库均已对客户端关闭"),
        Text("run `govcloud wave cut-over` or `roll-back`", "请执行 `govcloud wave cut-over` 或 `roll-back`"),
    ),
}
"""What each problem code of the agent means, and what to do about it."""


@dataclass(frozen=True)
class FlowReading:
    """The status of a data flow, parsed from its agent's metrics.

    The target has every commit older than `lag_s` seconds, which is None if unknown. `problem` is a key of PROBLEMS, or
    empty.
    """

    lag_s: float | None
    problem: str = ""
    detail: str = ""
    differing_rows: int = 0
    phase: str = ""
    """For a database of a wave: `not-started`, `following` or `cut-over`."""


def parse_flow_metrics(samples: Sequence[tuple[str, dict[str, str], float]], clock: float) -> dict[str, FlowReading]:
    """Return the status of each data flow in a host's Prometheus samples. Lag is measured at the Unix time `clock`."""
    times, rows = (
        {labels["flow"]: value for name, labels, value in samples if name == f"govcloud_flow_{metric}"}
        for metric in ("current_timestamp_seconds", "differing_rows")
    )
    problems = {
        one["flow"]: (one["code"], one["detail"]) for name, one, _ in samples if name == "govcloud_flow_problem"
    }
    phases = {labels["flow"]: labels["phase"] for name, labels, _ in samples if name == "govcloud_flow_phase"}
    return {
        flow: FlowReading(
            round(clock - at, 1) if at else None,
            *problems.get(flow, ("", "")),
            int(rows.get(flow, 0)),
            phases.get(flow, ""),
        )
        for flow, at in times.items()
    }


def explain_problem(code: str, detail: str) -> tuple[Text, Text]:
    """Return the error message and the suggested fix for a problem code of the data flow agent."""
    (what, fix), detail = PROBLEMS.get(code, PROBLEMS["failed"]), make_printable(detail)
    return Text(f"{what.en}: {detail}", f"{what.zh}：{detail}") if detail else what, fix
