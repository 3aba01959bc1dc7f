"""Review rules for sites and links that are declared as independent or redundant but can fail together."""

import re
from collections.abc import Callable, Hashable, Iterable, Iterator
from itertools import combinations

from govcloud.text import Text
from topology.derived.backup_sites import distance_km
from topology.diagnostics.rules import Path, Problem
from topology.language.suggestions import are_near_duplicates
from topology.model import Cloud
from topology.review.context import ReviewContext, note_rule, warning_rule
from topology.review.limits import list_jump_hosts
from topology.review.links import MAX_SYNC_LATENCY_MS, list_sync_site_pairs

MIN_SITE_KM, MIN_DR_KM, MAX_CITY_KM = 5, 100, 150
FIBRE_KM_PER_MS = 200
COORDINATE_ERROR_KM = 15
"""The largest error in a distance computed from coordinates with one decimal place."""
MIN_SPARE_MBPS, MIN_SPARE_SHARE = 1000, 0.1
_CARRIER_NAMES = {
    "China Telecom": ("telecom", "chinatelecom", "ct", "ctc", "ctcc", "chinanet", "dianxin", "cn2"),
    "China Unicom": ("unicom", "chinaunicom", "cu", "cuc", "cucc", "liantong"),
    "China Mobile": ("mobile", "chinamobile", "cm", "cmc", "cmcc", "cmnet", "yidong", "tietong"),
    "China Broadnet": ("broadnet", "chinabroadnet", "cbn", "guangdian"),
}
_FILLER_WORDS = frozenset({
    "the", "no", "city", "shi", "duct", "d", "conduit", "pipe", "grid", "power", "feed", "substation", "sub", "station",
})  # fmt: skip


def _measure_km(cloud: Cloud, one: str, other: str) -> float | None:
    here, there = cloud.sites[one].location, cloud.sites[other].location
    return distance_km(here, there) if here and there else None


def _find_adjacent_sites(context: ReviewContext) -> Iterator[Problem]:
    for one, other in combinations(context.cloud.sites, 2):
        km = _measure_km(context.cloud, one, other)
        if km is not None and km < MIN_SITE_KM:
            message = Text(
                f"{other} is {km:.1f} km from {one}, so one fire, flood or blackout can stop both",
                f"{other} 距 {one} 仅 {km:.1f} 公里，一次火灾、洪水或停电即可使两者同时失效",
            )
            fix = Text(
                f"correct the coordinates, or choose a site at least {MIN_SITE_KM} km away",
                f"请更正坐标，或选择相距至少 {MIN_SITE_KM} 公里的中心",
            )
            yield Problem(("sites", other, "location"), message, fix)


