"""Models which hosts survive a set of failures, and which sites still reach an etcd quorum."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

Placement = tuple[tuple[str, int], ...]
"""The number of servers per site."""


@dataclass(frozen=True, eq=False)
class Connectivity:
    """The connectivity between sites: `near` maps each site that is up to the sites it reaches, including itself.

    Instances are interned per cloud, so they are compared and cached by identity.
    """

    near: Mapping[str, frozenset[str]]

    def are_connected(self, one: str, other: str) -> bool:
        """Return whether two sites are up and reach each other. A site reaches itself."""
        return other in self.near.get(one, ())


class ServerSlot(NamedTuple):
    """Identifies interchangeable servers in a failure model by their role and site.

    `votes` is false for a database server at a DR site that is not an etcd member.
    """

    role: str
    site: str
    votes: bool = True


class FailureState(NamedTuple):
    """The situation after some failures: which sites still reach each other, and which individual hosts are down."""

    connectivity: Connectivity
    failed_hosts: tuple[ServerSlot, ...] = ()

    def count_up(self, slot: ServerSlot, count: int) -> int:
        """Return how many of the `count` servers with this role and site are up."""
        return count - self.failed_hosts.count(slot) if slot.site in self.connectivity.near else 0

    def list_sites_up(self, role: str, placed: Placement) -> tuple[str, ...]:
        """Return the sites at which a server with this role is up."""
        return tuple(site for site, count in placed if self.count_up(ServerSlot(role, site), count) > 0)


class EtcdModel(NamedTuple):
    """The model of an etcd cluster: its number of members per site."""

    members: Placement

    def list_leader_sites(self, failures: FailureState, before: str = "") -> tuple[str, ...]:
        """Return the sites that reach an etcd quorum and so can host the etcd leader.

        If the previous leader's site (`before`) is among them, only that site is returned.
        """
        up = {site: failures.count_up(ServerSlot("store", site), count) for site, count in self.members}
        most = sum(count for _, count in self.members)
        able = tuple(
            site
            for site, count in up.items()
            if count > 0 and 2 * sum(up.get(other, 0) for other in failures.connectivity.near[site]) > most
        )
        return (before,) if before in able else able

    def list_connected_sites(self, failures: FailureState, leader: str) -> frozenset[str]:
        """Return the sites whose clients can use etcd while its leader is at site `leader`; none without a leader."""
        return frozenset(self._iter_connected_sites(failures, leader)) if leader else frozenset()

    def _iter_connected_sites(self, failures: FailureState, leader: str) -> Iterator[str]:
        followers = failures.connectivity.near[leader].intersection(failures.list_sites_up("store", self.members))
        return (site for site, near in failures.connectivity.near.items() if near & followers)
