"""Health rules and a smoke test for etcd clusters: quorum, equal data, alarms, free space and access filters."""

import secrets
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, probe_failure, unknown
from health.probes import etcd
from health.probes.etcd import EtcdReading, read_etcd, read_quota
from health.probes.etcd_hashes import read_member_hashes
from health.probes.exporter import HostReading, read_host
from health.probes.http_client import ProbeClient
from health.readings import Readings
from health.service_checks import HealthRule, ProbeCall, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from health.stalls import check_volume_watch
from inventories.components import Component
from inventories.fleet import Fleet, Host

NOSPACE_ALARM = "NOSPACE"
"""The alarm etcd raises when its data exceeds the quota; it then refuses writes until the alarm is disarmed."""
MAX_QUOTA_USAGE = 0.8
NOT_HASHED = Unknown(Text("it answered too late, or had no leader", "该成员应答过慢，或没有领导者"))


@dataclass(frozen=True)
class EtcdView:
    """The status of one etcd cluster: its members in inventory order, their quotas in bytes, and their hosts.

    `hashes` has the hash of each member's data at one revision, and is None if the members were not compared.
    """

    name: str
    members: dict[str, EtcdReading | Unknown]
    quotas: Mapping[str, float | Unknown | None] = field(default_factory=dict)
    hosts: Mapping[str, HostReading | Unknown] = field(default_factory=dict)
    hashes: Mapping[str, str | Unknown] | Unknown | None = None
    kind: str = "etcd"

    @property
    def quorum(self) -> int:
        return len(self.members) // 2 + 1

    @property
    def responding(self) -> dict[str, EtcdReading]:
        return {host: reading for host, reading in self.members.items() if isinstance(reading, EtcdReading)}

    @property
    def not_responding(self) -> dict[str, Unknown]:
        return {host: reading for host, reading in self.members.items() if isinstance(reading, Unknown)}

    @property
    def unreachable(self) -> tuple[str, ...]:
        """Return the members that did not respond and may still be running.

        A member that refused the connection is known to be down, so it is not included.
        """
        return tuple(host for host, reading in self.not_responding.items() if not reading.is_refused)

    @property
    def leader_id(self) -> str:
        """Return the id of the leader that most members follow; empty when none does."""
        leaders = Counter(reading.leader for reading in self.responding.values() if reading.leader)
        return leaders.most_common(1)[0][0] if leaders else ""

    @property
    def following(self) -> tuple[str, ...]:
        return tuple(
            host for host, reading in self.responding.items() if self.leader_id and reading.leader == self.leader_id
        )

    @property
    def leader(self) -> str:
        """Return the leader's host name, or an empty string if the leader did not respond."""
        return next(
            (host for host, reading in self.responding.items() if self.leader_id and reading.member == self.leader_id),
            "",
        )

    @property
    def diverged(self) -> tuple[str, ...]:
        """Return the members whose data differs from the majority's, or all that differ if no majority agrees."""
        hashes = self.hashes if isinstance(self.hashes, Mapping) else {}
        known = {host: digest for host in self.following if isinstance(digest := hashes.get(host), str)}
        counts = Counter(known.values())
        return tuple(host for host, digest in known.items() if len(counts) > 1 and counts[digest] < self.quorum)

    @property
    def quorum_margin(self) -> int | None:
        """Return how many healthy members can fail before quorum is lost; None if there is no confirmed quorum."""
        margin = len(self.following) - self.quorum
        return margin if margin >= 0 else None

    @property
    def may_lose(self) -> int | None:
        """Return how many member failures the cluster tolerates; 0 if it is full or its members have diverged."""
        is_full = any(NOSPACE_ALARM in alarm for reading in self.responding.values() for alarm in reading.alarms)
        return 0 if is_full or self.diverged else self.quorum_margin

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(f"etcd {reading.version}" for reading in self.responding.values()))

    @property
    def unfiltered_members(self) -> tuple[str, ...]:
        """Return the etcd members that have no access filter installed, and therefore let any client write any key."""
        readings = self.hosts.items()
        return tuple(host for host, one in readings if isinstance(one, HostReading) and one.etcd_filter_up is None)

    def summary(self) -> Text:
        healthy, total = len(self.following) - len(self.diverged), len(self.members)
        state = Text(
            f"leader {self.leader or '?'}; {healthy} of {total} agree",
            f"领导者 {self.leader or '?'}；{total} 个中 {healthy} 个一致",
        )
        if not self.unfiltered_members:
            return state
        return Text(
            f"{state.en}; clients can write any key until the next `govcloud deploy`",
            f"{state.zh}；下次执行 `govcloud deploy` 之前，客户端可写入任意键",
        )

    def document(self) -> dict[str, Any]:
        members = [
            {
                "host": host,
                "leads": host == self.leader,
                "follows": host in self.following,
                "unknown": reading.reason.en if isinstance(reading, Unknown) else None,
            }
            for host, reading in self.members.items()
        ]
        unfiltered = list(self.unfiltered_members)
        return {"leader": self.leader or None, "quorum": self.quorum, "members": members, "unfiltered": unfiltered}


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    for reader in (read_etcd, read_quota):
        yield from probe_hosts_running(reader, Component.ETCD)(fleet, web)
    for name, servers in fleet.etcd_clusters().items():
        if len(servers) > 1:
            yield ProbeCall(read_member_hashes, name, (web, {server.name: server.address for server in servers}))


