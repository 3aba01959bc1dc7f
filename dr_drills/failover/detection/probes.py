"""Builds the observers that probe whether a site is reachable: from this machine, from a host, or through a proxy."""

from collections.abc import Mapping, Sequence
from functools import partial

from dr_drills.failover.detection.site_loss import INSIDE_OBSERVER, OUTSIDE_OBSERVER, PROXY_OBSERVER
from dr_drills.failover.detection.watch import SiteObserver, SiteProbe
from health.probes import etcd, patroni
from health.probes.http_client import ProbeClient
from health.probes.proxy import read_proxy
from inventories.components import DATABASE_COMPONENTS, Component
from inventories.connections import is_forwarded, resolve_endpoint
from inventories.fleet import Fleet, Host
from playbooks.controller.connections import HostConnections
from playbooks.host.tcp_probe import ProbeEndpoints

CONNECT_TIMEOUT_S = 0.3
SSH_TIMEOUT_S = 2.0
PEER_PORT = 2380
OPERATOR_LOCATION = "operator"


def build_site_observers(
    fleet: Fleet, lost: Sequence[str], client: ProbeClient, hosts: HostConnections | None
) -> tuple[SiteObserver, ...]:
    """Return the observers of the suspected sites: one on the operator's machine and one at each other site.

    Without SSH access, a site's observer uses the health checks of that site's database proxy.
    """
    sites = list_probe_targets(fleet)
    observers = [SiteObserver(OUTSIDE_OBSERVER.id, OPERATOR_LOCATION, partial(_probe_locally, sites, lost))]
    for site in fleet.sites:
        if site in lost:
            continue
        inside = _choose_probe_host(fleet, site)
        others = {name: endpoints for name, endpoints in sites.items() if name != site}
        if hosts is not None and inside is not None:
            observers.append(
                SiteObserver(INSIDE_OBSERVER.id, site, partial(_probe_from_host, hosts, inside.name, others, lost))
            )
        elif proxy := next((host for host in fleet.running(Component.PROXY) if host.site == site), None):
            observers.append(SiteObserver(PROXY_OBSERVER.id, site, _build_proxy_probe(fleet, client, proxy, lost)))
    return tuple(observers)


def list_probe_targets(fleet: Fleet) -> dict[str, tuple[str, ...]]:
    """Return the `address:port` of each Patroni and etcd listener, by site."""
    targets: dict[str, list[str]] = {}
    for host in fleet.running(Component.ETCD):
        address = host.etcd.address
        targets.setdefault(host.site, []).extend((f"{address}:{PEER_PORT}", f"{address}:{etcd.PORT}"))
    for host in fleet.running(*DATABASE_COMPONENTS):  # a MySQL member's agent has Patroni's port
        targets.setdefault(host.site, []).append(f"{host.address}:{patroni.PORT}")
    return {site: tuple(endpoints) for site, endpoints in targets.items()}


def judge_reachability(
    sites: Mapping[str, Sequence[str]], lost: Sequence[str], answered: set[str]
) -> dict[str, bool | None]:
    """Return whether each site in `lost` is reachable, given the endpoints that `answered` one observer.

    A site's value is None if no other site answered either, because the observer itself may be cut off.
    """
    reaches_others = any(answered & set(endpoints) for site, endpoints in sites.items() if site not in lost)
    return {
        site: True if answered & set(sites[site]) else False if reaches_others else None
        for site in lost
        if sites.get(site)
    }


def _probe_locally(sites: Mapping[str, Sequence[str]], lost: Sequence[str]) -> dict[str, bool | None]:
    """Probe from this machine whether the `lost` sites are reachable.

    Addresses behind an SSH tunnel are skipped, because the local end of a tunnel accepts every connection.
    """
    ends: dict[str, str] = {}
    for target in _list_endpoints(sites):
        address, _, port = target.rpartition(":")
        if not is_forwarded(address):
            end = resolve_endpoint(address, int(port))
            ends[f"{end.host}:{end.port}"] = target
    direct = {
        site: [endpoint for endpoint in endpoints if endpoint in ends.values()] for site, endpoints in sites.items()
    }
    answered = ProbeEndpoints(list(ends), CONNECT_TIMEOUT_S, counts_refusals=True).run()
    return judge_reachability(direct, lost, {ends[end] for end in answered})


def _probe_from_host(
    hosts: HostConnections, host: str, sites: Mapping[str, Sequence[str]], lost: Sequence[str]
) -> dict[str, bool | None]:
    probe = ProbeEndpoints(_list_endpoints(sites), CONNECT_TIMEOUT_S, counts_refusals=True)
    answered = hosts.call(host, probe, SSH_TIMEOUT_S)
    return judge_reachability(sites, lost, set(answered))


def _build_proxy_probe(fleet: Fleet, client: ProbeClient, proxy: Host, lost: Sequence[str]) -> SiteProbe:
    sites: dict[str, list[str]] = {}
    for host in fleet.running(Component.PATRONI):
        sites.setdefault(host.site, []).append(host.patroni.name)

    def probe() -> dict[str, bool | None]:
        up = {server for backends in read_proxy(client, proxy.address).backends.values() for server in backends}
        return judge_reachability(sites, lost, up)

    return probe


def _choose_probe_host(fleet: Fleet, site: str) -> Host | None:
    """Return the host that probes other sites from `site`: an etcd or database host, as those may reach other sites."""
    candidates = (*fleet.running(Component.ETCD), *fleet.running(*DATABASE_COMPONENTS))
    return next((host for host in candidates if host.site == site), None)


def _list_endpoints(sites: Mapping[str, Sequence[str]]) -> list[str]:
    return [endpoint for endpoints in sites.values() for endpoint in endpoints]
