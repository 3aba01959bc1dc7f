"""A model of three sites: their state, and what can happen to them without a plan."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Self

from topology.planning.cluster_state import NO_SITE, ClusterSide

CITY = ("a", "b")
DR = "c"
SITES = (*CITY, DR)
OPERATOR = "operator"
"""A seat outside all sites, which no site's fence shuts out."""
OLD, NEW = 0, 1  # the consensus store as it was, and as a survivor restarted it alone


@dataclass(frozen=True)
class Store:
    """One consensus store: who holds the lease, who held it last, who must have a write, which members it counts."""

    lease: str = "a"
    last: str = "a"
    copies: frozenset[str] = frozenset({"b"})
    members: frozenset[str] = frozenset(SITES)


@dataclass(frozen=True)
class Sites:
    """`minds` are sites that believe they lead, `names` what each leader waits for, `logs` which writes a site has.

    `booted` are sites whose database has not started since the hosts were off, `watched` those of which the DR site's
    database ran all the while. `saved` are the rows in copies that a failback made, `discarded` those that it removed
    from a disk of the city; `counted` and `prepared` are the controller's evidence, which dies with it.
    """

    up: frozenset[str] = frozenset(SITES)
    booted: frozenset[str] = frozenset()
    watched: frozenset[str] = frozenset()
    cut: frozenset[str] = frozenset()
    fences: frozenset[tuple[str, str]] = frozenset()
    stopped: frozenset[str] = frozenset()
    wiped: frozenset[str] = frozenset()
    view: tuple[tuple[str, int], ...] = (("a", OLD), ("b", OLD), ("c", OLD))
    stores: tuple[Store, Store] = (Store(), Store(members=frozenset()))
    minds: frozenset[str] = frozenset({"a"})
    names: tuple[tuple[str, frozenset[str]], ...] = (("a", frozenset({"b"})), ("b", frozenset()))
    logs: tuple[tuple[str, tuple[int, ...]], ...] = (("a", ()), ("b", ()), ("c", ()))
    city_follows: bool = False
    dr_follows: bool = True
    dr_leads: bool = False
    route: ClusterSide = ClusterSide.CITY
    acked: frozenset[int] = frozenset()
    excused: frozenset[int] = frozenset()
    written: int = 0
    compared: bool = True
    wrote_last: bool = True
    saved: frozenset[int] = frozenset()
    discarded: frozenset[int] = frozenset()
    counted: bool = False
    prepared: str = NO_SITE
    touched: frozenset[str] = field(default=frozenset())

    # what is so ------------------------------------------------------------------------------------------------------
    def log(self, site: str) -> tuple[int, ...]:
        return dict(self.logs)[site]

    def linked(self, one: str, other: str) -> bool:
        """Tell whether packets pass both ways."""
        if one == OPERATOR:
            return other in self.up - self.cut
        if one == other:
            return one in self.up
        apart = {one, other} & self.cut or {(one, other), (other, one)} & self.fences
        return one in self.up and other in self.up and not apart

    def runs(self, site: str) -> bool:
        return site in self.up and site not in self.stopped | self.booted

    def may_start(self, site: str) -> bool:
        """Tell whether a database whose host was off finds out that no other cluster took over, or asks nobody in vain."""
        if site == DR:
            city = [s for s in CITY if self.linked(DR, s) and self.runs(s)]
            return self.dr_follows or not city or self.city_follows
        other = next(s for s in CITY if s != site)
        if self.linked(site, other) and self.runs(other):
            return True
        if not self.quorum(site):
            return False
        if self.city_follows or len(self.stores[self.store_of(site)].members) < len(SITES):
            return True  # led from elsewhere, or by the store of who took over alone
        dr_follows = self.linked(site, DR) and self.runs(DR) and self.dr_follows
        return dr_follows and (self.linked(site, other) or site in self.watched)

    def store_of(self, site: str) -> int:
        return dict(self.view)[site]

    def quorum(self, site: str) -> bool:
        """Tell whether the store that this site's member belongs to answers it."""
        number = self.store_of(site)
        members = self.stores[number].members
        here = [m for m in members if m not in self.wiped and self.linked(site, m) and dict(self.view)[m] == number]
        return site in self.up and site not in self.wiped and len(here) * 2 > len(members) > 0

    def ear(self, seat: str) -> str:
        """Return the site whose member of the store is asked from a seat: its own, or one that has a majority."""
        near = [site for site in SITES if self.linked(seat, site) and self.quorum(site)]
        return max(near, key=self.store_of, default=CITY[0]) if seat == OPERATOR else seat

    def primary_of_city(self) -> str:
        """Return the site that leads under a lease its store still gives it, NOBODY if none."""
        for site in CITY:
            store = self.stores[self.store_of(site)]
            if site in self.minds and store.lease == site and self.runs(site):
                return site
        return NO_SITE

    def acknowledges(self, site: str) -> bool:
        """Tell whether a client at this site would get a write acknowledged now."""
        if not self.runs(site):
            return False
        if site == DR:
            return self.dr_leads
        if site not in self.minds or self.city_follows:
            return False
        waits = dict(self.names)[site]
        return not waits or any(self._replicates(site, copy) for copy in waits)

    def _replicates(self, leader: str, copy: str) -> bool:
        follows = copy not in self.minds and self.runs(copy) and self.linked(leader, copy)
        return follows and self.log(leader)[: len(self.log(copy))] == self.log(copy)

    # what can happen -------------------------------------------------------------------------------------------------
    def with_log(self, site: str, log: tuple[int, ...]) -> Self:
        return replace(self, logs=tuple((s, log if s == site else has) for s, has in self.logs))

    def rewind_to_dr(self, site: str) -> Self:
        """Return the state in which a city site has the DR site's rows instead of its own."""
        dropped = set(self.log(site)) - set(self.log(DR))
        return replace(self, discarded=self.discarded | dropped).with_log(site, self.log(DR))

    def with_store(self, number: int, store: Store) -> Self:
        return replace(self, stores=tuple(store if n == number else s for n, s in enumerate(self.stores)))  # type: ignore[arg-type]  # two stay two

    def waiting_for(self, site: str, copies: frozenset[str]) -> Self:
        return replace(self, names=tuple((s, copies if s == site else has) for s, has in self.names))

    def write(self, site: str) -> Self:
        """A client at the site writes; acknowledged when every rule of the cluster is met."""
        if not self.runs(site) or (site != DR and (site not in self.minds or self.city_follows)):
            return self
        if site == DR and not self.dr_leads:
            return self
        row, acknowledged = self.written, self.acknowledges(site)
        after = replace(self, written=row + 1).with_log(site, (*self.log(site), row))
        for copy in dict(self.names).get(site, frozenset()) if site != DR else ():
            if self._replicates(site, copy):
                after = after.with_log(copy, after.log(site))
        return replace(after, acked=after.acked | {row}, wrote_last=True) if acknowledged else after

    def events(self) -> Iterator[tuple[str, Self]]:
        """Yield what the cluster does by itself; the lease's promise holds: demotion comes before its end."""
        for site in SITES:
            if site in self.booted & self.up - self.stopped and self.may_start(site):
                yield f"starts-{site}", replace(self, booted=self.booted - {site})
        for site in CITY:
            yield from self._city_events(site)
        if self.dr_follows and self.runs(DR) and not self.dr_leads:
            leader = self.primary_of_city()
            if leader and self.linked(leader, DR) and self.log(DR) != self.log(leader):
                yield "ship", self.with_log(DR, self.log(leader))
        if self.city_follows and self.dr_leads:
            for site in CITY:
                if self.runs(site) and self.linked(site, DR) and self.log(site) != self.log(DR):
                    yield f"city-streams-{site}", self.rewind_to_dr(site)

    def _city_events(self, site: str) -> Iterator[tuple[str, Self]]:
        if not self.runs(site):
            if site in self.minds:
                yield f"ends-{site}", replace(self, minds=self.minds - {site})
            return
        number = self.store_of(site)
        store = self.stores[number]
        if site in self.minds and (not self.quorum(site) or store.lease != site):
            yield f"demotes-{site}", replace(self, minds=self.minds - {site})
        if not self.quorum(site):
            return
        holder = store.lease
        if holder not in {NO_SITE, site} and holder not in self.minds and not self.linked(site, holder):
            yield f"expires-{holder}", self.with_store(number, replace(store, lease=NO_SITE))
        if holder == site and site not in self.minds and not self.city_follows:
            yield f"resumes-{site}", replace(self, minds=self.minds | {site}).waiting_for(site, store.copies)
        if holder == NO_SITE and (site in store.copies or site == store.last):
            yield f"elects-{site}", self._elected(site, number, store)
        if holder == site and site in self.minds:
            yield from self._copies(site, number, store)

    def _elected(self, site: str, number: int, store: Store) -> Self:
        led = self.with_store(number, replace(store, lease=site, last=site, copies=frozenset()))
        if self.city_follows:
            return led
        return replace(led, minds=led.minds | {site}).waiting_for(site, frozenset())

    def _copies(self, leader: str, number: int, store: Store) -> Iterator[tuple[str, Self]]:
        for copy in CITY:
            if copy == leader:
                continue
            reachable = self.runs(copy) and self.linked(leader, copy) and copy not in self.minds
            if copy in store.copies and not (reachable and self._replicates(leader, copy)):
                alone = self.with_store(number, replace(store, copies=frozenset()))
                yield f"drops-{copy}", alone.waiting_for(leader, frozenset())
            if reachable and copy not in store.copies:
                joined = self.with_log(copy, self.log(leader))
                joined = joined.with_store(number, replace(store, copies=frozenset({copy})))
                yield f"joins-{copy}", joined.waiting_for(leader, frozenset({copy}))

    def faults(self) -> Iterator[tuple[str, Self]]:
        """Yield what the outside can do to a site, and its return."""
        for site in SITES:
            if site in self.up:
                yield f"crash-{site}", self.without_power(site)
            else:
                yield f"return-{site}", replace(self, up=self.up | {site})
            if site in self.cut:
                yield f"heal-{site}", replace(self, cut=self.cut - {site})
            else:
                yield f"cut-{site}", replace(self, cut=self.cut | {site})

    def without_power(self, site: str) -> Self:
        ended = {site} if self.runs(site) and self.runs(DR) else set()
        dark = replace(self, up=self.up - {site}, minds=self.minds - {site}, booted=self.booted | {site})
        return replace(dark, watched=frozenset() if site == DR else (self.watched - {site}) | ended)
