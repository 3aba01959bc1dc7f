"""The part of the topology model that describes prices, the owners who pay, and requests for more resources."""

from decimal import Decimal
from typing import Annotated, Any

from pydantic import BeforeValidator, Field, StringConstraints, WithJsonSchema

from topology.model.values import Day, Name, Size, Strict, Titles

# At most 15 digits, so that the float which YAML makes of an unquoted number converts back to the same digits.
MONEY_PATTERN = r"^([0-9]{1,9}(\.[0-9]{1,6})?|[0-9]{1,13}(\.[0-9]{1,2})?)$"


def _format_number(value: Any) -> Any:
    return f"{Decimal(repr(value)):f}" if type(value) in {int, float} else value


Money = Annotated[
    str,
    StringConstraints(pattern=MONEY_PATTERN),
    BeforeValidator(_format_number),
    WithJsonSchema({"type": ["string", "number"], "pattern": MONEY_PATTERN, "minimum": 0, "examples": ["0.08"]}),
]
"""An exact amount of money, as decimal text."""


class PriceList(Strict):
    """The prices that change on the day `since`. An omitted price keeps its earlier value, which is 0 at first."""

    since: Day
    vcpu_hour: Money | None = None
    ram_gb_hour: Money | None = None
    volume_gb_month: Money | None = None
    address_month: Money | None = None
    database_gb_month: Money | None = None
    object_gb_month: Money | None = None


class Billing(Strict):
    """A cloud's prices. `baseline` is the yearly cost of all its systems before they moved to the cloud."""

    currency: Annotated[str, StringConstraints(pattern=r"^[A-Z]{3}$")] = "CNY"
    prices: Annotated[tuple[PriceList, ...], Field(min_length=1, max_length=200)]
    baseline: Money | None = None


class Owner(Strict):
    """An organisation that pays for departments and for the owners below it. Its amounts are per year."""

    title: Titles = Titles()
    owner: Name | None = None
    budget: Money | None = None
    baseline: Money | None = None


class DemandRequest(Strict):
    """A department's request for more resources at a site. `department` is its current name, even after a rename."""

    title: Titles = Titles()
    department: Name
    site: Name
    since: Day
    vcpus: Size = 0
    ram_gb: Size = 0
    disk_gb: Size = 0
    approved_by: tuple[Name, ...] = ()
    delivered: Annotated[bool, Field(strict=True)] = False
