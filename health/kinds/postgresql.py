"""Health rules for Patroni clusters: the primary, synchronous standbys and replication lag."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, known_or_none, probe_failure, unknown
from health.postgresql import durability, watches
from health.postgresql.view import LEADER_ROLES, DatabaseView, MemberStatus, describe_lag
from health.probes.database import build_platform_login
from health.probes.exporter import read_host
from health.probes.http_client import ProbeClient
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.postgresql import PostgresReading, probe_pooler, read_postgres
from health.readings import Readings
from health.service_checks import HealthRule, ProbeCall, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.replication import SMOKE_TESTS
from inventories.components import Component
from inventories.fleet import Fleet, Host
from topology.derived.timings import MAX_LAG_SECONDS
from topology.kinds.postgresql import POOLER_PORT
from topology.model.releases import POSTGRESQL_HOME

SYNC_STATES = frozenset({"sync", "quorum"})
ALONE_HINT = Text(
    "Restore a standby, or have a second person approve `govcloud recover --alone`",
    "请恢复备库，或经第二人批准后执行 `govcloud recover --alone`",
)
MIN_PATRONI_VERSION = (4, 1)
MAX_LAG_BYTES = 16 << 20
"""Limit on a standby's replication lag: one WAL segment. A smaller lag is normal for WAL in transit."""


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    yield from probe_hosts_running(read_patroni, Component.PATRONI)(fleet, web)
    for host in fleet.running(Component.PATRONI):
        login = build_platform_login(host)  # one account can read the settings of all
        # The role of the built-in probe does not exist until a deployment has created its password.
        if login and not (login.secret_name and web.keys and login.secret_name not in web.keys.passwords):
            yield ProbeCall(read_postgres, host.name, (web, login))
            if host.runs(Component.POOLER):
                yield ProbeCall(probe_pooler, host.name, (web, replace(login, port=POOLER_PORT, pooled=True)))


def list_database_views(fleet: Fleet, readings: Readings) -> Iterator[DatabaseView]:
    """Yield the status of each Patroni cluster, built from the Patroni, PostgreSQL and host probes of its servers."""
    patroni, servers, hosts = readings.of(read_patroni), readings.of(read_postgres), readings.of(read_host)
    poolers = readings.of(probe_pooler)
    for scope, members in fleet.patroni_clusters().items():
        responses = [reading for server in members if (reading := known_or_none(patroni[server.name]))]
        leader = next((reading for reading in responses if reading.role in LEADER_ROLES), None)
        # A cluster without a primary replicates from the service's other cluster, whatever the topology declares.
        others = [
            server
            for server in fleet.running(Component.PATRONI)
            if server.service == members[0].service and server not in members
        ]
        primary = _find_primary(responses) or _find_primary(
            reading for server in others if (reading := known_or_none(patroni[server.name]))
        )
        declared = any(member.patroni.is_dr_standby for member in members)
        follows = leader.role == "standby_leader" if leader else declared
        sync_standbys = {f.name for f in leader.followers if f.sync_state in SYNC_STATES} if leader else set()
        yield DatabaseView(
            scope,
            tuple(_build_member_status(member, patroni[member.name], primary, sync_standbys) for member in members),
            standby=follows,
            requires_sync=not follows and any(member.patroni.is_synchronous for member in members),
            servers={server.name: servers[server.name] for server in members if server.name in servers},
            free={
                server.name: host.free_bytes_at(POSTGRESQL_HOME)
                for server in members
                if (host := known_or_none(hosts[server.name]))
            },
            queued={server.name: host.queued for server in members if (host := known_or_none(hosts[server.name]))},
            archive_command=members[0].patroni.archive_command,
            poolers={server.name: poolers[server.name] for server in members if server.name in poolers},
            hosts={server.name: hosts[server.name] for server in members},
            partners=tuple(server.name for server in others if server.name in sync_standbys),
        )


def _find_primaries(fleet: Fleet, readings: Readings) -> dict[str, bool | None]:
    patroni, services = readings.of(read_patroni), fleet.group_by_service(Component.PATRONI)
    return {name: _has_primary([patroni.get(host.name) for host in hosts]) for name, hosts in services.items()}