def _find_near_dr_sites(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each DR site if none is far enough from the active sites to escape a regional disaster."""
    cloud = context.cloud
    dr_sites = [name for name in cloud.sites if name not in context.active_sites]
    distances = {name: [_measure_km(cloud, name, site) for site in context.active_sites] for name in dr_sites}
    nearest = {name: min((km for km in kms if km is not None), default=MIN_DR_KM) for name, kms in distances.items()}
    for name, km in nearest.items() if all(km < MIN_DR_KM for km in nearest.values()) else ():
        message = Text(
            f"the DR site is {km:.0f} km from an active site, within reach of the same earthquake or typhoon",
            f"灾备中心距生产中心仅 {km:.0f} 公里，可能遭受同一次地震或台风",
        )
        fix = Text(
            f"correct the coordinates, or choose a DR site at least {MIN_DR_KM} km away",
            f"请更正坐标，或选择相距至少 {MIN_DR_KM} 公里的灾备中心",
        )
        yield Problem(("sites", name, "location"), message, fix)


def _find_stretched_cities(context: ReviewContext) -> Iterator[Problem]:
    for one, other in combinations(context.cloud.sites, 2):
        km = _measure_km(context.cloud, one, other)
        if km is not None and km > MAX_CITY_KM and len(context.cities((one, other))) == 1:
            message = Text(
                f"{one} and {other} are declared in the same city, but are {km:,.0f} km apart",
                f"{one} 与 {other} 声明为同城，却相距 {km:,.0f} 公里",
            )
            fix = Text("correct `city` or the coordinates", "请更正 `city` 或坐标")
            yield Problem(("sites", other, "location"), message, fix)


def _find_impossible_latencies(context: ReviewContext) -> Iterator[Problem]:
    for index, link in enumerate(context.cloud.links):
        km = _measure_km(context.cloud, *link.between) or 0
        fix = Text("measure the one-way latency, and check the coordinates", "请实测单向时延，并核对坐标")
        if link.latency_ms * FIBRE_KM_PER_MS < km - COORDINATE_ERROR_KM:
            message = Text(
                f"this latency is too low: light needs {km / FIBRE_KM_PER_MS:.2f} ms in fibre for the {km:,.0f} km "
                "between these sites",
                f"该时延过低：两个中心相距 {km:,.0f} 公里，光在光纤中至少需要 {km / FIBRE_KM_PER_MS:.2f} 毫秒",
            )
            yield Problem(("links", index, "latency_ms"), message, fix)
        elif link.latency_ms == 0 and len(context.cities(link.between)) == 1:
            yield Problem(
                ("links", index, "latency_ms"), Text("a link cannot have zero latency", "线路的时延不可能为零"), fix
            )


def _split_words(name: str) -> list[str]:
    return [word.lstrip("0") or "0" for word in re.findall(r"[a-z]+|\d+", name.lower())]


def _normalise_name(name: str) -> Hashable:
    """Return a comparison key for a name that ignores case, punctuation, word order and filler words like `duct`."""
    words = [word for word in _split_words(name) if word not in _FILLER_WORDS] or _split_words(name)
    return "".join(sorted(word for word in words if word.isalpha())), tuple(word for word in words if word.isdigit())


def _normalise_carrier(name: str) -> Hashable:
    words = {*name.split("-"), *_split_words(name)}
    return next((carrier for carrier, known in _CARRIER_NAMES.items() if words & set(known)), _normalise_name(name))


def _list_aliases(
    names: Iterable[tuple[Path, str]], normalise: Callable[[str], Hashable]
) -> Iterator[tuple[Path, str, str]]:
    """Yield (topology path, name, earlier name) for each name that appears to be an alias of an earlier name."""
    first: dict[Hashable, tuple[Path, str]] = {}
    for path, name in names:
        other_path, other = first.setdefault(normalise(name), (path, name))
        if other != name and other_path[:2] != path[:2]:
            yield path, name, other


def _find_aliases(context: ReviewContext) -> Iterator[Problem]:
    sites, links = context.cloud.sites.items(), list(enumerate(context.cloud.links))
    feeds = [(("sites", name, "power", index), feed) for name, site in sites for index, feed in enumerate(site.power)]
    found = (
        *_list_aliases(((("links", index, "carrier"), link.carrier) for index, link in links), _normalise_carrier),
        *_list_aliases(((("links", index, "duct"), link.duct) for index, link in links if link.duct), _normalise_name),
        *_list_aliases(feeds, _normalise_name),
    )
    aliases = [alias for alias in found if not are_near_duplicates(*alias[1:])]  # rule T508 reports the others
    aliases += _list_aliases(((("sites", name, "openstack"), site.openstack) for name, site in sites), _normalise_name)
    aliases += _list_aliases(((("sites", name, "city"), site.city) for name, site in sites), _normalise_name)
    aliases += (
        (("sites", name, "city"), site.city, other.city)
        for name, site in sites
        for _, other in sites
        if site.city.startswith(f"{other.city}-") and _normalise_name(site.city) != _normalise_name(other.city)
    )
    for path, name, other in dict.fromkeys(aliases):
        message = Text(f"{name} appears to be another name for {other}", f"{name} 疑为 {other} 的另一名称")
        fix = Text(
            f"write {other} if they are the same; otherwise choose a name that shows the difference",
            f"若为同一对象，请写 {other}；否则请改用能体现区别的名称",
        )
        yield Problem(path, message, fix)


def _find_shared_jump_hosts(context: ReviewContext) -> Iterator[Problem]:
    hosts = {name: list_jump_hosts(site) for name, site in context.cloud.sites.items()}
    common = set[str].intersection(*hosts.values())  # rule T574 reports these
    for one, other in combinations(hosts, 2):
        if shared := (hosts[one] & hosts[other]) - common:
            message = Text(
                f"{one} and {other} are both reached through {min(shared)}, so its failure blocks access to both",
                f"{one} 与 {other} 都须经 {min(shared)} 进入，它一旦失效，两者都无法进入",
            )
            fix = Text(f"give {other} a jump host of its own", f"请为 {other} 配置专用的跳板机")
            yield Problem(("sites", other, "access", "jump"), message, fix)


def _find_unknown_power(context: ReviewContext) -> Iterator[Problem]:
    sites = context.cloud.sites
    cities = {site.city for site in sites.values() if site.power}
    for name, site in sites.items():
        if not site.power and site.city in cities:
            message = Text(
                f"{name} declares no power feed, so it might share one with another site in {site.city}",
                f"{name} 未写明供电来源，可能与 {site.city} 的其他中心共用",
            )
            yield Problem(
                ("sites", name), message, Text("ask the site's team, and set `power`", "请向该中心核实并填写 `power`")
            )


def _find_weak_spare_links(context: ReviewContext) -> Iterator[Problem]:
    links = context.cloud.links
    for one, other in list_sync_site_pairs(context):
        indexes = context.links_between(one, other)
        least = min(
            MIN_SPARE_MBPS, MIN_SPARE_SHARE * max((links[index].bandwidth_mbps for index in indexes), default=0)
        )
        weak = [
            index
            for index in indexes
            if links[index].kind == "vpn"
            or links[index].latency_ms > MAX_SYNC_LATENCY_MS
            or links[index].bandwidth_mbps < least
        ]
        if weak and len(indexes) - len(weak) < 2:
            message = Text(
                f"synchronous commits between {one} and {other} may depend on this link, which is a VPN or too slow",
                f"{one} 与 {other} 之间的同步提交可能依赖该线路，而它是 VPN 或速度过低",
            )
            fix = Text(
                f"provide two dedicated links of at most {MAX_SYNC_LATENCY_MS} ms and at least {least:,.0f} Mbit/s",
                f"请提供两条专线，时延不超过 {MAX_SYNC_LATENCY_MS} 毫秒，带宽不低于 {least:,.0f} Mbit/s",
            )
            yield Problem(("links", weak[0]), message, fix)


def _find_poorly_linked_sites(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    realtime_sites = {site for one in context.tiered_workloads if one.tier.gbt20988 > 4 for site in one.sites}
    for name in cloud.sites if len(cloud.sites) > 1 else ():
        kinds = {link.kind for link in cloud.links if name in link.between}
        fix = Text(f"add a leased or direct link to {name}", f"请为 {name} 添加专线或直连线路")
        if not kinds:
            message = Text(
                f"{name} has no link, so no replica or backup can reach it",
                f"{name} 没有任何线路，副本与备份都无法到达",
            )
            yield Problem(("sites", name), message, fix)
        elif kinds == {"vpn"} and name in realtime_sites:
            message = Text(
                f"real-time replication to {name} depends on VPNs, which guarantee neither bandwidth nor latency",
                f"到 {name} 的实时复制完全依赖 VPN，其带宽与时延均无保障",
            )
            yield Problem(("sites", name), message, fix)


INDEPENDENCE_REVIEWS = (
    warning_rule(
        "T841",
        f"Sites are at least {MIN_SITE_KM} km apart; closer ones share their local hazards.",
        f"各中心相距至少 {MIN_SITE_KM} 公里；过近则会遭受同一场局部灾害。",
        _find_adjacent_sites,
    ),
    warning_rule(
        "T842",
        f"A DR site is at least {MIN_DR_KM} km from the active sites, to survive a regional disaster.",
        f"灾备中心距生产中心至少 {MIN_DR_KM} 公里，方可应对区域性灾难。",
        _find_near_dr_sites,
    ),
    warning_rule(
        "T843",
        f"Sites of one city are at most {MAX_CITY_KM} km apart, since `sync: city` needs low latency.",
        f"同城的中心相距不超过 {MAX_CITY_KM} 公里：`sync: city` 以距离近为前提。",
        _find_stretched_cities,
    ),
    warning_rule(
        "T844",
        "A link's latency is possible for the distance between its sites; timeouts are derived from it.",
        "线路的时延须与两端的距离相符：各项超时时间由它推算。",
        _find_impossible_latencies,
    ),
    note_rule(
        "T845",
        "A carrier, duct, power feed, city or OpenStack cloud has one name; `cmcc` and `mobile` fail together.",
        "同一运营商、管道、供电来源、城市或 OpenStack 云只用一个名称；`cmcc` 与 `mobile` 会同时失效。",
        _find_aliases,
    ),
    warning_rule(
        "T846",
        "Two sites do not share a jump host: the surviving site must be accessible when the other is lost.",
        "两个中心不共用跳板机：一个中心失效时，另一个须仍可进入。",
        _find_shared_jump_hosts,
    ),
    note_rule(
        "T847",
        "Sites in one city are known to have separate power only if all of them declare it.",
        "同城各中心都写明供电来源，才能确认其供电相互独立。",
        _find_unknown_power,
    ),
    warning_rule(
        "T848",
        "Sites that replicate synchronously have two links that are each fast enough to carry all commits.",
        "同步提交的中心之间，两条线路须各自都能独立承载提交。",
        _find_weak_spare_links,
    ),
    warning_rule(
        "T849",
        "Every site has a link, and a dedicated one if it runs a workload of GB/T 20988 level 5 or above.",
        "每个中心都须有线路；承载 GB/T 20988 5 级及以上业务的中心须有专线。",
        _find_poorly_linked_sites,
    ),
)
