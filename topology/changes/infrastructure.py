"""Finds the sites and links that a change makes less independent or less reliable."""

from collections.abc import Iterator, Sequence
from itertools import combinations

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, is_sharp_cut
from topology.changes.rules import SHARP_CUT, WEAKER_INFRASTRUCTURE, WEAKER_REPLICATION
from topology.derived.backup_sites import distance_km
from topology.diagnostics.rules import Path
from topology.model import Cloud, Link, Site

MIN_LATENCY_RISE_MS = 3
"""The smallest rise in link latency that is reported; a smaller rise is treated as a corrected measurement."""
MIN_DISTANCE_LOSS_KM = 25
"""The smallest decrease in site distance that is reported, since coordinates may be accurate to only 11 km."""


def find_weaker_infrastructure(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each existing site or WAN link that a topology change makes less independent or reliable."""
    sites = list(change.pair_sites())
    for name, old, new in sites:
        yield from _find_weaker_site(change, name, old, new)
    for one, other in combinations(sorted(name for name, _, _ in sites), 2):
        yield from _find_closer_sites(change, one, other)
        was, now = (_list_links(cloud, one, other) for cloud in (change.before, change.after))
        if was:
            # Links have no names, and their positions shift, so the path names the two sites.
            path, between = ("links", one, other), Text(f"between {one} and {other}", f"{one} 与 {other} 之间")
            yield from _find_less_redundancy(path, between, was, now)
            yield from _find_slower_links(path, between, was, now)


def _find_weaker_site(change: TopologyChange, name: str, old: Site, new: Site) -> Iterator[Harm]:
    if old.power_off and not new.power_off:
        message = Text(
            f"govcloud can no longer power off the servers at {name}, so a failover may have to wait for a person",
            f"govcloud 将无法为 {name} 的服务器断电，故障切换可能须等待人工处理",
        )
        yield Harm(WEAKER_REPLICATION, ("sites", name, "power_off"), message)
    if old.time_servers and not new.time_servers:
        message = Text(f"the site {name} loses all its time servers", f"中心 {name} 将没有任何时间服务器")
        yield Harm(WEAKER_INFRASTRUCTURE, ("sites", name, "time_servers"), message)
    if old.dns_servers and not new.dns_servers:
        message = Text(f"the site {name} loses all its DNS servers", f"中心 {name} 将没有任何 DNS 服务器")
        yield Harm(WEAKER_INFRASTRUCTURE, ("sites", name, "dns_servers"), message)
    # To leave a feed that another site also depends on is an improvement, provided that one remains.
    shared = {feed for other, site in change.before.sites.items() if other != name for feed in site.power}
    if len(set(new.power)) < max(len(set(old.power) - shared), bool(old.power)):
        removed = ", ".join(feed for feed in old.power if feed not in new.power)
        message = Text(f"the site {name} loses the power feed {removed}", f"中心 {name} 将失去供电来源 {removed}")
        yield Harm(WEAKER_INFRASTRUCTURE, ("sites", name, "power"), message)


def _find_closer_sites(change: TopologyChange, one: str, other: str) -> Iterator[Harm]:
    before, after = change.before.sites, change.after.sites
    if before[one].city != before[other].city and after[one].city == after[other].city:
        moved = one if before[one].city != after[one].city else other
        message = Text(
            f"{one} and {other} were in different cities, and can now be lost together",
            f"{one} 与 {other} 原在不同城市，现在可能同时失效",
        )
        yield Harm(WEAKER_INFRASTRUCTURE, ("sites", moved, "city"), message)
    was, now = _measure_km(before[one], before[other]), _measure_km(after[one], after[other])
    if was is not None and now is not None and is_sharp_cut(was, now) and was - now >= MIN_DISTANCE_LOSS_KM:
        moved = one if before[one].location != after[one].location else other
        message = Text(
            f"the distance between {one} and {other} falls from {was:.0f} to {now:.0f} km",
            f"{one} 与 {other} 的距离由 {was:.0f} 公里缩短为 {now:.0f} 公里",
        )
        yield Harm(WEAKER_INFRASTRUCTURE, ("sites", moved, "location"), message)


def _measure_km(one: Site, other: Site) -> float | None:
    return distance_km(one.location, other.location) if one.location and other.location else None


def _list_links(cloud: Cloud, one: str, other: str) -> list[Link]:
    return [link for link in cloud.links if {*link.between} == {one, other}]


def _count_redundancy(links: Sequence[Link]) -> dict[Text, int]:
    return {
        Text("links", "线路"): len(links),
        Text("carriers", "运营商"): len({link.carrier for link in links}),
        Text("known ducts", "已知管道"): len({link.duct for link in links if link.duct}),
        Text("links that are not VPNs", "非 VPN 线路"): sum(link.kind != "vpn" for link in links),
        Text("transit links", "可转发线路"): sum(link.transit for link in links),
    }


def _find_less_redundancy(path: Path, between: Text, old: Sequence[Link], new: Sequence[Link]) -> Iterator[Harm]:
    before, after = _count_redundancy(old), _count_redundancy(new)
    if what := next((what for what in before if after[what] < before[what]), None):
        message = Text(
            f"the number of {what.en} {between.en} falls from {before[what]} to {after[what]}",
            f"{between.zh}的{what.zh}数由 {before[what]} 减为 {after[what]}",
        )
        yield Harm(WEAKER_INFRASTRUCTURE, path, message)


def _find_slower_links(path: Path, between: Text, old: Sequence[Link], new: Sequence[Link]) -> Iterator[Harm]:
    """Yield a warning for each WAN link between two sites whose bandwidth or latency becomes much worse.

    Old and new links are compared in order of quality, so that adding a slow link is not reported.
    """
    if len(new) < len(old):
        return
    bandwidths = (sorted((link.bandwidth_mbps for link in links), reverse=True) for links in (old, new))
    for was, now in zip(*bandwidths, strict=False):
        if is_sharp_cut(was, now):
            message = Text(
                f"the bandwidth of a link {between.en} is cut from {was} to {now} Mbit/s",
                f"{between.zh}一条线路的带宽由 {was} Mbit/s 削减为 {now} Mbit/s",
            )
            yield Harm(SHARP_CUT, path, message)
    latencies = (sorted(link.latency_ms for link in links) for links in (old, new))
    for fast, slow in zip(*latencies, strict=False):
        if is_sharp_cut(slow, fast) and slow - fast >= MIN_LATENCY_RISE_MS:
            message = Text(
                f"the latency of a link {between.en} rises from {fast:g} to {slow:g} ms",
                f"{between.zh}一条线路的时延由 {fast:g} ms 增至 {slow:g} ms",
            )
            yield Harm(WEAKER_INFRASTRUCTURE, path, message)
