"""Drafts a topology from the discovered estate, and adds newly found servers to an existing one."""

import math
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import replace
from ipaddress import IPv4Network
from itertools import chain, count
from json import detect_encoding
from pathlib import Path
from typing import Any, NamedTuple

from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.derived.estate import FoundServer, SiteEstate
from topology.editing.add_application import drop_empty_values
from topology.editing.yaml_text import NewEntry, insert_entries, render_flow
from topology.language.source import TopologyFile, printable_path
from topology.load import Reading, cloud_of, parse_sources
from topology.model import Cloud
from topology.review.estate import UNANSWERED

MAX_GROUP = 100
"""The most servers that one application may name."""
_MAX_STEM = 17
"""With a suffix, and after a department's name of any length, this still fits into a host name."""
_UNANSWERED_TIER = {"rto": "1d", "rpo": "1d", "gbt20988": 1}
_DRAFT = """\
# A draft by `govcloud discover`. Edit it freely: later runs keep your edits, and only append new servers.
# The APIs do not reveal what is marked ASK. Until you answer it, `govcloud assess` does not pass.
# 本草稿可随意修改：再次执行 discover 只追加新发现的服务器。标有 ASK 的内容无法从 API 获得，填写之前 assess 不会通过。
cloud: {name}

# ASK for each site: its city, its power feeds, and whether its role is dr. 请填写城市、供电来源，以及哪个是灾备中心。
# Check `capacity`: it is what the servers use, plus what the APIs reported as free. 请核对容量。
# ASK, once servers are to be copied from or to a site: movers: {{network: NAME, image: NAME, flavor: NAME}}
sites:
{sites}

# ASK: the links between the sites. 请填写中心之间的线路。
links:
#  - {{between: [SITE, SITE], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: NAME, duct: NAME}}

# The range for the networks that govcloud builds. ASK your network team whether it is free. 请确认该网段未被占用。
zones:
  govcloud: {{cidr: {zone}}}

# ASK: the tiers that you need, and the tier of each application. 请定义等级，并为每个应用选择等级。
tiers:
  {unanswered}: {tier}
#  important: {{rto: 1h, rpo: 15m, gbt20988: 3}}

# One department for each project, and one application for each server or server group. Put the servers of one system
# into one application, in boot order, and add protect: {{to: SITE}} to copy them. A quota applies only where govcloud
# builds the project; it starts at twice today's use. 请将同一系统的服务器按启动顺序合并为一个应用。
departments:
"""


class EstateAddition(NamedTuple):
    """The topology's files with the new entries, its sites, and the names of the new applications."""

    sources: tuple[TopologyFile, ...]
    sites: tuple[str, ...]
    applications: tuple[str, ...]


def start_draft(path: Path, sites: Mapping[str, tuple[str, SiteEstate, Mapping[str, float]]]) -> TopologyFile:
    """Return a topology without departments. `sites` has each site's clouds.yaml entry, estate and free capacity."""
    lines = []
    for name, (entry, estate, free) in sites.items():
        total = _sum_use(estate, estate.servers.values())
        total.update(free)
        sizes = {"vcpus": total["vcpus"], "ram_gb": total["ram_gb"], "disk_tb": total["disk_gb"] / 1024}
        capacity = {key: min(max(1, math.ceil(size)), 10_000_000) for key, size in sizes.items()}
        site = {"openstack": entry, "role": "active", "city": UNANSWERED, "power": [], "capacity": capacity}
        lines += [f"  {render_flow(name)}:", *(f"    {line}" for line in _render_lines(site))]
    used = {subnet.cidr for _, estate, _ in sites.values() for subnet in estate.subnets.values()}
    ranges = [*IPv4Network("10.0.0.0/8").subnets(new_prefix=12)][-2::-1]  # the last one has the management network
    text = _DRAFT.format(
        name=render_flow(_choose_name(path.stem, "cloud", "draft", lambda _: False)),
        sites="\n".join(lines),
        zone=min(ranges, key=lambda zone: sum(map(zone.overlaps, used))),
        unanswered=UNANSWERED,
        tier=render_flow(_UNANSWERED_TIER),
    )
    return TopologyFile(path, printable_path(path), text.encode())


