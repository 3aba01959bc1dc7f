"""The observed state of one database service across its sites. Any observation may be unknown."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import StrEnum


class Tristate(StrEnum):
    """The result of an observation: yes, no or unknown."""

    YES = "yes"
    NO = "no"
    UNKNOWN = "unknown"


class NodeRole(StrEnum):
    """The Patroni role of a database node, such as primary, standby or standby leader."""

    PRIMARY = "primary"
    STANDBY = "standby"
    STANDBY_LEADER = "standby-leader"
    STOPPED = "stopped"
    UNKNOWN = "unknown"


class EtcdMemberState(StrEnum):
    """The state of a site's etcd member: in the cluster, holding data of a replaced cluster, wiped, or unknown."""

    IN = "in"
    OLD = "old"
    WIPED = "wiped"
    UNKNOWN = "unknown"


class ClusterSide(StrEnum):
    """One of a service's two Patroni clusters: the one across the two same-city sites, or the one at the DR site."""

    CITY = "city"
    DR = "dr"


NO_SITE = ""
UNKNOWN_SITE = "?"
EMPTY_RANK = (0, 0)


@dataclass(frozen=True)
class ObservedSite:
    """The observed state of one site.

    `fenced` is yes if all other reachable sites drop its packets, no if none does, and unknown if only some do.
    `off` is yes if its database is confirmed stopped and cannot restart by itself.
    """

    reached: Tristate = Tristate.YES
    fenced: Tristate = Tristate.NO
    off: Tristate = Tristate.NO


@dataclass(frozen=True)
class ObservedNode:
    """The observed state of one database node.

    `streaming`: its replay position advances with its upstream's, on the same timeline history. The status that the
    node reports about itself is not trusted. `complete`: it has replayed the last WAL record of the other cluster.
    """

    role: NodeRole = NodeRole.STANDBY
    streaming: Tristate = Tristate.YES
    complete: Tristate = Tristate.YES


@dataclass(frozen=True)
class DataCopy:
    """What a database server that responds says about its data.

    Attributes:
        rank: Highest for the newest history, EMPTY_RANK without data, and None while the data cannot be read.
        position: The end of its history, in the notation of its engine.
        committed_at: When its last transaction was committed, if it knows that.
        surplus: How much it has that the copy at each other site lacks, in `unit`. Sites are left out if unknown.
    """

    host: str
    rank: tuple[int, int] | None = None
    position: str = ""
    committed_at: datetime | None = None
    surplus: Mapping[str, int] = field(default_factory=dict)
    unit: str = "bytes"


