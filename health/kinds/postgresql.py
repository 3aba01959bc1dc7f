"""Health rules for Patroni clusters: the primary, synchronous standbys and replication lag."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health import durability
from health.kind import Kind, Question, Rule, Subject, asked
from health.probes.database import Login
from health.probes.exporter import read_host
from health.probes.fleet import Fleet, Place
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.postgresql import ServerReading, probe_pooler, read_server
from health.probes.web import Web
from health.proofs.copies import PROOFS
from health.status.readings import Readings
from health.status.view import Remark, failed, known, silence, unknown
from topology.derived.timings import MOST_LAG_SECONDS
from topology.kinds.postgresql import POOLER_PORT

LEADERS = frozenset({"primary", "standby_leader"})
WELL = frozenset({"running", "streaming"})
SYNCHRONOUS = frozenset({"sync", "quorum"})
LEAST_PATRONI = (4, 1)
MOST_LAG_BYTES = 16 << 20
"""One WAL segment; a smaller lag is normal for WAL in transit."""
DATA = "/var/lib/postgresql"


@dataclass(frozen=True)
class Copy:
    """The status of one server of a Patroni cluster. Lag is relative to the primary; None if unknown or inapplicable.

    `foreign` means its system identifier differs from the primary's, even if it looks healthy. `streams` means it is
    receiving WAL by streaming replication.
    """

    host: str
    site: str
    role: str
    state: str
    timeline: int | None
    synchronous: bool
    paused: bool
    lag_bytes: int | None
    lag_seconds: float | None
    versions: tuple[str, ...]
    unknown: Unknown | None = None
    foreign: bool = False
    streams: bool = True

    @property
    def runs(self) -> bool:
        return self.state in WELL


@dataclass(frozen=True)
class DatabaseView:
    """The status of one Patroni cluster.

    `standby` marks a standby cluster; `requires_sync` means the topology requires synchronous replication.
    `servers` has each PostgreSQL server's own report, and `free` the free bytes on its data disk, by host.
    `queued` is how many seconds WAL has waited for archiving, by host and repository.
    `archive_command` is the declared one, empty without backups.
    `poolers` has the result of a query through each host's connection pooler.
    """

    name: str
    copies: tuple[Copy, ...]
    standby: bool
    promised: bool
    servers: Mapping[str, ServerReading | Unknown] = field(default_factory=dict)
    free: Mapping[str, float | None] = field(default_factory=dict)
    kind: str = "postgresql"
    queued: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    archive_command: str = ""
    poolers: Mapping[str, bool | Unknown] = field(default_factory=dict)

    @property
    def leaders(self) -> tuple[Copy, ...]:
        return tuple(copy for copy in self.copies if copy.role in LEADERS and copy.runs)

    @property
    def synchronous(self) -> tuple[str, ...]:
        return tuple(copy.host for copy in self.copies if copy.synchronous)

    @property
    def dark(self) -> tuple[Copy, ...]:
        """Return the servers that did not respond and may still be running: they did not refuse the connection."""
        return tuple(copy for copy in self.copies if copy.unknown and not copy.unknown.shut)

    @property
    def may_lose(self) -> int | None:
        """Return how many servers can fail without losing an acknowledged write: the number of synchronous standbys."""
        if self.promised and any(durability.waived(self)):
            return 0
        return len(self.synchronous) if self.leaders else None

    @property
    def primaries(self) -> dict[str, ServerReading]:
        """Return the durability settings and WAL status of each primary, by host name."""
        hosts = (copy.host for copy in self.leaders if copy.role == "primary")
        return {host: said for host in hosts if isinstance(said := self.servers.get(host), ServerReading)}

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(version for copy in self.copies for version in copy.versions))

    def summary(self) -> Text:
        leaders = ", ".join(copy.host for copy in self.leaders)
        role = Text("standby leader", "备用集群领导者") if self.standby else Text("primary", "主库")
        parts = [Text(f"{role.en} {leaders or '?'}", f"{role.zh} {leaders or '?'}")]
        if self.promised:
            copies = ", ".join(self.synchronous)
            parts.append(Text(f"synchronous {copies or '-'}", f"同步 {copies or '-'}"))
        behind = [copy for copy in self.copies if copy.lag_bytes is not None]
        parts += [_lag(copy) for copy in behind]
        return Text("; ".join(part.en for part in parts), "；".join(part.zh for part in parts))

    def document(self) -> dict[str, Any]:
        rows = [
            {
                **asdict(copy),
                "versions": list(copy.versions),
                "unknown": copy.unknown.reason.en if copy.unknown else None,
            }
            for copy in self.copies
        ]
        return {
            "primary": [copy.host for copy in self.leaders],
            "synchronous": list(self.synchronous),
            "standby": self.standby,
            "xid_age": next((reading.xid_age for reading in self.primaries.values()), None),
            "servers": rows,
        }


def _questions(fleet: Fleet, web: Web) -> Iterator[Question]:
    yield from asked(read_patroni, "patroni_scope")(fleet, web)
    for place in fleet.running("patroni_databases"):
        for row in place.own["patroni_databases"][:1]:  # one account can read the settings of all
            login = Login(place.address, row["name"], row["owner"])
            yield Question(read_server, place.host, (web, login))
            if place.own.get("patroni_pooler"):
                yield Question(probe_pooler, place.host, (web, replace(login, port=POOLER_PORT, pooled=True)))


def database_views(fleet: Fleet, readings: Readings) -> Iterator[DatabaseView]:
    """Yield one view per Patroni cluster."""
    told, servers, hosts = readings.of(read_patroni), readings.of(read_server), readings.of(read_host)
    poolers = readings.of(probe_pooler)
    for scope, places in fleet.clusters().items():
        mine = [said for p in places if (said := known(told[p.host]))]
        leader = next((said for said in mine if said.role in LEADERS), None)
        # A cluster without a primary replicates from the service's other cluster, whatever the topology declares.
        others = [p for p in fleet.running("patroni_scope") if p.service == places[0].service and p not in places]
        primary = _primary(mine) or _primary(said for p in others if (said := known(told[p.host])))
        declared = any(place.own["patroni_standby_of"] for place in places)
        follows = leader.role == "standby_leader" if leader else declared
        confirmed = {f.name for f in leader.followers if f.sync_state in SYNCHRONOUS} if leader else set()
        yield DatabaseView(
            scope,
            tuple(_copy(place, told[place.host], primary, confirmed) for place in places),
            standby=follows,
            promised=not follows and any(place.own["patroni_synchronous"] for place in places),
            servers={p.host: servers[p.host] for p in places if p.host in servers},
            free={p.host: host.free_at(DATA) for p in places if (host := known(hosts[p.host]))},
            queued={p.host: host.queued for p in places if (host := known(hosts[p.host]))},
            archive_command=places[0].own.get("patroni_archive_command", ""),
            poolers={p.host: poolers[p.host] for p in places if p.host in poolers},
        )


def _primary(told: Iterable[PatroniReading]) -> PatroniReading | None:
    """Return the primary with the highest WAL position, or None if there is no primary."""
    return max((said for said in told if said.role == "primary"), key=lambda said: said.written or 0, default=None)


def _copy(place: Place, told: PatroniReading | Unknown, primary: PatroniReading | None, confirmed: set[str]) -> Copy:
    if isinstance(told, Unknown):
        heard_of = place.host in confirmed  # the primary reports this even if the standby does not respond
        return Copy(place.host, place.site, "", "", None, heard_of, False, None, None, (), told)
    written = primary.written if primary else None
    lag = max(0, written - told.replayed) if written is not None and told.replayed is not None else None
    return Copy(
        host=place.host,
        site=place.site,
        role=told.role,
        state=told.state,
        timeline=told.timeline,
        synchronous=place.host in confirmed,
        paused=told.paused,
        lag_bytes=lag,
        lag_seconds=_behind(told, lag),
        versions=tuple(_versions(told)),
        foreign=primary is not None and "" != told.system != primary.system != "",
        streams=told.streams or told.role == "primary",
    )


def _versions(told: PatroniReading) -> Iterator[str]:
    if told.server:
        yield f"PostgreSQL {told.server // 10000}.{told.server % 10000}"
    if told.patroni:
        yield f"Patroni {told.patroni}"


def _behind(told: PatroniReading, lag: int | None) -> float | None:
    """Return a standby's lag in seconds: the age of its last replayed transaction, or 0 if it has all WAL."""
    if not lag:
        return None if lag is None else 0.0
    return max(0.0, (told.at - told.replayed_at).total_seconds()) if told.replayed_at else None


