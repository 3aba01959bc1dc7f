"""The hosts of a cloud, built from the inventory variables and selectable by what they run."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Self

Variables = Mapping[str, Mapping[str, Any]]
"""The inventory's variables by host."""


@dataclass(frozen=True)
class Place:
    """One host of the inventory, with its site, service and Ansible variables.

    `active` means that the host is at an active site rather than at the DR site.
    """

    host: str
    site: str
    service: str
    kind: str
    address: str
    active: bool
    own: Mapping[str, Any] = field(compare=False, repr=False)


@dataclass(frozen=True)
class Fleet:
    """All hosts of a cloud, in inventory order."""

    places: tuple[Place, ...]

    @classmethod
    def of(cls, variables: Variables, only: Collection[str] = ()) -> Self:
        """Build a fleet from inventory variables: all hosts, or only those of the services in `only`."""
        rows = (
            Place(
                host,
                str(own["govcloud_site"]),
                str(own["govcloud_service"]),
                str(own["govcloud_kind"]),
                str(own["govcloud_address"]),
                own["govcloud_site_role"] == "active",
                own,
            )
            for host, own in variables.items()
        )
        return cls(tuple(place for place in rows if not only or place.service in only))

    def running(self, part: str) -> tuple[Place, ...]:
        """Return the hosts that define an inventory variable, which shows that they run the related component."""
        return tuple(place for place in self.places if part in place.own)

    def of_kind(self, kind: str) -> tuple[Place, ...]:
        return tuple(place for place in self.places if place.kind == kind)

    @property
    def sites(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(place.site for place in self.places))

    def clusters(self) -> dict[str, tuple[Place, ...]]:
        """Return the database servers of each Patroni scope."""
        return self._by("patroni_scope")

    def stores(self) -> dict[str, tuple[Place, ...]]:
        """Return the members of each etcd cluster."""
        return self._by("etcd_cluster")

    def _by(self, part: str) -> dict[str, tuple[Place, ...]]:
        names = dict.fromkeys(str(place.own[part]) for place in self.running(part))
        return {name: tuple(p for p in self.running(part) if str(p.own[part]) == name) for name in names}
