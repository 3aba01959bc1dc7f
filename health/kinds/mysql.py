"""Health rules and smoke tests for MySQL groups: the primary, the members, their lag and the backups."""

import time
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text, make_printable
from health.findings import HealthFinding, Replica, describe_unprobed_replica, failed, probe_failure, unknown, warning
from health.probes.database import DatabaseLogin
from health.probes.mysql import make_test_write, read_member
from health.probes.step_sql import list_proxy_logins
from health.readings import Readings
from health.service_checks import HealthRule, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component
from inventories.fleet import Fleet, Host
from playbooks.host.mysql.group import ALONE, ONLINE, MemberStatus
from playbooks.host.mysql.gtids import count_gtids, subtract_gtids
from topology.derived.timings import MAX_LAG_SECONDS

MAX_BACKUP_AGE_S, MAX_COPY_AGE_S = 3600, 48 * 3600
REPLICATION_TIMEOUT_S = 10.0
TAKEOVER = Text(
    "`govcloud recover` offers a takeover by one member, which a second person approves",
    "`govcloud recover` 可由一个成员单独接管，须经第二人批准",
)
OVERUSES = {
    "prepared-statements": Text("held many prepared statements", "持有大量预处理语句"),
    "memory": Text("used much of the memory", "大量占用内存"),
    "temporary-tables": Text("wrote large temporary tables", "写入大量临时表"),
    "transaction": Text("kept a transaction open", "长时间未结束事务"),
    "logs": Text("wrote binary logs at a high rate", "高速写入二进制日志"),
    "xa": Text(
        "left a prepared XA transaction, which XA RECOVER lists", "遗留了已预备的 XA 事务，可用 XA RECOVER 查看"
    ),
}


@dataclass(frozen=True)
class GroupView:
    """The status of one MySQL service: what each member's agent reports, by host name."""

    name: str
    readings: Mapping[str, MemberStatus | Unknown]
    has_backups: bool
    dr_member: str = ""
    kind: str = "mysql"

    @property
    def members(self) -> list[MemberStatus]:
        return [one for one in self.readings.values() if isinstance(one, MemberStatus)]

    @property
    def primaries(self) -> list[MemberStatus]:
        return [one for one in self.members if one.is_serving]

    @property
    def elected_primary(self) -> str:
        return self.primaries[0].name if self.primaries else ""

    @property
    def group_members(self) -> tuple[str, ...]:
        return tuple(name for one in self.primaries for name in one.members)

    @property
    def has_primary(self) -> bool | None:
        """None if a member that did not answer may be the primary."""
        is_unsure = any(isinstance(one, Unknown) and not one.is_refused for one in self.readings.values())
        return True if self.primaries else None if is_unsure else False

    @property
    def may_lose(self) -> int | None:
        return (len(self.primaries[0].list_members(ONLINE)) - 1) // 2 if self.primaries else None

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(f"MySQL {one.version}" for one in self.members if one.version))

    def list_replicas(self) -> Iterator[Replica]:
        for host, one in self.readings.items():
            if isinstance(one, Unknown):
                yield describe_unprobed_replica(host, one)
            elif one.is_serving or one.state != ONLINE:
                yield Replica(host, "primary" if one.is_serving else "down")
            else:
                yield Replica(host, "standby", one.lag_s)

    def summary(self) -> Text:
        primary, total = ", ".join(one.name for one in self.primaries) or "?", len(self.readings)
        online = sum(one.state == ONLINE for one in self.members)
        return Text(
            f"primary {primary}; {online} of {total} members online",
            f"主库 {primary}；{total} 个成员中 {online} 个在线",
        )

    def document(self) -> dict[str, Any]:
        servers = {
            host: {"unknown": one.reason.en} if isinstance(one, Unknown) else {**asdict(one), "unknown": None}
            for host, one in self.readings.items()
        }
        return {"primary": [one.name for one in self.primaries], "servers": servers}


def list_group_views(fleet: Fleet, readings: Readings) -> Iterator[GroupView]:
    for name, hosts in fleet.group_by_service(Component.MYSQL).items():
        found = {host.name: readings.of(read_member)[host.name] for host in hosts}
        yield GroupView(name, found, hosts[0].mysql.has_backups, next(host.name for host in hosts if not host.active))


def _find_primaries(fleet: Fleet, readings: Readings) -> dict[str, bool | None]:
    return {view.name: view.has_primary for view in list_group_views(fleet, readings)}


