"""Review rules that find a DR site's dependencies on the active sites, which are down when it takes over."""

import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.service_kind import list_databases
from topology.diagnostics.rules import Problem
from topology.review.capacity import FULL_STANDBY_LEVEL
from topology.review.context import ReviewContext, note_rule, warning_rule
from topology.review.hosts import is_internet_host
from topology.review.limits import list_jump_hosts

_DR_WORDS = ("dr", "zaibei")
_HOST_IN_COMMAND = re.compile(r"(?:://|@|(?<!\S)(?=\d+\.\d+\.\d+\.\d))([A-Za-z0-9.-]{1,253})")


def _list_remote_sites(context: ReviewContext) -> list[str]:
    cities = context.cities(context.active_sites)
    return [name for name, site in context.cloud.sites.items() if site.city not in cities]


def _has_word(host: str, word: str) -> bool:
    return bool(re.search(rf"(?<![a-z]){re.escape(word)}(?![a-z])", host))


def _list_networks(context: ReviewContext, name: str) -> set[IPv4Network]:
    """Return the address ranges of a site: its blocks of the zones, and its external and management networks."""
    site = context.cloud.sites[name]
    networks = {site.access.management, *(external.cidr for external in site.external.values())}
    for zone in context.cloud.zones:
        with suppress(ValueError):  # only the provider knows the range of this edge zone
            networks.add(context.addresses.site_block(zone, name) if context.addresses else None)
    return {network for network in networks if network}


def _is_at_site(context: ReviewContext, host: str, name: str) -> bool:
    try:
        address = IPv4Address(host)
    except ValueError:
        return _has_word(host, name)
    return any(address in network for network in _list_networks(context, name))


def _is_own_host(context: ReviewContext, host: str, dr_site: str) -> bool:
    words = (context.cloud.sites[dr_site].city, *_DR_WORDS)
    return _is_at_site(context, host, dr_site) or any(_has_word(host, word) for word in words)


def _is_in_city(context: ReviewContext, host: str, dr_site: str, used_in_city: Collection[str]) -> bool:
    """Return whether a host's IP address or name suggests that it is at an active site or in the same city."""
    if _is_own_host(context, host, dr_site) or is_internet_host(context.cloud, host):
        return False
    label, _, domain = host.partition(".")
    # If the active sites have other hosts in the same domain, it is the government's domain and names no place.
    is_common_domain = host not in used_in_city and domain in {one.partition(".")[2] for one in used_in_city}
    names_city = any(
        _has_word(label if is_common_domain else host, one) for one in context.cities(context.active_sites)
    )
    return names_city or any(_is_at_site(context, host, site) for site in context.active_sites)


def _list_city_hosts(context: ReviewContext, name: str) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield (topology key, host) for each host in the active sites' city on which a DR site depends.

    These hosts are time servers, jump hosts and power controllers.
    """
    sites = context.cloud.sites
    site, active = sites[name], [sites[one] for one in context.active_sites]
    clocks, city_clocks = (
        {*map(str.lower, site.time_servers)},
        {one.lower() for it in active for one in it.time_servers},
    )
    # Rule T574 reports a single time server of all sites, and T574 and T846 report shared jump hosts.
    is_reported = len(clocks) == 1 and all(one.time_servers == site.time_servers for one in sites.values())
    is_borrowed = len(clocks) == 1 and clocks <= city_clocks and not _is_own_host(context, min(clocks), name)
    if (
        clocks
        and not is_reported
        and (is_borrowed or all(_is_in_city(context, it, name, city_clocks) for it in clocks))
    ):
        yield ("time_servers",), min(clocks)
    city_jumps = {host for one in active for host in list_jump_hosts(one)}
    for host in sorted(list_jump_hosts(site) - city_jumps):
        if _is_in_city(context, host, name, city_jumps):
            yield ("access", "jump"), host
    for key in ("command", "query") if site.power_off else ():
        hosts = _HOST_IN_COMMAND.findall(" ".join(getattr(site.power_off, key)))
        addresses = (host for host in hosts if host[0].isdigit())  # rule T839 reports the names of other sites
        yield from ((("power_off", key), host) for host in addresses if _is_in_city(context, host, name, set()))


def _find_hosts_in_city(context: ReviewContext) -> Iterator[Problem]:
    for name in _list_remote_sites(context):
        for keys, host in _list_city_hosts(context, name):
            message = Text(
                f"the DR site {name} depends on {host}, which appears to be in the city of the active sites",
                f"灾备中心 {name} 依赖 {host}，而它疑似位于生产中心所在的城市",
            )
            fix = Text(f"use a host at {name}", f"请使用位于 {name} 的主机")
            yield Problem(("sites", name, *keys), message, fix)


def _find_services_in_city(context: ReviewContext) -> Iterator[Problem]:
    cloud, remote = context.cloud, set(_list_remote_sites(context))
    standing_by = {one.path for one in context.server_sets if one.site in remote}
    databases = (("services", name) for name in list_databases(cloud))
    for kind in ("dns", "repository") if standing_by.intersection(databases) else ():
        services = cloud.of_kind(kind)
        sites = {site for service in services.values() for site in context.sites_of(service)}
        if len(sites) > 1 and remote.isdisjoint(sites):  # rule T865 reports a single site
            message = Text(
                f"all {kind} servers are in the active sites' city, so the DR site has none when it takes over",
                f"所有 {kind} 服务器都在同城，灾备中心接管时将无法使用",
            )
            yield Problem(("services", next(iter(services)), "placement"), message, _PLACE_AT_DR_FIX)
    paths = {one.name: one.path for one in list_applications(cloud)}
    for application in list_applications(cloud):
        is_needed = (
            application.path in standing_by and cloud.tiers[application.spec.tier].gbt20988 >= FULL_STANDBY_LEVEL
        )
        for key, need in application.spec.needs.items() if is_needed else ():
            other = need.service or need.application
            if other and (("services", other) if need.service else paths.get(other)) not in standing_by:
                message = Text(
                    f"the application has a standby at the DR site, but needs {other}, "
                    "which runs only in the active sites' city",
                    f"该应用在灾备中心有备用实例，但其依赖的 {other} 只在同城运行",
                )
                yield Problem((*application.path, "needs", key), message, _PLACE_AT_DR_FIX)


_PLACE_AT_DR_FIX = Text(
    "place a server of the required service or application at the DR site", "请在灾备中心为其部署一台服务器"
)
DR_DEPENDENCY_REVIEWS = (
    note_rule(
        "T882",
        "A DR site's time servers, jump hosts and power control are not in the city whose loss it must survive.",
        "灾备中心的时间服务器、跳板机与电源控制不得位于生产中心所在的城市。",
        _find_hosts_in_city,
    ),
    warning_rule(
        "T883",
        "A DR site has its own DNS and package repository, "
        "and from GB/T 20988 level 4 also the dependencies of its standbys.",
        "灾备中心须有自己的 DNS 与软件源；GB/T 20988 4 级及以上的备用实例，其依赖也须在灾备中心运行。",
        _find_services_in_city,
    ),
)