def _has_primary(responses: Sequence[PatroniReading | Unknown | None]) -> bool | None:
    """Return None if the primary may be a server that did not answer, or that was not probed (None)."""
    if any(isinstance(one, PatroniReading) and (one.role, one.state) == ("primary", "running") for one in responses):
        return True
    return None if any(one is None or (isinstance(one, Unknown) and not one.is_refused) for one in responses) else False


def _find_primary(patroni: Iterable[PatroniReading]) -> PatroniReading | None:
    """Return the primary with the highest WAL position, or None if there is no primary."""
    return max(
        (reading for reading in patroni if reading.role == "primary"),
        key=lambda reading: reading.written or 0,
        default=None,
    )


def _build_member_status(
    host: Host, patroni: PatroniReading | Unknown, primary: PatroniReading | None, sync_standbys: set[str]
) -> MemberStatus:
    if isinstance(patroni, Unknown):
        is_sync = host.name in sync_standbys  # the primary reports this even if the standby does not respond
        return MemberStatus(host.name, host.site, "", "", None, is_sync, False, None, None, (), patroni)
    written = primary.written if primary else None
    lag = max(0, written - patroni.replayed) if written is not None and patroni.replayed is not None else None
    return MemberStatus(
        host=host.name,
        site=host.site,
        role=patroni.role,
        state=patroni.state,
        timeline=patroni.timeline,
        synchronous=host.name in sync_standbys,
        paused=patroni.paused,
        lag_bytes=lag,
        lag_seconds=_lag_seconds(patroni, lag),
        versions=tuple(_list_versions(patroni)),
        foreign=primary is not None and "" != patroni.system != primary.system != "",
        streams=patroni.streams or patroni.role == "primary",
    )


def _list_versions(patroni: PatroniReading) -> Iterator[str]:
    if patroni.server:
        yield f"PostgreSQL {patroni.server // 10000}.{patroni.server % 10000}"
    if patroni.patroni:
        yield f"Patroni {patroni.patroni}"


def _lag_seconds(patroni: PatroniReading, lag: int | None) -> float | None:
    """Return a standby's lag in seconds: the age of its last replayed transaction, or 0 if it has all WAL."""
    if not lag:
        return None if lag is None else 0.0
    return max(0.0, (patroni.at - patroni.replayed_at).total_seconds()) if patroni.replayed_at else None


def _check_single_primary(view: DatabaseView) -> Iterator[HealthFinding]:
    leaders = [member.host for member in view.leaders]
    if len(leaders) > 1:
        names = ", ".join(leaders)
        yield failed("", f"more than one primary: {names}", f"主库不止一个：{names}")
    if not leaders and not view.unreachable:
        yield failed("", "there is no primary", "没有主库")
    elif not leaders:
        yield unknown("", Text("none of the responding servers is primary", "已应答的服务器中没有主库"))


def _check_sync_standby(view: DatabaseView) -> Iterator[HealthFinding]:
    if view.requires_sync and view.leaders and view.partners:
        names = ", ".join(view.partners)
        yield failed(
            view.leaders[0].host,
            f"the other active site has no synchronous standby, so commits wait for {names} over its link. "
            + ALONE_HINT.en,
            f"另一生产中心没有同步备库，提交须等待 {names}，并受其线路影响。{ALONE_HINT.zh}",
        )
    elif view.blocked_primary:
        names = view.primaries[view.blocked_primary].standbys
        yield failed(
            view.blocked_primary,
            f"commits are blocked: they wait for a second site ({names}), which is not streaming. {ALONE_HINT.en}",
            f"提交已阻塞：须等待第二个中心（{names}），但其未在复制。{ALONE_HINT.zh}",
        )
    elif view.requires_sync and view.leaders and not view.synchronous:
        yield failed(
            view.leaders[0].host,
            "there is no synchronous standby: commits are acknowledged without replication",
            "没有同步备库：提交未经复制即被确认",
        )
    elif (
        view.requires_sync
        and view.leaders
        and {c.site for c in view.members if c.synchronous} == {view.leaders[0].site}
    ):
        yield failed(view.leaders[0].host, "there is no synchronous standby at another site", "其他中心没有同步备库")
    elif view.requires_sync and not view.leaders:
        yield unknown(
            "", Text("synchronous standbys are unknown because no primary was found", "未找到主库，无法确定同步备库")
        )


