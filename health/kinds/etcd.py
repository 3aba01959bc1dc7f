"""Health rules and a smoke test for etcd clusters: leader, quorum, alarms and free space."""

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
"""The alarm etcd raises when its data exceeds the quota; it then refuses writes until the alarm is disarmed."""
MOST_FULL = 0.8


@dataclass(frozen=True)
class QuorumView:
    """The status of one etcd cluster: its members in inventory order, and each member's storage quota in bytes."""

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
        """Return the members that did not respond and may still be running: they did not refuse the connection."""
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
        """Return the leader's host name, or an empty string if the leader did not respond."""
        return next((host for host, told in self.told.items() if self.agreed and told.member == self.agreed), "")

    @property
    def margin(self) -> int | None:
        """Return how many healthy members can fail before quorum is lost; None if there is no confirmed quorum."""
        margin = len(self.following) - self.quorum
        return margin if margin >= 0 else None

    @property
    def may_lose(self) -> int | None:
        """Return how many member failures the cluster tolerates; 0 during a NOSPACE alarm, which blocks all writes."""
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
    """Yield one view per etcd cluster."""
    for name, places in fleet.stores().items():
        quotas = {host: told for host, told in readings.of(read_quota).items() if host in {p.host for p in places}}
        yield QuorumView(name, {place.host: readings.of(read_etcd)[place.host] for place in places}, quotas)


def _majority(view: QuorumView) -> Iterator[Remark]:
    if len(view.following) >= view.quorum:
        return
    en = f"{len(view.following)} of {len(view.members)} members agree on a leader; quorum needs {view.quorum}"
    zh = f"{len(view.members)} 个成员中 {len(view.following)} 个一致，需要 {view.quorum} 个"
    if len(view.following) + len(view.dark) >= view.quorum:
        yield unknown("", Text(en, zh))
    else:
        yield failed("", en, zh)


def _margin(view: QuorumView) -> Iterator[Remark]:
    """Report a cluster that one more failure would stop. Single-member clusters serve only a standby and are exempt."""
    if len(view.members) < 3 or view.margin is None or view.margin > 0:
        return
    en, zh = "tolerates 0 failures: losing one more member loses quorum", "可容忍 0 个故障：再失去一个成员即失去多数派"
    yield unknown("", Text(en, zh)) if view.dark else failed("", en, zh)


def _answers(view: QuorumView) -> Iterator[Remark]:
    for host, silent in view.silent.items():
        yield silence(host, silent)
    for host, told in view.told.items():
        if not told.leader:
            yield failed(host, "the member has no leader", "该成员没有领导者")
        elif host not in view.following:
            yield failed(host, "the member follows a different leader than the others", "跟随的领导者与其他成员不同")


def _alarms(view: QuorumView) -> Iterator[Remark]:
    for host, told in view.told.items():
        for alarm in told.alarms:
            out = _way_out(told) if FULL in alarm else Text("", "")
            yield failed(host, f"etcd alarm: {alarm.strip()}{out.en}", f"etcd 告警：{alarm.strip()}{out.zh}")


def _room(view: QuorumView) -> Iterator[Remark]:
    for host, told in view.told.items():
        quota = view.quotas.get(host)
        if isinstance(quota, Unknown):
            yield silence(host, quota)
        elif quota and told.size_bytes > MOST_FULL * quota:
            size, most, out = told.size_bytes / 2**20, quota / 2**20, _way_out(told)
            yield failed(
                host,
                f"etcd uses {size:.0f} MB of its {most:.0f} MB quota and will refuse writes when it is full{out.en}",
                f"其数据已占 {most:.0f} MB 中的 {size:.0f} MB，占满后将拒绝写入{out.zh}",
            )


def _way_out(told: EtcdReading) -> Text:
    """Return a message suffix with the commands that free space in etcd and disarm the alarm."""
    words = f"etcdctl compact {told.revision}; etcdctl defrag --cluster; etcdctl alarm disarm"
    return Text(f". Run on one member: {words}", f"。请在一个成员上执行：{words}")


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
        raise Disproved(
            f"the test key could not be read through {reader.host}, or not deleted",
            f"测试键无法经 {reader.host} 读出，或未能删除",
        )
    return Text(
        f"a test key was written, read through {reader.host} and deleted", f"测试键已写入、经 {reader.host} 读出并删除"
    )


RULES = (
    Rule("S11", Text("A majority agrees on a leader.", "多数成员认同同一领导者。"), _majority),
    Rule("S12", Text("etcd tolerates the failure of one member.", "etcd 可容忍一个成员故障。"), _margin),
    Rule(
        "S13",
        Text("Every etcd member responds and follows the leader.", "每个 etcd 成员都应答并跟随领导者。"),
        _answers,
    ),
    Rule("S14", Text("No etcd member has an alarm.", "没有 etcd 成员告警。"), _alarms),
    Rule("S15", Text("etcd has free space for writes.", "etcd 有剩余空间可供写入。"), _room),
)
PROOFS = (
    Rule(
        "V06", Text("Every etcd member serves quorum reads and writes.", "每个 etcd 成员都可完成多数派读写。"), _stores
    ),
)
KIND = Kind((Subject(quorum_views, RULES),), PROOFS, _questions)
