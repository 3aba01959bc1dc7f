"""Usage readings on two controllers that share a state backend of three folders."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from operations.usage.bill import compute_fullest_bill
from operations.usage.copies import UsageCopies
from operations.usage.store import locate_usage_file, open_usage_store
from tests.operations.usage.county import APRIL, MAY, build_county, record_servers

HOUR = 3600
UseMachine = Callable[[str], UsageCopies]


@pytest.fixture
def on(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> UseMachine:
    """Return a function that makes this process one of the controllers."""
    for name in "xyz":
        (tmp_path / name).mkdir()
    monkeypatch.setenv("GOVCLOUD_STORE", " ".join(f"file://{tmp_path / name}" for name in "xyz"))
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "a passphrase of both controllers")

    def use(machine: str) -> UsageCopies:
        monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / machine))
        return UsageCopies("county", print)

    return use


def record(copies: UsageCopies, *hours: int) -> list[str]:
    """Record as `usage record` does, and return the codes of its errors."""
    copies.seed_local_file()
    with open_usage_store(locate_usage_file("county", os.environ), for_recording=True) as store:
        record_servers(store, *(APRIL + hour * HOUR for hour in hours))
    return [error.code for error in copies.upload()]


def count_billed_hours(copies: UsageCopies) -> float:
    with copies.open_all() as stores:
        bill = compute_fullest_bill(build_county(), stores, "2025-04", MAY)
    return float(sum(line.quantity for line in bill.lines if line.meter == "vcpu_hour")) / 8


def test_second_controller_reports_and_continues_the_readings(on: UseMachine, tmp_path: Path) -> None:
    """One replica is lost too. The backend holds one encrypted copy for each controller."""
    assert record(on("first"), 0, 1) == record(on("first"), 2) == []
    (tmp_path / "x").rename(tmp_path / "lost")

    assert count_billed_hours(on("second")) == 2
    assert record(on("second"), 3) == []
    assert count_billed_hours(on("first")) == 3
    assert [b"SQLite" in one.read_bytes() for one in (tmp_path / "y").glob("usage/county/*")] == [False, False]


def test_outage_of_the_backend_loses_no_reading(on: UseMachine, tmp_path: Path) -> None:
    """The second controller begins a file of its own meanwhile, which is newer but must not hide the longer one."""
    record(on("first"), 0, 1)
    for name in "xyz":
        (tmp_path / name).rename(tmp_path / f"{name}-away")
    assert record(on("first"), 2) == record(on("second"), 4) == ["usage-not-copied"]
    assert count_billed_hours(on("first")) == 2
    for name in "xyz":
        (tmp_path / f"{name}-away").rename(tmp_path / name)

    assert record(on("first"), 3) == record(on("second"), 5) == []

    assert count_billed_hours(on("second")) == count_billed_hours(on("third")) == 3
