"""The observed state of one database service across its sites. Any observation may be unknown."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum


class Seen(StrEnum):
    """The result of an observation: yes, no or unknown."""

    YES = "yes"
    NO = "no"
    UNKNOWN = "unknown"


class Role(StrEnum):
    """The role of a database node. A `standby-leader` leads a Patroni standby cluster, which replicates the other."""

    PRIMARY = "primary"
    STANDBY = "standby"
    STANDBY_LEADER = "standby-leader"
    STOPPED = "stopped"
    UNKNOWN = "unknown"


class Member(StrEnum):
    """The state of a site's etcd member: in the cluster, holding data of a replaced cluster, wiped, or unknown."""

    IN = "in"
    OLD = "old"
    WIPED = "wiped"
    UNKNOWN = "unknown"


class Side(StrEnum):
    """One of a service's two Patroni clusters: the one across the two same-city sites, or the one at the DR site."""

    CITY = "city"
    DR = "dr"


NOBODY = ""
WHO_KNOWS = "?"


@dataclass(frozen=True)
class SiteView:
    """The observed state of one site.

    `fenced` is yes if all other reachable sites drop its packets, no if none does, and unknown if only some do.
    `off` is yes if its database is confirmed stopped and cannot restart by itself.
    """

    reached: Seen = Seen.YES
    fenced: Seen = Seen.NO
    off: Seen = Seen.NO


@dataclass(frozen=True)
class NodeView:
    """The observed state of one database node.

    `streaming`: its replay position advances with its upstream's, on the same timeline history. The status that the
    node reports about itself is not trusted. `complete`: it has replayed the last WAL record of the other cluster.
    """

    role: Role = Role.STANDBY
    streaming: Seen = Seen.YES
    complete: Seen = Seen.YES


@dataclass(frozen=True)
class World:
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
    """

    sites: Mapping[str, SiteView]
    nodes: Mapping[str, NodeView]
    city: tuple[str, ...]
    dr: str
    holder: str
    copies: frozenset[str] | None
    quorum: Seen = Seen.YES
    members: Mapping[str, Member] | None = None
    forced: str = NOBODY
    one_store: Seen = Seen.YES
    follows: Mapping[Side, Seen] | None = None
    forked: Seen = Seen.NO
    route: Side | None = Side.CITY
    writes: Seen = Seen.YES
    saved: Seen = Seen.YES
    prepared: str = NOBODY

    def following(self, side: Side) -> Seen:
        """Return whether a cluster replicates from the other. Normally only the DR cluster does."""
        return (self.follows or {Side.CITY: Seen.NO, Side.DR: Seen.YES})[side]

    def member(self, site: str) -> Member:
        """Return the state of a site's etcd member."""
        return (self.members or {}).get(site, Member.IN)

    def with_site(self, name: str, **changes: Seen) -> World:
        """Return a copy with changed observations of one site."""
        return replace(self, sites={**self.sites, name: replace(self.sites[name], **changes)})

    def with_nodes(self, roles: Mapping[str, Role], streaming: Seen = Seen.YES) -> World:
        """Return a copy in which the given nodes have the given roles."""
        return replace(self, nodes={**self.nodes, **{site: NodeView(role, streaming) for site, role in roles.items()}})

    def with_complete(self, *sites: str) -> World:
        """Return a copy in which the given sites have replayed the other cluster's last WAL record."""
        nodes = {site: replace(self.nodes[site], complete=Seen.YES) for site in sites}
        return replace(self, nodes={**self.nodes, **nodes})

    def with_follows(self, side: Side, seen: Seen) -> World:
        """Return a copy that changes whether one cluster replicates from the other."""
        return replace(self, follows={**{s: self.following(s) for s in Side}, side: seen})

    def with_member(self, site: str, member: Member) -> World:
        """Return a copy with a changed state of one site's etcd member."""
        return replace(self, members={**{s: self.member(s) for s in self.sites}, site: member})


def all_seen(answers: Iterable[Seen]) -> Seen:
    """Return the three-valued AND: no if any answer is no, else unknown if any is unknown, else yes."""
    found = set(answers)
    if Seen.NO in found:
        return Seen.NO
    return Seen.UNKNOWN if Seen.UNKNOWN in found else Seen.YES


def seen(fact: bool | None) -> Seen:  # noqa: FBT001 - the boolean is the value to convert, not a flag
    """Convert an optional boolean to a Tristate; None becomes unknown."""
    return Seen.UNKNOWN if fact is None else Seen.YES if fact else Seen.NO


def negated(answer: Seen) -> Seen:
    """Return the opposite of an answer; unknown stays unknown."""
    return {Seen.YES: Seen.NO, Seen.NO: Seen.YES, Seen.UNKNOWN: Seen.UNKNOWN}[answer]
