"""Lines, power and cities: what is meant to back each other up does not fail together, and can carry what it must."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from heapq import nlargest
from itertools import combinations, islice

from govcloud.text import Text
from topology.derived.service_kind import kind_of
from topology.diagnostics.check import Flaw
from topology.diagnostics.rules import Path
from topology.kinds import NAMES
from topology.language.suggestions import alike
from topology.model import Cloud
from topology.review.context import Situation, doubt, flaw, held_gb

SYNC_MS = 5
"""One way: what makers of same-city dual-active storage ask for."""
COPY_HOURS = 7 * 24
LEAST_REMOTE_MS = 0.1
"""Light goes 200 km in a millisecond: less than 20 km of fibre."""
FAR_OFF = 100
GIB_TO_MBIT = 8.59e3
_MOST_PAIRS = 5_000


def _ducts(situation: Situation) -> Iterator[Flaw]:
    for name, indexes in _by(situation, "duct"):
        for en, zh in _cut(situation, indexes):
            message = Text(f"one cut of the duct {name} takes {en}", f"管道 {name} 一旦被挖断，{zh}")
            fix = Text("lay one of them in another duct", "请将其中一条改走其他管道")
            yield Flaw(("links", indexes[-1], "duct"), message, fix)


def _carriers(situation: Situation) -> Iterator[Flaw]:
    for name, indexes in _by(situation, "carrier"):
        for en, zh in _cut(situation, indexes):
            message = Text(f"an outage of the carrier {name} takes {en}", f"运营商 {name} 一旦故障，{zh}")
            fix = Text("rent one of them from another carrier", "请将其中一条改由其他运营商提供")
            yield Flaw(("links", indexes[-1], "carrier"), message, fix)


def _by(situation: Situation, key: str) -> Iterator[tuple[str, list[int]]]:
    """Yield each duct or carrier that has several lines, with their positions."""
    held: dict[str, list[int]] = {}
    for index, link in enumerate(situation.cloud.links):
        held.setdefault(getattr(link, key) or "", []).append(index)
    yield from ((name, indexes) for name, indexes in held.items() if name and len(indexes) > 1)


def _cut(situation: Situation, indexes: list[int]) -> Iterator[tuple[str, str]]:
    """Yield what these lines take with them: all of several lines of a pair of sites, or of a site; once."""
    gone, sites = set(indexes), situation.cloud.sites
    for one, other in combinations(sites, 2):
        lines = situation.lines(one, other)
        if 1 < len(lines) <= len(gone) and gone.issuperset(lines):
            yield f"all {len(lines)} lines between {one} and {other}", f"{one} 与 {other} 之间的全部线路同时中断"
            return
    for site in sites:
        ends = [situation.lines(site, other) for other in sites if other != site]
        if 1 < sum(map(len, ends)) <= len(gone) and all(gone.issuperset(lines) for lines in ends):
            yield f"all {sum(map(len, ends))} lines of {site}", f"{site} 的全部线路同时中断"
            return


def _unknown_ducts(situation: Situation) -> Iterator[Flaw]:
    """Yield lines without a duct beside one that has it: what they share is not known."""
    for one, other in combinations(situation.cloud.sites, 2):
        lines = situation.lines(one, other)
        unknown = [index for index in lines if situation.cloud.links[index].duct is None]
        if 0 < len(unknown) < len(lines):
            known = next(index for index in lines if index not in unknown)
            message = Text(
                f"where it lies is not said: it may be cut together with links.{known}",
                f"未写明所在管道：可能与 links.{known} 同时被挖断",
            )
            yield Flaw(
                ("links", unknown[0]), message, Text("ask its carrier, and add duct", "请向运营商核实并填写 duct")
            )


def _single_lines(situation: Situation) -> Iterator[Flaw]:
    for one, other in _committing(situation):
        lines = situation.lines(one, other)
        if len(lines) == 1:
            message = Text(
                f"{one} and {other} commit together over one line: a cut stops writes or the second copy",
                f"{one} 与 {other} 同步提交却只有一条线路：中断时写入停顿或失去第二副本",
            )
            fix = Text("add a second line, of another carrier and duct", "请增加第二条线路，并使用不同的运营商和管道")
            yield Flaw(("links", lines[0]), message, fix)


def _committing(situation: Situation) -> list[tuple[str, str]]:
    """Return the pairs of sites that a commit of some database waits for."""
    pairs = {
        pair: None
        for service in situation.cloud.services.values()
        if service.kind == "postgresql" and service.sync == "city"
        for pair in combinations([site for site in situation.homes(service) if site in situation.active], 2)
        if len(situation.cities(pair)) == 1
    }
    return list(pairs)


def _voices_apart(situation: Situation) -> Iterator[Flaw]:
    for name, site, others in _apart(situation, frozenset({"etcd"})):
        far, zh = ", ".join(others), "、".join(others)
        message = Text(
            f"its members at {site} have no line to those at {far}", f"{site} 的成员与 {zh} 的成员之间没有线路"
        )
        yield Flaw(("services", name, "placement", site), message, _joined(site, others[0]))


def _copies_apart(situation: Situation) -> Iterator[Flaw]:
    # Where members of etcd are apart as well, that is said, and the remedy is the same.
    told = {(site, other) for _, site, others in _apart(situation, frozenset({"etcd"})) for other in others}
    for name, site, others in _apart(situation, frozenset(name for name in NAMES if kind_of(name).keeps_data)):
        new = [other for other in others if (site, other) not in told]
        told |= {(site, other) for other in new}
        if new:
            far, zh = ", ".join(new), "、".join(new)
            message = Text(
                f"its copies at {site} have no line to those at {far}", f"{site} 的副本与 {zh} 的副本之间没有线路"
            )
            yield Flaw(("services", name, "placement", site), message, _joined(site, new[0]))


def _apart(situation: Situation, kinds: frozenset[str]) -> Iterator[tuple[str, str, list[str]]]:
    """Yield each service of some kinds with a site, and those of its sites before it that have no way to it."""
    meeting = _meeting(situation.cloud)
    for name, service in situation.cloud.services.items():
        homes = situation.homes(service) if service.kind in kinds else ()
        for index, site in enumerate(homes):
            others = [other for other in homes[:index] if frozenset({site, other}) not in meeting]
            if others:
                yield name, site, others


def _joined(one: str, other: str) -> Text:
    return Text(
        f"declare a link between {one} and {other}, or lines with `transit: true` that join them",
        f"请声明 {one} 与 {other} 之间的线路，或带 `transit: true` 的中转线路",
    )


def _meeting(cloud: Cloud) -> set[frozenset[str]]:
    """Return the pairs of sites with a way to each other: a line, or lines that all carry the traffic of others."""
    through = {frozenset(link.between) for link in cloud.links if link.transit}
    for middle in cloud.sites:
        for one, other in combinations(cloud.sites, 2):
            if {frozenset({one, middle}), frozenset({middle, other})} <= through:
                through.add(frozenset({one, other}))
    return through | {frozenset(link.between) for link in cloud.links}


def _power(situation: Situation) -> Iterator[Flaw]:
    first: dict[str, str] = {}
    for name, site in situation.cloud.sites.items():
        for index, feed in enumerate(site.power):
            other = first.setdefault(feed, name)
            if other != name:
                message = Text(
                    f"{name} and {other} hang on the same power feed: {feed}",
                    f"{name} 与 {other} 共用供电来源：{feed}",
                )
                fix = Text(
                    "feed them apart, or name what really differs", "请使用不同的供电来源，或写明实际不同的来源名称"
                )
                yield Flaw(("sites", name, "power", index), message, fix)


def _one_city(situation: Situation) -> Iterator[Flaw]:
    sites = situation.cloud.sites
    waiting = [name for name in sites if name not in situation.active]
    if waiting and len(situation.cities(tuple(sites))) == 1:
        message = Text(
            f"the DR site {waiting[0]} stands in the city of all the others",
            f"灾备中心 {waiting[0]} 与其他中心都在同一城市",
        )
        fix = Text("a DR site in another city outlives this one", "在另一城市设立灾备中心，方可应对全城灾难")
        yield Flaw(("sites", waiting[0], "city"), message, fix)


def _spellings(situation: Situation) -> Iterator[Flaw]:
    cloud = situation.cloud
    carriers: dict[str, Path] = {link.carrier: ("links", i, "carrier") for i, link in enumerate(cloud.links)}
    ducts: dict[str, Path] = {link.duct: ("links", i, "duct") for i, link in enumerate(cloud.links) if link.duct}
    feeds: dict[str, Path] = {
        feed: ("sites", name, "power", i) for name, site in cloud.sites.items() for i, feed in enumerate(site.power)
    }
    for named in (carriers, ducts, feeds):
        yield from _twice_spelt(named)


def _twice_spelt(named: dict[str, Path]) -> Iterator[Flaw]:
    for one, other in islice(combinations(named, 2), _MOST_PAIRS):
        if alike(one, other):
            message = Text(
                f"{other} and {one} may be the same, spelt twice", f"{other} 与 {one} 可能是同一名称的两种写法"
            )
            fix = Text(
                "write them alike if they are one: what they share is found by name",
                "若为同一对象请统一写法：共用关系按名称判断",
            )
            yield Flaw(named[other], message, fix)


def _written_twice(situation: Situation) -> Iterator[Flaw]:
    first: dict[tuple[object, ...], int] = {}
    for index, link in enumerate(situation.cloud.links):
        same = (frozenset(link.between), link.carrier, link.duct)
        other = first.setdefault(same, index) if link.duct else index
        if other != index:
            message = Text(
                f"links.{other} joins the same sites in the same duct, of the same carrier",
                f"links.{other} 以相同运营商、相同管道连接相同的中心",
            )
            fix = Text("take it out, or correct what was copied", "请删除，或更正复制的内容")
            yield Flaw(("links", index), message, fix)


def _units(situation: Situation) -> Iterator[Flaw]:
    """Yield figures that are hundreds of times those beside them: of lines between two sites, and of sites."""
    sites = situation.cloud.sites
    for one, other in combinations(sites, 2):
        beside = {index: situation.cloud.links[index].latency_ms for index in situation.lines(one, other)}
        yield from _far_off({("links", index, "latency_ms"): latency for index, latency in beside.items()})
    for key in ("vcpus", "ram_gb", "disk_tb"):
        yield from _far_off(
            {("sites", name, "capacity", key): getattr(site.capacity, key) for name, site in sites.items()}
        )


def _far_off(figures: dict[Path, float]) -> Iterator[Flaw]:
    """Yield the largest figure when it is far off the next."""
    places = nlargest(2, figures, key=figures.__getitem__)
    largest, other = (figures[places[0]], figures[places[1]]) if len(places) > 1 else (0, 0)
    if other and largest > FAR_OFF * other:
        message = Text(
            f"{largest:,g} is {largest / other:,.0f} times the next one",
            f"{largest:,g} 是其次数值的 {largest / other:,.0f} 倍",
        )
        yield Flaw(places[0], message, Text("look at its unit", "请核对单位"))


def _slow_commits(situation: Situation) -> Iterator[Flaw]:
    for one, other in _committing(situation):
        latencies = [(situation.cloud.links[index].latency_ms, index) for index in situation.lines(one, other)]
        there, best = min(latencies, default=(0, 0))
        if there > SYNC_MS:
            message = Text(
                f"each commit waits {2 * there:g} ms for the copy at the other end",
                f"每次提交须等待对端副本 {2 * there:g} 毫秒",
            )
            fix = Text(
                f"sites that commit together are at most {SYNC_MS} ms apart, one way",
                f"同步提交的中心之间单向时延不宜超过 {SYNC_MS} 毫秒",
            )
            yield Flaw(("links", best, "latency_ms"), message, fix)


def _thin_lines(situation: Situation) -> Iterator[Flaw]:
    copied: Counter[frozenset[str]] = Counter()
    for service in situation.cloud.services.values():
        if kind_of(service.kind).keeps_data:
            for pair in combinations(situation.homes(service), 2):
                copied[frozenset(pair)] += held_gb(service)
    for index, link in enumerate(situation.cloud.links):
        held = copied[frozenset(link.between)]
        hours = held * GIB_TO_MBIT / link.bandwidth_mbps / 3600
        if hours > COPY_HOURS:
            message = Text(
                f"{link.bandwidth_mbps} Mbit/s carry the {held:,} GiB of a new copy in {hours / 24:.0f} days",
                f"{link.bandwidth_mbps} Mbit/s 重建 {held:,} GiB 副本约需 {hours / 24:.0f} 天",
            )
            fix = Text("correct the figure, or widen the line", "请更正数值，或扩容线路")
            yield Flaw(("links", index, "bandwidth_mbps"), message, fix)


def _too_near(situation: Situation) -> Iterator[Flaw]:
    for index, link in enumerate(situation.cloud.links):
        if len(situation.cities(link.between)) > 1 and link.latency_ms < LEAST_REMOTE_MS:
            message = Text(
                f"{link.latency_ms:g} ms are {200 * link.latency_ms:g} km of fibre, and its ends are in two cities",
                f"{link.latency_ms:g} 毫秒仅相当于 {200 * link.latency_ms:g} 公里光纤，而两端位于不同城市",
            )
            fix = Text("measure it: one way, in milliseconds", "请实测：单向时延，以毫秒计")
            yield Flaw(("links", index, "latency_ms"), message, fix)


LINE_REVIEWS = (
    doubt(
        "T501",
        "Lines in one duct are cut together, so what they back up is cut off.",
        "同一管道的线路会被同时挖断，互为备份的线路不应同管道。",
        _ducts,
    ),
    doubt(
        "T510",
        "Two lines back each other up only where both ducts are known.",
        "只有两条线路的管道都已知，才能确认其互为备份。",
        _unknown_ducts,
    ),
    doubt(
        "T502",
        "Lines of one carrier may fail together, so what they back up is cut off.",
        "同一运营商的线路可能同时故障，互为备份的线路不应同运营商。",
        _carriers,
    ),
    doubt(
        "T503",
        "Sites that commit together have two lines: a cut of the only one stalled writes for 6 to 7 s (measured), and "
        "left one copy.",
        "同步提交的中心之间应有两条线路：唯一线路中断时，实测写入停顿 6 至 7 秒，随后只剩一份副本。",
        _single_lines,
    ),
    flaw(
        "T504",
        "Each member of etcd talks to every other.",
        "etcd 的每个成员须能与其他所有成员通信。",
        _voices_apart,
    ),
    doubt(
        "T505",
        "Copies reach each other: a site that is fed by one other site alone falls behind when that one is lost.",
        "各副本之间须可互通：只由一个中心供数的副本，会在该中心失效后停止更新。",
        _copies_apart,
    ),
    doubt("T506", "Sites with a common power feed go dark together.", "共用供电来源的中心会同时断电。", _power),
    doubt(
        "T507",
        "A DR site is there for the loss of a city.",
        "灾备中心用于应对整座城市失效。",
        _one_city,
    ),
    doubt(
        "T508",
        "What fails together is told by equal names, so two spellings hide it.",
        "会同时失效的对象按相同名称判断，两种写法会掩盖这种关系。",
        _spellings,
    ),
    doubt(
        "T509",
        "A second line in the duct of the first, of its carrier, falls with it.",
        "与第一条同管道、同运营商的第二条线路会同时中断。",
        _written_twice,
    ),
    doubt(
        "T514",
        "Figures of one kind are of one order: milliseconds, GiB, TiB.",
        "同类数值应在同一量级：毫秒、GiB、TiB。",
        _units,
    ),
    doubt(
        "T511",
        "Every commit waits for the other active site, there and back; makers of dual-active storage ask for at most "
        "5 ms one way.",
        "每次提交都要往返等待另一 active 中心；双活存储厂商要求单向时延不超过 5 毫秒。",
        _slow_commits,
    ),
    doubt(
        "T512",
        "A copy that has to be made anew comes over the line, and until then there is one less.",
        "需要重建的副本经线路传输，完成之前少一份副本。",
        _thin_lines,
    ),
    doubt("T513", "Light goes 200 km in a millisecond of fibre.", "光在光纤中每毫秒约传播 200 公里。", _too_near),
)
