"""Review rules that compare the yearly cost of each owner's declared resources with its budget."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from datetime import date
from decimal import Decimal

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.prices import compute_yearly_cost, find_prices, get_billing_zone, list_owners_of, list_price_days
from topology.diagnostics.rules import Problem
from topology.model.billing import DemandRequest
from topology.review.context import ReviewContext, error_rule, warning_rule

_FIX = Text("declare fewer or smaller resources, or have the budget raised", "请减少或缩小资源，或申请提高预算")


def count_requested(request: DemandRequest) -> dict[str, int]:
    """Return the resources of a demand request by meter."""
    return {"vcpu_hour": request.vcpus, "ram_gb_hour": request.ram_gb, "volume_gb_month": request.disk_gb}


def _count_declared(context: ReviewContext) -> defaultdict[str, Counter[str]]:
    """Return each owner's declared resources by meter. Databases and buckets count with their size limits."""
    cloud, totals = context.cloud, defaultdict[str, Counter[str]](Counter)
    for one in context.server_sets:
        has_address = one.floating or bool(one.service and cloud.sites[one.site].access.floating)
        for owner in list_owners_of(cloud, one.department):
            totals[owner].update(
                vcpu_hour=one.servers * one.flavor.vcpus,
                ram_gb_hour=one.servers * one.flavor.ram_gb,
                volume_gb_month=one.servers * one.storage_gb,
                address_month=one.servers * has_address,
            )
    for application in list_applications(cloud):
        for need in application.spec.needs.values():
            for owner in list_owners_of(cloud, application.department):
                totals[owner]["database_gb_month" if need.database else "object_gb_month"] += need.size_gb or 0
    return totals


def _list_excesses(context: ReviewContext) -> Iterator[tuple[bool, Problem]]:
    """Yield a problem for the first day on which each owner's yearly cost exceeds its budget.

    The flag is true if today's resources and prices already exceed the budget, and false if a future price or an
    approved demand request does.
    """
    cloud = context.cloud
    budgets = {name: Decimal(one.budget) for name, one in cloud.owners.items() if one.budget is not None}
    if not budgets or not cloud.billing:
        return
    today = max(context.now.astimezone(get_billing_zone(cloud)).date(), cloud.billing.prices[0].since)
    additions = defaultdict[str, list[tuple[date, dict[str, int]]]](list)
    for one in cloud.demand.values():
        if one.approved_by and not one.delivered:
            for owner in list_owners_of(cloud, cloud.current_names.reverse.translate_department(one.department)):
                additions[owner].append((max(one.since, today), count_requested(one)))
    amounts = _count_declared(context)
    for name, budget in budgets.items():
        steps = [(today, {}), *additions[name], *((day, {}) for day in list_price_days(cloud) if day > today)]
        for index, (day, added) in enumerate(sorted(steps, key=lambda step: step[0])):
            amounts[name].update(added)
            if (cost := compute_yearly_cost(amounts[name], find_prices(cloud, day))) > budget:
                en, zh = (
                    (f"from {day}, with approved requests, ", f"自 {day} 起，计入已批准的申请后，")
                    if index
                    else ("", "")
                )
                unit = cloud.billing.currency
                message = Text(
                    f"{en}the resources of {name} cost {cost:,} {unit} a year, but its budget is {budget:,}",
                    f"{zh}{name} 的资源年度费用为 {cost:,} {unit}，而预算为 {budget:,}",
                )
                yield not index, Problem(("owners", name, "budget"), message, _FIX)
                break


def _find_budgets_without_prices(context: ReviewContext) -> Iterator[Problem]:
    for name, owner in context.cloud.owners.items():
        if owner.budget is not None and not context.cloud.billing:
            message = Text(
                f"the budget of {name} cannot be checked without prices", f"没有价格，无法检查 {name} 的预算"
            )
            yield Problem(("owners", name, "budget"), message, Text("add `billing.prices`", "请添加 `billing.prices`"))


def _find_departments_without_owner(context: ReviewContext) -> Iterator[Problem]:
    if any(owner.budget is not None for owner in context.cloud.owners.values()):
        message = Text("the department has no owner, so no budget limits it", "该部门没有主管单位，不受任何预算约束")
        for name in (name for name, one in context.cloud.departments.items() if one.owner is None):
            yield Problem(("departments", name), message, Text("set its `owner`", "请设置其 `owner`"))


BUDGET_REVIEWS = (
    error_rule(
        "T420",
        "At today's prices, a year of an owner's declared resources costs no more than its budget.",
        "按当前价格，主管单位所声明资源的年度费用不得超过其预算。",
        lambda context: (problem for is_today, problem in _list_excesses(context) if is_today),
    ),
    error_rule("T421", "A cloud with budgets has prices.", "设有预算的云须有价格。", _find_budgets_without_prices),
    warning_rule(
        "T885",
        "An owner's budget also covers future prices and its approved demand requests.",
        "主管单位的预算还须涵盖未来的价格及其已批准的申请。",
        lambda context: (problem for is_today, problem in _list_excesses(context) if not is_today),
    ),
    warning_rule(
        "T887",
        "In a cloud with budgets, every department has an owner.",
        "设有预算的云中，每个部门都须有主管单位。",
        _find_departments_without_owner,
    ),
)
