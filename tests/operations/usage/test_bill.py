"""Bills, compared with amounts that follow directly from the prices."""

from decimal import Decimal

import pytest

from govcloud.errors import GovcloudError
from govcloud.parallel import Unknown
from govcloud.text import NOTHING
from operations.usage.bill import compute_bill
from operations.usage.readings import MeteredResource, UsageReading
from operations.usage.store import UsageStore
from tests.operations.usage.county import APRIL, MAY, build_county, parse_time, record_servers


def test_whole_month_is_complete_with_budgets_and_savings(store: UsageStore) -> None:
    """A server costs 0.48 an hour for 720 hours, and April is 30 of 365 days. The county includes welfare."""
    record_servers(store, *range(APRIL - 3600, MAY + 7200, 7200))

    bill = compute_bill(build_county(), store, "2025-04", MAY + 9999)

    assert bill.status == "complete"
    assert bill.summarize_owners() == {
        "welfare": tuple(map(Decimal, ("345.60", "410.96", "600", "254.40"))),
        "county": (Decimal("691.20"), 3000, None, None),
    }


def test_price_change_in_mid_month_splits_only_its_meter(store: UsageStore) -> None:
    """The new price applies from midnight in the cloud's time zone, and may be zero."""
    record_servers(store, APRIL, MAY)
    cloud = build_county({"billing.prices.+": {"since": "2025-04-11", "vcpu_hour": 0}})

    lines = compute_bill(cloud, store, "2025-04", MAY).lines[:3]

    assert [(one.quantity, str(one.amount)) for one in lines] == [(960, "96.00"), (1920, "0.00"), (5760, "57.60")]


def test_monthly_price_is_exact_in_months_of_any_length(store: UsageStore) -> None:
    """In binary floating point, 1.005 would be rounded down."""
    volume = MeteredResource("data", "removed", "east", {"volume_gb_month": 1024})
    for at in (parse_time("2025-02-01 00:00"), MAY):
        store.add_readings(at, {"east/volumes": UsageReading(at, {"v": volume})})

    bill = compute_bill(build_county({"billing.prices.0.volume_gb_month": 1.005}), store, "2025", MAY)

    assert [str(one.amount) for one in bill.lines] == ["1.01"] * 3
    assert (bill.status, str(bill.summarize_cloud().amount)) == ("provisional", "3.03")


@pytest.mark.parametrize(("outage_s", "status"), [(0, "complete"), (86400, "estimated")])
def test_site_unreachable_at_month_end_is_completed_later(store: UsageStore, outage_s: int, status: str) -> None:
    """No savings are claimed while usage is missing."""
    record_servers(store, *range(APRIL, MAY, 7200), MAY - 3600)
    store.add_readings(MAY, {"east/servers": Unknown(NOTHING)})
    early = compute_bill(build_county(), store, "2025-04", MAY + 1)
    record_servers(store, MAY + 900 + outage_s)
    late = compute_bill(build_county(), store, "2025-04", MAY + 99999)

    assert (early.status, early.caveats) == ("incomplete", (("unread", "east/servers", MAY - 3600, MAY),))
    assert early.summarize_owners()["welfare"].savings is None
    assert (late.status, str(late.summarize_cloud().amount)) == (status, "691.20")


def test_stopped_timer_and_missing_prices_make_a_bill_incomplete(store: UsageStore) -> None:
    """Without either, the baseline counts only for the one recorded day."""
    now = APRIL + 2 * 86400
    record_servers(store, APRIL + 86400, now)

    assert compute_bill(build_county(), store, "2025-04", now).summarize_owners()["welfare"].savings == Decimal("8.48")
    assert compute_bill(build_county(), store, "2025-04", now + 7201).status == "incomplete"
    assert (
        compute_bill(build_county({"billing.prices.0.since": "2025-04-20"}), store, "2025", now).status == "incomplete"
    )


def test_removed_source_does_not_keep_a_bill_incomplete(store: UsageStore) -> None:
    """The time for which it could not be read remains a caveat."""
    for at in (APRIL, APRIL + 900):
        store.add_readings(at, {"db:old": Unknown(NOTHING)})
    record_servers(store, MAY)

    bill = compute_bill(build_county(), store, "2025-04", MAY)

    assert (bill.status, bill.caveats) == ("estimated", (("unmeasured", "db:old", APRIL, APRIL + 900),))


@pytest.mark.parametrize(
    ("period", "code"),
    [("2025-03", "usage-not-recorded"), ("2026", "usage-not-recorded"), ("2025-13", "usage-period-invalid")],
)
def test_period_without_readings_is_refused(store: UsageStore, period: str, code: str) -> None:
    """It is not shown as a bill of zero."""
    record_servers(store, APRIL, MAY)

    with pytest.raises(GovcloudError) as raised:
        compute_bill(build_county(), store, period, MAY)

    assert raised.value.code == code
