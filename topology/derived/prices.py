"""The billed quantities (meters), their prices on a day, and the owners who pay. All arithmetic is exact."""

from collections.abc import Mapping
from datetime import date
from decimal import Decimal
from fractions import Fraction
from zoneinfo import ZoneInfo

from govcloud.text import Text
from topology.model import Cloud

METERS = {
    "vcpu_hour": Text("vCPU hours", "vCPU 小时"),
    "ram_gb_hour": Text("memory GiB hours", "内存 GiB 小时"),
    "volume_gb_month": Text("volume GiB months", "数据卷 GiB 月"),
    "address_month": Text("address months", "浮动地址月"),
    "database_gb_month": Text("database GiB months", "数据库 GiB 月"),
    "object_gb_month": Text("object GiB months", "对象 GiB 月"),
}
"""The title of each meter, by its key in a price list."""
HOURS_PER_YEAR = 8760


def is_hourly(meter: str) -> bool:
    return meter.endswith("_hour")


def get_billing_zone(cloud: Cloud) -> ZoneInfo:
    """Return the time zone in which days and months begin. It never depends on the machine."""
    return ZoneInfo(cloud.time_zone or "UTC")


def list_price_days(cloud: Cloud) -> list[date]:
    return [one.since for one in cloud.billing.prices] if cloud.billing else []


def find_prices(cloud: Cloud, day: date) -> dict[str, Decimal]:
    """Return the price of every meter on a day, or nothing if no price list applies yet."""
    lists = [one for one in reversed(cloud.billing.prices) if one.since <= day] if cloud.billing else []
    return {
        meter: Decimal(next(filter(None, (getattr(one, meter) for one in lists)), "0")) for meter in METERS if lists
    }


def round_half_up(value: Fraction, places: int = 2) -> Decimal:
    """Round a value that is not negative, by default to a cent."""
    return Decimal(int(value * 10**places + Fraction(1, 2))).scaleb(-places)


def compute_yearly_cost(amounts: Mapping[str, int], prices: Mapping[str, Decimal]) -> Decimal:
    """Return the cost of using resources for a whole year. `amounts` has their vCPUs, GiB or number by meter."""
    costs = (
        amounts.get(meter, 0) * Fraction(price) * (HOURS_PER_YEAR if is_hourly(meter) else 12)
        for meter, price in prices.items()
    )
    return round_half_up(sum(costs, Fraction()))


def list_owner_chain(cloud: Cloud, owner: str | None) -> list[str]:
    """Return an owner and all owners above it. The list ends before an unknown or repeated name."""
    chain: list[str] = []
    while owner and owner in cloud.owners and owner not in chain:
        chain.append(owner)
        owner = cloud.owners[owner].owner
    return chain


def list_owners_of(cloud: Cloud, department: str) -> list[str]:
    """Return the owners that pay for a department, nearest first; none if it has left the topology."""
    found = cloud.departments.get(department)
    return list_owner_chain(cloud, found.owner if found else None)