@dataclass(frozen=True)
class ClusterState:
    """The observed state of one database service, from which recovery plans are built.

    Attributes:
        holder: The site that holds the city cluster's leader lease, or NO_SITE, or UNKNOWN_SITE.
        copies: The sites that must receive a write before it is acknowledged; None if unknown.
        quorum: Whether the city's etcd cluster responds.
        members: The state of each site's etcd member.
        forced: The site where etcd was restarted as a single-member cluster, if any.
        one_store: Whether all etcd members respond and none is leader without a majority.
        follows: Whether each cluster replicates from the other.
        forked: Whether the timeline histories of the two clusters have diverged.
        route: The cluster that DNS and the database proxies route to.
        writes: Whether a client write has just been acknowledged.
        saved: Whether the city's writes after the point of divergence are saved, or there are none.
        prepared: The site to which a switchover has been prepared.
        lost_saved: Whether this run saved the writes that the survivor of a takeover lacks, or found none.
        holder_host: The host that holds the city cluster's leader lease, if one is known to.
        outdated: While there is no primary, the sites that cannot be elected because they may lack writes.
        data_copies: The data at each site whose database server responds.
        needs_partner: Whether commits wait for a second site, because no approved plan has waived that.
        has_city_waiver: Whether an active site is allowed to commit alone, even if it is no longer the primary.
        kind: The service's kind, which selects the steps of its plans.
    """

    sites: Mapping[str, ObservedSite]
    nodes: Mapping[str, ObservedNode]
    city: tuple[str, ...]
    dr: str
    holder: str
    copies: frozenset[str] | None
    quorum: Tristate = Tristate.YES
    members: Mapping[str, EtcdMemberState] | None = None
    forced: str = NO_SITE
    one_store: Tristate = Tristate.YES
    follows: Mapping[ClusterSide, Tristate] | None = None
    forked: Tristate = Tristate.NO
    route: ClusterSide | None = ClusterSide.CITY
    writes: Tristate = Tristate.YES
    saved: Tristate = Tristate.YES
    prepared: str = NO_SITE
    lost_saved: Tristate = Tristate.UNKNOWN
    holder_host: str = ""
    outdated: frozenset[str] = frozenset()
    kind: str = "postgresql"
    data_copies: Mapping[str, DataCopy] = field(default_factory=dict)
    needs_partner: bool = False
    has_city_waiver: bool = False

    @property
    def database_sites(self) -> tuple[str, ...]:
        return (*self.city, self.dr) if self.dr else self.city

    def rank_copy(self, site: str) -> tuple[int, int]:
        """Return a key that is highest for the site with the newest data, and lowest if none can be read there."""
        return (self.data_copies[site].rank if site in self.data_copies else None) or EMPTY_RANK

    def is_newer(self, site: str, other: str) -> Tristate:
        """Return whether a site has a newer history than another; unknown unless both can be read."""
        own, theirs = (self.data_copies[name].rank if name in self.data_copies else None for name in (site, other))
        return to_tristate(own > theirs if own and theirs else None)

    def is_empty(self, site: str) -> bool:
        return site in self.data_copies and self.data_copies[site].rank == EMPTY_RANK

    def has_promotable_copy(self, site: str) -> bool:
        """Return whether a site has data that can be read. A simulated state has only the roles to show that."""
        role = self.nodes[site].role
        if self.data_copies:
            return role is not NodeRole.PRIMARY and self.rank_copy(site) != EMPTY_RANK
        return role in {NodeRole.STANDBY, NodeRole.STANDBY_LEADER}

    def following(self, side: ClusterSide) -> Tristate:
        """Return whether the given Patroni cluster (main or DR) replicates from the other. Normally only DR does."""
        return (self.follows or {ClusterSide.CITY: Tristate.NO, ClusterSide.DR: Tristate.YES})[side]

    def member(self, site: str) -> EtcdMemberState:
        """Return the state of a site's etcd member."""
        return (self.members or {}).get(site, EtcdMemberState.IN)

    def with_site(self, name: str, **changes: Tristate) -> ClusterState:
        """Return a copy of the state in which one site's `reached`, `fenced` or `off` value is changed."""
        return replace(self, sites={**self.sites, name: replace(self.sites[name], **changes)})

    def with_nodes(self, roles: Mapping[str, NodeRole], streaming: Tristate = Tristate.YES) -> ClusterState:
        """Return a copy of the state in which the database nodes at the given sites have the given roles."""
        return replace(
            self, nodes={**self.nodes, **{site: ObservedNode(role, streaming) for site, role in roles.items()}}
        )

    def with_complete(self, *sites: str) -> ClusterState:
        """Return a copy of the state in which the given sites have replayed the other cluster's last WAL record."""
        nodes = {site: replace(self.nodes[site], complete=Tristate.YES) for site in sites}
        return replace(self, nodes={**self.nodes, **nodes})

    def with_follows(self, side: ClusterSide, value: Tristate) -> ClusterState:
        """Return a copy of the state with a new value for whether a Patroni cluster replicates from the other."""
        return replace(self, follows={**{s: self.following(s) for s in ClusterSide}, side: value})

    def with_member(self, site: str, member: EtcdMemberState) -> ClusterState:
        """Return a copy of the cluster state in which one site's etcd member has the given state."""
        return replace(self, members={**{s: self.member(s) for s in self.sites}, site: member})


def tristate_all(answers: Iterable[Tristate]) -> Tristate:
    """Return the three-valued AND: no if any answer is no, else unknown if any is unknown, else yes."""
    found = set(answers)
    if Tristate.NO in found:
        return Tristate.NO
    return Tristate.UNKNOWN if Tristate.UNKNOWN in found else Tristate.YES


def to_tristate(fact: bool | None) -> Tristate:  # noqa: FBT001 - the boolean is the value to convert, not a flag
    """Convert True, False or None to Tristate.YES, NO or UNKNOWN."""
    return Tristate.UNKNOWN if fact is None else Tristate.YES if fact else Tristate.NO


def tristate_not(answer: Tristate) -> Tristate:
    """Return the opposite of an answer; unknown stays unknown."""
    return {Tristate.YES: Tristate.NO, Tristate.NO: Tristate.YES, Tristate.UNKNOWN: Tristate.UNKNOWN}[answer]