def add_new_servers(
    path: Path, sources: Sequence[TopologyFile], before: Mapping[str, SiteEstate], found: Mapping[str, SiteEstate]
) -> EstateAddition:
    """Return the topology with an application for each server that no earlier run has offered. Writes nothing.

    Raises TopologyInvalid if it has errors, and GateRefused if the text cannot be extended safely.
    """
    reading = parse_sources(path, sources)
    cloud = cloud_of(reading)
    drafter = _Drafter(cloud, before, found)
    entries = [entry for site, estate in found.items() for entry in drafter.draft_site(site, estate)]
    if not entries:
        return EstateAddition(tuple(sources), tuple(cloud.sites), ())
    if UNANSWERED not in cloud.tiers:
        entries.append(NewEntry(("tiers", UNANSWERED), _UNANSWERED_TIER))
    by_file = defaultdict(list)
    for entry in entries:  # in a folder, an application goes into the file of its department
        by_file[reading.places.key(entry.path[:2] if len(entry.path) > 2 else ("cloud",)).file].append(entry)
    edited = tuple(_edit(one, by_file[one.name]) if one.name in by_file else one for one in sources)
    _require_only_entries_added(reading, parse_sources(path, edited), entries)
    return EstateAddition(edited, tuple(cloud.sites), tuple(drafter.added))


def _edit(source: TopologyFile, entries: Sequence[NewEntry]) -> TopologyFile:
    encoding = detect_encoding(source.content)
    return replace(source, content=insert_entries(source.content.decode(encoding), entries).encode(encoding))


def _require_only_entries_added(before: Reading, after: Reading, entries: Sequence[NewEntry]) -> None:
    expected = deepcopy(before.places.data)
    for path, value, _ in entries:
        parent = expected
        for key in path[:-1]:
            parent[key] = {**(parent.get(key) or {})}  # a copy, because an alias may share the mapping
            parent = parent[key]
        parent[path[-1]] = value
    if drop_empty_values(after.places.data) != drop_empty_values(expected):
        what = Text(
            "the new servers cannot be inserted into this YAML without changing other entries; nothing was changed",
            "无法在不改动其他条目的前提下插入新的服务器；未做任何更改",
        )
        fix = Text(
            "write `departments` as an indented block, without aliases", "请将 `departments` 写成缩进块，且不用别名"
        )
        raise GateRefused(what, code="topology-edit-unsafe", where=before.places.file, fix=fix)
    cloud_of(after)