def _lag(copy: Copy) -> Text:
    seconds = "?" if copy.lag_seconds is None else f"{copy.lag_seconds:.1f}"
    return Text(
        f"{copy.host} {copy.lag_bytes} B / {seconds} s behind", f"{copy.host} 落后 {copy.lag_bytes} 字节 / {seconds} 秒"
    )


def _one_primary(view: DatabaseView) -> Iterator[Remark]:
    leaders = [copy.host for copy in view.leaders]
    if len(leaders) > 1:
        names = ", ".join(leaders)
        yield failed("", f"more than one primary: {names}", f"主库不止一个：{names}")
    if not leaders and not view.dark:
        yield failed("", "there is no primary", "没有主库")
    elif not leaders:
        yield unknown("", Text("none of the responding servers is primary", "已应答的服务器中没有主库"))


def _confirmed(view: DatabaseView) -> Iterator[Remark]:
    if view.promised and view.leaders and not view.synchronous:
        yield failed(
            view.leaders[0].host,
            "there is no synchronous standby: commits are acknowledged without replication",
            "没有同步备库：提交未经复制即被确认",
        )
    elif view.promised and view.leaders and {c.site for c in view.copies if c.synchronous} == {view.leaders[0].site}:
        yield failed(view.leaders[0].host, "there is no synchronous standby at another site", "其他中心没有同步备库")
    elif view.promised and not view.leaders:
        yield unknown(
            "", Text("synchronous standbys are unknown because no primary was found", "未找到主库，无法确定同步备库")
        )


