"""Simulates failures server by server, in every order, from measured behaviour and without the assessment's code."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from itertools import combinations, product
from typing import NamedTuple

from topology.model import Cloud, SiteRole

AUTOMATIC, MANUAL, UNKNOWN, DOWN = range(4)
"""The outcomes for a service, best first."""
Failed = tuple[int, ...]
"""The indexes of the failed components."""
FailureHistory = tuple[Failed, ...]
"""The failed components after each successive failure; a single entry if all failed at once."""


@dataclass(frozen=True, eq=False)
class Server:
    name: str
    site: str
    owner: str


class Survivors(NamedTuple):
    """The surviving part of a cloud: the running servers, and the pairs of connected sites."""

    alive: frozenset[Server]
    connected: frozenset[tuple[str, str]]

    def reaches(self, one: Server, other: Server) -> bool:
        linked = one.site == other.site or (one.site, other.site) in self.connected
        return linked and one in self.alive and other in self.alive


@dataclass(frozen=True)
class Cluster:
    """One state of a database cluster: its primary, etcd leader, synchronous standby and log lengths.

    `former` is the last primary if there is none now. `moved` is set by a failover, and `lost` if that lost writes.
    """

    primary: Server | None
    logs: tuple[tuple[Server, int], ...]
    former: Server | None = None
    etcd_leader: Server | None = None
    sync_standby: Server | None = None
    confirmed: int = 0
    moved: bool = False
    lost: bool = False
    stuck: bool = False
    unmeasured: bool = False
    settled: bool = False

    def log(self, server: Server) -> int:
        return dict(self.logs)[server]


class DatabaseEnd(NamedTuple):
    """The final outcome for a database. `shut` lists the sites that an operator has fenced."""

    survival: int
    lossy: bool = False
    primary: Server | None = None
    shut: frozenset[str] = frozenset()


class Simulator:
    """Simulates the failures of one cloud."""

    def __init__(self, cloud: Cloud) -> None:
        self.cloud = cloud
        self.servers = tuple(self._servers())
        self.parts = tuple(self._parts())
        self.servers_of, self.service_of_kind = cache(self._servers_of), cache(self._service_of_kind)
        self.survivors = cache(self._find_survivors)
        self.stable_states = cache(self._find_stable_states)
        self.ends = cache(self._ends)
        self.is_relevant = cache(self._is_relevant)
        self.cached_outcomes = cache(self._compute_outcomes)

    # Servers and components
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
        """Yield each component that can fail, as the sites, links and single server that fail with it."""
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

    def _find_survivors(self, failed: Failed) -> Survivors:
        gone = [self.parts[number] for number in failed]
        failed_sites = {site for sites, _, _ in gone for site in sites}
        cut = {line for _, lines, _ in gone for line in lines}
        dead = {server for _, _, server in gone if server}
        lines = [line for n, line in enumerate(self.cloud.links) if n not in cut and not failed_sites & {*line.between}]
        connected = {pair for line in lines for pair in (line.between, line.between[::-1])}
        for start in self.cloud.sites:
            reached = fresh = {start}
            while fresh:  # Follow transit links until no new site is reached.
                fresh = {b for x in lines if x.transit for a, b in (x.between, x.between[::-1]) if a in fresh} - reached
                reached = reached | fresh
            connected |= {(start, other) for other in reached - {start}}
        return Survivors(
            frozenset(s for s in self.servers if s.site not in failed_sites and s not in dead), frozenset(connected)
        )

    def _servers_of(self, service: str, role: SiteRole | None = None) -> tuple[Server, ...]:
        sites = self.cloud.sites
        return tuple(s for s in self.servers if s.owner == service and role in {None, sites[s.site].role})

    def _service_of_kind(self, kind: str) -> str:
        return next(name for name, service in self.cloud.services.items() if service.kind == kind)

    # Database state transitions
    def _find_stable_states(self, database: str, history: FailureHistory) -> frozenset[Cluster]:
        """Return the possible stable states, if the cluster settles after each failure before the next occurs."""
        if history:
            survivors, before = self.survivors(history[-1]), self.stable_states(database, history[:-1])
            fresh = (replace(one, settled=False, stuck=False) for one in before)
            return frozenset(end for one in fresh for end in self._simulate(database, one, survivors))
        survivors, logs = self.survivors(()), tuple((node, 0) for node in self.servers_of(database))
        initial = (Cluster(primary, logs) for primary in self.servers_of(database, SiteRole.ACTIVE))
        ends = {(one.primary, end) for one in initial for end in self._simulate(database, one, survivors)}
        return frozenset(end for primary, end in ends if end.primary == primary and (end.confirmed or end.stuck))

    def _simulate(self, database: str, now: Cluster, survivors: Survivors) -> Iterator[Cluster]:
        seen, todo = set(), [now]
        while todo:
            now = todo.pop()
            if now not in seen:
                seen.add(now)
                nexts = list(self._next_states(database, now, survivors))
                todo += nexts
                if not nexts:
                    yield now

    def _next_states(self, database: str, now: Cluster, survivors: Survivors) -> Iterator[Cluster]:
        if now.unmeasured or now.settled:
            return
        store = self.servers_of(self.service_of_kind("etcd"))
        eligible = [m for m in store if 2 * sum(survivors.reaches(m, other) for other in store) > len(store)]
        if now.etcd_leader not in eligible and (eligible or now.etcd_leader):
            yield from (replace(now, etcd_leader=member) for member in eligible or [None])
            return
        synced_members = [m for m in store if now.etcd_leader and survivors.reaches(m, now.etcd_leader)]
        informed = [
            n
            for n in self.servers_of(database, SiteRole.ACTIVE)
            if any(survivors.reaches(n, m) for m in synced_members)
        ]
        if now.primary in informed:
            yield from self._commit_write(database, now, survivors)
        elif now.primary:
            yield from self._without_lease(database, now, survivors, informed)

    def _without_lease(
        self, database: str, now: Cluster, survivors: Survivors, informed: list[Server]
    ) -> Iterator[Cluster]:
        if all(
            now.primary and survivors.reaches(now.primary, node) for node in self.servers_of(database, SiteRole.ACTIVE)
        ):
            # Failsafe mode keeps the primary; the outcome is unmeasured if other nodes still reach etcd.
            yield replace(now, settled=True, unmeasured=bool(informed))
            return
        successors = [n for n in informed if self.cloud.services[database].sync != "city" or n == now.sync_standby]
        for successor in successors:
            behind = now.log(successor) < now.confirmed
            yield replace(
                now,
                primary=successor,
                sync_standby=None,
                moved=True,
                lost=now.lost or behind,
                confirmed=now.log(successor),
            )
        if not successors:
            yield replace(now, primary=None, former=now.primary, settled=True)

    def _commit_write(self, database: str, now: Cluster, survivors: Survivors) -> Iterator[Cluster]:
        """Yield the states after the primary chooses a synchronous standby and a client writes a row."""
        service, primary = self.cloud.services[database], now.primary
        assert primary is not None
        others = [
            n for n in self.servers_of(database, SiteRole.ACTIVE) if n != primary and survivors.reaches(primary, n)
        ]
        tier = self.cloud.tiers[service.tier] if service.tier else None
        if service.sync == "city" and tier and (tier.strict or tier.rpo == 0):
            remote = [n for n in self._standbys(database, survivors) if survivors.reaches(primary, n)]
            others = [n for n in others if n.site != primary.site] or remote
            if not others:
                yield replace(now, sync_standby=None, settled=True, stuck=True)
                return
        if service.sync != "city" or not others:
            yield self._apply_write(now, primary)
        elif now.sync_standby in others:
            yield self._apply_write(now, primary, now.sync_standby)
        else:
            # `synchronous_node_count` exceeds the number of standbys at the primary's own site.
            elsewhere = [other for other in others if other.site != primary.site]
            yield from (replace(now, sync_standby=other) for other in elsewhere or others)

    @staticmethod
    def _apply_write(now: Cluster, primary: Server, sync_standby: Server | None = None) -> Cluster:
        """Return the state after one write, which only the primary and the synchronous standby are sure to have."""
        length = now.log(primary) + 1
        logs = tuple((s, length if s in {primary, sync_standby} else n) for s, n in now.logs)
        return replace(now, logs=logs, sync_standby=sync_standby, confirmed=length, settled=True)

    def _standbys(self, database: str, survivors: Survivors) -> Iterator[Server]:
        """Yield the first server of each DR site whose own etcd cluster still has a quorum."""
        for site in self.cloud.sites:
            there = [s for s in self.servers_of(database, SiteRole.DR) if s.site == site]
            voters = there if len(there) % 2 else there[:-1]
            if voters and 2 * len(survivors.alive & {*voters}) > len(voters):
                yield there[0]

    # Outcomes for clients and operators
    def _ends(self, database: str, history: FailureHistory) -> tuple[tuple[Cluster, DatabaseEnd], ...]:
        stable_states, survivors = self.stable_states(database, history), self.survivors(history[-1])
        return tuple((state, self._end(database, state, survivors)) for state in stable_states)

    def _end(self, database: str, state: Cluster, survivors: Survivors) -> DatabaseEnd:
        if state.unmeasured:
            return DatabaseEnd(UNKNOWN)
        if state.stuck:  # With approval, the primary commits alone. A cluster that never committed does not work.
            return DatabaseEnd(MANUAL, state.lost, state.primary) if state.confirmed else DatabaseEnd(DOWN)
        if state.primary:
            return DatabaseEnd(AUTOMATIC, state.lost, state.primary)
        return min(self._manual_recoveries(database, state, survivors), key=_rank_recovery, default=DatabaseEnd(DOWN))

    def _manual_recoveries(self, database: str, state: Cluster, survivors: Survivors) -> Iterator[DatabaseEnd]:
        """Yield the manual recoveries: fence the other sites and promote an up-to-date node or a DR site."""
        nodes, store = self.servers_of(database, SiteRole.ACTIVE), self.servers_of(self.service_of_kind("etcd"))
        for node in self._standbys(database, survivors):
            yield DatabaseEnd(
                MANUAL, state.lost or state.log(node) < state.confirmed, node, frozenset(n.site for n in nodes)
            )
        for node in nodes:
            has_etcd_member = any(m.site == node.site and m in survivors.alive for m in store)
            if node in survivors.alive and has_etcd_member and node in {state.former, state.sync_standby}:
                behind = state.log(node) < state.confirmed
                yield DatabaseEnd(
                    MANUAL, state.lost or behind, node, frozenset(s.site for s in (*nodes, *store)) - {node.site}
                )

    def _app_outcomes(self, name: str, history: FailureHistory) -> Iterator[DatabaseEnd]:
        """Yield the outcomes for an app that writes to the database through the proxies."""
        survivors, store, database = (
            self.survivors(history[-1]),
            self.servers_of(self.service_of_kind("etcd")),
            self.service_of_kind("postgresql"),
        )
        for state, end in self.ends(database, self.filter_history(database, history)):
            if end.primary is None:
                yield end
                continue
            proxies = [
                d
                for d in self.servers_of(self.service_of_kind("dns"))
                if survivors.reaches(d, end.primary) and d.site not in end.shut
            ]
            if state.primary and state.moved:  # Proxies look up the new primary in etcd.
                synced_members = [m for m in store if state.etcd_leader and survivors.reaches(m, state.etcd_leader)]
                proxies = [d for d in proxies if any(survivors.reaches(d, m) for m in synced_members)]
            ready = any(
                survivors.reaches(s, d) for s in self.servers_of(name) if s.site not in end.shut for d in proxies
            )
            yield end if ready else DatabaseEnd(DOWN)

    def predict_outcomes(self, owner: str, history: FailureHistory) -> frozenset[tuple[int, bool]]:
        """Return every possible (survival, lossy) for a service or an application."""
        return self.cached_outcomes(owner, self.filter_history(owner, history))

    def _compute_outcomes(self, owner: str, history: FailureHistory) -> frozenset[tuple[int, bool]]:
        kind = self.cloud.services[owner].kind if owner in self.cloud.services else "application"
        if kind in {"postgresql", "app"}:
            ends = (
                self._app_outcomes(owner, history) if kind == "app" else (end for _, end in self.ends(owner, history))
            )
            return frozenset((end.survival, end.lossy) for end in ends) or frozenset({(DOWN, False)})
        if kind == "object-store":
            return frozenset({self._object_store_outcome(owner, self.survivors(history[-1]))})
        alive, active = self.survivors(history[-1]).alive, self.servers_of(owner, SiteRole.ACTIVE)
        if kind == "application" and not alive >= {*(active or self.servers_of(owner))}:
            # These applications declare nothing about their data, so the effect of losing a serving server is unknown.
            return frozenset({(UNKNOWN if alive & {*self.servers_of(owner)} else DOWN, False)})
        return frozenset({(AUTOMATIC if alive & {*self.servers_of(owner)} else DOWN, False)})

    def _object_store_outcome(self, owner: str, survivors: Survivors) -> tuple[int, bool]:
        """Return the outcome for an object store: some server must reach half the replicas of every object."""
        servers = self.servers_of(owner)
        sites = [{s for s in servers if s.site == site} for site in {s.site for s in servers}]
        replica_sets = list(product(*sites) if len(sites) > 1 else combinations(servers, min(3, len(servers))))
        if any(
            all(2 * sum(survivors.reaches(s, o) for o in replicas) >= len(replicas) for replicas in replica_sets)
            for s in servers
        ):
            return AUTOMATIC, False
        whole = sum(site <= survivors.alive for site in sites)
        return (MANUAL, 2 * whole <= len(sites)) if whole else (DOWN, False)

    def filter_history(self, owner: str, history: FailureHistory) -> FailureHistory:
        """Return the history without the failed servers that the service does not depend on."""
        return tuple(tuple(number for number in failed if self.is_relevant(owner, number)) for failed in history)

    def _is_relevant(self, owner: str, number: int) -> bool:
        server = self.parts[number][2]
        kind = self.cloud.services[owner].kind if owner in self.cloud.services else ""
        used = {"postgresql": ("etcd",), "app": ("etcd", "postgresql", "dns")}.get(kind, ())
        return server is None or server.owner in {owner, *map(self.service_of_kind, used)}


def _rank_recovery(end: DatabaseEnd) -> tuple[bool, int]:
    """Rank recoveries: avoid data loss first, then fence as few sites as possible."""
    return end.lossy, len(end.shut)
