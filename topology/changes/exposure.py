"""Finds the changes that expose existing servers more widely, or that lock their users and operators out."""

from collections.abc import Iterator
from ipaddress import IPv4Network, collapse_addresses

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, Workload, WorkloadChange, pair_entries
from topology.changes.rules import LOST_ACCESS, WIDER_EXPOSURE
from topology.derived.application_traffic import list_client_networks, list_source_zones
from topology.derived.applications import DeclaredApplication, list_applications
from topology.derived.service_kind import ANY, DEPARTMENT
from topology.diagnostics.rules import Path
from topology.model import Cloud, Site
from topology.review.ingress import ENCRYPTED_PORTS, WEB_PORTS

MAX_MANAGEMENT_GROWTH_BITS = 3
"""The management network may grow by this many prefix bits (8 times its size) before it is reported as exposure."""


def find_changed_exposure(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each change to ingress rules, floating IPs, TLS or SSH that widens or blocks access."""
    for pair in change.workloads:
        if pair.keeps_servers:
            yield from _find_wider_exposure(pair)
            yield from _find_closed_web_ports(pair)
    for old, new in change.pair_applications():
        if old.spec.tls and not new.spec.tls:
            message = Text(f"{new.current_name} no longer serves HTTPS", f"{new.current_name} 不再提供 HTTPS")
            yield Harm(WIDER_EXPOSURE, (*new.path, "tls"), message)
    yield from _find_changed_clients(change)
    yield from _find_wider_management(change)
    yield from _find_withdrawn_facts(change)
    for name, old_site, new_site in change.pair_sites():
        yield from _find_exposed_ssh(name, old_site, new_site)
        yield from _find_locked_out_operators(change, name)


def _find_changed_clients(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning if `clients` opens a shared service to more outside addresses, and a note if it drops some."""
    for one, service, network in _list_added_clients(change.before, change.after):
        message = Text(f"{network} gains access to {service}", f"{network} 将获得对 {service} 的访问权限")
        yield Harm(WIDER_EXPOSURE, (*one.path, "clients"), message)
    lost = [(one, str(network)) for one, _, network in _list_added_clients(change.after, change.before)]
    for old, new in change.pair_applications():
        if old.spec.clients or new.spec.clients:
            kept = list_source_zones(change.after, new)
            lost += ((new, zone) for zone in list_source_zones(change.before, old) if zone not in kept)
    for one, source in lost:
        name = one.current_name
        message = Text(f"clients of {name} in {source} may lose access", f"{name} 位于 {source} 的客户端可能无法再访问")
        yield Harm(LOST_ACCESS.as_note(), (*one.path, "clients"), message)


def _list_outside_clients(cloud: Cloud) -> Iterator[tuple[DeclaredApplication, str, IPv4Network]]:
    for one in list_applications(cloud):
        for network in list_client_networks(cloud, one):
            yield from ((one, need.service, network) for need in one.list_needs() if need.service)


def _list_added_clients(old: Cloud, new: Cloud) -> Iterator[tuple[DeclaredApplication, str, IPv4Network]]:
    """Yield (application, service, network) for each outside network that a service admits only in `new`."""
    admitted: dict[str, set[IPv4Network]] = {}
    for _, service, network in _list_outside_clients(old):
        admitted.setdefault(service, set()).add(network)
    for one, service, network in _list_outside_clients(new):
        if not any(map(network.subnet_of, collapse_addresses(admitted.get(service, ())))):
            yield one, service, network


def _find_withdrawn_facts(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each withdrawn declaration, because it would turn off the rules that depend on it."""
    for name, old, new in pair_entries(change.before.zones, change.after.zones):
        if old.exposure not in {"internal", new.exposure}:
            message = Text(
                f"the exposure of zone {name} changes from {old.exposure} to {new.exposure}",
                f"网络区 {name} 的 exposure 由 {old.exposure} 改为 {new.exposure}",
            )
            yield Harm(WIDER_EXPOSURE, ("zones", name, "exposure"), message)
    if change.before.internal_domains is not None and change.after.internal_domains is None:
        message = Text("names on the internet are no longer reported", "互联网上的域名将不再被报告")
        yield Harm(WIDER_EXPOSURE, ("internal_domains",), message)


def _list_ports(workload: Workload, source: str) -> set[int]:
    return {opening.port for opening in workload.spec.openings if opening.source == source}


def _list_shared_ports(workload: Workload) -> set[int]:
    """Return the ports of a service or application that are open to clients outside its own department."""
    return {opening.port for opening in workload.spec.openings if opening.source != DEPARTMENT}


def _find_wider_exposure(pair: WorkloadChange) -> Iterator[Harm]:
    old, new = pair
    if new.is_floating and not old.is_floating:
        message = Text(
            f"the servers of {new.name} get floating IPs, and become reachable from outside",
            f"{new.name} 的服务器将获得浮动地址，可从外部访问",
        )
        yield Harm(WIDER_EXPOSURE, pair.locate("floating"), message)
    public = _list_ports(old, ANY)
    # A server that is public already may open another web port.
    if opened := _list_ports(new, ANY) - public - (WEB_PORTS if public & WEB_PORTS else set()):
        ports = ", ".join(map(str, sorted(opened)))
        message = Text(f"port {ports} of {new.name} is opened to everyone", f"{new.name} 的端口 {ports} 将对所有人开放")
        yield Harm(WIDER_EXPOSURE, pair.locate("openings"), message)


def _find_closed_web_ports(pair: WorkloadChange) -> Iterator[Harm]:
    was, now, name = _list_shared_ports(pair.old), _list_shared_ports(pair.new), pair.new.name
    was_public, is_public = (bool(_list_ports(one, ANY) & WEB_PORTS) and one.is_floating for one in pair)
    if (was & WEB_PORTS and not now & WEB_PORTS) or (was_public and pair.new.is_floating and not is_public):
        message = Text(f"the users of {name} can no longer reach its web port", f"{name} 的用户将无法再访问其 Web 端口")
        yield Harm(LOST_ACCESS, pair.locate("openings"), message)
    elif was & ENCRYPTED_PORTS and not now & ENCRYPTED_PORTS:
        message = Text(f"{name} is open only on an unencrypted port", f"{name} 将只开放未加密的端口")
        yield Harm(WIDER_EXPOSURE, pair.locate("openings"), message)


def _find_wider_management(change: TopologyChange) -> Iterator[Harm]:
    old, new = change.before.management, change.after.management
    networks: dict[Path, tuple[IPv4Network, IPv4Network]] = {("management",): (old, new)} | {
        ("sites", name, "access", "management"): (was.access.management or old, now.access.management)
        for name, was, now in change.pair_sites()
        if now.access.management
    }
    for path, (before, after) in networks.items():
        if before.prefixlen - after.prefixlen > MAX_MANAGEMENT_GROWTH_BITS:
            message = Text(
                f"SSH and the management ports are opened to {after}, which is much larger than {before}",
                f"SSH 与管理端口将对 {after} 开放，其范围远大于 {before}",
            )
            yield Harm(WIDER_EXPOSURE, path, message)


def _find_exposed_ssh(name: str, old: Site, new: Site) -> Iterator[Harm]:
    if old.access.jump and not new.access.jump:
        message = Text(
            f"operators no longer reach the servers at {name} through a jump host",
            f"运维人员访问 {name} 的服务器时不再经过跳板机",
        )
        yield Harm(WIDER_EXPOSURE, ("sites", name, "access", "jump"), message)
    if new.access.floating and not old.access.floating:
        message = Text(f"every service host at {name} gets a floating IP", f"{name} 的每台服务主机都将获得浮动地址")
        yield Harm(WIDER_EXPOSURE, ("sites", name, "access", "floating"), message)


def _find_locked_out_operators(change: TopologyChange, site: str) -> Iterator[Harm]:
    before, after = change.before, change.after
    own, allowed = before.sites[site].access.management, after.management_at(site)
    # The safe way to move: the new network was first deployed as the site's additional one.
    is_prepared = own is not None and own.overlaps(after.management)
    if not is_prepared and not any(before.management.overlaps(network) for network in allowed):
        message = Text(
            f"the servers at {site} accept SSH from {before.management}, so operators in {after.management} are "
            "locked out during the deployment",
            f"{site} 的服务器只接受来自 {before.management} 的 SSH，部署期间 {after.management} 中的运维人员将无法登录",
        )
        advice = Text(
            "first deploy the new network as `access.management` of every site",
            "请先将新网段作为各中心的 `access.management` 部署",
        )
        yield Harm(LOST_ACCESS, ("management",), message, advice)
    if own and not any(own.overlaps(network) for network in allowed):
        message = Text(
            f"operators in {own} can no longer reach the servers at {site}",
            f"{own} 中的运维人员将无法再访问 {site} 的服务器",
        )
        yield Harm(LOST_ACCESS, ("sites", site, "access", "management"), message)
