"""Presents a bill: its totals, the owners' budgets and savings, and what is unknown about it."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from typing import TYPE_CHECKING, Any

from commands.usage.output import UsageCell, UsageTable, UsageView
from govcloud.errors import OutcomeUnknown
from govcloud.text import Text, make_printable
from topology.derived.prices import METERS, get_billing_zone, list_owners_of, round_half_up
from topology.model import Cloud, Titles

if TYPE_CHECKING:
    from operations.usage.bill import Bill, BillLine, Spending

CHART_ROWS = 20
_GROUPS = {
    "month": Text("month", "月份"),
    "owner": Text("owner", "主管单位"),
    "department": Text("department", "部门"),
    "site": Text("site", "数据中心"),
}
_COST = Text("cost", "费用")
_STATUSES = {
    "complete": Text("complete", "完整"),
    "estimated": Text("estimated", "含估算"),
    "provisional": Text("provisional", "暂计"),
    "incomplete": Text("incomplete", "不完整"),
}
_CAVEATS = {
    "before-readings": Text("Readings had not begun, so nothing is billed.", "尚未开始采集，未计费。"),
    "unmeasured": Text(
        "This source or department could not be measured, and is not billed.", "此来源或部门未能测量，未计费。"
    ),
    "gap": Text(
        "The usage was derived later. Resources that were deleted in this time may be missing.",
        "用量为事后补算；其间删除的资源可能未计入。",
    ),
    "server-history": Text(
        "Nova's records do not show the server's size or state, so it is not billed.",
        "Nova 的记录无法确定该服务器的规格或状态，未计费。",
    ),
    "unread": Text(
        "The usage is missing until `govcloud usage record` reads this source again.",
        "用量缺失；`govcloud usage record` 再次采集此来源后补全。",
    ),
    "unpriced": Text(
        "No price list applies. Add an earlier one to `billing.prices`.",
        "没有适用的价目表；请在 `billing.prices` 中补充。",
    ),
}


def build_bill_view(bill: Bill, by: str) -> UsageView:
    """Return the view of a bill whose main table has one row per department, owner, site or month."""
    owners = _tabulate_owners(bill)
    caveats = UsageTable(
        Text("Caveats", "说明"),
        (Text("source or server", "来源或服务器"), Text("from", "起"), Text("to", "止"), Text("effect", "影响")),
        [
            (
                make_printable(one.subject),
                _format_time(bill, one.start),
                _format_time(bill, one.end),
                _CAVEATS[one.kind],
            )
            for one in bill.caveats
        ],
    )
    charts = [UsageTable(owners.title, owners.columns[:4], [row[:4] for row in owners.rows]), _chart_groups(bill, by)]
    if by != "month" and len({line.month for line in bill.lines}) > 1:
        charts.append(_chart_groups(bill, "month"))
    return UsageView(
        title=Text(f"Usage in {bill.period}", f"{bill.period} 用量"),
        verdict=_STATUSES[bill.status],
        tone="pass" if bill.status == "complete" else "unknown",
        exit_code=OutcomeUnknown.exit_code if bill.status == "incomplete" else 0,
        summary=list(_summarize_bill(bill)),
        tables=[_tabulate_groups(bill, by), owners, caveats],
        charts=charts,
        details=_tabulate_lines(bill),
        document=_build_document(bill),
    )


def _format_time(bill: Bill, at: int) -> str:
    return datetime.fromtimestamp(at, get_billing_zone(bill.cloud)).isoformat(" ")


def _find_group(cloud: Cloud, line: BillLine, by: str) -> str:
    return next(iter(list_owners_of(cloud, line.department)), "") if by == "owner" else getattr(line, by)


def _label_group(cloud: Cloud, by: str, name: str) -> Text:
    if not name:
        return Text("(no owner)", "（无主管单位）") if by == "owner" else Text("(replicated data)", "（多副本数据）")
    entry = None if by == "month" else getattr(cloud, f"{by}s").get(name)
    shown = cloud.current_names.translate_department(name) if by == "department" else name
    return (entry.title if entry else Titles()).to_text(shown)


def _group_lines(bill: Bill, by: str) -> list[tuple[Text, list[BillLine]]]:
    groups = defaultdict(list)
    for line in bill.lines:
        groups[_find_group(bill.cloud, line, by)].append(line)
    return [(_label_group(bill.cloud, by, name), lines) for name, lines in groups.items()]


def _sum_quantities(lines: list[BillLine], meter: str) -> Decimal:
    return round_half_up(Fraction(sum(line.quantity for line in lines if line.meter == meter)))


def _tabulate_groups(bill: Bill, by: str) -> UsageTable:
    meters = [meter for meter in METERS if any(line.meter == meter for line in bill.lines)]
    rows = [
        (label, *(_sum_quantities(lines, meter) for meter in meters), bill.sum_amounts(lines))
        for label, lines in (*_group_lines(bill, by), (Text("total", "合计"), list(bill.lines)))
    ]
    title = Text(f"Usage by {by}", f"各{_GROUPS[by].zh}用量")
    return UsageTable(title, (_GROUPS[by], *(METERS[meter] for meter in meters), _COST), rows)


def _chart_groups(bill: Bill, by: str) -> UsageTable:
    has_prices = bill.cloud.billing is not None
    rows = [
        (label, bill.sum_amounts(lines) if has_prices else _sum_quantities(lines, "vcpu_hour"))
        for label, lines in _group_lines(bill, by)
    ]
    if by != "month":
        rows.sort(key=lambda row: -(row[1] or 0))
    en, zh = (f" (the highest {CHART_ROWS})", f"（前 {CHART_ROWS} 位）") if len(rows) > CHART_ROWS else ("", "")
    title = Text(f"Comparison by {by}{en}", f"各{_GROUPS[by].zh}对比{zh}")
    return UsageTable(title, (_GROUPS[by], _COST if has_prices else METERS["vcpu_hour"]), rows[:CHART_ROWS])


def _compute_saved_percent(spending: Spending) -> Decimal | None:
    return (
        round(100 * spending.savings / spending.baseline, 1)
        if spending.savings is not None and spending.baseline
        else None
    )


def _tabulate_owners(bill: Bill) -> UsageTable:
    return UsageTable(
        Text("Budgets and baselines for the recorded time", "按记录时段折算的预算与基线"),
        (
            _GROUPS["owner"],
            _COST,
            Text("budget", "预算"),
            Text("baseline", "基线"),
            Text("savings", "节省额"),
            Text("saved %", "节省 %"),
        ),
        [
            (_label_group(bill.cloud, "owner", name), *one, _compute_saved_percent(one))
            for name, one in bill.summarize_owners().items()
        ],
    )


def _tabulate_lines(bill: Bill) -> UsageTable:
    cloud = bill.cloud
    columns = (
        *_GROUPS.values(), Text("department name", "部门标识"), Text("meter", "计量项"), Text("quantity", "用量"),
        Text("price", "单价"), _COST, Text("currency", "币种"), Text("status", "状态"),
    )  # fmt: skip
    rows: list[tuple[UsageCell, ...]] = [
        (
            *(_label_group(cloud, by, _find_group(cloud, line, by)) for by in _GROUPS),
            *(cloud.current_names.translate_department(line.department), METERS[line.meter], line.quantity),
            *(line.price, line.amount, cloud.billing.currency if cloud.billing else None, _STATUSES[bill.status]),
        )
        for line in bill.lines
    ]
    return UsageTable(Text("Details", "明细"), columns, rows)


def _summarize_bill(bill: Bill) -> Iterator[Text]:
    start, end, total = _format_time(bill, bill.start), _format_time(bill, bill.end), bill.summarize_cloud()
    yield Text(f"Recorded from {start} to {end}.", f"记录时段：{start} 至 {end}。")
    if bill.status == "incomplete":
        yield Text("Do not invoice this report. The caveats say what is missing.", "请勿据此结算；缺失的内容见“说明”。")
    if not bill.cloud.billing:
        yield Text(
            "The topology has no `billing.prices`, so no cost is shown.", "拓扑中没有 `billing.prices`，故不显示费用。"
        )
        return
    unit = bill.cloud.billing.currency
    yield Text(f"The total cost is {total.amount:,} {unit}.", f"费用合计 {total.amount:,} {unit}。")
    if (percent := _compute_saved_percent(total)) is not None:
        yield Text(
            f"The savings are {total.savings:,} {unit}, or {percent}% of the baseline of {total.baseline:,}.",
            f"较基线 {total.baseline:,} 节省 {total.savings:,} {unit}，即 {percent}%。",
        )
    for name, one in bill.summarize_owners().items():
        if one.amount and one.budget is not None and (excess := one.amount - one.budget) > 0:
            yield Text(
                f"{name} spent {excess:,} {unit} more than its budget for this time.",
                f"{name} 超出该时段预算 {excess:,} {unit}。",
            )


def _build_document(bill: Bill) -> dict[str, Any]:
    cloud = bill.cloud
    return {
        "period": bill.period,
        "status": bill.status,
        "start": _format_time(bill, bill.start),
        "end": _format_time(bill, bill.end),
        "currency": cloud.billing.currency if cloud.billing else None,
        "total": bill.summarize_cloud()._asdict(),
        "owners": {name: one._asdict() for name, one in bill.summarize_owners().items()},
        "lines": [
            {
                **line._asdict(),
                "amount": line.amount,
                "current_name": cloud.current_names.translate_department(line.department),
                "owner": _find_group(cloud, line, "owner") or None,
            }
            for line in bill.lines
        ],
        "caveats": [
            {**one._asdict(), "start": _format_time(bill, one.start), "end": _format_time(bill, one.end)}
            for one in bill.caveats
        ],
    }
