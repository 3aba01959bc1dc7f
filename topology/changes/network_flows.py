"""Finds the changes to network flows that admit outsiders to existing servers, or that cut off existing clients."""

from collections.abc import Iterable, Iterator
from ipaddress import collapse_addresses

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange
from topology.changes.rules import LOST_ACCESS, WIDER_EXPOSURE
from topology.derived.applications import DeclaredApplication, find_application
from topology.derived.network_flows import (
    FlowEnd,
    ResolvedNetworkFlow,
    find_flow_ends,
    list_network_flows,
    subtract_port_ranges,
)
from topology.model import Cloud
from topology.review.exposure import MAX_ADMITTED_ADDRESSES
from topology.review.hosts import is_internet_range
from topology.review.ports import find_non_public_port

MAX_PRIVATE_ADDRESSES = 2**16
"""A narrow flow admits at most this many addresses inside the government network."""


def find_changed_network_flows(change: TopologyChange) -> Iterator[Harm]:
    """Yield a finding for each network flow that gives outside networks more access, or an existing client less."""
    for flow, application in _find_uncovered(change.after, change.before):
        if flow.source.networks:
            source, target = flow.spec.source, application.current_name
            message = Text(f"{source} gains access to {target}", f"{source} 将获得对 {target} 的访问权限")
            yield Harm(WIDER_EXPOSURE.as_note(when=_is_narrow(change.after, flow)), flow.path, message)
    for flow, application in _find_uncovered(change.before, change.after):
        if find_flow_ends(change.after, flow.source.name):
            source, target = flow.spec.source, application.current_name
            message = Text(f"{source} loses access to {target}", f"{source} 将失去对 {target} 的访问权限")
            yield Harm(LOST_ACCESS.as_note(), flow.path, message)


def _is_narrow(cloud: Cloud, flow: ResolvedNetworkFlow) -> bool:
    """Return whether a flow admits few outside addresses, and to no database, console, login or isolated zone."""
    networks = flow.source.networks
    limit = MAX_ADMITTED_ADDRESSES if any(map(is_internet_range, networks)) else MAX_PRIVATE_ADDRESSES
    zones = (cloud.zones[cloud.get_template(one.spec).zone] for one in flow.target.applications)
    return (
        sum(network.num_addresses for network in networks) <= limit
        and not find_non_public_port(flow.spec.protocol, flow.spec.port_ranges)
        and all(zone.exposure != "isolated" for zone in zones)
    )


def _find_uncovered(cloud: Cloud, other: Cloud) -> Iterator[tuple[ResolvedNetworkFlow, DeclaredApplication]]:
    """Yield each network flow of the revision `cloud` that allows a connection that the flows of `other` do not.

    Each flow comes with one affected target application that exists in both revisions.
    """
    by_target: dict[str, list[ResolvedNetworkFlow]] = {}
    for flow in list_network_flows(other):
        for application in flow.target.applications:
            by_target.setdefault(application.name, []).append(flow)
    for flow in list_network_flows(cloud):
        for application in flow.target.applications:
            if find_application(other, application.name) and not _is_covered(flow, by_target.get(application.name, ())):
                yield flow, application
                break


def _is_covered(flow: ResolvedNetworkFlow, others: Iterable[ResolvedNetworkFlow]) -> bool:
    """Return whether the network flows `others` together open all ports of `flow` to its source."""
    matching = (one for one in others if one.spec.protocol == flow.spec.protocol and _includes(one.source, flow.source))
    ranges = [ports for one in matching for ports in one.spec.port_ranges]
    return not any(subtract_port_ranges(ports, ranges) for ports in flow.spec.port_ranges)


def _includes(wider: FlowEnd, end: FlowEnd) -> bool:
    """Return whether the network flow source `wider` contains every client of the source `end`."""
    if end.networks:
        networks = list(collapse_addresses(wider.networks))
        return all(any(map(network.subnet_of, networks)) for network in end.networks)
    if end.kind == "application":
        return any(application.name == end.name for application in wider.applications)
    return (wider.kind, wider.name) == (end.kind, end.name)
