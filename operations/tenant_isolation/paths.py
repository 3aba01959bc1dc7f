"""Chooses the network paths between tenants that an isolation check probes.

They are the undeclared rules, the first port of each flow's ranges, and a few ports that should be closed on a limited
number of other servers. A refused connection counts as reached.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice

from operations.tenant_isolation.servers import Admission, TenantServer
from topology.derived.network_flows import ResolvedNetworkFlow, subtract_port_ranges

MAX_PEERS = 64
"""Each server probes the closed ports of at most this many others, so that the work grows linearly."""
MAX_CLOSED_PORTS = 3


@dataclass(frozen=True)
class NetworkPath:
    """A connection from one server to a range of ports on another. A probe tries the first port.

    `flow` names the entry of `network_flows` that requires the path to be open; without one, the path must be closed.
    `origin` is the ID of an undeclared Neutron rule, or of a port without port security, that opens the path.
    `is_configured` is false if Neutron lacks a rule that the network flow needs.
    """

    source: TenantServer
    target: TenantServer
    protocol: str
    ports: tuple[int, int]
    flow: str = ""
    origin: str = ""
    is_configured: bool = True


def choose_one_per_subnet(servers: Iterable[TenantServer]) -> list[TenantServer]:
    """Return one server of each subnet. Prefer servers without a floating IP, and then those that govcloud manages."""
    chosen: dict[tuple[str, str, str], TenantServer] = {}
    for server in sorted(servers, key=lambda one: (one.floating_ip is not None, not one.is_managed)):
        chosen.setdefault(server.subnet, server)
    return list(chosen.values())


def find_undeclared_paths(
    servers: Sequence[TenantServer], actual: Mapping[str, Collection[Admission]]
) -> Iterator[NetworkPath]:
    """Yield one example path for each ingress rule that gives another department undeclared access to a server.

    `actual` holds the ingress rules that Neutron has, by server ID.
    """
    sources = [*choose_one_per_subnet(servers), *servers]
    for target in servers:
        for rule in sorted(set(actual.get(target.id, ())) - target.declared, key=repr):
            paths = (
                NetworkPath(source, target, rule.protocol, ports, origin=rule.origin)
                for source in sources
                if source.department != target.department and source.get_source_address(target) in rule.source
                for ports in _list_closed(NetworkPath(source, target, rule.protocol, rule.ports), target.declared)
            )
            yield from islice(paths, 1)


def list_flow_paths(
    flows: Iterable[ResolvedNetworkFlow], servers: Sequence[TenantServer], actual: Mapping[str, Collection[Admission]]
) -> Iterator[NetworkPath]:
    """Yield the paths that network flows within the cloud need open, from each source subnet to each target server."""
    for flow in flows:
        names = {application.name for application in flow.target.applications}
        targets = [server for server in servers if server.workload in names]
        for source in choose_one_per_subnet(server for server in servers if _is_source(flow, server)):
            for target in (one for one in targets if one != source):
                for ports in flow.spec.port_ranges:
                    is_closed = _list_closed(NetworkPath(source, target, flow.spec.protocol, ports), actual[target.id])
                    yield NetworkPath(source, target, flow.spec.protocol, ports, flow.name, is_configured=not is_closed)


def _is_source(flow: ResolvedNetworkFlow, server: TenantServer) -> bool:
    own_names = {"department": server.department, "application": server.workload}
    return server.floating_ip is None and own_names.get(flow.source.kind) == flow.source.name


def list_closed_paths(servers: Sequence[TenantServer]) -> Iterator[NetworkPath]:
    """Yield paths between servers of different departments that must be closed.

    They lead to ports that the target opens to other clients, such as SSH, so they show whether the rules are enforced.
    """
    for index, source in enumerate(servers):
        others = (one for one in (*servers[index:], *servers[:index]) if one.department != source.department)
        for target in islice(others, MAX_PEERS):
            ports = sorted({rule.ports[0] for rule in target.declared if rule.protocol == "tcp"})
            paths = (NetworkPath(source, target, "tcp", (port, port)) for port in ports)
            yield from islice((path for path in paths if _list_closed(path, target.declared)), MAX_CLOSED_PORTS)


def _list_closed(path: NetworkPath, rules: Iterable[Admission]) -> list[tuple[int, int]]:
    """Return the parts of a path's port range that none of the rules opens to its source."""
    address = path.source.get_source_address(path.target)
    opened = (rule.ports for rule in rules if rule.protocol == path.protocol and address in rule.source)
    return subtract_port_ranges(path.ports, opened)