def _is_catching_up(one: MemberStatus) -> bool:
    return one.has_majority and one.primary == one.name and one.transactions != one.executed


def _check_primary(view: GroupView) -> Iterator[HealthFinding]:
    if len(view.primaries) > 1:
        names = ", ".join(one.name for one in view.primaries)
        yield failed("", f"more than one primary: {names}", f"主库不止一个：{names}")
    elif not view.primaries and (elected := next(filter(_is_catching_up, view.members), None)):
        count = count_gtids(subtract_gtids(elected.transactions, elected.executed))
        yield failed(
            elected.name,
            f"the elected primary serves once it has applied {count} more transaction(s), such as a long ALTER TABLE",
            f"当选的主库还须应用 {count} 个事务（例如耗时的 ALTER TABLE）才能提供服务",
        )
    elif view.has_primary is None:
        yield unknown("", Text("none of the responding members serves clients", "已应答的成员均未提供服务"))
    elif not view.has_primary:
        yield failed(
            "",
            f"no member serves clients. If the other sites stay out of reach, {TAKEOVER.en}",
            f"没有成员提供服务。若其他中心持续不可达，{TAKEOVER.zh}",
        )


def _check_members(view: GroupView) -> Iterator[HealthFinding]:
    for host, one in view.readings.items():
        if isinstance(one, Unknown):
            yield probe_failure(host, one)
        elif one.stall:
            yield failed(host, "its volume completes no writes", "其数据卷无法完成写入")
        elif one.is_volume_full:
            yield failed(
                host, "its volume is full; free space or raise volume_gb", "其数据卷已满；请清理或调大 volume_gb"
            )
        elif one.state != ONLINE or any(primary.members.get(host) != ONLINE for primary in view.primaries):
            why = one.activity or one.state
            yield failed(host, f"the member is not online in the group: {why}", f"该成员未在组内在线：{why}")
    for one in view.members:
        if error := make_printable(one.applier_error):
            yield warning(one.name, f"it failed to apply a transaction: {error}", f"该成员曾无法应用事务：{error}")
    for primary in (one for one in view.primaries if one.needs_second_site and ALONE not in one.permits):
        yield from _check_second_site(view, primary)


def _check_second_site(view: GroupView, primary: MemberStatus) -> Iterator[HealthFinding]:
    if not primary.is_waiting:
        yield failed(
            primary.name,
            "its commits do not wait for a second site, because it runs without semisync_source.so; run deploy",
            "该主库未加载 semisync_source.so，提交不会等待第二个中心；请执行 deploy",
        )
        return
    for one in view.members:
        if one.name not in primary.receivers and (error := make_printable(one.receiver_error)):
            yield failed(one.name, f"it confirms no commits of {error}", f"该成员无法确认提交：{error}")
    if not primary.receivers or primary.unconfirmed_s > REPLICATION_TIMEOUT_S:
        yield failed(
            primary.name,
            "all commits wait, because no other site confirms them; see journalctl -u govcloud-mysql-agent there",
            "没有其他中心确认提交，所有提交都在等待；请在其他成员上查看 journalctl -u govcloud-mysql-agent",
        )
    elif set(primary.receivers) & set(primary.list_members(ONLINE)) == {view.dr_member}:
        yield warning(
            primary.name,
            "every commit waits for the DR site until the other active site returns, so a slow link delays commits "
            f"and a cut link stops them. In that case, {TAKEOVER.en}",
            f"另一生产中心恢复前，每次提交都等待灾备中心：线路慢则提交变慢，线路中断则提交停止。届时 {TAKEOVER.zh}",
        )


def _check_tenants(view: GroupView) -> Iterator[HealthFinding]:
    for one in view.members:
        for overuse in one.overuses:
            owner, resource, was_ended = overuse["owner"], overuse["resource"], overuse["action"] == "ended"
            what = OVERUSES.get(resource, Text(resource, resource))
            action = Text("; the sessions responsible were ended", "，相关会话已被终止") if was_ended else Text("", "")
            yield warning(
                one.name,
                f"account {owner} {what.en}{action.en}. Tell its department (docs/concepts/mysql.md)",
                f"账户 {owner} {what.zh}{action.zh}。请通知其所属部门（docs/concepts/mysql.md）",
            )


