"""Lays out the report's site map: the sites, the WAN links between them, and which of them a drill's faults hit."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from math import hypot
from typing import Any, NamedTuple

from topology.derived.links import link_names
from topology.model import Cloud

WIDTH = 760
BOX_W, BOX_H = 190, 66
PAD, GAP_Y, TOP = 22, 96, 34
PARALLEL_LINK_GAP = 84
"""The distance in pixels between parallel links that join the same two sites."""
OUTAGE_FAULTS = frozenset({"cut", "power"})
DEGRADING_FAULT_PREFIXES = ("slow", "lossy")
"""Name prefixes of the faults that degrade a link without cutting it."""


class InjectedFault(NamedTuple):
    """An injected fault, with the kind and name of its target."""

    fault: str
    kind: str
    name: str


@dataclass(frozen=True)
class SiteBox:
    """A site's box on the map. `state` is "well" (unaffected), "hit" (partly affected) or "lost"."""

    name: str
    role: str
    title: Mapping[str, str]
    x: float
    y: float
    state: str = "well"

    @property
    def middle(self) -> tuple[float, float]:
        return self.x + BOX_W / 2, self.y + BOX_H / 2


@dataclass(frozen=True)
class LinkLine:
    """A WAN link on the map. `state` is "well" (unaffected), "slow" or "lost"; `x` and `y` position its label."""

    name: str
    carrier: str
    x1: float
    y1: float
    x2: float
    y2: float
    state: str

    @property
    def x(self) -> float:
        return (self.x1 + self.x2) / 2

    @property
    def y(self) -> float:
        return (self.y1 + self.y2) / 2


@dataclass(frozen=True)
class CityFrame:
    """The frame drawn around the sites of one city. `state` has the same values as for a SiteBox."""

    name: str
    x: float
    y: float
    w: float
    h: float
    state: str = "well"


@dataclass(frozen=True)
class SiteMap:
    """The laid-out site map: its size in pixels, city frames, links and site boxes."""

    width: float
    height: float
    cities: tuple[CityFrame, ...]
    lines: tuple[LinkLine, ...]
    boxes: tuple[SiteBox, ...]


def describe_sites_and_links(cloud: Cloud) -> dict[str, Any]:
    """Return a cloud's sites and links in the JSON form that reports use."""
    return {
        "sites": {
            name: {"role": str(site.role), "city": site.city, "title": site.title.model_dump()}
            for name, site in cloud.sites.items()
        },
        "links": {
            name: {"between": list(link.between), "carrier": link.carrier} for name, link in link_names(cloud).items()
        },
    }


def build_site_map(document: Mapping[str, Any]) -> SiteMap:
    """Lay out the map of a report's sites and links. Cities with active sites come first."""
    sites: Mapping[str, Mapping[str, Any]] = document.get("sites") or {}
    links: Mapping[str, Mapping[str, Any]] = document.get("links") or {}
    injected = tuple(_list_injected_faults(document))
    columns = _group_sites_by_city(sites)
    height = TOP + 2 * PAD + max((_compute_column_height(len(names)) for names in columns.values()), default=0)
    boxes = {box.name: box for box in _place_site_boxes(columns, sites, injected, height)}
    cities = tuple(_build_city_frame(city, [boxes[name] for name in names]) for city, names in columns.items())
    return SiteMap(WIDTH, height, cities, tuple(_place_link_lines(links, boxes, injected)), tuple(boxes.values()))


def _list_injected_faults(document: Mapping[str, Any]) -> Iterator[InjectedFault]:
    for fault in document.get("faults") or ():
        if fault["injected_t"] is not None or fault["intent_t"] is not None:
            yield InjectedFault(fault["fault"], fault["target"]["kind"], fault["target"]["name"])


def _group_sites_by_city(sites: Mapping[str, Mapping[str, Any]]) -> dict[str, list[str]]:
    columns: dict[str, list[str]] = {}
    for name in sorted(sites, key=lambda site: sites[site].get("role") != "active"):
        columns.setdefault(str(sites[name].get("city", "")), []).append(name)
    return columns


def _compute_column_height(count: int) -> float:
    return count * BOX_H + (count - 1) * GAP_Y


