"""Resource usage per site, and whether the remaining sites can absorb the servers of a failed one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

from topology.model import Cloud
from topology.review.context import Situation
from topology.review.room import GIB_PER_TIB

Amount = Counter[str]
"""Virtual CPUs (`vcpus`), GiB of memory (`ram_gb`) and of block storage (`disk_gb`)."""


@dataclass(frozen=True)
class Room:
    """The resources that the servers of the failed sites need (`lost`) and those free at each remaining site."""

    lost: Amount
    free: Mapping[str, Amount]

    @cached_property
    def fits(self) -> bool:
        """Whether the remaining sites together have enough capacity for the lost servers."""
        left = sum(self.free.values(), Amount())
        return all(left[name] >= need for name, need in self.lost.items())


class Capacity:
    """The total and the used resources of each site of a cloud."""

    def __init__(self, cloud: Cloud) -> None:
        self.used = {site: Amount() for site in cloud.sites}
        for one in Situation(cloud).server_sets:
            each = {"vcpus": one.flavor.vcpus, "ram_gb": one.flavor.ram_gb, "disk_gb": one.volume_gb}
            self.used[one.site].update({name: one.servers * amount for name, amount in each.items()})
        sites = {name: site.capacity for name, site in cloud.sites.items()}
        self._has = {
            name: Amount(vcpus=has.vcpus, ram_gb=has.ram_gb, disk_gb=has.disk_tb * GIB_PER_TIB)
            for name, has in sites.items()
        }

    def without(self, dark: Collection[str]) -> Room:
        """Return the needed and the free resources after the given sites fail."""
        lost = sum((self.used[site] for site in dark), Amount())
        return Room(lost, {site: has - self.used[site] for site, has in self._has.items() if site not in dark})
