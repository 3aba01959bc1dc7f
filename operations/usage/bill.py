"""Prices the recorded usage of a month or a year, and compares it with budgets and baselines."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise
from typing import Literal, NamedTuple

from govcloud.errors import GateRefused, WrongUsage
from govcloud.text import Text
from operations.usage.readings import MAX_GAP_S, MIB_PER_GIB, Caveat
from operations.usage.store import UsageStore, build_no_readings_error
from topology.derived.prices import (
    METERS,
    find_prices,
    get_billing_zone,
    is_hourly,
    list_owners_of,
    list_price_days,
    round_half_up,
)
from topology.model import Cloud

QUANTITY_PLACES = 6
ZERO = Decimal("0.00")


class BillLine(NamedTuple):
    """One line of a bill: how much of a meter, such as vCPU hours, a department used in a month at one site and price.

    `department` is the department's permanent name, which a rename does not change.
    """

    month: str
    department: str
    site: str
    meter: str
    price: Decimal | None
    quantity: Decimal

    @property
    def amount(self) -> Decimal | None:
        return None if self.price is None else round_half_up(Fraction(self.quantity) * Fraction(self.price))


class Spending(NamedTuple):
    """The cost of the whole cloud or of an owner (an organisation that pays for departments) in a billing period.

    `budget` and `baseline`, the cost before the move to the cloud, are yearly amounts prorated to the recorded time.
    `savings` is the baseline minus `amount`.
    """

    amount: Decimal | None
    budget: Decimal | None
    baseline: Decimal | None
    savings: Decimal | None


@dataclass(frozen=True)
class Bill:
    """A cloud's priced usage in a year or month (`period` is YYYY or YYYY-MM).

    Usage was recorded from `start` to `end`, in Unix seconds. `is_closed` says whether the period is over. `caveats`
    are the times for which usage may be missing from the bill.
    """

    cloud: Cloud
    period: str
    start: int
    end: int
    is_closed: bool
    lines: tuple[BillLine, ...]
    caveats: tuple[Caveat, ...]

    @property
    def status(self) -> Literal["incomplete", "provisional", "estimated", "complete"]:
        if any(one.kind in {"unread", "unpriced"} for one in self.caveats):
            return "incomplete"
        if not self.is_closed:
            return "provisional"
        return "estimated" if self.caveats else "complete"

    def sum_amounts(self, lines: Iterable[BillLine]) -> Decimal | None:
        """Return the sum of the lines' rounded amounts, or None if the cloud has no prices."""
        return sum((line.amount or ZERO for line in lines), ZERO) if self.cloud.billing else None

    def summarize_cloud(self) -> Spending:
        return self._summarize(self.lines, None, self.cloud.billing.baseline if self.cloud.billing else None)

    def summarize_owners(self) -> dict[str, Spending]:
        """Return each owner's spending, including that of the owners below it."""
        lines = defaultdict[str, list[BillLine]](list)
        for line in self.lines:
            for name in list_owners_of(self.cloud, line.department):
                lines[name].append(line)
        return {name: self._summarize(lines[name], one.budget, one.baseline) for name, one in self.cloud.owners.items()}

    def _summarize(self, lines: Iterable[BillLine], yearly_budget: str | None, yearly_baseline: str | None) -> Spending:
        first, *_, last = (_find_midnight(self.cloud, day) for day in list_month_starts(self.period[:4]))
        share = Fraction(self.end - self.start, last - first)
        budget, baseline = (
            round_half_up(Fraction(one) * share) if one else None for one in (yearly_budget, yearly_baseline)
        )
        amount = self.sum_amounts(lines)
        # Missing usage would look like a saving.
        if amount is None or baseline is None or self.status == "incomplete":
            return Spending(amount, budget, baseline, None)
        return Spending(amount, budget, baseline, baseline - amount)


