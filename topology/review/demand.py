"""Adds the demand requests to the declared resources, and compares the sum with each site's capacity."""

from collections.abc import Iterator
from datetime import date
from typing import NamedTuple

from govcloud.text import Text
from topology.diagnostics.rules import Problem
from topology.language.suggestions import suggest_value
from topology.review.capacity import GIB_PER_TIB
from topology.review.context import ReviewContext, error_rule, warning_rule

RESOURCES = {
    "vcpus": Text("vCPUs", "vCPU"),
    "ram_gb": Text("memory GiB", "内存 GiB"),
    "disk_gb": Text("volume GiB", "数据卷 GiB"),
}


class MonthlyDemand(NamedTuple):
    """The projected demand for vCPUs, memory or disk at one site by the end of a month (YYYY-MM).

    `approved` is the sum of the declared resources and the approved requests. `with_pending` adds the unapproved ones.
    """

    month: str
    site: str
    resource: str
    approved: int
    with_pending: int
    capacity: int

    def describe(self, needed: int) -> Text:
        en, zh = RESOURCES[self.resource]
        return Text(
            f"in {self.month}, {self.site} needs {needed:,} {en}, but its capacity is {self.capacity:,}",
            f"{self.month}，{self.site} 需要 {needed:,} {zh}，而容量为 {self.capacity:,}",
        )


def project_demand(context: ReviewContext, day: date) -> Iterator[MonthlyDemand]:
    """Yield the need for each resource at each site in the month of `day`."""
    due = [one for one in context.cloud.demand.values() if not one.delivered and one.since.replace(day=1) <= day]
    for name, site in context.cloud.sites.items():
        capacities = site.capacity.vcpus, site.capacity.ram_gb, site.capacity.disk_tb * GIB_PER_TIB
        requests = [one for one in due if one.site == name]
        for key, capacity in zip(RESOURCES, capacities, strict=True):
            approved = context.demand[name][key] + sum(getattr(one, key) for one in requests if one.approved_by)
            pending = sum(getattr(one, key) for one in requests if not one.approved_by)
            yield MonthlyDemand(f"{day:%Y-%m}", name, key, approved, approved + pending, capacity)


def _find_first_shortfall(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for the earliest approved demand request that does not fit its site's capacity."""
    approved = {name: one for name, one in context.cloud.demand.items() if one.approved_by and not one.delivered}
    for month in sorted({one.since.replace(day=1) for one in approved.values()}):
        for need in (need for need in project_demand(context, month) if need.approved > need.capacity):
            for name, one in approved.items():
                if (one.since.replace(day=1), one.site) == (month, need.site) and getattr(one, need.resource):
                    fix = Text("add capacity before that month, or reduce the requests", "请在该月之前扩容，或削减申请")
                    yield Problem(("demand", name), need.describe(need.approved), fix)
                    return


def _find_requests_at_other_sites(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    for name, request in cloud.demand.items():
        department = cloud.current_names.reverse.translate_department(request.department)
        sites = (*cloud.sites_of(department), *cloud.departments[department].existing)
        if request.site not in sites:
            message = Text(
                f"{request.department} has no project at {request.site}",
                f"{request.department} 在 {request.site} 没有项目",
            )
            yield Problem(("demand", name, "site"), message, suggest_value(request.site, sites))


DEMAND_REVIEWS = (
    error_rule(
        "T422",
        "A demand request is for one of its department's sites.",
        "资源申请须针对该部门所在的中心。",
        _find_requests_at_other_sites,
    ),
    warning_rule(
        "T886",
        "The declared resources and the approved demand requests fit each site in every month.",
        "已声明的资源与已批准的申请之和，在每个月都不超过各中心的容量。",
        _find_first_shortfall,
    ),
)
