"""Health rules and smoke tests for object stores (replication, write quorum, free space) and their backups."""

import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health import backups
from health.findings import HealthFinding, failed, probe_failure
from health.probes.exporter import read_host
from health.probes.http_client import ProbeClient
from health.probes.objects import (
    ObjectServerReading,
    delete_object,
    get_local_object,
    list_object_stores,
    put_object,
    read_object_server,
)
from health.readings import Readings
from health.service_checks import HealthRule, ProbeCall, RuleGroup, ServiceChecks
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from health.stalls import HostReadings, check_volume_watch
from inventories.fleet import Fleet, Host

MIN_FREE_BYTES = 16 << 20
"""A disk with less free space than this counts as full, because the remainder is too small for an object."""
HISTORY_WARNING_PERCENT = 80


@dataclass(frozen=True)
class ObjectStoreView:
    """The status of one object store.

    `replicas` maps each server to the number of the replica that it holds. `quorum` is how many replicas must store an
    object before the write succeeds.
    """

    name: str
    servers: Mapping[str, ObjectServerReading | Unknown]
    replicas: Mapping[str, int]
    quorum: int
    kind: str = "object-store"
    hosts: HostReadings = field(default_factory=dict)

    @property
    def answering(self) -> dict[str, ObjectServerReading]:
        return {host: reading for host, reading in self.servers.items() if isinstance(reading, ObjectServerReading)}

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(sorted({reading.version for reading in self.answering.values()}))

    @property
    def replica_count(self) -> int:
        return len(set(self.replicas.values()))

    @property
    def writable_replicas(self) -> int:
        """Return how many replicas can be written, counted from the server that reaches the most replicas."""
        return max(self._count_writable_replicas(), default=0)

    @property
    def may_lose(self) -> int | None:
        """Return how many more replicas can fail before writes stop.

        The number is the lowest among the servers that can still reach a write quorum.

        In a partial network partition, all writes may depend on the one site that reaches both others.
        """
        spare = (count - self.quorum for count in self._count_writable_replicas() if count >= self.quorum)
        return min(spare, default=0 if self.has_unreplicated_writes else None)

    @property
    def accepts_writes(self) -> bool | None:
        """Return whether any server can store an object; None if that is unknown because a server is unreachable."""
        if self.may_lose is not None:
            return True
        is_silent = any(isinstance(reading, Unknown) and not reading.is_refused for reading in self.servers.values())
        return None if is_silent else False

    @property
    def has_unreplicated_writes(self) -> bool:
        """Return whether a site acknowledges writes with a single replica."""
        return any(reading.alone and reading.free_bytes >= MIN_FREE_BYTES for reading in self.answering.values())

    def _count_writable_replicas(self) -> Iterator[int]:
        usable = {host for host, reading in self.answering.items() if reading.free_bytes >= MIN_FREE_BYTES}
        for reading in self.answering.values():
            reached = usable.difference(reading.unreachable)
            yield self.replica_count - len({replica for host, replica in self.replicas.items() if host not in reached})

    def summary(self) -> Text:
        free_bytes = [reading.free_bytes for reading in self.answering.values()]
        free = f"{min(free_bytes) / (1 << 30):.0f}" if free_bytes else "?"
        if self.has_unreplicated_writes:
            return Text(
                f"degraded: one site acknowledges writes with 1 of {self.replica_count} replicas; {free} GiB free",
                f"降级：单个中心仅以 {self.replica_count} 份副本中的 1 份确认写入；剩余 {free} GiB",
            )
        return Text(
            f"{self.writable_replicas} of {self.replica_count} replicas writable, "
            f"a write needs {self.quorum}; {free} GiB free",
            f"{self.replica_count} 份副本中 {self.writable_replicas} 份可写，"
            f"写入需要 {self.quorum} 份；剩余 {free} GiB",
        )

    def document(self) -> dict[str, Any]:
        servers = {
            host: {"unknown": reading.reason.en}
            if isinstance(reading, Unknown)
            else {**asdict(reading), "unknown": None}
            for host, reading in self.servers.items()
        }
        return {
            "copies": self.replica_count,
            "writable": self.writable_replicas,
            "quorum": self.quorum,
            "servers": servers,
        }


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    for hosts in list_object_stores(fleet, web.keys).values():
        yield from (ProbeCall(read_object_server, host.name, (web, host)) for host in hosts)


def list_object_store_views(fleet: Fleet, readings: Readings) -> Iterator[ObjectStoreView]:
    """Yield the status of each object store whose servers were probed."""
    responses = readings.of(read_object_server)
    for name, hosts in list_object_stores(fleet).items():
        if hosts[0].name in responses:
            store = hosts[0].object_store
            servers = {host.name: responses[host.name] for host in hosts}
            metrics = {host: reading for host, reading in readings.of(read_host).items() if host in servers}
            yield ObjectStoreView(name, servers, store.replica_by_server, store.quorum, hosts=metrics)