def _place_site_boxes(
    columns: Mapping[str, list[str]],
    sites: Mapping[str, Mapping[str, Any]],
    injected: tuple[InjectedFault, ...],
    height: float,
) -> Iterator[SiteBox]:
    column_spacing = (WIDTH - 2 * PAD - 2 - BOX_W) / max(1, len(columns) - 1)
    for column, names in enumerate(columns.values()):
        first = TOP + (height - TOP - _compute_column_height(len(names))) / 2
        for row, name in enumerate(names):
            titles = sites[name].get("title") or {}
            title = {lang: titles.get(lang) or titles.get(other) or "" for lang, other in (("zh", "en"), ("en", "zh"))}
            y = first + row * (BOX_H + GAP_Y)
            yield SiteBox(
                name,
                str(sites[name].get("role", "")),
                title,
                PAD + 1 + column * column_spacing,
                y,
                _get_site_state(name, sites[name], injected),
            )


def _get_site_state(site: str, facts: Mapping[str, Any], injected: tuple[InjectedFault, ...]) -> str:
    affected = {"site": {site}, "feed": set(facts.get("power") or ())}
    if any(name in affected.get(kind, ()) and fault in OUTAGE_FAULTS for fault, kind, name in injected):
        return "lost"
    inside = (kind in {"host", "service"} and f"-{site}-" in f"{name}-" for _, kind, name in injected)
    return "hit" if any(inside) or any(name in affected.get(kind, ()) for _, kind, name in injected) else "well"


def _build_city_frame(city: str, boxes: list[SiteBox]) -> CityFrame:
    y = min(box.y for box in boxes) - PAD - 12
    return CityFrame(city, boxes[0].x - PAD, y, BOX_W + 2 * PAD, max(box.y for box in boxes) + BOX_H + PAD - y)


def _place_link_lines(
    links: Mapping[str, Mapping[str, Any]], boxes: Mapping[str, SiteBox], injected: tuple[InjectedFault, ...]
) -> Iterator[LinkLine]:
    known = {name: link for name, link in links.items() if set(link["between"]) <= set(boxes)}
    lost_sites = {box.name for box in boxes.values() if box.state == "lost"}
    pairs = [frozenset(link["between"]) for link in known.values()]
    for number, (name, link) in enumerate(known.items()):
        one, other = (boxes[site] for site in link["between"])
        beside = pairs[:number].count(pairs[number]) - (pairs.count(pairs[number]) - 1) / 2
        ends = _compute_line_ends(one, other, beside * PARALLEL_LINK_GAP)
        yield LinkLine(name, str(link.get("carrier", "")), *ends, _get_link_state(name, link, lost_sites, injected))


def _get_link_state(
    name: str, link: Mapping[str, Any], lost_sites: set[str], injected: tuple[InjectedFault, ...]
) -> str:
    ends = {str(site) for site in link["between"]}
    hit = {"link": {name}, "carrier": {str(link.get("carrier"))}, "site": ends}
    faults = {fault for fault, kind, target in injected if target in hit.get(kind, ())}
    if faults & OUTAGE_FAULTS or lost_sites & ends:
        return "lost"
    return "slow" if any(fault.startswith(DEGRADING_FAULT_PREFIXES) for fault in faults) else "well"


def _compute_line_ends(one: SiteBox, other: SiteBox, offset: float) -> tuple[float, float, float, float]:
    """Return the end points of a line between the edges of two boxes, offset sideways from their centre line."""
    (ax, ay), (bx, by) = one.middle, other.middle
    length = hypot(bx - ax, by - ay) or 1.0
    ox, oy = -(by - ay) / length * offset, (bx - ax) / length * offset
    share = _compute_edge_fraction(bx - ax, by - ay)
    dx, dy = (bx - ax) * share, (by - ay) * share
    return ax + dx + ox, ay + dy + oy, bx - dx + ox, by - dy + oy


def _compute_edge_fraction(dx: float, dy: float) -> float:
    """Return the fraction of the vector (dx, dy) that leads from a box's centre to just outside its edge."""
    shares = [(BOX_W / 2 + 4) / abs(dx) if dx else 1.0, (BOX_H / 2 + 4) / abs(dy) if dy else 1.0]
    return min(shares)
