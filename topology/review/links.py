"""Review rules for WAN links, power and cities: no shared points of failure, and adequate latency and bandwidth."""

from collections import Counter
from collections.abc import Iterator
from heapq import nlargest
from itertools import combinations, islice

from govcloud.text import Text
from topology.derived.service_kind import get_kind_spec, is_database
from topology.diagnostics.rules import Path, Problem
from topology.kind_names import SERVICE_KIND_NAMES
from topology.language.suggestions import are_near_duplicates
from topology.model import Cloud
from topology.review.context import ReviewContext, error_rule, get_data_capacity_gb, note_rule, warning_rule

MAX_SYNC_LATENCY_MS = 5
"""Maximum one-way latency for synchronous commits, as vendors of same-city active-active storage require."""
MAX_REBUILD_HOURS = 7 * 24
MIN_INTERCITY_LATENCY_MS = 0.1
"""Minimum plausible latency between cities. Light covers 200 km of fibre per millisecond, so this is 20 km."""
OUTLIER_FACTOR = 100
GIB_TO_MBIT = 8.59e3
_MAX_PAIRS = 5_000


def _find_shared_ducts(context: ReviewContext) -> Iterator[Problem]:
    for name, indexes in _group_links(context, "duct"):
        for en, zh in _describe_lost_links(context, indexes):
            message = Text(f"a single cut of duct {name} takes down {en}", f"管道 {name} 一旦被挖断，{zh}")
            fix = Text("route one of these links through another cable duct", "请将其中一条改走其他管道")
            yield Problem(("links", indexes[-1], "duct"), message, fix)


def _find_shared_carriers(context: ReviewContext) -> Iterator[Problem]:
    for name, indexes in _group_links(context, "carrier"):
        for en, zh in _describe_lost_links(context, indexes):
            message = Text(f"an outage of carrier {name} takes down {en}", f"运营商 {name} 一旦故障，{zh}")
            fix = Text("rent one of these links from another carrier", "请将其中一条改由其他运营商提供")
            yield Problem(("links", indexes[-1], "carrier"), message, fix)


def _group_links(context: ReviewContext, key: str) -> Iterator[tuple[str, list[int]]]:
    """Yield each duct or carrier that several links share, with the indexes of those links."""
    groups: dict[str, list[int]] = {}
    for index, link in enumerate(context.cloud.links):
        groups.setdefault(getattr(link, key) or "", []).append(index)
    yield from ((name, indexes) for name, indexes in groups.items() if name and len(indexes) > 1)


def _describe_lost_links(context: ReviewContext, indexes: list[int]) -> Iterator[tuple[str, str]]:
    """Describe, in English and Chinese, the connectivity that is lost if the links with these indexes fail together.

    Yields nothing unless they include all redundant links between two sites, or all links of one site.
    """
    gone, sites = set(indexes), context.cloud.sites
    for one, other in combinations(sites, 2):
        lines = context.links_between(one, other)
        if 1 < len(lines) <= len(gone) and gone.issuperset(lines):
            yield f"all {len(lines)} links between {one} and {other}", f"{one} 与 {other} 之间的全部线路同时中断"
            return
    for site in sites:
        ends = [context.links_between(site, other) for other in sites if other != site]
        if 1 < sum(map(len, ends)) <= len(gone) and all(gone.issuperset(lines) for lines in ends):
            yield f"all {sum(map(len, ends))} links of {site}", f"{site} 的全部线路同时中断"
            return