def _check_lag(view: GroupView) -> Iterator[HealthFinding]:
    for one in view.members:
        if one.lag_s > MAX_LAG_SECONDS:
            yield failed(one.name, f"the member is {one.lag_s:.0f} s behind", f"该成员落后 {one.lag_s:.0f} 秒")


def _check_backups(view: GroupView) -> Iterator[HealthFinding]:
    if not (view.has_backups and view.primaries):
        return
    logs_at, copy_at = (max(one.backup.get(key, 0) for one in view.members) for key in ("until", "base"))
    if time.time() - logs_at > MAX_BACKUP_AGE_S:
        yield failed(
            view.primaries[0].name,
            "no backup has succeeded in the last hour; see journalctl -u govcloud-mysql-backup",
            "最近一小时内没有成功的备份；请查看 journalctl -u govcloud-mysql-backup",
        )
    elif time.time() - copy_at > MAX_COPY_AGE_S:
        yield warning(
            view.primaries[0].name,
            "the daily copy is overdue, although the logs are stored; see journalctl -u govcloud-mysql-backup",
            "日志仍在备份，但每日全量副本已逾期；请查看 journalctl -u govcloud-mysql-backup",
        )


def _check_tables(view: GroupView) -> Iterator[HealthFinding]:
    if tables := ", ".join(table for one in view.primaries for table in one.unwritable):
        yield warning(
            "",
            f"these tables accept no writes until they use InnoDB and have a primary key: {tables}",
            f"以下表须使用 InnoDB 且有主键才能写入：{tables}",
        )


def _check_saved(view: GroupView) -> Iterator[HealthFinding]:
    for one in view.members:
        for saved in one.saved:
            count, path = saved["transactions"], saved["path"]
            yield warning(
                one.name,
                f"{count} transaction(s) that the group lacks are saved in {path}; review them, then delete "
                f"that file or create {path}.reviewed",
                f"组内缺少的 {count} 个事务已保存在 {path}；请核对后删除该文件，或创建 {path}.reviewed",
            )


def _list_write_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for name, hosts in tools.fleet.group_by_service(Component.MYSQL).items():
        assert hosts[0].probe_database
        for login in list_proxy_logins(hosts[0].probe_database, ""):
            yield SmokeTest("V14", name, f"{login.address}:{login.port}", partial(_verify_write, tools, login, hosts))


def _verify_write(tools: SmokeTestContext, login: DatabaseLogin, hosts: tuple[Host, ...]) -> Text:
    assert tools.web.keys
    gtids, until = make_test_write(login, tools.web.keys, tools.seconds)[1], time.monotonic() + REPLICATION_TIMEOUT_S
    for host in hosts:
        while subtract_gtids(gtids, read_member(tools.web, host.address).executed):
            if time.monotonic() > until:
                raise SmokeTestFailed(f"the write has not reached {host.name}", f"写入未到达 {host.name}")
            time.sleep(0.2)
    return Text("a write through the proxy reached every member", "经代理的写入已到达每个成员")


RULES = (
    HealthRule("S42", Text("One MySQL member serves clients.", "有且仅有一个 MySQL 成员提供服务。"), _check_primary),
    HealthRule("S43", Text("Every MySQL member is online.", "每个 MySQL 成员均在线。"), _check_members),
    HealthRule("S44", Text("No MySQL member lags.", "没有 MySQL 成员落后。"), _check_lag),
    HealthRule("S45", Text("MySQL has a recent backup.", "MySQL 有近期的备份。"), _check_backups),
    HealthRule("S46", Text("Every MySQL table can be written.", "每张 MySQL 表均可写入。"), _check_tables),
    HealthRule(
        "S47", Text("No saved MySQL transaction awaits review.", "没有待核对的已保存 MySQL 事务。"), _check_saved
    ),
    HealthRule(
        "S50", Text("No MySQL account overuses a shared resource.", "没有 MySQL 账户过度占用共享资源。"), _check_tenants
    ),
)
SMOKE_TESTS = (
    HealthRule(
        "V14",
        Text("A write through each proxy reaches every MySQL member.", "经每个代理的写入均到达每个 MySQL 成员。"),
        _list_write_tests,
    ),
)
KIND = ServiceChecks(
    (RuleGroup(list_group_views, RULES),),
    SMOKE_TESTS,
    probe_hosts_running(read_member, Component.MYSQL),
    _find_primaries,
    read_member,
)
