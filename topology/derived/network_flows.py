"""Resolves the source and target of each network flow (an allowed connection), and derives its ingress rules."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import Literal

from topology.derived.applications import DeclaredApplication, find_application
from topology.derived.cloud_cache import cache_per_cloud
from topology.derived.service_kind import APPLICATION, NAMED_DEPARTMENT, NETWORK, KindIngressRule
from topology.model import Cloud
from topology.model.flows import NetworkFlow


@dataclass(frozen=True)
class FlowEnd:
    """The source or target of a network flow. `name` is not affected by a rename.

    An end inside the cloud has `applications`, and one outside has `networks`.
    """

    kind: Literal["application", "department", "external", "cidr"]
    name: str
    applications: tuple[DeclaredApplication, ...] = ()
    networks: tuple[IPv4Network, ...] = ()

    @property
    def runs_elsewhere(self) -> bool:
        return any(one.spec.clients or one.spec.servers for one in self.applications)

    @property
    def rule_sources(self) -> tuple[str, ...]:
        """The sources of the ingress rules that admit this end."""
        if self.networks:
            return tuple(f"{NETWORK}{network}" for network in self.networks)
        return ((APPLICATION if self.kind == "application" else NAMED_DEPARTMENT) + self.name,)


@dataclass(frozen=True)
class ResolvedNetworkFlow:
    """An entry of `network_flows`, with its source and target resolved to applications or networks."""

    name: str
    spec: NetworkFlow
    source: FlowEnd
    target: FlowEnd

    @property
    def path(self) -> tuple[str, ...]:
        return ("network_flows", self.name)

    def list_rules(self) -> Iterator[KindIngressRule]:
        """Yield the ingress rules that each application at the target needs."""
        for first, last in self.spec.port_ranges:
            for source in self.source.rule_sources:
                yield KindIngressRule(self.spec.protocol, first, source, self.name, last if last > first else None)


def find_flow_ends(cloud: Cloud, text: str) -> list[FlowEnd]:
    """Return each application, department, external system or CIDR that a network flow's source or target can name.

    In a valid topology, `text` has exactly one match.
    """
    if "/" in text:
        try:
            return [FlowEnd("cidr", text, networks=(IPv4Network(text),))]
        except ValueError:
            return []
    ends = []
    if application := find_application(cloud, text):
        ends.append(FlowEnd("application", application.name, (application,)))
    if (department := cloud.current_names.reverse.translate_department(text)) in cloud.departments:
        declared = cloud.departments[department].applications.items()
        owned = tuple(
            DeclaredApplication(department, key, spec, cloud.current_names)
            for key, spec in declared
            if not (spec.clients or spec.servers)
        )
        ends.append(FlowEnd("department", department, owned))
    if system := cloud.external_systems.get(text):
        ends.append(FlowEnd("external", text, networks=system.networks))
    return ends


@cache_per_cloud
def list_network_flows(cloud: Cloud) -> tuple[ResolvedNetworkFlow, ...]:
    """Return the network flows in file order, except those whose source or target is unknown or ambiguous."""
    flows = []
    for name, spec in cloud.network_flows.items():
        sources, targets = find_flow_ends(cloud, spec.source), find_flow_ends(cloud, spec.target)
        if len(sources) == len(targets) == 1:
            flows.append(ResolvedNetworkFlow(name, spec, sources[0], targets[0]))
    return tuple(flows)


@cache_per_cloud
def _index_ingress(cloud: Cloud) -> dict[str, list[KindIngressRule]]:
    rules: dict[str, list[KindIngressRule]] = {}
    for flow in list_network_flows(cloud):
        for application in flow.target.applications:
            rules.setdefault(application.name, []).extend(flow.list_rules())
    return rules


def list_flow_ingress(cloud: Cloud, application: str) -> tuple[KindIngressRule, ...]:
    """Return the ingress rules that network flows add to an application, given as DEPARTMENT-APPLICATION."""
    return tuple(_index_ingress(cloud).get(application, ()))


@cache_per_cloud
def list_source_applications(cloud: Cloud) -> frozenset[str]:
    """Return the applications that need fixed IP addresses, because a network flow admits their servers by address."""
    flows = list_network_flows(cloud)
    return frozenset(one.source.name for one in flows if one.source.kind == "application" and not one.target.networks)


def subtract_port_ranges(ports: tuple[int, int], others: Iterable[tuple[int, int]]) -> list[tuple[int, int]]:
    """Return the parts of an inclusive range of ports that none of the other ranges contains."""
    first, last = ports
    remaining = []
    for start, end in sorted(others):
        remaining.append((first, min(last, start - 1)))
        first = max(first, end + 1)
    return [(start, end) for start, end in (*remaining, (first, last)) if start <= end]
