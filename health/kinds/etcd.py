"""Consensus stores: who leads, whether they take writes, and how many members may still be lost."""

from __future__ import annotations

import secrets
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kind import Kind, Question, Rule, Subject, asked
from health.probes import etcd
from health.probes.etcd import EtcdReading, read_etcd, read_quota
from health.probes.fleet import Fleet, Place
from health.probes.web import Web
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, silence, unknown

FULL = "NOSPACE"
"""The alarm of a store whose data fill their quota: it takes no writes until the alarm is disarmed."""
MOST_FULL = 0.8


@dataclass(frozen=True)
class QuorumView:
    """The members of one store in the order of the inventory; `quotas` are the bytes that the data of each may take."""

    name: str
    members: dict[str, EtcdReading | Unknown]
    quotas: Mapping[str, float | Unknown | None] = field(default_factory=dict)
    kind: str = "etcd"

    @property
    def quorum(self) -> int:
        return len(self.members) // 2 + 1

    @property
    def told(self) -> dict[str, EtcdReading]:
        return {host: told for host, told in self.members.items() if isinstance(told, EtcdReading)}

    @property
    def silent(self) -> dict[str, Unknown]:
        return {host: told for host, told in self.members.items() if isinstance(told, Unknown)}

    @property
    def dark(self) -> tuple[str, ...]:
        """Return the members that may be well for all we know."""
        return tuple(host for host, told in self.silent.items() if not told.shut)

    @property
    def agreed(self) -> str:
        """Return the id of the leader that most members follow; empty when none does."""
        leaders = Counter(told.leader for told in self.told.values() if told.leader)
        return leaders.most_common(1)[0][0] if leaders else ""

    @property
    def following(self) -> tuple[str, ...]:
        return tuple(host for host, told in self.told.items() if self.agreed and told.leader == self.agreed)

    @property
    def leader(self) -> str:
        """Return the host that leads; empty when it is not among those that answer."""
        return next((host for host, told in self.told.items() if self.agreed and told.member == self.agreed), "")

    @property
    def margin(self) -> int | None:
        """Return how many of the members known to be well may go; silent ones are not counted on."""
        margin = len(self.following) - self.quorum
        return margin if margin >= 0 else None

    @property
    def may_lose(self) -> int | None:
        """A store that takes no writes decides nothing, however many members it has."""
        return 0 if any(FULL in alarm for told in self.told.values() for alarm in told.alarms) else self.margin

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(f"etcd {told.version}" for told in self.told.values()))

    def summary(self) -> Text:
        well, all_ = len(self.following), len(self.members)
        return Text(
            f"leader {self.leader or '?'}; {well} of {all_} agree",
            f"领导者 {self.leader or '?'}；{all_} 个中 {well} 个一致",
        )

    def document(self) -> dict[str, Any]:
        rows = [
            {
                "host": host,
                "leads": host == self.leader,
                "follows": host in self.following,
                "unknown": told.reason.en if isinstance(told, Unknown) else None,
            }
            for host, told in self.members.items()
        ]
        return {"leader": self.leader or None, "quorum": self.quorum, "members": rows}


def _questions(fleet: Fleet, web: Web) -> Iterator[Question]:
    for reader in (read_etcd, read_quota):
        yield from asked(reader, "etcd_cluster")(fleet, web)


def quorum_views(fleet: Fleet, readings: Readings) -> Iterator[QuorumView]:
    """Yield a view per store."""
    for name, places in fleet.stores().items():
        quotas = {host: told for host, told in readings.of(read_quota).items() if host in {p.host for p in places}}
        yield QuorumView(name, {place.host: readings.of(read_etcd)[place.host] for place in places}, quotas)