class _Drafter:
    """Chooses the departments and applications to add. What the operator deleted from an earlier run stays out."""

    def __init__(self, cloud: Cloud, before: Mapping[str, SiteEstate], found: Mapping[str, SiteEstate]) -> None:
        self.cloud, self.estates, self.added = cloud, {**before, **found}, list[str]()
        self.owners = {place: name for name, one in cloud.departments.items() for place in one.existing.items()}
        applications = [(name, *pair) for name, one in cloud.departments.items() for pair in one.applications.items()]
        offered = {key: server for one in before.values() for key, server in _list_offered(one)}
        self.known = {*offered, *(key for _, _, spec in applications for key in spec.servers)}
        self.known |= {new for estate in found.values() for key in self.known for new in estate.follow(key)}
        self.declined = {server.project for server in offered.values()} - {project for _, project in self.owners}
        stems, names = {f"{name}-{key}" for name, key, _ in applications}, cloud.current_names
        self.stems = {*stems, *map(names.translate_application, stems), *cloud.services}
        self.stems |= {f"{service}-{site}" for service in cloud.services for site in cloud.sites}
        self.departments = {*cloud.departments, *map(names.translate_department, cloud.departments)}

    def draft_site(self, site: str, estate: SiteEstate) -> Iterator[NewEntry]:
        group_of = {member: key for key, group in estate.groups.items() for member in group.members}
        new: defaultdict[str, defaultdict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
        for key, server in sorted(_list_offered(estate), key=lambda pair: (pair[1].name, pair[0])):
            if key not in self.known and server.project not in self.declined:
                new[server.project][group_of.get(key, key)].append(key)
        # A department's project is built under its name at the other sites, where that name must be free.
        elsewhere = {
            p.name.lower() for other, one in self.estates.items() if other != site for p in one.projects.values()
        }
        for project in sorted(new, key=lambda key: (estate.projects[key].name, key)):
            if owner := self.owners.get((site, project)):
                current = self.cloud.current_names.translate_department(owner)
                extra = {"site": site} if len(self.cloud.departments[owner].existing) > 1 else {}
                for key, spec in self._draft_applications({owner, current}, estate, new[project]):
                    self.added.append(f"{current}-{key}")
                    yield NewEntry(("departments", current, "applications", key), spec | extra)
                continue
            title = estate.projects[project].name
            name = _choose_name(title, "project", project, lambda one: one in self.departments or one in elsewhere)
            self.departments.add(name)
            use = _sum_use(estate, (estate.servers[key] for keys in new[project].values() for key in keys))
            quota = {key: max(1, math.ceil(2 * amount)) for key, amount in use.items()}
            head = {**_make_title(title), "existing": {site: project}, "quota": quota}
            applications = dict(self._draft_applications({name}, estate, new[project]))
            self.added += (f"{name}-{key}" for key in applications)
            lines = [*_render_lines(head), "applications:", *(f"  {line}" for line in _render_lines(applications))]
            yield NewEntry(("departments", name), head | {"applications": applications}, lines)

    def _draft_applications(
        self, owners: set[str], estate: SiteEstate, groups: Mapping[str, list[str]]
    ) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield the applications of one department, which has the names `owners`."""
        for group, members in groups.items():
            for servers in (members[start : start + MAX_GROUP] for start in range(0, len(members), MAX_GROUP)):
                title = estate.groups[group].name if len(members) > 1 else estate.servers[servers[0]].name
                key = _choose_name(title, "server", servers[0], lambda k: any(f"{o}-{k}" in self.stems for o in owners))
                self.stems.update(f"{owner}-{key}" for owner in owners)
                yield key, {**_make_title(title), "tier": UNANSWERED, "servers": servers}


def _list_offered(estate: SiteEstate) -> Iterator[tuple[str, FoundServer]]:
    """Yield the servers that a run offers. One whose project was not listed may be govcloud's own, so it must wait."""
    return ((key, server) for key, server in estate.servers.items() if server.project in estate.projects)


def _choose_name(text: str, kind: str, id_: str, is_taken: Callable[[str], bool]) -> str:
    """Return a free, valid name from the Latin letters and digits of any text, with a part of the ID if necessary."""
    unaccented = "".join(one for one in unicodedata.normalize("NFKD", text) if not unicodedata.combining(one))
    stem = "-".join(re.findall(r"[a-z0-9]+", unaccented.lower()))[:_MAX_STEM].rstrip("-")
    plain = [stem] if stem[:1].isalpha() else []
    longer = f"{stem if plain else kind}-{id_[:6].lower()}"
    return next(one for one in chain(plain, [longer], (f"{longer}-{n}" for n in count(2))) if not is_taken(one))


def _make_title(text: str) -> dict[str, dict[str, str]]:
    return {"title": {"en" if text.isascii() else "zh": text}} if text else {}


def _sum_use(estate: SiteEstate, servers: Iterable[FoundServer]) -> Counter[str]:
    total: Counter[str] = Counter()
    for server in servers:
        total.update({**estate.measure(server), "servers": 1})
    return total


def _render_lines(mapping: Mapping[str, Any]) -> list[str]:
    return [f"{render_flow(key)}: {render_flow(value)}" for key, value in mapping.items()]
