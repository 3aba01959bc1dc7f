"""Parses the metrics of the data flow agent, and explains the problems that it reports."""

from collections.abc import Sequence
from dataclasses import dataclass

from govcloud.text import Text, make_printable

MAX_DETAIL_CHARACTERS = 4000
_RETRY = Text("wait, then try again", "请稍后重试")
_RESYNC = Text(
    "run `govcloud flow resync`, which saves the replaced rows in govcloud_flows.replaced_rows",
    "请执行 `govcloud flow resync`；被替换的行将保存到 govcloud_flows.replaced_rows",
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
        Text("the source has no such table, or it has no partition", "源库中没有该表，或该表没有分区"),
        Text("create the table, or correct its name", "请创建该表，或更正表名"),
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
        Text(
            "make the same change at the other end; before the cut-over, `govcloud wave start` copies new objects",
            "请在另一端做相同的修改；割接前可用 `govcloud wave start` 复制新增的对象",
        ),
    ),
    "rows-refused": (
        Text("a row cannot be stored at the other end", "有行无法写入另一端"),
        Text(
            "correct the row, the column or the function; a started flow then continues by itself",
            "请更正该行、列或函数，已启动的数据流随后会自动继续",
        ),
    ),
    "transaction-open": (
        Text("a replication slot waits for an open transaction", "复制槽正在等待未结束的事务"),
        Text(
            "end the transaction, which can be in any database of the server",
            "请结束该事务；它可能在该服务器的任一库中",
        ),
    ),
    "start-unfinished": (
        Text("the first copy was interrupted", "首次复制已中断"),
        Text(
            "run `govcloud wave start` again; it keeps the copied rows",
            "请重新执行 `govcloud wave start`；已复制的行会保留",
        ),
    ),
    "already-cut-over": (
        Text("the new database is already in use", "新数据库已启用"),
        Text("nothing remains to be started", "无需再次开始迁移"),
    ),
    "source-newer": (
        Text("the old server has a newer PostgreSQL than the cloud", "原服务器的 PostgreSQL 版本高于云上版本"),
        Text("migrate to a service with that version", "请迁移到该版本的服务"),
    ),
    "extension-missing": (
        Text("the new database lacks an extension that its owner cannot create", "新数据库缺少其属主无权创建的扩展"),
        Text(
            "if the need's `extensions` accepts it, add it there and deploy; otherwise drop it in the old database",
            "若该需求的 `extensions` 接受此扩展，请加入后部署；否则请在原数据库中将其删除",
        ),
    ),
    "role-missing": (
        Text("a policy names a role that the new server lacks", "有策略引用了新服务器上不存在的角色"),
        Text("create the role there as postgres", "请以 postgres 身份在新服务器上创建该角色"),
    ),
    "row-security-forced": (
        Text("a table forces row security on its owner, which blocks the copy", "有表对属主强制启用行级安全，无法复制"),
        Text(
            "move this database with `govcloud app load`, which keeps its row security",
            "请用 `govcloud app load` 迁移该数据库，其行级安全将得以保留",
        ),
    ),
    "not-owner": (
        Text("govcloud's account does not have the rights of an object's owner", "govcloud 的账号没有某对象属主的权限"),
        Text("make the account a member of the owning role", "请将该账号加入属主角色"),
    ),
    "text-not-utf8": (
        Text(
            "a table of this SQL_ASCII database has text that is not UTF-8", "该 SQL_ASCII 数据库的表含有非 UTF-8 文本"
        ),
        Text(
            "convert it first, for example with convert_from(..., 'GBK')", "请先转换，例如使用 convert_from(..., 'GBK')"
        ),
    ),
    "row-security-bypassed": (
        Text(
            "row security limits these roles, but would not limit the application, which will own the tables",
            "行级安全对这些角色生效，但应用将成为表的属主而不受其限制",
        ),
        Text(
            "if the application is one of them, use `govcloud app load --source-role` instead of a wave;"
            " otherwise revoke their privileges on the tables",
            "若应用使用其中某个角色，请改用 `govcloud app load --source-role` 迁移；否则请收回这些角色对表的权限",
        ),
    ),
    "role-name-used": (
        Text("a view uses the role's name, which changes in the cloud", "有视图使用了角色名，而角色名在云上将改变"),
        Text(
            "give the need the old owner's `name`, or remove CURRENT_USER from the view",
            "请将该需求的 `name` 设为原属主的名称，或从视图中去掉 CURRENT_USER",
        ),
    ),
    "trigger-on-replica": (
        Text("a trigger or rule would change the copied rows again", "有触发器或规则会再次修改已复制的行"),
        Text(
            "enable it without ALWAYS or REPLICA, or use `govcloud app load` instead of a wave",
            "启用时请勿使用 ALWAYS 或 REPLICA，或改用 `govcloud app load` 迁移",
        ),
    ),
    "sequence-unlogged": (
        Text("an unlogged sequence would start again after a failover", "无日志序列在故障切换后会从头开始"),
        Text("run ALTER SEQUENCE ... SET LOGGED", "请执行 ALTER SEQUENCE ... SET LOGGED"),
    ),
    "time-zone-differs": (
        Text("the old database has another time zone than the need declares", "原数据库的时区与该需求声明的不同"),
        Text("set this on the need, and deploy", "请为该需求设置此键后部署"),
    ),
    "setting-unavailable": (
        Text("the new database cannot have a setting of the old one", "新数据库无法使用原数据库的某项设置"),
        Text(
            "set that locale as a need's `collation` and deploy, or change the setting in the old database",
            "请将该区域设置设为某个需求的 `collation` 后部署，或修改原数据库的该项设置",
        ),
    ),
    "encoding-narrower": (
        Text(
            "the old database cannot store every text that the new one accepts",
            "原数据库无法保存新数据库可接受的全部文本",
        ),
        Text("such a row blocks a roll-back until it is corrected", "此类行在更正之前会阻止回退"),
    ),
    "collation-differs": (
        Text("the old and the new database sort text differently", "新旧数据库的文本排序规则不同"),
        Text("set this on the need, and deploy", "请为该需求设置此键后部署"),
    ),
    "collation-approximated": (
        Text("the new database does not sort text exactly as the old one", "新数据库的文本排序与原数据库不完全一致"),
        Text("give a column a COLLATE clause if its order matters", "如排序有影响，请为该列指定 COLLATE"),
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
            "stop the clients of one database and save its new rows; see docs/how-to/move-data.md",
            "请停止其中一个数据库的客户端并保存其新增的行，见 docs/how-to/move-data.md",
        ),
    ),
    "both-closed": (
        Text("both databases are closed to clients", "两个数据库均已对客户端关闭"),
        Text("run `govcloud wave cut-over` or `roll-back`", "请执行 `govcloud wave cut-over` 或 `roll-back`"),
    ),
}
"""What each problem or warning of the agent means, and what to do about it."""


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
    (what, fix), detail = PROBLEMS.get(code, PROBLEMS["failed"]), make_printable(detail, MAX_DETAIL_CHARACTERS)
    return Text(f"{what.en}: {detail}", f"{what.zh}：{detail}") if detail else what, fix
