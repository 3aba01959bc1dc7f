"""The `etcd` service kind: the cluster whose quorum decides which database node is primary."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import combinations

from govcloud.text import Text
from topology.assess.damage import Post, Store
from topology.assess.hosts import Hosts, everywhere, posts
from topology.derived.distances import round_trips
from topology.derived.service_kind import MANAGEMENT, ZONE, Ingress, Kind
from topology.derived.timings import MOST_ELECTION_MS, store_timings
from topology.diagnostics.check import Flaw
from topology.model import Cloud, Service
from topology.review.context import Situation, doubt, flaw


def _members(situation: Situation) -> Iterator[tuple[str, Service, int]]:
    """Yield each etcd service with the number of its members."""
    for name, service in situation.cloud.of_kind("etcd").items():
        yield name, service, sum(service.placement.values())


def _even(situation: Situation) -> Iterator[Flaw]:
    for name, _, members in _members(situation):
        if members % 2 == 0:
            message = Text(
                f"{members} members tolerate {(members - 1) // 2} failure(s), the same as {members - 1} would",
                f"{members} 个成员只能失去 {(members - 1) // 2} 个，并不比 {members - 1} 个更多",
            )
            yield Flaw(
                ("services", name, "placement"), message, Text("place an odd number of members", "请部署奇数个成员")
            )


def _majority(situation: Situation) -> Iterator[Flaw]:
    homes: dict[str, set[tuple[str, ...]]] = {}
    for user, _, store in situation.needs:
        homes.setdefault(store, set()).add(situation.homes(situation.cloud.services[user]))
    for name, service, members in _members(situation):
        for site, count in service.placement.items():
            # Exempt if all its databases are at that site only: they fail with the site anyway.
            if count > members // 2 and len(situation.cloud.sites) > 1 and homes.get(name) != {(site,)}:
                message = Text(
                    f"{count} of {members} members are at {site}: losing that site loses the quorum",
                    f"{members} 个成员中有 {count} 个在 {site}：失去该中心即失去多数",
                )
                fix = Text("spread the members over three sites", "请将成员分布到三个中心")
                yield Flaw(("services", name, "placement", site), message, fix)


def _too_far(situation: Situation) -> Iterator[Flaw]:
    known = round_trips(situation.cloud)
    for name, service, _ in _members(situation):
        pairs = combinations(situation.homes(service), 2)
        apart = max(((known.get(frozenset(pair), 0.0), pair) for pair in pairs), default=(0.0, ()))
        election = store_timings(apart[0])[1]
        if election > MOST_ELECTION_MS:
            message = Text(
                f"the round trip between {' and '.join(apart[1])} is {apart[0]:g} ms, which needs an election timeout "
                f"of {election} ms; etcd allows at most {MOST_ELECTION_MS} ms",
                f"{'、'.join(apart[1])} 之间往返 {apart[0]:g} 毫秒：选举超时需 {election} 毫秒，"
                f"超过 etcd 上限 {MOST_ELECTION_MS}",
            )
            fix = Text(
                "check latency_ms of the links, or place its members closer", "请检查线路的 latency_ms，或就近部署成员"
            )
            yield Flaw(("services", name, "placement"), message, fix)


def _shape(cloud: Cloud, name: str) -> tuple[Store, Mapping[Post, Hosts]]:
    members = everywhere(cloud, name)
    return Store(members), posts("store", name, members)


KIND = Kind(
    ingress=(
        Ingress("tcp", 2379, ZONE, "clients of the consensus store"),
        Ingress("tcp", 2380, ZONE, "members at the other sites"),
        Ingress("tcp", 2379, MANAGEMENT, "status, and plans that compare and fence"),
    ),
    drilled=True,
    shape=_shape,
    down=Text("it has lost its quorum", "成员不足多数"),
    reviews=(
        doubt(
            "T344",
            "etcd has an odd number of members; an even number adds no fault tolerance.",
            "etcd 的偶数成员不增加容错能力。",
            _even,
        ),
        doubt(
            "T345",
            "No single site holds a majority of the etcd members, since losing it would lose the quorum.",
            "etcd 的多数若在一个中心，会随该中心一同失去。",
            _majority,
        ),
        flaw(
            "T584",
            "The etcd election timeout is ten round trips and must not exceed 50 s.",
            "etcd 成员须在十个往返之内且 50 秒之内选出主节点。",
            _too_far,
        ),
    ),
)
