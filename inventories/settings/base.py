"""Ansible variables for every host: identity, peers, package repositories, access groups and fence rules."""

from typing import Any

from inventories.fences import fence_table_name, render_fence_rules, site_networks
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.application_traffic import list_floating_host_ranges
from topology.derived.service_kind import get_kind_spec
from topology.kind_names import MANAGED_APPLICATION, SERVICE_KIND_NAMES
from topology.kinds.object_store import PEER_PORTS, RESTORE_PORTS
from topology.model import SiteRole
from topology.review.parties import is_reserved_account

PGBACKREST_PORT = 8432
PLATFORM_PORTS = {
    **{kind: ports for kind in SERVICE_KIND_NAMES if (ports := get_kind_spec(kind).internal_ports)},
    "object-store": (*PEER_PORTS.values(), PGBACKREST_PORT, *RESTORE_PORTS),
}
"""The internal ports, by service kind, that are closed to application servers. etcd's ports are handled separately."""


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    return {**_identity_variables(registry, host), **_base_role_variables(registry, host)}


def _identity_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    service = registry.service(host)
    return {
        "govcloud_site": host.site,
        "govcloud_city": registry.city(host),
        "govcloud_site_role": "active" if registry.role(host) is SiteRole.ACTIVE else "dr",
        "govcloud_service": host.service,
        "govcloud_kind": service.kind,
        "govcloud_tier": service.tier or "none",
        "govcloud_department": host.department,
        "govcloud_zone": host.zone,
        "govcloud_address": host.address,
    }


def _base_role_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    cloud, site = registry.cloud, registry.cloud.sites[host.site]
    platform = cloud.get_platform(host.service)
    return {
        "base_release": {
            "suite": platform.suite,
            "postgresql": platform.postgresql,
            "postgresql_package": platform.postgresql_package,
            "postgresql_programs": platform.postgresql_programs,
            "postgresql_data": platform.postgresql_data,
            "folder": "" if platform.suite == cloud.releases[0] else f"/{platform.suite}",
        },
        "base_machine": platform.machine,
        "base_host": host.name,
        "base_address": host.address,
        "base_hosts": [other.peer for other in _list_named_hosts(registry, host)],
        "base_repositories": _list_package_repositories(registry, host.site),
        "base_groups": [
            {
                "name": f"gov-{duty}",
                "duty": duty,
                "parties": sorted(party for party in parties if not is_reserved_account(cloud, party)),
            }
            for duty, parties in (("operate", cloud.duties.operate), ("supervise", cloud.duties.supervise))
        ],
        "base_networks": [str(zone.addresses) for zone in cloud.zones.values() if zone.kind == "tenant"],
        "base_management": str(cloud.management),
        **({"base_management_here": [str(site.access.management)]} if site.access.management else {}),
        "base_fences": _fence_rules(registry, host),
        **_time_server_variables(registry, host),
        **_time_client_variables(registry, host),
        **_platform_port_variables(registry, host),
    }


def _list_named_hosts(registry: HostRegistry, host: PlannedHost) -> tuple[PlannedHost, ...]:
    """Return the entries of a host's /etc/hosts. A new application must not change every host.

    A monitoring server lists all hosts, because it names each log folder after the sender's entry.
    """
    kind = registry.service(host).kind
    if kind == "monitoring":
        return registry.hosts
    return registry.platform_hosts + (registry.of_service(host.service) if kind == MANAGED_APPLICATION else ())


def _time_client_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, list[str]]:
    """Return the floating IP ranges that a repository host also serves the time to, or {} if there are none."""
    ranges = list_floating_host_ranges(registry.cloud) if registry.service(host).kind == "repository" else ()
    return {"base_floating_networks": list(map(str, ranges))} if ranges else {}


def _platform_port_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    """Return the firewall variables that limit a host's internal ports to operators and govcloud's service hosts.

    The allowed hosts are listed, because OpenStack chooses the addresses of most self-managed servers.
    """
    ports = PLATFORM_PORTS.get(registry.service(host).kind)
    if not ports:
        return {}
    platform = [other.address for other in registry.platform_hosts]
    return {"base_platform_ports": list(ports), "base_platform_addresses": platform}


def _fence_rules(registry: HostRegistry, host: PlannedHost) -> dict[str, str]:
    """Return the nftables rules that fence each other site, by table name."""
    networks = site_networks(registry)
    return {fence_table_name(site): render_fence_rules(site, networks) for site in networks if site != host.site}


def _time_server_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, list[str]]:
    """Return the NTP server variable of a host, or {} if its site declares no NTP servers.

    Package repository hosts use the NTP servers and relay the time to the other hosts. Those other hosts query the NTP
    servers only to correct a wrong clock before their first configuration. At a site without a repository, every host
    uses the NTP servers directly.
    """
    servers = registry.cloud.sites[host.site].time_servers
    relays = {other.name for other in registry.of_kind("repository") if other.site == host.site}
    name = "base_time_servers" if host.name in relays or not relays else "base_initial_time_servers"
    return {name: list(servers)} if servers else {}


def _list_package_repositories(registry: HostRegistry, site: str) -> list[dict[str, str]]:
    """Return all package repositories, those of the local site first."""
    hosts = registry.of_kind("repository")
    return [
        {"site": near, "name": host.name, "url": f"https://{host.name}"}
        for near in registry.sites_local_first(site)
        for host in hosts
        if host.site == near
    ]
