"""Health rules on what the database hosts report themselves: write stalls, diverged commits and overusing tenants."""

from collections.abc import Iterator

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, warning
from health.postgresql.view import DatabaseView
from health.probes.exporter import TENANT_WATCH
from health.service_checks import HealthRule
from health.stalls import report_silent_watches, report_stalls, select_watches
from health.verdicts import Verdict

REFUSAL_DETAILS = "/var/lib/postgresql/diverged/.refused"
OVERUSES = {
    "locks": Text("held much of the lock table", "大量占用锁表"),
    "transaction": Text("held back vacuum with a long transaction", "以长事务阻碍 vacuum"),
    "memory": Text("used much of the memory", "大量占用内存"),
    "temporary-files": Text("wrote large temporary files", "写入大量临时文件"),
    "wal": Text("wrote WAL at a high rate", "高速写入 WAL"),
    "connections": Text("opened connections beyond its limit", "发起超出上限的连接"),
}


def _check_writes(view: DatabaseView) -> Iterator[HealthFinding]:
    yield from report_stalls(view.hosts, view.kind)
    for host in (member.host for member in view.leaders if member.role == "primary"):
        server, metrics = view.servers.get(host), view.hosts.get(host)
        if isinstance(server, Unknown) and "out of shared memory" in server.reason.en:
            yield failed(
                host,
                "the lock table is full, so logins and writes fail: see docs/concepts/postgresql.md",
                "锁表已满，无法登录和写入：请参阅 docs/concepts/postgresql.md",
            )
        elif isinstance(metrics, Unknown):
            reason = Text(
                "without the host's metrics, a write stall cannot be ruled out", "缺少主机指标，无法排除写入停滞"
            )
            yield HealthFinding(Verdict.UNKNOWN, host, reason, is_probe_failure=True)


def _check_watches(view: DatabaseView) -> Iterator[HealthFinding]:
    for watch in (view.kind, TENANT_WATCH):
        yield from report_silent_watches(view.hosts, watch)


def _check_rewinds(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, watches in select_watches(view.hosts).items():
        if watches.rewind_refusal is not None:
            why = Text("saving them failed", "保存失败")
            if watches.rewind_refusal == "no-space":
                why = Text(
                    "there is no space to save them: free some or raise volume_gb", "空间不足：请清理或调大 volume_gb"
                )
            yield failed(
                host,
                f"the rewind is refused because it would discard commits, and {why.en}. See {REFUSAL_DETAILS}",
                f"回退会丢弃尚未保存的提交，已被拒绝；{why.zh}。详见 {REFUSAL_DETAILS}",
            )


def _check_diverged_commits(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, watches in select_watches(view.hosts).items():
        for path, count in watches.diverged.items():
            yield warning(
                host,
                f"{count:.0f} transaction(s) that may have been acknowledged are not on the primary, and are saved in "
                f"{path}. On that host, review them with `sudo -u postgres {path}/query`, then create the file "
                "`reviewed` there",
                f"有 {count:.0f} 个可能已确认的事务不在主库中，已保存于 {path}。请在该主机上用 "
                f"`sudo -u postgres {path}/query` 核对，然后在该目录创建 `reviewed` 文件",
            )


def _check_tenants(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, watches in select_watches(view.hosts).items():
        for role, resource, was_ended, age in watches.overuses:
            what = OVERUSES.get(resource, Text(resource, resource))
            action = Text("; the sessions responsible were ended", "，相关会话已被终止") if was_ended else Text("", "")
            yield warning(
                host,
                f"role {role} {what.en} {age:.0f} s ago{action.en}. Tell its department (docs/concepts/postgresql.md)",
                f"角色 {role} 于 {age:.0f} 秒前{what.zh}{action.zh}。请通知其所属部门（docs/concepts/postgresql.md）",
            )


RULES = (
    HealthRule("S92", Text("Every database server completes writes.", "每台数据库服务器都能完成写入。"), _check_writes),
    HealthRule(
        "S93",
        Text("The stall watch and the tenant watch are running.", "写入停滞监视与租户监视均在运行。"),
        _check_watches,
    ),
    HealthRule("S94", Text("No rewind is refused.", "没有被拒绝的回退。"), _check_rewinds),
    HealthRule(
        "S97", Text("Saved diverged commits have been reviewed.", "已保存的分叉提交均已核对。"), _check_diverged_commits
    ),
    HealthRule("S98", Text("No role overuses a shared resource.", "没有角色过度占用共享资源。"), _check_tenants),
)
