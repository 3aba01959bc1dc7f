"""Health rules and smoke tests for object stores (replication, write quorum, free space) and their backups."""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health import backups
from health.kind import Kind, Question, Rule, Subject
from health.probes.fleet import Fleet, Place
from health.probes.objects import ServerReading, copy_at, delete_object, object_stores, put_object, read_server
from health.probes.web import Web
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, silence

FULL_BYTES = 16 << 20
"""A disk with less free space than this counts as full, because the remainder is too small for an object."""


@dataclass(frozen=True)
class StoreView:
    """The status of one object store. `replicas` maps each server to its replica number; a write needs `quorum`."""

    name: str
    servers: Mapping[str, ServerReading | Unknown]
    replicas: Mapping[str, int]
    quorum: int
    kind: str = "object-store"

    @property
    def answering(self) -> dict[str, ServerReading]:
        return {host: said for host, said in self.servers.items() if isinstance(said, ServerReading)}

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(sorted({said.version for said in self.answering.values()}))

    @property
    def copies(self) -> int:
        return len(set(self.replicas.values()))

    @property
    def writable(self) -> int:
        """Return how many replicas a write reaches through the best-connected server."""
        return max(self._writable(), default=0)

    @property
    def may_lose(self) -> int | None:
        """Return how many replica failures writes tolerate, as seen by the worst-connected server that can write.

        In a partial network partition, all writes may depend on the one site that reaches both others.
        """
        spare = (count - self.quorum for count in self._writable() if count >= self.quorum)
        return min(spare, default=0 if self.writes_alone else None)

    @property
    def writes_alone(self) -> bool:
        """Return whether a site acknowledges writes with a single replica."""
        return any(said.alone and said.free_bytes >= FULL_BYTES for said in self.answering.values())

    def _writable(self) -> Iterator[int]:
        usable = {host for host, said in self.answering.items() if said.free_bytes >= FULL_BYTES}
        for said in self.answering.values():
            reached = usable.difference(said.unreachable)
            yield self.copies - len({replica for host, replica in self.replicas.items() if host not in reached})

    def summary(self) -> Text:
        room = [said.free_bytes for said in self.answering.values()]
        free = f"{min(room) / (1 << 30):.0f}" if room else "?"
        if self.writes_alone:
            return Text(
                f"degraded: one site acknowledges writes with 1 of {self.copies} replicas; {free} GiB free",
                f"降级：单个中心仅以 {self.copies} 份副本中的 1 份确认写入；剩余 {free} GiB",
            )
        return Text(
            f"{self.writable} of {self.copies} replicas writable, a write needs {self.quorum}; {free} GiB free",
            f"{self.copies} 份副本中 {self.writable} 份可写，写入需要 {self.quorum} 份；剩余 {free} GiB",
        )

    def document(self) -> dict[str, Any]:
        servers = {
            host: {"unknown": said.reason.en} if isinstance(said, Unknown) else {**asdict(said), "unknown": None}
            for host, said in self.servers.items()
        }
        return {"copies": self.copies, "writable": self.writable, "quorum": self.quorum, "servers": servers}


def _questions(fleet: Fleet, web: Web) -> Iterator[Question]:
    for places in object_stores(fleet, web.keys).values():
        yield from (Question(read_server, place.host, (web, place)) for place in places)


def store_views(fleet: Fleet, readings: Readings) -> Iterator[StoreView]:
    """Yield one view per object store that was probed."""
    told = readings.of(read_server)
    for name, places in object_stores(fleet).items():
        if places[0].host in told:
            own = places[0].own
            replicas = {server["name"]: server["replica"] for server in own["object_store_servers"]}
            yield StoreView(name, {p.host: told[p.host] for p in places}, replicas, own["object_store_quorum"])


def _connected(view: StoreView) -> Iterator[Remark]:
    for host, said in view.servers.items():
        if isinstance(said, Unknown):
            yield silence(host, said)
        elif apart := [other for other in said.unreachable if other in view.answering]:
            yield failed(host, f"the server cannot reach {', '.join(apart)}", f"无法连接 {'、'.join(apart)}")


def _replicated(view: StoreView) -> Iterator[Remark]:
    if any(said.free_bytes < FULL_BYTES for said in view.answering.values()):
        return  # a full disk stalls replication, and rule S55 already reports it
    for host, said in view.answering.items():
        if not said.in_sync and not said.unreachable:
            yield failed(host, "objects are still being replicated to the other servers", "仍在向其他服务器复制对象")


def _has_room(view: StoreView) -> Iterator[Remark]:
    for host, said in view.answering.items():
        if said.free_bytes < FULL_BYTES:
            yield failed(
                host,
                "the disk is full and new objects are refused: raise volume_gb and deploy",
                "磁盘已满，不再接收新对象：请调大 volume_gb 后重新部署",
            )


def _waits(view: StoreView) -> Iterator[Remark]:
    for host, said in view.answering.items():
        if said.takeover:
            yield failed(
                host,
                "since the DR failover, new objects have one replica; replication resumes when an active site is back",
                "灾备接管后新对象只有一份副本；任一生产中心恢复后自动恢复复制",
            )
        elif said.alone:
            yield failed(
                host,
                "this site acknowledges writes without replication: once another site is back, remove "
                "/etc/govcloud/objects-alone and restart govcloud-objects",
                "本中心正单独确认写入：其他中心恢复后，请删除 /etc/govcloud/objects-alone 并重启 govcloud-objects",
            )


def _round_trips(tools: Tools) -> Iterator[Proof]:
    for name, places in object_stores(tools.fleet, tools.keys).items():
        for place in places:
            run = partial(_round_trip, tools.web, place, places, f"verify/{secrets.token_hex(8)}")
            yield Proof("V20", name, place.host, run)


def _round_trip(web: Web, writer: Place, places: Sequence[Place], name: str) -> Text:
    content, sites = secrets.token_bytes(4096), {place.site: place for place in places}
    put_object(web, writer, name, content)
    try:
        lacking = [site for site, place in sites.items() if copy_at(web, place, name) != content]
    finally:
        delete_object(web, writer, name)
    if lacking:
        raise Disproved(
            f"an object written through this server is missing or differs at {', '.join(lacking)}",
            f"在此写入的对象未到达 {'、'.join(lacking)}",
        )
    return Text(
        f"an object written through this server was read at {', '.join(sites)}",
        f"在此写入的对象可在 {'、'.join(sites)} 读到",
    )


RULES = (
    Rule("S53", Text("The servers of an object store reach each other.", "对象存储的各服务器互相连通。"), _connected),
    Rule("S54", Text("Every object is fully replicated.", "每个对象的副本齐全。"), _replicated),
    Rule("S55", Text("There is free space for new objects.", "有空间存放新对象。"), _has_room),
    Rule(
        "S56", Text("No site acknowledges object writes without replication.", "没有中心被设为单独写入对象。"), _waits
    ),
)
PROOFS = (
    Rule(
        "V20",
        Text("An object written through any server is at every site.", "经任一服务器写入的对象在每个中心都有副本。"),
        _round_trips,
    ),
)
KIND = Kind(
    (Subject(backups.backup_views, backups.RULES), Subject(store_views, RULES)), (*backups.PROOFS, *PROOFS), _questions
)
