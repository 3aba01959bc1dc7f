"""Presents the yearly demand plan: the requests, their approvers, and the first month that does not fit."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from decimal import Decimal

from commands.usage.output import UsageCell, UsageTable, UsageView
from govcloud.errors import AnswerNo
from govcloud.text import Text
from topology.derived.prices import compute_yearly_cost, find_prices
from topology.model import Cloud
from topology.model.billing import DemandRequest
from topology.review.budgets import count_requested
from topology.review.context import ReviewContext
from topology.review.demand import RESOURCES, MonthlyDemand, project_demand

_MONTH, _SITE = Text("month", "月份"), Text("site", "数据中心")
_APPROVED, _WITH_PENDING = Text("approved", "已批准"), Text("with pending requests", "含待审批申请")


def build_plan_view(cloud: Cloud, year: int) -> UsageView:
    """Return the plan of a year. It includes the requests of earlier years that are not delivered yet."""
    context = ReviewContext(cloud)
    needs = [need for month in range(1, 13) for need in project_demand(context, date(year, month, 1))]
    requests = {
        name: one
        for name, one in sorted(cloud.demand.items(), key=lambda item: item[1].since)
        if one.since.year == year or (one.since.year < year and not one.delivered)
    }
    shortfall = next((one for one in needs if one.approved > one.capacity), None)
    possible = next((one for one in needs if one.with_pending > one.capacity), None)
    sites = {one.site for one in requests.values()} | {one.site for one in needs if one.approved > one.capacity}
    by_site = {site: [one for one in needs if one.site == site] for site in cloud.sites if site in sites or not sites}
    listed = _tabulate_requests(cloud, requests)
    return UsageView(
        title=Text(f"Demand plan for {year}", f"{year} 年度需求计划"),
        verdict=Text("exceeds the capacity", "超出容量")
        if shortfall
        else Text("approved requests fit", "可容纳已批准的申请"),
        tone="fail" if shortfall else "pass",
        exit_code=AnswerNo.exit_code if shortfall else 0,
        summary=list(_describe_shortfalls(shortfall, possible)),
        tables=[listed, *(_tabulate_months(site, rows) for site, rows in by_site.items())],
        charts=[_chart_scarcest_resource(site, rows) for site, rows in by_site.items()],
        details=listed,
        document={
            "year": year,
            "first_shortfall": shortfall and shortfall._asdict(),
            "first_shortfall_with_pending": possible and possible._asdict(),
            "requests": {
                name: {**one.model_dump(mode="json"), "yearly_cost": _price_request(cloud, one)}
                for name, one in requests.items()
            },
            "months": [one._asdict() for one in needs],
        },
    )


def _describe_shortfalls(shortfall: MonthlyDemand | None, possible: MonthlyDemand | None) -> Iterator[Text]:
    if shortfall:
        en, zh = shortfall.describe(shortfall.approved)
        yield Text(f"The first month that does not fit: {en}.", f"首个容量不足的月份：{zh}。")
    if possible and possible != shortfall:
        en, zh = possible.describe(possible.with_pending)
        yield Text(f"If the pending requests are approved: {en}.", f"如批准待审批的申请：{zh}。")


def _price_request(cloud: Cloud, request: DemandRequest) -> Decimal | None:
    prices = find_prices(cloud, request.since)
    return compute_yearly_cost(count_requested(request), prices) if prices else None


def _tabulate_requests(cloud: Cloud, requests: Mapping[str, DemandRequest]) -> UsageTable:
    rows: list[tuple[UsageCell, ...]] = []
    for name, one in requests.items():
        department = cloud.departments[cloud.current_names.reverse.translate_department(one.department)]
        parties = [cloud.duties.supervise[party].title.to_text(party) for party in one.approved_by]
        approvers = Text(", ".join(party.en for party in parties), "、".join(party.zh for party in parties))
        status = Text("delivered", "已交付") if one.delivered else _APPROVED if parties else Text("pending", "待审批")
        head = one.title.to_text(name), department.title.to_text(one.department), one.site, str(one.since)
        rows.append((*head, one.vcpus, one.ram_gb, one.disk_gb, _price_request(cloud, one), status, approvers))
    columns = (
        Text("request", "申请"), Text("department", "部门"), _SITE, Text("from", "起始日期"), *RESOURCES.values(),
        Text("yearly cost", "年度费用"), Text("status", "状态"), Text("approved by", "批准单位"),
    )  # fmt: skip
    return UsageTable(Text("Requests", "申请"), columns, rows)


def _tabulate_months(site: str, needs: Sequence[MonthlyDemand]) -> UsageTable:
    months = {need.month: [one for one in needs if one.month == need.month] for need in needs}
    rows: list[tuple[UsageCell, ...]] = [
        (month, *(one.approved for one in found), *(one.with_pending for one in found))
        for month, found in months.items()
    ]
    rows.append((Text("capacity", "容量"), *[one.capacity for one in months[needs[0].month]] * 2))
    pending = (Text(f"{en} with pending", f"{zh}（含待审批）") for en, zh in RESOURCES.values())
    title = Text(f"Declared and approved resources at {site}", f"{site} 已声明及已批准的资源")
    return UsageTable(title, (_MONTH, *RESOURCES.values(), *pending), rows)


def _chart_scarcest_resource(site: str, needs: Sequence[MonthlyDemand]) -> UsageTable:
    resource = max(needs, key=lambda one: one.with_pending / one.capacity).resource
    en, zh = RESOURCES[resource]
    return UsageTable(
        Text(f"The scarcest resource at {site}: {en}", f"{site} 最紧张的资源：{zh}"),
        (_MONTH, _APPROVED, _WITH_PENDING, Text("capacity", "容量")),
        [(one.month, one.approved, one.with_pending, one.capacity) for one in needs if one.resource == resource],
    )