def _find_unknown_ducts(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem if a link declares no cable duct but a parallel link does, since they might share that duct."""
    for one, other in combinations(context.cloud.sites, 2):
        lines = context.links_between(one, other)
        unknown = [index for index in lines if context.cloud.links[index].duct is None]
        if 0 < len(unknown) < len(lines):
            known = next(index for index in lines if index not in unknown)
            message = Text(
                f"this link declares no cable duct, so it might be cut together with links.{known}",
                f"未写明所在管道：可能与 links.{known} 同时被挖断",
            )
            yield Problem(
                ("links", unknown[0]),
                message,
                Text("ask the link's carrier, and set `duct`", "请向运营商核实并填写 duct"),
            )


def _find_single_sync_links(context: ReviewContext) -> Iterator[Problem]:
    for one, other in list_sync_site_pairs(context):
        lines = context.links_between(one, other)
        if len(lines) == 1:
            message = Text(
                f"{one} and {other} replicate synchronously over one link: a cut stalls writes or drops the standby",
                f"{one} 与 {other} 同步提交却只有一条线路：中断时写入停顿或失去第二副本",
            )
            fix = Text(
                "add a second link with a different carrier and duct", "请增加第二条线路，并使用不同的运营商和管道"
            )
            yield Problem(("links", lines[0]), message, fix)


def list_sync_site_pairs(context: ReviewContext) -> list[tuple[str, str]]:
    """Return the pairs of sites between which some database replicates synchronously."""
    pairs = {
        pair: None
        for service in context.cloud.services.values()
        if is_database(service) and service.sync == "city"
        for pair in combinations([site for site in context.sites_of(service) if site in context.active_sites], 2)
        if len(context.cities(pair)) == 1
    }
    return list(pairs)


def _find_unconnected_etcd_members(context: ReviewContext) -> Iterator[Problem]:
    for name, site, others in _list_unconnected_sites(context, frozenset({"etcd"})):
        far, zh = ", ".join(others), "、".join(others)
        message = Text(
            f"the etcd members at {site} have no link to those at {far}", f"{site} 的成员与 {zh} 的成员之间没有线路"
        )
        yield Problem(("services", name, "placement", site), message, _suggest_link(site, others[0]))


def _find_unconnected_replicas(context: ReviewContext) -> Iterator[Problem]:
    # Skip site pairs already reported for etcd members: the fix is the same.
    reported = {
        (site, other) for _, site, others in _list_unconnected_sites(context, frozenset({"etcd"})) for other in others
    }
    for name, site, others in _list_unconnected_sites(
        context, frozenset(name for name in SERVICE_KIND_NAMES if get_kind_spec(name).keeps_data)
    ):
        new = [other for other in others if (site, other) not in reported]
        reported |= {(site, other) for other in new}
        if new:
            far, zh = ", ".join(new), "、".join(new)
            message = Text(
                f"this service's replicas at {site} have no link to those at {far}",
                f"{site} 的副本与 {zh} 的副本之间没有线路",
            )
            yield Problem(("services", name, "placement", site), message, _suggest_link(site, new[0]))


def _list_unconnected_sites(context: ReviewContext, kinds: frozenset[str]) -> Iterator[tuple[str, str, list[str]]]:
    """Yield (service, site, unreachable sites) for each site of a service that has no route to its earlier sites."""
    meeting = _list_connected_pairs(context.cloud)
    for name, service in context.cloud.services.items():
        service_sites = context.sites_of(service) if service.kind in kinds else ()
        for index, site in enumerate(service_sites):
            others = [other for other in service_sites[:index] if frozenset({site, other}) not in meeting]
            if others:
                yield name, site, others


def _suggest_link(one: str, other: str) -> Text:
    return Text(
        f"declare a link between {one} and {other}, or connect them through links with `transit: true`",
        f"请声明 {one} 与 {other} 之间的线路，或带 `transit: true` 的中转线路",
    )


def _list_connected_pairs(cloud: Cloud) -> set[frozenset[str]]:
    """Return the pairs of sites that are connected by a direct link or by a chain of transit links."""
    through = {frozenset(link.between) for link in cloud.links if link.transit}
    for middle in cloud.sites:
        for one, other in combinations(cloud.sites, 2):
            if {frozenset({one, middle}), frozenset({middle, other})} <= through:
                through.add(frozenset({one, other}))
    return through | {frozenset(link.between) for link in cloud.links}


def _find_shared_power_feeds(context: ReviewContext) -> Iterator[Problem]:
    first: dict[str, str] = {}
    for name, site in context.cloud.sites.items():
        for index, feed in enumerate(site.power):
            other = first.setdefault(feed, name)
            if other != name:
                message = Text(
                    f"{name} and {other} share the power feed {feed}",
                    f"{name} 与 {other} 共用供电来源：{feed}",
                )
                fix = Text(
                    "use separate power feeds; if the feeds are already separate, give them different names",
                    "请使用不同的供电来源，或写明实际不同的来源名称",
                )
                yield Problem(("sites", name, "power", index), message, fix)


def _find_dr_in_same_city(context: ReviewContext) -> Iterator[Problem]:
    sites = context.cloud.sites
    waiting = [name for name in sites if name not in context.active_sites]
    if waiting and len(context.cities(tuple(sites))) == 1:
        message = Text(
            f"the DR site {waiting[0]} is in the same city as all other sites",
            f"灾备中心 {waiting[0]} 与其他中心都在同一城市",
        )
        fix = Text(
            "put the DR site in another city to survive a city-wide disaster",
            "在另一城市设立灾备中心，方可应对全城灾难",
        )
        yield Problem(("sites", waiting[0], "city"), message, fix)


def _find_spelling_variants(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    carriers: dict[str, Path] = {link.carrier: ("links", i, "carrier") for i, link in enumerate(cloud.links)}
    ducts: dict[str, Path] = {link.duct: ("links", i, "duct") for i, link in enumerate(cloud.links) if link.duct}
    feeds: dict[str, Path] = {
        feed: ("sites", name, "power", i) for name, site in cloud.sites.items() for i, feed in enumerate(site.power)
    }
    for named in (carriers, ducts, feeds):
        yield from _find_similar_names(named)


def _find_similar_names(named: dict[str, Path]) -> Iterator[Problem]:
    for one, other in islice(combinations(named, 2), _MAX_PAIRS):
        if are_near_duplicates(one, other):
            message = Text(
                f"{other} and {one} may be two spellings of the same name", f"{other} 与 {one} 可能是同一名称的两种写法"
            )
            fix = Text(
                "if both names mean the same thing, use one spelling: shared points of failure are detected by name",
                "若为同一对象请统一写法：共用关系按名称判断",
            )
            yield Problem(named[other], message, fix)


def _find_duplicate_links(context: ReviewContext) -> Iterator[Problem]:
    first: dict[tuple[object, ...], int] = {}
    for index, link in enumerate(context.cloud.links):
        same = (frozenset(link.between), link.carrier, link.duct)
        other = first.setdefault(same, index) if link.duct else index
        if other != index:
            message = Text(
                f"links.{other} connects the same sites with the same duct and carrier",
                f"links.{other} 以相同运营商、相同管道连接相同的中心",
            )
            fix = Text("remove the duplicate, or correct its values", "请删除重复项，或更正其内容")
            yield Problem(("links", index), message, fix)


def _find_unit_mistakes(context: ReviewContext) -> Iterator[Problem]:
    """Yield likely unit mistakes: a link latency or site capacity over 100 times that of its peers."""
    sites = context.cloud.sites
    for one, other in combinations(sites, 2):
        beside = {index: context.cloud.links[index].latency_ms for index in context.links_between(one, other)}
        yield from _find_outlier({("links", index, "latency_ms"): latency for index, latency in beside.items()})
    for key in ("vcpus", "ram_gb", "disk_tb"):
        yield from _find_outlier(
            {("sites", name, "capacity", key): getattr(site.capacity, key) for name, site in sites.items()}
        )


def _find_outlier(figures: dict[Path, float]) -> Iterator[Problem]:
    """Yield a likely unit mistake if the largest value is more than OUTLIER_FACTOR times the second largest."""
    places = nlargest(2, figures, key=figures.__getitem__)
    largest, other = (figures[places[0]], figures[places[1]]) if len(places) > 1 else (0, 0)
    if other and largest > OUTLIER_FACTOR * other:
        message = Text(
            f"{largest:,g} is {largest / other:,.0f} times the next largest value of this key; the unit may be wrong",
            f"{largest:,g} 是其次数值的 {largest / other:,.0f} 倍",
        )
        yield Problem(places[0], message, Text("check that the value is in the unit that the key names", "请核对单位"))


def _find_slow_sync_links(context: ReviewContext) -> Iterator[Problem]:
    for one, other in list_sync_site_pairs(context):
        latencies = [(context.cloud.links[index].latency_ms, index) for index in context.links_between(one, other)]
        there, best = min(latencies, default=(0, 0))
        if there > MAX_SYNC_LATENCY_MS:
            message = Text(
                f"each commit waits {2 * there:g} ms for the synchronous standby at the other site",
                f"每次提交须等待对端副本 {2 * there:g} 毫秒",
            )
            fix = Text(
                f"keep the one-way latency between synchronous sites at {MAX_SYNC_LATENCY_MS} ms or less",
                f"同步提交的中心之间单向时延不宜超过 {MAX_SYNC_LATENCY_MS} 毫秒",
            )
            yield Problem(("links", best, "latency_ms"), message, fix)


def _find_low_bandwidth_links(context: ReviewContext) -> Iterator[Problem]:
    copied: Counter[frozenset[str]] = Counter()
    for service in context.cloud.services.values():
        if get_kind_spec(service.kind).keeps_data:
            for pair in combinations(context.sites_of(service), 2):
                copied[frozenset(pair)] += get_data_capacity_gb(service)
    for index, link in enumerate(context.cloud.links):
        replicated = copied[frozenset(link.between)]
        hours = replicated * GIB_TO_MBIT / link.bandwidth_mbps / 3600
        if hours > MAX_REBUILD_HOURS:
            message = Text(
                f"rebuilding {replicated:,} GiB of replicas at {link.bandwidth_mbps} Mbit/s "
                f"takes {hours / 24:.0f} days",
                f"{link.bandwidth_mbps} Mbit/s 重建 {replicated:,} GiB 副本约需 {hours / 24:.0f} 天",
            )
            fix = Text("correct the value, or increase the link's bandwidth", "请更正数值，或扩容线路")
            yield Problem(("links", index, "bandwidth_mbps"), message, fix)


def _find_implausible_latencies(context: ReviewContext) -> Iterator[Problem]:
    for index, link in enumerate(context.cloud.links):
        if len(context.cities(link.between)) > 1 and link.latency_ms < MIN_INTERCITY_LATENCY_MS:
            message = Text(
                f"{link.latency_ms:g} ms is only {200 * link.latency_ms:g} km of fibre, but the link joins two cities",
                f"{link.latency_ms:g} 毫秒仅相当于 {200 * link.latency_ms:g} 公里光纤，而两端位于不同城市",
            )
            fix = Text("measure the one-way latency in milliseconds", "请实测：单向时延，以毫秒计")
            yield Problem(("links", index, "latency_ms"), message, fix)


LINK_REVIEWS = (
    warning_rule(
        "T501",
        "Redundant links do not share a duct, where one cut would take down all of them.",
        "同一管道的线路会被同时挖断，互为备份的线路不应同管道。",
        _find_shared_ducts,
    ),
    note_rule(
        "T510",
        "Two links are known to be redundant only if both their ducts are declared.",
        "只有两条线路的管道都已知，才能确认其互为备份。",
        _find_unknown_ducts,
    ),
    warning_rule(
        "T502",
        "Redundant links do not share a carrier, whose outage could take down all of them.",
        "同一运营商的线路可能同时故障，互为备份的线路不应同运营商。",
        _find_shared_carriers,
    ),
    warning_rule(
        "T503",
        "Sites that replicate synchronously have two links. In measurements, cutting the only link stalled writes "
        "for 6 to 7 s and left one replica.",
        "同步提交的中心之间应有两条线路：唯一线路中断时，实测写入停顿 6 至 7 秒，随后只剩一份副本。",
        _find_single_sync_links,
    ),
    error_rule(
        "T504",
        "Every etcd member can reach every other member.",
        "etcd 的每个成员须能与其他所有成员通信。",
        _find_unconnected_etcd_members,
    ),
    warning_rule(
        "T505",
        "All replicas can reach each other: a replica with only one possible upstream site falls behind if that site "
        "fails.",
        "各副本之间须可互通：只由一个中心供数的副本，会在该中心失效后停止更新。",
        _find_unconnected_replicas,
    ),
    warning_rule(
        "T506",
        "Sites do not share a power feed, whose loss would stop them all.",
        "共用供电来源的中心会同时断电。",
        _find_shared_power_feeds,
    ),
    warning_rule(
        "T507",
        "A DR site protects against the loss of a city, so it is in a different one.",
        "灾备中心用于应对整座城市失效。",
        _find_dr_in_same_city,
    ),
    note_rule(
        "T508",
        "Shared carriers, ducts and power feeds are detected by name, so each has one spelling.",
        "会同时失效的对象按相同名称判断，两种写法会掩盖这种关系。",
        _find_spelling_variants,
    ),
    note_rule(
        "T509",
        "A second link with the same duct and carrier as the first adds no redundancy.",
        "与第一条同管道、同运营商的第二条线路会同时中断。",
        _find_duplicate_links,
    ),
    warning_rule(
        "T514",
        "No latency or capacity is over 100 times that of its peers, which suggests a wrong unit (ms, GiB, TiB).",
        "时延或容量不应超过同类数值的 100 倍，否则可能是单位有误（毫秒、GiB、TiB）。",
        _find_unit_mistakes,
    ),
    warning_rule(
        "T511",
        "Every synchronous commit waits for a round trip to the other active site. Vendors of active-active storage "
        "require at most 5 ms one way.",
        "每次提交都要往返等待另一生产中心；双活存储厂商要求单向时延不超过 5 毫秒。",
        _find_slow_sync_links,
    ),
    note_rule(
        "T512",
        "A link has the bandwidth to rebuild the replicas behind it within a week; "
        "redundancy is reduced until the rebuild ends.",
        "需要重建的副本经线路传输，完成之前少一份副本。",
        _find_low_bandwidth_links,
    ),
    warning_rule(
        "T513",
        "The latency between cities is plausible: light covers 200 km of fibre per millisecond.",
        "城市之间的时延须合理：光在光纤中每毫秒约传播 200 公里。",
        _find_implausible_latencies,
    ),
)
