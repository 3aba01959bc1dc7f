"""The `etcd` service kind: the cluster whose quorum decides which database node is primary."""

from collections.abc import Iterator, Mapping
from itertools import combinations

from govcloud.text import Text
from topology.derived import application_traffic as traffic
from topology.derived.dependencies import find_candidates
from topology.derived.distances import round_trips
from topology.derived.service_kind import MANAGEMENT, ZONE, KindIngressRule, ServiceKindSpec, list_leased_databases
from topology.derived.timings import MAX_ELECTION_MS, compute_etcd_timings
from topology.diagnostics.rules import Problem
from topology.failure_model.failure_state import EtcdModel, ServerSlot
from topology.failure_model.hosts import HostGroup, get_full_placement, group_hosts
from topology.model import Cloud, Service
from topology.review.context import ReviewContext, error_rule, warning_rule


def _list_clusters(context: ReviewContext) -> Iterator[tuple[str, Service, int]]:
    """Yield each etcd service with the number of its members."""
    for name, service in context.cloud.of_kind("etcd").items():
        yield name, service, sum(service.placement.values())


def _find_even_clusters(context: ReviewContext) -> Iterator[Problem]:
    for name, _, members in _list_clusters(context):
        if members % 2 == 0:
            message = Text(
                f"{members} etcd members tolerate {(members - 1) // 2} failure(s), the same as {members - 1} would",
                f"{members} 个成员只能失去 {(members - 1) // 2} 个，并不比 {members - 1} 个更多",
            )
            yield Problem(
                ("services", name, "placement"), message, Text("place an odd number of members", "请部署奇数个成员")
            )


def _find_single_site_majorities(context: ReviewContext) -> Iterator[Problem]:
    majorities: dict[str, set[tuple[str, ...]]] = {}
    for user, _, store in context.needs:
        majorities.setdefault(store, set()).add(context.sites_of(context.cloud.services[user]))
    for name, service, members in _list_clusters(context):
        for site, count in service.placement.items():
            # Exempt if all its databases are at that site only: they fail with the site anyway.
            if count > members // 2 and len(context.cloud.sites) > 1 and majorities.get(name) != {(site,)}:
                message = Text(
                    f"{count} of {members} etcd members are at {site}: losing that site loses the quorum",
                    f"{members} 个成员中有 {count} 个在 {site}：失去该中心即失去多数",
                )
                fix = Text("spread the members over three sites", "请将成员分布到三个中心")
                yield Problem(("services", name, "placement", site), message, fix)


def _find_distant_members(context: ReviewContext) -> Iterator[Problem]:
    known = round_trips(context.cloud)
    for name, service, _ in _list_clusters(context):
        pairs = combinations(context.sites_of(service), 2)
        apart = max(((known.get(frozenset(pair), 0.0), pair) for pair in pairs), default=(0.0, ()))
        election = compute_etcd_timings(apart[0])[1]
        if election > MAX_ELECTION_MS:
            message = Text(
                f"the round trip between {' and '.join(apart[1])} is {apart[0]:g} ms, which needs an election timeout "
                f"of {election} ms; etcd allows at most {MAX_ELECTION_MS} ms",
                f"{'、'.join(apart[1])} 之间往返 {apart[0]:g} 毫秒：选举超时需 {election} 毫秒，"
                f"超过 etcd 上限 {MAX_ELECTION_MS}",
            )
            fix = Text(
                "check latency_ms of the links, or place the etcd members closer",
                "请检查线路的 latency_ms，或就近部署成员",
            )
            yield Problem(("services", name, "placement"), message, fix)


def _build_failure_model(cloud: Cloud, name: str) -> tuple[EtcdModel, Mapping[ServerSlot, HostGroup]]:
    members = get_full_placement(cloud, name)
    return EtcdModel(members), group_hosts("store", name, members)


def _list_proxy_ingress(cloud: Cloud, name: str) -> Iterator[KindIngressRule]:
    databases = (one for one in list_leased_databases(cloud) if name in find_candidates(cloud, one, "etcd"))
    proxies = dict.fromkeys(proxy for one in databases for proxy in traffic.list_naming_services(cloud, one))
    yield from traffic.admit_other_zones(cloud, name, proxies, (2379,), "the proxies read the leader lease")


KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", 2379, ZONE, "clients of the consensus store"),
        KindIngressRule("tcp", 2380, ZONE, "members at the other sites"),
        KindIngressRule("tcp", 2379, MANAGEMENT, "status, and plans that compare and fence"),
    ),
    ingress_of=_list_proxy_ingress,
    drilled=True,
    is_etcd_client=True,
    shape=_build_failure_model,
    down=Text("etcd has lost its quorum", "成员不足多数"),
    reviews=(
        warning_rule(
            "T344",
            "etcd has an odd number of members; an even number adds no fault tolerance.",
            "etcd 的偶数成员不增加容错能力。",
            _find_even_clusters,
        ),
        warning_rule(
            "T345",
            "No single site holds a majority of the etcd members, since losing it would lose the quorum.",
            "etcd 的多数若在一个中心，会随该中心一同失去。",
            _find_single_site_majorities,
        ),
        error_rule(
            "T584",
            "The etcd election timeout is ten round trips and must not exceed 50 s.",
            "etcd 成员须在十个往返之内且 50 秒之内选出主节点。",
            _find_distant_members,
        ),
    ),
)
