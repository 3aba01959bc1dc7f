"""Builds the observers that probe whether a site is reachable: from this machine, from a host, or through a proxy."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cache, partial
from pathlib import Path

from dr_drills.failover.actions.tools import Hosts
from dr_drills.failover.detection.reach import answering
from dr_drills.failover.detection.watch import Observer, SeeSites
from dr_drills.failover.detection.witnesses import INSIDE, OUTSIDE, PROXY
from health.probes import etcd, patroni
from health.probes.fleet import Fleet, Place
from health.probes.proxy import read_proxy
from health.probes.web import Web
from inventories.dialling import end_of, is_forwarded

CONNECT_S = 0.3
ENTER_S = 2.0
PEER_PORT = 2380
SEAT = "operator"


def observers(fleet: Fleet, lost: Sequence[str], web: Web, hosts: Hosts | None) -> tuple[Observer, ...]:
    """Return the observers of the suspected sites: one on the operator's machine and one at each other site.

    Without SSH access, a site's observer uses the health checks of that site's database proxy.
    """
    sites = targets(fleet)
    found = [Observer(OUTSIDE.id, SEAT, partial(_from_here, sites, lost))]
    for site in fleet.sites:
        if site in lost:
            continue
        inside = _seat_in(fleet, site)
        others = {name: rows for name, rows in sites.items() if name != site}
        if hosts is not None and inside is not None:
            found.append(Observer(INSIDE.id, site, partial(_from_host, hosts, inside.host, others, lost)))
        elif proxy := next((p for p in fleet.running("haproxy_clusters") if p.site == site), None):
            found.append(Observer(PROXY.id, site, _by_proxy(fleet, web, proxy, lost)))
    return tuple(found)


def targets(fleet: Fleet) -> dict[str, tuple[str, ...]]:
    """Return the `address:port` of each Patroni and etcd listener, by site."""
    found: dict[str, list[str]] = {}
    for place in fleet.running("etcd_cluster"):
        address = str(place.own["etcd_address"])
        found.setdefault(place.site, []).extend((f"{address}:{PEER_PORT}", f"{address}:{etcd.PORT}"))
    for place in fleet.running("patroni_scope"):
        found.setdefault(place.site, []).append(f"{place.address}:{patroni.PORT}")
    return {site: tuple(rows) for site, rows in found.items()}


def told(sites: Mapping[str, Sequence[str]], lost: Sequence[str], answered: set[str]) -> dict[str, bool | None]:
    """Return whether each suspected site is reachable; None if no other site responds to this observer either."""
    awake = any(answered & set(rows) for site, rows in sites.items() if site not in lost)
    return {site: True if answered & set(sites[site]) else False if awake else None for site in lost if sites.get(site)}


def _from_here(sites: Mapping[str, Sequence[str]], lost: Sequence[str]) -> dict[str, bool | None]:
    """Probe from this machine. SSH-forwarded addresses are skipped, because ssh itself accepts every connection."""
    ends: dict[str, str] = {}
    for target in _flat(sites):
        address, _, port = target.rpartition(":")
        if not is_forwarded(address):
            end = end_of(address, int(port))
            ends[f"{end.host}:{end.port}"] = target
    straight = {site: [row for row in rows if row in ends.values()] for site, rows in sites.items()}
    return told(straight, lost, {ends[end] for end in answering(list(ends), CONNECT_S)})


def _from_host(
    hosts: Hosts, host: str, sites: Mapping[str, Sequence[str]], lost: Sequence[str]
) -> dict[str, bool | None]:
    words = ["python3", "-I", "-S", "-c", program(), str(CONNECT_S), *_all(sites)]
    return told(sites, lost, set(hosts.run(host, words, ENTER_S).split()))


def _by_proxy(fleet: Fleet, web: Web, proxy: Place, lost: Sequence[str]) -> SeeSites:
    sites: dict[str, list[str]] = {}
    for place in fleet.running("patroni_scope"):
        sites.setdefault(place.site, []).append(str(place.own["patroni_name"]))

    def look() -> dict[str, bool | None]:
        up = {server for way in read_proxy(web, proxy.address).ways.values() for server in way}
        return told(sites, lost, up)

    return look


def _seat_in(fleet: Fleet, site: str) -> Place | None:
    """Return the host from which a site probes: an etcd or database host, which may already reach the other sites."""
    there = (*fleet.running("etcd_cluster"), *fleet.running("patroni_scope"))
    return next((place for place in there if place.site == site), None)


def _all(sites: Mapping[str, Sequence[str]]) -> list[str]:
    return list(_flat(sites))


def _flat(sites: Mapping[str, Sequence[str]]) -> Iterator[str]:
    for rows in sites.values():
        yield from rows


@cache
def program() -> str:
    """Return the source of the probe script that is sent to hosts."""
    return (Path(__file__).parent / "reach.py").read_text(encoding="utf-8")