def list_month_starts(period: str) -> list[date]:
    """Return the first day of each month of a period, and the day after the period. Raises WrongUsage."""
    found = re.fullmatch(r"(2[0-9]{3})(?:-(0[1-9]|1[0-2]))?", period)
    if not found:
        what = Text(f"{period!r} is neither a month nor a year", f"{period!r} 既不是月份也不是年份")
        fix = Text("write YYYY-MM or YYYY, such as 2027-03", "请写 YYYY-MM 或 YYYY，如 2027-03")
        raise WrongUsage(what, code="usage-period-invalid", where="--period", fix=fix)
    indexes = (int(found[2]) - 1, int(found[2])) if found[2] else range(13)
    return [date(int(found[1]) + index // 12, index % 12 + 1, 1) for index in indexes]


def _find_midnight(cloud: Cloud, day: date) -> int:
    return int(datetime(day.year, day.month, day.day, tzinfo=get_billing_zone(cloud)).timestamp())


def compute_bill(cloud: Cloud, store: UsageStore, period: str, now: int) -> Bill:
    """Return the bill of a period. Raises GateRefused if the period is before the first reading or in the future."""
    months = list_month_starts(period)
    start, end = _find_midnight(cloud, months[0]), _find_midnight(cloud, months[-1])
    caveats = [*store.list_caveats(), *_find_unread_sources(store, end, now)]
    first = max(start, *(one.end for one in caveats if one.kind == "before-readings"))
    if first >= end or start > now:
        raise build_no_readings_error(period)
    lines = tuple(line for month in pairwise(months) for line in _price_month(cloud, store, *month))
    if cloud.billing and any(line.price is None for line in lines):
        caveats.append(Caveat("unpriced", "", first, _find_midnight(cloud, cloud.billing.prices[0].since)))
    inside = (
        one._replace(start=max(one.start, start), end=min(one.end, end))
        for one in caveats
        if one.start < end and one.end > start
    )
    last = max(first, min(end, max(one.read_at for one in store.list_sources())))
    return Bill(cloud, period, first, last, now >= end, lines, tuple(inside))


def compute_fullest_bill(cloud: Cloud, stores: Sequence[UsageStore], period: str, now: int) -> Bill:
    """Return the bill from the usage file that has recorded most of the period. Raises as `compute_bill` does."""
    bills = []
    for store in stores:
        with suppress(GateRefused):
            bills.append(compute_bill(cloud, store, period, now))
    if not bills:
        raise build_no_readings_error(period)
    return max(bills, key=_count_recorded_seconds)


def _count_recorded_seconds(bill: Bill) -> int:
    gaps = Counter[str]()
    for one in bill.caveats:
        gaps[one.subject] += max(0, min(one.end, bill.end) - max(one.start, bill.start)) * (one.kind != "unpriced")
    return bill.end - bill.start - max(gaps.values(), default=0)


def _find_unread_sources(store: UsageStore, end: int, now: int) -> Iterator[Caveat]:
    """Yield a caveat for each usage source, such as a site's volumes, whose readings have failed or are out of date."""
    sources = store.list_sources()
    last_attempt = max(one.tried_at for one in sources)
    for one in sources:
        if one.tried_at < last_attempt:  # The source has left the topology, so no later reading will complete it.
            if one.has_failed:
                yield Caveat("unmeasured", one.name, one.read_at, one.tried_at)
        elif one.has_failed or now >= end or now - one.read_at > MAX_GAP_S:
            yield Caveat("unread", one.name, one.read_at, now)


def _price_month(cloud: Cloud, store: UsageStore, first: date, following: date) -> list[BillLine]:
    """Return the bill's lines for the month that begins on `first`. `following` is the first day of the next month."""
    used = Counter[tuple[str, str, str, Decimal | None]]()
    for since, until in pairwise(
        [first, *(day for day in list_price_days(cloud) if first < day < following), following]
    ):
        prices = find_prices(cloud, since)
        for span in store.list_spans(_find_midnight(cloud, since), _find_midnight(cloud, until)):
            used[span.department, span.site, span.meter, prices.get(span.meter)] += span.amount * (
                span.end - span.start
            )
    month_s, lines = _find_midnight(cloud, following) - _find_midnight(cloud, first), []
    for (department, site, meter, price), total in used.items():
        unit = (3600 if is_hourly(meter) else month_s) * (MIB_PER_GIB if "_gb_" in meter else 1)
        quantity = round_half_up(Fraction(total, unit), QUANTITY_PLACES)
        lines.append(BillLine(f"{first:%Y-%m}", department, site, meter, price, quantity))
    return sorted(lines, key=lambda line: (line.department, line.site, list(METERS).index(line.meter)))