def _check_servers_running(view: DatabaseView) -> Iterator[HealthFinding]:
    for member in view.members:
        if member.unknown:
            yield probe_failure(member.host, member.unknown)
        elif not member.is_running:
            yield failed(member.host, f"PostgreSQL is {member.state}", f"PostgreSQL 状态为 {member.state}")


def _check_lag(view: DatabaseView) -> Iterator[HealthFinding]:
    for member in view.members:
        if member.unknown or member.role == "primary":
            continue
        if member.lag_bytes is None:
            yield unknown(member.host, Text("the replication lag is unknown", "复制延迟未知"))
        elif member.lag_bytes > MAX_LAG_BYTES or (member.lag_seconds or 0) > MAX_LAG_SECONDS:
            text = describe_lag(member)
            yield failed(member.host, text.en, text.zh)
        elif not member.streams:
            yield failed(member.host, "the standby is not streaming WAL", "备库未在流式接收 WAL")


def _check_timelines(view: DatabaseView) -> Iterator[HealthFinding]:
    leaders = view.leaders
    for member in view.members:
        if len(leaders) == 1 and member.timeline not in {None, leaders[0].timeline}:
            yield failed(
                member.host,
                f"the server is on timeline {member.timeline}, but the primary is on {leaders[0].timeline}",
                f"其时间线为 {member.timeline}，主库为 {leaders[0].timeline}",
            )
        elif member.foreign:
            yield failed(
                member.host, "the database system identifier differs from the primary's", "数据库系统标识符与主库不同"
            )


def _check_patroni_version(view: DatabaseView) -> Iterator[HealthFinding]:
    for member in view.members:
        for version in member.versions:
            name, _, number = version.partition(" ")
            if name == "Patroni" and tuple(int(n) for n in number.split(".")[:2] if n.isdigit()) < MIN_PATRONI_VERSION:
                yield failed(
                    member.host,
                    f"{version} can lose acknowledged writes: upgrade it",
                    f"{version} 可能丢失已确认的写入：请升级",
                )


def _check_not_paused(view: DatabaseView) -> Iterator[HealthFinding]:
    if any(member.paused for member in view.members):
        yield failed("", "Patroni is paused: automatic failover is disabled", "Patroni 已暂停：不会自动切换")


def _check_poolers(view: DatabaseView) -> Iterator[HealthFinding]:
    """Report each connection pooler that fails a query although the PostgreSQL server behind it responds.

    If PostgreSQL does not respond either, another rule already reports that host.
    """
    for host, result in view.poolers.items():
        if isinstance(result, Unknown) and isinstance(view.servers.get(host), PostgresReading):
            why = result.reason
            yield failed(host, f"a query through the connection pooler failed: {why.en}", f"连接池不可用：{why.zh}")


RULES = (
    HealthRule("S01", Text("A cluster has one primary.", "每个集群有且仅有一个主库。"), _check_single_primary),
    HealthRule(
        "S02",
        Text("Replication is synchronous where declared.", "声明为同步复制的集群有同步备库。"),
        _check_sync_standby,
    ),
    HealthRule(
        "S03", Text("Every server of a cluster is running.", "集群的每台服务器都在运行。"), _check_servers_running
    ),
    HealthRule("S04", Text("Replication lag is within limits.", "复制延迟未超过上限。"), _check_lag),
    HealthRule(
        "S05", Text("All standbys are on the primary's timeline.", "所有备库与主库处于同一时间线。"), _check_timelines
    ),
    HealthRule("S06", Text("Patroni is 4.1 or newer.", "Patroni 不低于 4.1。"), _check_patroni_version),
    HealthRule("S07", Text("Failover is automatic.", "自动切换处于启用状态。"), _check_not_paused),
    *durability.RULES,
    HealthRule("S18", Text("Every connection pooler serves queries.", "每个连接池均可执行查询。"), _check_poolers),
    *watches.RULES,
)
KIND = ServiceChecks((RuleGroup(list_database_views, RULES),), SMOKE_TESTS, _list_probes, _find_primaries, read_patroni)