def _all_run(view: DatabaseView) -> Iterator[Remark]:
    for copy in view.copies:
        if copy.unknown:
            yield silence(copy.host, copy.unknown)
        elif not copy.runs:
            yield failed(copy.host, f"PostgreSQL is {copy.state}", f"PostgreSQL 状态为 {copy.state}")


def _close(view: DatabaseView) -> Iterator[Remark]:
    for copy in view.copies:
        if copy.unknown or copy.role == "primary":
            continue
        if copy.lag_bytes is None:
            yield unknown(copy.host, Text("the replication lag is unknown", "复制延迟未知"))
        elif copy.lag_bytes > MOST_LAG_BYTES or (copy.lag_seconds or 0) > MOST_LAG_SECONDS:
            text = _lag(copy)
            yield failed(copy.host, text.en, text.zh)
        elif not copy.streams:
            yield failed(copy.host, "the standby is not streaming WAL", "备库未在流式接收 WAL")


def _one_history(view: DatabaseView) -> Iterator[Remark]:
    leaders = view.leaders
    for copy in view.copies:
        if len(leaders) == 1 and copy.timeline not in {None, leaders[0].timeline}:
            yield failed(
                copy.host,
                f"the server is on timeline {copy.timeline}, but the primary is on {leaders[0].timeline}",
                f"其时间线为 {copy.timeline}，主库为 {leaders[0].timeline}",
            )
        elif copy.foreign:
            yield failed(
                copy.host, "the database system identifier differs from the primary's", "数据库系统标识符与主库不同"
            )


def _recent(view: DatabaseView) -> Iterator[Remark]:
    for copy in view.copies:
        for version in copy.versions:
            name, _, number = version.partition(" ")
            if name == "Patroni" and tuple(int(n) for n in number.split(".")[:2] if n.isdigit()) < LEAST_PATRONI:
                yield failed(copy.host, f"{version} can lose acknowledged writes", f"{version} 可能丢失已确认的写入")


def _automatic(view: DatabaseView) -> Iterator[Remark]:
    if any(copy.paused for copy in view.copies):
        yield failed("", "Patroni is paused: automatic failover is disabled", "Patroni 已暂停：不会自动切换")


def _check_poolers(view: DatabaseView) -> Iterator[Remark]:
    """Report a failing pooler only if its PostgreSQL server responds; otherwise the server's finding covers both."""
    for host, result in view.poolers.items():
        if isinstance(result, Unknown) and isinstance(view.servers.get(host), ServerReading):
            why = result.reason
            yield failed(host, f"a query through the connection pooler failed: {why.en}", f"连接池不可用：{why.zh}")


RULES = (
    Rule("S01", Text("A cluster has one primary.", "每个集群有且仅有一个主库。"), _one_primary),
    Rule("S02", Text("Replication is synchronous where declared.", "声明为同步复制的集群有同步备库。"), _confirmed),
    Rule("S03", Text("Every server of a cluster is running.", "集群的每台服务器都在运行。"), _all_run),
    Rule("S04", Text("Replication lag is within limits.", "复制延迟未超过上限。"), _close),
    Rule("S05", Text("All standbys are on the primary's timeline.", "所有备库与主库处于同一时间线。"), _one_history),
    Rule("S06", Text("Patroni is 4.1 or newer.", "Patroni 不低于 4.1。"), _recent),
    Rule("S07", Text("Failover is automatic.", "自动切换处于启用状态。"), _automatic),
    *durability.RULES,
    Rule("S18", Text("Every connection pooler serves queries.", "每个连接池均可执行查询。"), _check_poolers),
)
KIND = Kind((Subject(database_views, RULES),), PROOFS, _questions)