def _majority(view: QuorumView) -> Iterator[Remark]:
    if len(view.following) >= view.quorum:
        return
    en = f"{len(view.following)} of {len(view.members)} members agree, {view.quorum} are needed"
    zh = f"{len(view.members)} 个成员中 {len(view.following)} 个一致，需要 {view.quorum} 个"
    if len(view.following) + len(view.dark) >= view.quorum:
        yield unknown("", Text(en, zh))
    else:
        yield failed("", en, zh)


def _margin(view: QuorumView) -> Iterator[Remark]:
    """A store of one member has no margin by design: what it decides for is a copy itself."""
    if len(view.members) < 3 or view.margin is None or view.margin > 0:
        return
    en, zh = "may lose: 0; the next loss stops it", "可失去：0；再失去一个即停止"
    yield unknown("", Text(en, zh)) if view.dark else failed("", en, zh)


def _answers(view: QuorumView) -> Iterator[Remark]:
    for host, silent in view.silent.items():
        yield silence(host, silent)
    for host, told in view.told.items():
        if not told.leader:
            yield failed(host, "it follows no leader", "没有可跟随的领导者")
        elif host not in view.following:
            yield failed(host, "it follows another leader than the others", "跟随的领导者与其他成员不同")


def _alarms(view: QuorumView) -> Iterator[Remark]:
    for host, told in view.told.items():
        for alarm in told.alarms:
            out = _way_out(told) if FULL in alarm else Text("", "")
            yield failed(host, f"it complains: {alarm.strip()}{out.en}", f"告警：{alarm.strip()}{out.zh}")


def _room(view: QuorumView) -> Iterator[Remark]:
    for host, told in view.told.items():
        quota = view.quotas.get(host)
        if isinstance(quota, Unknown):
            yield silence(host, quota)
        elif quota and told.size_bytes > MOST_FULL * quota:
            size, most, out = told.size_bytes / 2**20, quota / 2**20, _way_out(told)
            yield failed(
                host,
                f"its data take {size:.0f} of {most:.0f} MB, and then it takes no writes{out.en}",
                f"其数据已占 {most:.0f} MB 中的 {size:.0f} MB，占满后将拒绝写入{out.zh}",
            )


def _way_out(told: EtcdReading) -> Text:
    """Return what makes room in a store; alarms stay until they are disarmed."""
    words = f"etcdctl compact {told.revision}; etcdctl defrag --cluster; etcdctl alarm disarm"
    return Text(f". At a member: {words}", f"。请在一个成员上执行：{words}")


def _stores(tools: Tools) -> Iterator[Proof]:
    for members in tools.fleet.stores().values():
        for writer, reader in zip(members, (*members[1:], members[0]), strict=True):
            yield Proof("V06", writer.service, writer.host, partial(_marker, tools, writer, reader))


def _marker(tools: Tools, writer: Place, reader: Place) -> Text:
    key, value = f"/govcloud/verify/{secrets.token_hex(8)}", secrets.token_hex(8)
    etcd.put(tools.web, writer.address, key, value)
    seen = etcd.get(tools.web, reader.address, key)
    gone = etcd.delete(tools.web, writer.address, key)
    if seen != value or not gone:
        raise Disproved(f"what was written is not read through {reader.host}", f"经 {reader.host} 读不到写入的内容")
    return Text(f"written, read through {reader.host}, deleted", f"已写入、经 {reader.host} 读出并删除")


RULES = (
    Rule("S11", Text("A majority agrees on a leader.", "多数成员认同同一领导者。"), _majority),
    Rule("S12", Text("One member may be lost.", "可失去一个成员。"), _margin),
    Rule("S13", Text("Every member answers and follows.", "每个成员都应答并跟随。"), _answers),
    Rule("S14", Text("No member complains.", "没有成员告警。"), _alarms),
    Rule("S15", Text("A store has room for writes.", "仲裁服务有写入空间。"), _room),
)
PROOFS = (
    Rule("V06", Text("Every member of a store takes part in its majority.", "仲裁服务的每个成员都参与多数。"), _stores),
)
KIND = Kind((Subject(quorum_views, RULES),), PROOFS, _questions)
