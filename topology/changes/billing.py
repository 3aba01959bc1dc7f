"""Finds changes that alter past bills, loosen a budget, or enlarge a request after its approval."""

from collections.abc import Iterator
from decimal import Decimal

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, pair_entries
from topology.changes.rules import CHANGED_BILLS, CHANGED_REQUEST, LOOSER_BUDGET
from topology.derived.prices import find_prices, get_billing_zone, list_owner_chain, list_price_days
from topology.diagnostics.rules import Path
from topology.review.demand import RESOURCES


def find_billing_changes(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each change that those who pay or approve should notice."""
    yield from _find_changed_prices(change)
    yield from _find_changed_owners(change)
    yield from _find_changed_requests(change)


def _find_changed_prices(change: TopologyChange) -> Iterator[Harm]:
    before, after = change.before, change.after
    if not before.billing:
        return
    for day in sorted({*list_price_days(before), *list_price_days(after)}):
        if day < change.today and (old := find_prices(before, day)) and old != find_prices(after, day):
            message = Text(
                f"the prices from {day} change, and so do past bills", f"自 {day} 起的价格被修改，以往账单随之改变"
            )
            advice = Text("add a price list with a future `since` instead", "请改为添加 `since` 在未来的价目表")
            yield Harm(CHANGED_BILLS, ("billing", "prices"), message, advice)
    if after.billing:
        yield from _compare_setting(("billing", "currency"), before.billing.currency, after.billing.currency)
        yield from _compare_setting(("time_zone",), get_billing_zone(before).key, get_billing_zone(after).key)
        yield from _compare_baseline(("billing", "baseline"), before.billing.baseline, after.billing.baseline)


def _compare_baseline(path: Path, old: str | None, new: str | None) -> Iterator[Harm]:
    if old:
        yield from _compare_setting(path, Decimal(old), Decimal(new) if new else "-")


def _compare_setting(path: Path, old: object, new: object) -> Iterator[Harm]:
    if old != new:
        message = Text(
            f"{path[-1]} changes from {old} to {new}, also in the usage reports of past months",
            f"{path[-1]} 由 {old} 改为 {new}，以往月份的用量报表也随之改变",
        )
        yield Harm(CHANGED_BILLS, path, message)


def _find_changed_owners(change: TopologyChange) -> Iterator[Harm]:
    for section in ("departments", "owners"):
        for name, was, now in pair_entries(getattr(change.before, section), getattr(change.after, section)):
            if was.owner and was.owner not in list_owner_chain(change.after, now.owner):
                yield from _compare_setting((section, name, "owner"), was.owner, now.owner or "-")
    for name, old, new in pair_entries(change.before.owners, change.after.owners):
        yield from _compare_baseline(("owners", name, "baseline"), old.baseline, new.baseline)
        if old.budget and (not new.budget or Decimal(new.budget) > Decimal(old.budget)):
            message = Text(
                f"the budget of {name} rises from {old.budget} to {new.budget or 'no limit'}",
                f"{name} 的预算由 {old.budget} 提高为 {new.budget or '不限'}",
            )
            yield Harm(LOOSER_BUDGET, ("owners", name, "budget"), message)


def _find_changed_requests(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in pair_entries(change.before.demand, change.after.demand):
        was = change.before.current_names.reverse.translate_department(old.department), old.site
        now = change.after.current_names.reverse.translate_department(new.department), new.site
        is_larger = new.since < old.since or any(getattr(new, key) > getattr(old, key) for key in RESOURCES)
        if old.approved_by and new.approved_by and (is_larger or was != now):
            message = Text(
                f"the request {name} grows, starts earlier or moves, but stays approved",
                f"申请 {name} 被扩大、提前或转移，却仍保留批准状态",
            )
            advice = Text("remove `approved_by` until it is approved again", "请删除 `approved_by`，待重新批准后再填写")
            yield Harm(CHANGED_REQUEST, ("demand", name), message, advice)
