"""Compares a new application's resource usage with the department's quota, site capacity and connection limits."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from topology.derived.applications import DeclaredApplication, count_reserved_connections
from topology.derived.service_kind import list_databases
from topology.model import Cloud
from topology.review.capacity import GIB_PER_TIB
from topology.review.context import ReviewContext, sum_resources


@dataclass(frozen=True)
class ResourceUse:
    """The use of a limited resource before and after an application is added. `place` is a site or a service."""

    scope: Literal["quota", "capacity", "connections"]
    place: str
    resource: str
    before: int
    after: int
    limit: int

    @property
    def fits(self) -> bool:
        return self.after <= self.limit


def list_resource_use(before: Cloud, after: Cloud, application: DeclaredApplication) -> tuple[ResourceUse, ...]:
    """Return the usage before and after adding an application, for each limited resource that the application uses."""
    old, new = count_reserved_connections(before), count_reserved_connections(after)
    connections = (
        ResourceUse("connections", name, "connections", old[name], new[name], service.connections)
        for name, service in list_databases(after).items()
    )
    uses = (*_list_server_use(ReviewContext(before), ReviewContext(after), application.department), *connections)
    return tuple(use for use in uses if use.after > use.before)


def _list_server_use(before: ReviewContext, after: ReviewContext, department: str) -> Iterator[ResourceUse]:
    cloud = after.cloud
    for site in cloud.sites_of(department):
        old, new = (
            sum_resources(one for one in context.server_sets if (one.department, one.site) == (department, site))
            for context in (before, after)
        )
        quota = cloud.departments[department].quota
        yield from (ResourceUse("quota", site, key, old[key], new[key], getattr(quota, key)) for key in new)
    for site in cloud.sites_of(department):
        old, new, capacity = before.demand[site], after.demand[site], cloud.sites[site].capacity
        limits = {"vcpus": capacity.vcpus, "ram_gb": capacity.ram_gb, "disk_gb": capacity.disk_tb * GIB_PER_TIB}
        yield from (ResourceUse("capacity", site, key, old[key], new[key], limit) for key, limit in limits.items())
