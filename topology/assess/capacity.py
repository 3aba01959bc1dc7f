"""Resource usage per site, and whether the surviving sites have capacity for the servers of a failed site."""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property

from topology.model import Cloud
from topology.review.capacity import GIB_PER_TIB
from topology.review.context import ReviewContext

ResourceAmounts = Counter[str]
"""Virtual CPUs (`vcpus`), GiB of memory (`ram_gb`) and of block storage (`disk_gb`)."""


@dataclass(frozen=True)
class SpareCapacity:
    """The capacity after a site failure: resources that the lost servers need, and those free per surviving site.

    `is_complete` is false in a cloud with existing servers, whose sizes the topology does not have.
    """

    lost: ResourceAmounts
    free: Mapping[str, ResourceAmounts]
    is_complete: bool = True

    @cached_property
    def fits(self) -> bool | None:
        """Whether the remaining sites together have enough capacity for the lost servers; None if that is unknown."""
        left = sum(self.free.values(), ResourceAmounts())
        return all(left[name] >= need for name, need in self.lost.items()) and (self.is_complete or None)


class CloudCapacity:
    """The total and the used resources of each site of a cloud."""

    def __init__(self, cloud: Cloud) -> None:
        self.used = {site: ResourceAmounts() for site in cloud.sites}
        for one in ReviewContext(cloud).server_sets:
            each = {"vcpus": one.flavor.vcpus, "ram_gb": one.flavor.ram_gb, "disk_gb": one.storage_gb}
            self.used[one.site].update({name: one.servers * amount for name, amount in each.items()})
        self._is_complete = not any(one.existing for one in cloud.departments.values())
        sites = {name: site.capacity for name, site in cloud.sites.items()}
        self._has = {
            name: ResourceAmounts(vcpus=has.vcpus, ram_gb=has.ram_gb, disk_gb=has.disk_tb * GIB_PER_TIB)
            for name, has in sites.items()
        }

    def compute_spare_without(self, failed_sites: Collection[str]) -> SpareCapacity:
        """Return the resources that the failed sites' servers need, and the resources free at each remaining site."""
        lost = sum((self.used[site] for site in failed_sites), ResourceAmounts())
        free = {site: has - self.used[site] for site, has in self._has.items() if site not in failed_sites}
        return SpareCapacity(lost, free, self._is_complete)