def _check_connectivity(view: ObjectStoreView) -> Iterator[HealthFinding]:
    for host, reading in view.servers.items():
        if isinstance(reading, Unknown):
            yield probe_failure(host, reading)
        elif unreachable := [other for other in reading.unreachable if other in view.answering]:
            yield failed(
                host, f"the server cannot reach {', '.join(unreachable)}", f"无法连接 {'、'.join(unreachable)}"
            )


def _check_replication(view: ObjectStoreView) -> Iterator[HealthFinding]:
    if any(reading.free_bytes < MIN_FREE_BYTES for reading in view.answering.values()):
        return  # a full disk stalls replication, and rule S55 already reports it
    for host, reading in view.answering.items():
        if not reading.in_sync and not reading.unreachable:
            yield failed(host, "objects are still being replicated to the other servers", "仍在向其他服务器复制对象")


def _check_free_space(view: ObjectStoreView) -> Iterator[HealthFinding]:
    for host, reading in view.answering.items():
        if reading.free_bytes < MIN_FREE_BYTES:
            yield failed(
                host,
                "the disk is full and new objects are refused: raise volume_gb and deploy",
                "磁盘已满，不再接收新对象：请调大 volume_gb 后重新部署",
            )


def _check_history_space(view: ObjectStoreView) -> Iterator[HealthFinding]:
    percent = max((reading.history_percent for reading in view.answering.values()), default=0)
    if percent >= HISTORY_WARNING_PERCENT:
        yield failed(
            view.name,
            f"a bucket or folder has used {percent}% of its history; when that is full, its files cannot be changed or "
            "deleted: find it with `govcloud restore`, and raise its history_gb",
            f"某存储桶或文件夹的历史版本已用 {percent}%；用满后其文件将无法修改或删除：请用 `govcloud restore` 查找，"
            "并调大其 history_gb",
        )


def _check_unreplicated_writes(view: ObjectStoreView) -> Iterator[HealthFinding]:
    for host, reading in view.answering.items():
        if reading.takeover:
            yield failed(
                host,
                "since the DR failover, new objects have one replica; replication resumes when an active site is back",
                "灾备接管后新对象只有一份副本；任一生产中心恢复后自动恢复复制",
            )
        elif reading.alone:
            yield failed(
                host,
                "this site acknowledges writes without replication: once another site is back, remove "
                "/etc/govcloud/objects-alone and restart govcloud-objects",
                "本中心正单独确认写入：其他中心恢复后，请删除 /etc/govcloud/objects-alone 并重启 govcloud-objects",
            )


def _list_replication_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for name, hosts in list_object_stores(tools.fleet, tools.keys).items():
        for host in hosts:
            run = partial(_verify_replication, tools.web, host, hosts, f"verify/{secrets.token_hex(8)}")
            yield SmokeTest("V20", name, host.name, run)


def _verify_replication(web: ProbeClient, writer: Host, hosts: Sequence[Host], name: str) -> Text:
    content, sites = secrets.token_bytes(4096), {host.site: host for host in hosts}
    put_object(web, writer, name, content)
    try:
        lacking = [site for site, host in sites.items() if get_local_object(web, host, name) != content]
    finally:
        delete_object(web, writer, name)
    if lacking:
        raise SmokeTestFailed(
            f"an object written through this server is missing or differs at {', '.join(lacking)}",
            f"在此写入的对象未到达 {'、'.join(lacking)}",
        )
    return Text(
        f"an object written through this server was read at {', '.join(sites)}",
        f"在此写入的对象可在 {'、'.join(sites)} 读到",
    )


RULES = (
    HealthRule(
        "S53",
        Text("The servers of an object store reach each other.", "对象存储的各服务器互相连通。"),
        _check_connectivity,
    ),
    HealthRule("S54", Text("Every object is fully replicated.", "每个对象的副本齐全。"), _check_replication),
    HealthRule("S55", Text("There is free space for new objects.", "有空间存放新对象。"), _check_free_space),
    HealthRule(
        "S56",
        Text("No site acknowledges object writes without replication.", "没有中心被设为单独写入对象。"),
        _check_unreplicated_writes,
    ),
    HealthRule(
        "S57",
        Text("Every object server's volume completes writes.", "每台对象服务器的数据卷都能完成写入。"),
        lambda view: check_volume_watch(view.hosts, view.kind),
    ),
    HealthRule(
        "S58",
        Text("Every bucket and folder has space for its history.", "每个存储桶和文件夹都有空间保存历史版本。"),
        _check_history_space,
    ),
)
SMOKE_TESTS = (
    HealthRule(
        "V20",
        Text("An object written through any server is at every site.", "经任一服务器写入的对象在每个中心都有副本。"),
        _list_replication_tests,
    ),
)
KIND = ServiceChecks(
    (RuleGroup(backups.list_backup_views, backups.RULES), RuleGroup(list_object_store_views, RULES)),
    (*backups.SMOKE_TESTS, *SMOKE_TESTS),
    _list_probes,
)
