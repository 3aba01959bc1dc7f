"""A cloud played server by server, in every order; it knows what was measured, and nothing of the assessment."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from itertools import combinations, product
from typing import NamedTuple

from topology.model import Cloud, SiteRole

GOES_ON, PERSON, NOBODY_KNOWS, OUT = range(4)
"""What becomes of a service, the best first."""
Failed = tuple[int, ...]
"""Parts that are gone, by their number."""
Past = tuple[Failed, ...]
"""What was gone after each failure; a single entry when all failed at once."""


@dataclass(frozen=True, eq=False)
class Server:
    name: str
    site: str
    owner: str


class Town(NamedTuple):
    """What is left of the cloud: servers that run, and pairs of sites that hear each other."""

    alive: frozenset[Server]
    talks: frozenset[tuple[str, str]]

    def hears(self, one: Server, other: Server) -> bool:
        met = one.site == other.site or (one.site, other.site) in self.talks
        return met and one in self.alive and other in self.alive


@dataclass(frozen=True)
class Cluster:
    """One moment: who leads the store and the database, who must confirm a row, how long each log is.

    `former` led last, when nobody does. `moved` and `lost`: another one took over, and without some confirmed rows.
    """

    boss: Server | None
    logs: tuple[tuple[Server, int], ...]
    former: Server | None = None
    chief: Server | None = None
    second: Server | None = None
    confirmed: int = 0
    moved: bool = False
    lost: bool = False
    stuck: bool = False
    odd: bool = False
    quiet: bool = False

    def log(self, server: Server) -> int:
        return dict(self.logs)[server]


class End(NamedTuple):
    """How a database ends: `shut` are sites that people have stopped for good."""

    how: int
    lossy: bool = False
    boss: Server | None = None
    shut: frozenset[str] = frozenset()


class Simulator:
    """Plays one cloud."""

    def __init__(self, cloud: Cloud) -> None:
        self.cloud = cloud
        self.servers = tuple(self._servers())
        self.parts = tuple(self._parts())
        self.of, self.one = cache(self._of), cache(self._one)
        self.town = cache(self._town)
        self.rests = cache(self._rests)
        self.ends = cache(self._ends)
        self.near = cache(self._near)
        self.known = cache(self._fates)

    # the cloud, server by server ---------------------------------------------------------------------------------------
    def _servers(self) -> Iterator[Server]:
        for name, service in self.cloud.services.items():
            for site, count in service.placement.items():
                yield from (Server(f"{name}-{site}-{n}", site, name) for n in range(count))
        for name, department in self.cloud.departments.items():
            for app, own in department.applications.items():
                for site in self.cloud.sites_of(name):
                    count = self.cloud.servers_of(own, site)
                    yield from (Server(f"{name}-{app}-{site}-{n}", site, f"{name}/{app}") for n in range(count))

    def _parts(self) -> Iterator[tuple[frozenset[str], frozenset[int], Server | None]]:
        """Yield all that can fail: the sites that go dark with it, the lines that are cut, the one server."""
        sites, lines = self.cloud.sites, self.cloud.links
        none: frozenset[int] = frozenset()
        for name in sites:
            yield frozenset({name}), none, None
        for city in sorted({site.city for site in sites.values()}):
            yield frozenset(n for n, s in sites.items() if s.city == city), none, None
        for feed in sorted({feed for site in sites.values() for feed in site.power}):
            yield frozenset(n for n, s in sites.items() if feed in s.power), none, None
        for number in range(len(lines)):
            yield frozenset(), frozenset({number}), None
        for shared in ("duct", "carrier"):
            for name in sorted({getattr(line, shared) for line in lines} - {None}):
                yield frozenset(), frozenset(n for n, line in enumerate(lines) if getattr(line, shared) == name), None
        for server in self.servers:
            yield frozenset(), none, server

    def _town(self, failed: Failed) -> Town:
        gone = [self.parts[number] for number in failed]
        dark = {site for sites, _, _ in gone for site in sites}
        cut = {line for _, lines, _ in gone for line in lines}
        dead = {server for _, _, server in gone if server}
        lines = [line for n, line in enumerate(self.cloud.links) if n not in cut and not dark & {*line.between}]
        talks = {pair for line in lines for pair in (line.between, line.between[::-1])}
        for start in self.cloud.sites:
            reached = fresh = {start}
            while fresh:  # from line to line, where each lets others pass
                fresh = {b for x in lines if x.transit for a, b in (x.between, x.between[::-1]) if a in fresh} - reached
                reached = reached | fresh
            talks |= {(start, other) for other in reached - {start}}
        return Town(frozenset(s for s in self.servers if s.site not in dark and s not in dead), frozenset(talks))

    def _of(self, service: str, role: SiteRole | None = None) -> tuple[Server, ...]:
        sites = self.cloud.sites
        return tuple(s for s in self.servers if s.owner == service and role in {None, sites[s.site].role})

    def _one(self, kind: str) -> str:
        return next(name for name, service in self.cloud.services.items() if service.kind == kind)

    # the database, moment by moment ------------------------------------------------------------------------------------
    def _rests(self, database: str, past: Past) -> frozenset[Cluster]:
        """Return what the cluster comes to, each failure begun when the last had been dealt with."""
        if past:
            town, before = self.town(past[-1]), self.rests(database, past[:-1])
            fresh = (replace(one, quiet=False, stuck=False) for one in before)
            return frozenset(end for one in fresh for end in self._play(database, one, town))
        town, logs = self.town(()), tuple((node, 0) for node in self.of(database))
        bosses = (Cluster(boss, logs) for boss in self.of(database, SiteRole.ACTIVE))
        ends = {(one.boss, end) for one in bosses for end in self._play(database, one, town)}
        return frozenset(end for boss, end in ends if end.boss == boss and (end.confirmed or end.stuck))

    def _play(self, database: str, now: Cluster, town: Town) -> Iterator[Cluster]:
        seen, todo = set(), [now]
        while todo:
            now = todo.pop()
            if now not in seen:
                seen.add(now)
                nexts = list(self._moves(database, now, town))
                todo += nexts
                if not nexts:
                    yield now

    def _moves(self, database: str, now: Cluster, town: Town) -> Iterator[Cluster]:
        if now.odd or now.quiet:
            return
        store = self.of(self.one("etcd"))
        able = [m for m in store if 2 * sum(town.hears(m, other) for other in store) > len(store)]
        if now.chief not in able and (able or now.chief):
            yield from (replace(now, chief=member) for member in able or [None])
            return
        told = [m for m in store if now.chief and town.hears(m, now.chief)]
        informed = [n for n in self.of(database, SiteRole.ACTIVE) if any(town.hears(n, m) for m in told)]
        if now.boss in informed:
            yield from self._confirming(database, now, town)
        elif now.boss:
            yield from self._without_lease(database, now, town, informed)

    def _without_lease(self, database: str, now: Cluster, town: Town, informed: list[Server]) -> Iterator[Cluster]:
        if all(now.boss and town.hears(now.boss, node) for node in self.of(database, SiteRole.ACTIVE)):
            # failsafe: all agree that it goes on; nobody has tried that while others still had a store
            yield replace(now, quiet=True, odd=bool(informed))
            return
        heirs = [n for n in informed if self.cloud.services[database].sync != "city" or n == now.second]
        for heir in heirs:
            behind = now.log(heir) < now.confirmed
            yield replace(now, boss=heir, second=None, moved=True, lost=now.lost or behind, confirmed=now.log(heir))
        if not heirs:
            yield replace(now, boss=None, former=now.boss, quiet=True)

    def _confirming(self, database: str, now: Cluster, town: Town) -> Iterator[Cluster]:
        """The primary looks for a server that confirms its writes; then a client writes a row."""
        service, boss = self.cloud.services[database], now.boss
        assert boss is not None
        others = [n for n in self.of(database, SiteRole.ACTIVE) if n != boss and town.hears(boss, n)]
        if not others and service.tier and self.cloud.tiers[service.tier].strict:
            others = [n for n in self._standbys(database, town) if town.hears(boss, n)]
            if not others and service.sync == "city":
                yield replace(now, second=None, quiet=True, stuck=True)
                return
        if service.sync != "city" or not others:
            yield self._written(now, boss)
        elif now.second in others:
            yield self._written(now, boss, now.second)
        else:
            yield from (replace(now, second=other) for other in others)

    @staticmethod
    def _written(now: Cluster, boss: Server, second: Server | None = None) -> Cluster:
        """One more row: who confirms it has all of the log, the others may still lack it."""
        length = now.log(boss) + 1
        logs = tuple((s, length if s in {boss, second} else n) for s, n in now.logs)
        return replace(now, logs=logs, second=second, confirmed=length, quiet=True)

    def _standbys(self, database: str, town: Town) -> Iterator[Server]:
        """Yield the first server of each recovery site whose own small store still has a majority."""
        for site in self.cloud.sites:
            there = [s for s in self.of(database, SiteRole.DR) if s.site == site]
            voters = there if len(there) % 2 else there[:-1]
            if voters and 2 * len(town.alive & {*voters}) > len(voters):
                yield there[0]

    # what clients and people make of it --------------------------------------------------------------------------------
    def _ends(self, database: str, past: Past) -> tuple[tuple[Cluster, End], ...]:
        rests, town = self.rests(database, past), self.town(past[-1])
        return tuple((rest, self._end(database, rest, town)) for rest in rests)

    def _end(self, database: str, rest: Cluster, town: Town) -> End:
        if rest.odd:
            return End(NOBODY_KNOWS)
        if rest.stuck:
            return End(OUT)
        if rest.boss:
            return End(GOES_ON, rest.lost, rest.boss)
        return min(self._rescues(database, rest, town), key=_least, default=End(OUT))

    def _rescues(self, database: str, rest: Cluster, town: Town) -> Iterator[End]:
        """People stop everybody else and let one lead that was on record as complete, or else a recovery site."""
        nodes, store = self.of(database, SiteRole.ACTIVE), self.of(self.one("etcd"))
        for node in self._standbys(database, town):
            yield End(PERSON, rest.lost or rest.log(node) < rest.confirmed, node, frozenset(n.site for n in nodes))
        for node in nodes:
            console = any(m.site == node.site and m in town.alive for m in store)
            if node in town.alive and console and node in {rest.former, rest.second}:
                behind = rest.log(node) < rest.confirmed
                yield End(PERSON, rest.lost or behind, node, frozenset(s.site for s in (*nodes, *store)) - {node.site})

    def _portal(self, name: str, past: Past) -> Iterator[End]:
        """Yield how an application ends that writes to the database through the entrances' proxies."""
        town, store, database = self.town(past[-1]), self.of(self.one("etcd")), self.one("postgresql")
        for rest, end in self.ends(database, self.met(database, past)):
            if end.boss is None:
                yield end
                continue
            doors = [d for d in self.of(self.one("dns")) if town.hears(d, end.boss) and d.site not in end.shut]
            if end.how == GOES_ON and rest.moved:  # who leads now is asked of the store
                told = [m for m in store if rest.chief and town.hears(m, rest.chief)]
                doors = [d for d in doors if any(town.hears(d, m) for m in told)]
            ready = any(town.hears(s, d) for s in self.of(name) if s.site not in end.shut for d in doors)
            yield end if ready else End(OUT)

    def fates(self, owner: str, past: Past) -> frozenset[tuple[int, bool]]:
        """Return every (how, lossy) that failures may bring to a service or an application."""
        return self.known(owner, self.met(owner, past))

    def _fates(self, owner: str, past: Past) -> frozenset[tuple[int, bool]]:
        kind = self.cloud.services[owner].kind if owner in self.cloud.services else "application"
        if kind in {"postgresql", "app"}:
            ends = self._portal(owner, past) if kind == "app" else (end for _, end in self.ends(owner, past))
            return frozenset((end.how, end.lossy) for end in ends) or frozenset({(OUT, False)})
        if kind == "object-store":
            return frozenset({self._objects(owner, self.town(past[-1]))})
        alive, active = self.town(past[-1]).alive, self.of(owner, SiteRole.ACTIVE)
        if kind == "application" and active and not alive & {*active}:
            return frozenset({(PERSON if alive & {*self.of(owner)} else OUT, False)})
        return frozenset({(GOES_ON if alive & {*self.of(owner)} else OUT, False)})

    def _objects(self, owner: str, town: Town) -> tuple[int, bool]:
        """Try an object at every set of servers that may hold one: some server must reach half of each."""
        servers = self.of(owner)
        sites = [{s for s in servers if s.site == site} for site in {s.site for s in servers}]
        homes = list(product(*sites) if len(sites) > 1 else combinations(servers, min(3, len(servers))))
        if any(all(2 * sum(town.hears(s, o) for o in home) >= len(home) for home in homes) for s in servers):
            return GOES_ON, False
        whole = sum(site <= town.alive for site in sites)
        return (PERSON, 2 * whole <= len(sites)) if whole else (OUT, False)

    def met(self, owner: str, past: Past) -> Past:
        """Return the past without the servers that a service has nothing to do with."""
        return tuple(tuple(number for number in failed if self.near(owner, number)) for failed in past)

    def _near(self, owner: str, number: int) -> bool:
        server = self.parts[number][2]
        kind = self.cloud.services[owner].kind if owner in self.cloud.services else ""
        used = {"postgresql": ("etcd",), "app": ("etcd", "postgresql", "dns")}.get(kind, ())
        return server is None or server.owner in {owner, *map(self.one, used)}


def _least(end: End) -> tuple[bool, int]:
    """People lose no row if they can, and prove as few sites off as they must."""
    return end.lossy, len(end.shut)
