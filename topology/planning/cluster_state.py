"""The observed state of one database service across its sites. Any observation may be unknown."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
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
        outdated: While the lease is vacant, the active sites that may not take it because they may lack writes.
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