def list_etcd_views(fleet: Fleet, readings: Readings) -> Iterator[EtcdView]:
    """Yield the status of each etcd cluster, built from the responses of its members."""
    for name, servers in fleet.etcd_clusters().items():
        quotas = {
            host: reading
            for host, reading in readings.of(read_quota).items()
            if host in {member.name for member in servers}
        }
        members = {server.name: readings.of(read_etcd)[server.name] for server in servers}
        hosts = {host: reading for host, reading in readings.of(read_host).items() if host in members}
        yield EtcdView(name, members, quotas, hosts, readings.of(read_member_hashes).get(name))


def _check_quorum(view: EtcdView) -> Iterator[HealthFinding]:
    if len(view.following) >= view.quorum:
        return
    en = f"{len(view.following)} of {len(view.members)} members agree on a leader; quorum needs {view.quorum}"
    zh = f"{len(view.members)} 个成员中 {len(view.following)} 个一致，需要 {view.quorum} 个"
    if len(view.following) + len(view.unreachable) >= view.quorum:
        yield unknown("", Text(en, zh))
    else:
        yield failed("", en, zh)


def _check_quorum_margin(view: EtcdView) -> Iterator[HealthFinding]:
    """Report an etcd cluster that would lose quorum if one more member failed.

    Clusters with fewer than three members are exempt, because they serve only a standby database.
    """
    if len(view.members) < 3 or view.quorum_margin is None or view.quorum_margin > 0:
        return
    en, zh = (
        "etcd tolerates 0 failures: losing one more member loses quorum",
        "etcd 可容忍 0 个故障：再失去一个成员即失去多数派",
    )
    yield unknown("", Text(en, zh)) if view.unreachable else failed("", en, zh)


def _check_members(view: EtcdView) -> Iterator[HealthFinding]:
    for host, no_response in view.not_responding.items():
        yield probe_failure(host, no_response)
    for host, reading in view.responding.items():
        if not reading.leader:
            yield failed(host, "the member has no leader", "该成员没有领导者")
        elif host not in view.following:
            yield failed(host, "the member follows a different leader than the others", "跟随的领导者与其他成员不同")


def check_member_data(view: EtcdView) -> Iterator[HealthFinding]:
    """Report the members that have diverged, or could not be compared although all members follow the leader."""
    page = "docs/runbooks/troubleshooting.md#diverged-etcd-members"
    compared = view.hashes if isinstance(view.hashes, Mapping) else {}
    has_majority = any(isinstance(compared.get(host), str) for host in {*view.following} - {*view.diverged})
    if view.diverged and not has_majority:
        hosts = ", ".join(view.diverged)
        yield failed(
            "",
            f"these etcd members hold different data, and no majority agrees: {hosts}. See {page}",
            f"以下 etcd 成员的数据不一致，且没有一致的多数派：{hosts}。参见 {page}",
        )
        return
    data = f"/var/lib/etcd/{view.name}"
    commands = f"sudo systemctl stop etcd && sudo mv -T {data} {data}.diverged"
    for host in view.diverged:
        yield failed(
            host,
            f"the etcd member's data differs from the majority's. On this host, run `{commands}`. "
            "Then run `govcloud recover`, which replaces the member",
            f"该 etcd 成员的数据与多数派不一致。请在该主机上执行 `{commands}`，再执行 `govcloud recover` 替换该成员",
        )
    if view.hashes is None or len(view.following) < len(view.members):  # S13 reports the missing members
        return
    for host in view.members:
        result = view.hashes if isinstance(view.hashes, Unknown) else compared.get(host, NOT_HASHED)
        if isinstance(result, Unknown):
            why = result.reason
            yield unknown(host, Text(f"the member's data was not compared: {why.en}", f"未能比对成员数据：{why.zh}"))


