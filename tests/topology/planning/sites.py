"""A model of three sites: their state, and the events and faults that occur without a plan."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Self

from topology.planning.cluster_state import NO_SITE, ClusterSide

CITY = ("a", "b")
DR = "c"
SITES = (*CITY, DR)
OPERATOR = "operator"
"""An observer outside all sites, which no fence blocks."""
OLD, NEW = 0, 1  # The original etcd cluster, and the one that a survivor forced.


@dataclass(frozen=True)
class EtcdCluster:
    """An etcd cluster: the current and last lease holder, the synchronous standbys, and its members."""

    lease: str = "a"
    last: str = "a"
    copies: frozenset[str] = frozenset({"b"})
    members: frozenset[str] = frozenset(SITES)


@dataclass(frozen=True)
class ThreeSiteState:
    """The actual state of the three sites.

    `minds` are the sites that believe they are primary, `names` the synchronous standbys that each waits for, and
    `logs` the writes that each site has. `booted` are sites whose database has not started since a power loss, and
    `watched` those during whose outage the DR database kept running. `saved` are the rows that a failback saved, and
    `discarded` those that it removed from the city. `counted` and `prepared` are held only in the controller's memory.
    """

    up: frozenset[str] = frozenset(SITES)
    booted: frozenset[str] = frozenset()
    watched: frozenset[str] = frozenset()
    cut: frozenset[str] = frozenset()
    fences: frozenset[tuple[str, str]] = frozenset()
    stopped: frozenset[str] = frozenset()
    wiped: frozenset[str] = frozenset()
    view: tuple[tuple[str, int], ...] = (("a", OLD), ("b", OLD), ("c", OLD))
    stores: tuple[EtcdCluster, EtcdCluster] = (EtcdCluster(), EtcdCluster(members=frozenset()))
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
    needs_partner: bool = False
    prepared: str = NO_SITE
    touched: frozenset[str] = field(default=frozenset())

    # Queries
    def log(self, site: str) -> tuple[int, ...]:
        return dict(self.logs)[site]

    def linked(self, one: str, other: str) -> bool:
        """Return whether packets pass in both directions."""
        if one == OPERATOR:
            return other in self.up - self.cut
        if one == other:
            return one in self.up
        apart = {one, other} & self.cut or {(one, other), (other, one)} & self.fences
        return one in self.up and other in self.up and not apart

    def runs(self, site: str) -> bool:
        return site in self.up and site not in self.stopped | self.booted

    def may_start(self, site: str) -> bool:
        """Return whether a database may start after a power loss, because no other cluster can have taken over."""
        if site == DR:
            return self.dr_follows or (self.city_follows and any(self.linked(DR, s) and self.runs(s) for s in CITY))
        other = next(s for s in CITY if s != site)
        if self.linked(site, other) and self.runs(other):
            return True
        if not self.quorum(site):
            return False
        if self.city_follows or 1 < len(self.stores[self.store_of(site)].members) < len(SITES):
            return True  # The primary is at the DR site, or the lost sites are rejoining a survivor's etcd cluster.
        dr_follows = self.linked(site, DR) and self.runs(DR) and self.dr_follows
        return dr_follows and (self.linked(site, other) or site in self.watched)

    def store_of(self, site: str) -> int:
        return dict(self.view)[site]

    def quorum(self, site: str) -> bool:
        """Return whether this site's etcd member is part of a quorum."""
        number = self.store_of(site)
        members = self.stores[number].members
        here = [m for m in members if m not in self.wiped and self.linked(site, m) and dict(self.view)[m] == number]
        return site in self.up and site not in self.wiped and len(here) * 2 > len(members) > 0

    def ear(self, observer: str) -> str:
        """Return the site whose etcd member an observer queries: its own, or for the operator one with a quorum."""
        near = [site for site in SITES if self.linked(observer, site) and self.quorum(site)]
        reached = next((site for site in SITES if self.linked(observer, site)), CITY[0])
        return max(near, key=self.store_of, default=reached) if observer == OPERATOR else observer

    def primary_of_city(self) -> str:
        """Return the active site that is primary with a valid lease, or NO_SITE."""
        for site in CITY:
            store = self.stores[self.store_of(site)]
            if site in self.minds and store.lease == site and self.runs(site):
                return site
        return NO_SITE

    def acknowledges(self, site: str) -> bool:
        """Return whether a write by a client at this site would be acknowledged now."""
        if not self.runs(site):
            return False
        if site == DR:
            has_partner = self.city_follows and any(self.runs(s) and self.linked(DR, s) for s in CITY)
            return self.dr_leads and (has_partner or not self.needs_partner)
        if site not in self.minds or self.city_follows:
            return False
        if waits := dict(self.names)[site]:
            return any(self._replicates(site, standby) for standby in waits)
        return not self.needs_partner or (self.dr_follows and self.runs(DR) and self.linked(site, DR))

    def _replicates(self, leader: str, standby: str) -> bool:
        follows = standby not in self.minds and self.runs(standby) and self.linked(leader, standby)
        return follows and self.log(leader)[: len(self.log(standby))] == self.log(standby)

    # State transitions
    def with_log(self, site: str, log: tuple[int, ...]) -> Self:
        return replace(self, logs=tuple((s, log if s == site else has) for s, has in self.logs))

    def rewind_to_dr(self, site: str) -> Self:
        """Return the state in which a city site has the DR site's rows instead of its own."""
        dropped = set(self.log(site)) - set(self.log(DR))
        return replace(self, discarded=self.discarded | dropped).with_log(site, self.log(DR))

    def with_store(self, number: int, store: EtcdCluster) -> Self:
        return replace(self, stores=tuple(store if n == number else s for n, s in enumerate(self.stores)))  # type: ignore[arg-type]  # two stay two

    def waiting_for(self, site: str, copies: frozenset[str]) -> Self:
        return replace(self, names=tuple((s, copies if s == site else has) for s, has in self.names))

    def write(self, site: str) -> Self:
        """Return the state after a client writes at the site, whether or not the write is acknowledged."""
        if not self.runs(site) or (site != DR and (site not in self.minds or self.city_follows)):
            return self
        if site == DR and not self.dr_leads:
            return self
        row, acknowledged = self.written, self.acknowledges(site)
        after = replace(self, written=row + 1).with_log(site, (*self.log(site), row))
        for standby in dict(self.names).get(site, frozenset()) if site != DR else ():
            if self._replicates(site, standby):
                after = after.with_log(standby, after.log(site))
        return replace(after, acked=after.acked | {row}, wrote_last=True) if acknowledged else after

    def events(self) -> Iterator[tuple[str, Self]]:
        """Yield the cluster's automatic events. A primary always demotes itself before its lease expires."""
        for site in SITES:
            if site in self.booted & self.up - self.stopped and self.may_start(site):
                yield f"starts-{site}", replace(self, booted=self.booted - {site})
        for site in CITY:
            yield from self._city_events(site)
        yield from self._expiries()
        if self.dr_follows and self.runs(DR) and not self.dr_leads:
            leader = self.primary_of_city()
            if leader and self.linked(leader, DR) and self.log(DR) != self.log(leader):
                yield "ship", self.with_log(DR, self.log(leader))
        if self.city_follows and self.dr_leads:
            for site in CITY:
                if self.runs(site) and self.linked(site, DR) and self.log(site) != self.log(DR):
                    yield f"city-streams-{site}", self.rewind_to_dr(site)

    def _expiries(self) -> Iterator[tuple[str, Self]]:
        """Yield the expiry of each lease that its holder does not renew, even if no standby waits for it."""
        for number, store in enumerate(self.stores):
            is_running = any(self.store_of(site) == number and self.quorum(site) for site in SITES)
            holder = store.lease
            is_renewed = holder in self.minds or (self.runs(holder) and self.quorum(holder))
            if is_running and holder != NO_SITE and not is_renewed:
                yield f"expires-{holder}", self.with_store(number, replace(store, lease=NO_SITE))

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
        if holder == NO_SITE and (site in store.copies or site == store.last or self.city_follows):
            yield f"elects-{site}", self._elected(site, number, store)
        if holder == site and site in self.minds:
            yield from self._copies(site, number, store)

    def _elected(self, site: str, number: int, store: EtcdCluster) -> Self:
        elected = self.with_store(number, replace(store, lease=site, last=site, copies=frozenset()))
        if self.city_follows:
            return elected
        return replace(elected, minds=elected.minds | {site}).waiting_for(site, frozenset())

    def _copies(self, leader: str, number: int, store: EtcdCluster) -> Iterator[tuple[str, Self]]:
        for standby in CITY:
            if standby == leader:
                continue
            reachable = self.runs(standby) and self.linked(leader, standby) and standby not in self.minds
            if standby in store.copies and not (reachable and self._replicates(leader, standby)):
                alone = self.with_store(number, replace(store, copies=frozenset()))
                yield f"drops-{standby}", alone.waiting_for(leader, frozenset())
            if reachable and standby not in store.copies:
                joined = self.with_log(standby, self.log(leader))
                joined = joined.with_store(number, replace(store, copies=frozenset({standby})))
                yield f"joins-{standby}", joined.waiting_for(leader, frozenset({standby}))

    def faults(self) -> Iterator[tuple[str, Self]]:
        """Yield each possible power loss or disconnection of a site, and each recovery from one."""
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
        powered_off = replace(self, up=self.up - {site}, minds=self.minds - {site}, booted=self.booted | {site})
        return replace(powered_off, watched=frozenset() if site == DR else (self.watched - {site}) | ended)
