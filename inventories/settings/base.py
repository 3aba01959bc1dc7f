"""Ansible variables for every host: identity, peers, package repositories, access groups and fence rules."""

from __future__ import annotations

from typing import Any

from inventories.fences import networks_of, rules_of, table_of
from inventories.hosts import Host, Register
from topology.language.releases import RELEASES
from topology.model import SiteRole
from topology.review.parties import is_taken


def variables(register: Register, host: Host) -> dict[str, Any]:
    return {**_identity(register, host), **_base(register, host)}


def _identity(register: Register, host: Host) -> dict[str, Any]:
    service = register.service(host)
    return {
        "govcloud_site": host.site,
        "govcloud_city": register.city(host),
        "govcloud_site_role": "active" if register.role(host) is SiteRole.ACTIVE else "dr",
        "govcloud_service": host.service,
        "govcloud_kind": service.kind,
        "govcloud_tier": service.tier or "none",
        "govcloud_department": host.department,
        "govcloud_zone": host.zone,
        "govcloud_address": host.address,
    }


def _base(register: Register, host: Host) -> dict[str, Any]:
    cloud, site = register.cloud, register.cloud.sites[host.site]
    suite = cloud.release_of(host.service)
    folder = "" if suite == cloud.releases[0] else f"/{suite}"
    return {
        "base_release": {"suite": suite, "postgresql": RELEASES[suite].postgresql, "folder": folder},
        "base_host": host.name,
        "base_address": host.address,
        "base_hosts": [other.peer for other in register.hosts],
        "base_repositories": _repositories(register, host.site),
        "base_groups": [
            {"name": f"gov-{duty}", "duty": duty, "parties": sorted(one for one in parties if not is_taken(cloud, one))}
            for duty, parties in (("operate", cloud.duties.operate), ("supervise", cloud.duties.supervise))
        ],
        "base_networks": [str(zone.addresses) for zone in cloud.zones.values() if zone.kind == "tenant"],
        "base_management": str(cloud.management),
        **({"base_management_here": [str(site.access.management)]} if site.access.management else {}),
        "base_fences": _fences(register, host),
        **_time(register, host),
    }


def _fences(register: Register, host: Host) -> dict[str, str]:
    """Return the nftables rules that fence each other site, by table name."""
    networks = networks_of(register)
    return {table_of(site): rules_of(site, networks) for site in networks if site != host.site}


def _time(register: Register, host: Host) -> dict[str, list[str]]:
    """Return the site's NTP servers for its repository hosts, which relay the time; for every host if it has none."""
    servers = register.cloud.sites[host.site].time_servers
    keepers = {other.name for other in register.of_kind("repository") if other.site == host.site}
    return {"base_time_servers": list(servers)} if servers and (host.name in keepers or not keepers) else {}


def _repositories(register: Register, site: str) -> list[dict[str, str]]:
    """Return all package repositories, those of the local site first."""
    hosts = register.of_kind("repository")
    return [
        {"site": near, "name": host.name, "url": f"https://{host.name}"}
        for near in register.near(site)
        for host in hosts
        if host.site == near
    ]