def _check_alarms(view: EtcdView) -> Iterator[HealthFinding]:
    for host, reading in view.responding.items():
        for alarm in reading.alarms:
            hint = _free_space_hint(reading) if NOSPACE_ALARM in alarm else Text("", "")
            yield failed(host, f"etcd alarm: {alarm.strip()}{hint.en}", f"etcd 告警：{alarm.strip()}{hint.zh}")


def _check_free_space(view: EtcdView) -> Iterator[HealthFinding]:
    for host, reading in view.responding.items():
        quota = view.quotas.get(host)
        if isinstance(quota, Unknown):
            yield probe_failure(host, quota)
        elif quota and reading.size_bytes > MAX_QUOTA_USAGE * quota:
            size, limit, hint = reading.size_bytes / 2**20, quota / 2**20, _free_space_hint(reading)
            yield failed(
                host,
                f"etcd uses {size:.0f} MB of its {limit:.0f} MB quota and will refuse writes when it is full{hint.en}",
                f"其数据已占 {limit:.0f} MB 中的 {size:.0f} MB，占满后将拒绝写入{hint.zh}",
            )


def _check_access_filters(view: EtcdView) -> Iterator[HealthFinding]:
    """Report the members whose access filter has stopped. S13 reports members that do not respond.

    A member that has never run a filter, as during its first deployment, is only named in the summary.
    """
    for host, reading in view.hosts.items():
        if host not in view.responding:
            continue
        if isinstance(reading, Unknown):
            yield unknown(host, reading.reason)
        elif reading.etcd_filter_up is False:
            yield failed(
                host,
                "the etcd access filter is not running: see `systemctl status govcloud-etcd-filter`",
                "etcd 访问过滤器未运行：请查看 `systemctl status govcloud-etcd-filter`",
            )


def _free_space_hint(reading: EtcdReading) -> Text:
    """Return a message suffix with the commands that free space in etcd and disarm the alarm."""
    commands = f"etcdctl compact {reading.revision}; etcdctl defrag --cluster; etcdctl alarm disarm"
    return Text(f". Run on one member: {commands}", f"。请在一个成员上执行：{commands}")


def _list_etcd_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for members in tools.fleet.etcd_clusters().values():
        for writer, reader in zip(members, (*members[1:], members[0]), strict=True):
            yield SmokeTest("V06", writer.service, writer.name, partial(_verify_write_and_read, tools, writer, reader))


def _verify_write_and_read(tools: SmokeTestContext, writer: Host, reader: Host) -> Text:
    key, value = f"/govcloud/verify/{secrets.token_hex(8)}", secrets.token_hex(8)
    etcd.put(tools.web, writer.address, key, value)
    read_back = etcd.get(tools.web, reader.address, key)
    deleted = etcd.delete(tools.web, writer.address, key)
    if read_back != value or not deleted:
        raise SmokeTestFailed(
            f"the test key could not be read through {reader.name}, or not deleted",
            f"测试键无法经 {reader.name} 读出，或未能删除",
        )
    return Text(
        f"a test key was written, read through {reader.name} and deleted", f"测试键已写入、经 {reader.name} 读出并删除"
    )


RULES = (
    HealthRule(
        "S11", Text("A majority of etcd members agrees on a leader.", "多数 etcd 成员认同同一领导者。"), _check_quorum
    ),
    HealthRule(
        "S12", Text("etcd tolerates the failure of one member.", "etcd 可容忍一个成员故障。"), _check_quorum_margin
    ),
    HealthRule(
        "S13",
        Text("Every etcd member responds and follows the leader.", "每个 etcd 成员都应答并跟随领导者。"),
        _check_members,
    ),
    HealthRule("S14", Text("No etcd member has an alarm.", "没有 etcd 成员告警。"), _check_alarms),
    HealthRule("S15", Text("etcd has free space for writes.", "etcd 有剩余空间可供写入。"), _check_free_space),
    HealthRule(
        "S19",
        Text("No etcd member's access filter has stopped.", "etcd 成员的访问过滤器均未停止。"),
        _check_access_filters,
    ),
    HealthRule(
        "S20",
        Text("Every etcd member's disk completes writes.", "每个 etcd 成员的磁盘都能完成写入。"),
        lambda view: check_volume_watch(view.hosts, view.kind),
    ),
    HealthRule("S29", Text("All etcd members hold the same data.", "所有 etcd 成员的数据一致。"), check_member_data),
)
SMOKE_TESTS = (
    HealthRule(
        "V06",
        Text("Every etcd member serves quorum reads and writes.", "每个 etcd 成员都可完成多数派读写。"),
        _list_etcd_tests,
    ),
)
KIND = ServiceChecks((RuleGroup(list_etcd_views, RULES),), SMOKE_TESTS, _list_probes)
