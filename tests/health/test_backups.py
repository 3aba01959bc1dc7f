"""How old a backup may be, its budget, and lost WAL."""

from __future__ import annotations

import pytest

from backup_report import describe_state
from backup_state import BUDGET, write_state
from health.backups import HOUR, BackupView, LostWal, _check_backup_age, _check_budget, _check_lost_wal
from health.probes.exporter import BackupAges, parse_host_metrics


@pytest.mark.parametrize(("often", "hours", "old"), [("daily", 47, 0), ("daily", 49, 1), ("weekly", 49, 0)])
def test_full_backup_is_old_by_its_tier(often, hours, old) -> None:
    """A tier that asks for one each day is not kept by one each week."""
    view = BackupView("db", "files", "far", BackupAges(hours * HOUR, 60, 60), full_backup=often)

    assert len(list(_check_backup_age(view))) == old


@pytest.mark.parametrize(("failures", "remarks"), [(2, 0), (3, 1)])
def test_backup_that_keeps_failing_is_reported_before_it_is_old(failures, remarks) -> None:
    """A single failure is repeated without a remark."""
    view = BackupView("db", "files", "far", BackupAges(HOUR, HOUR, 60, failures))

    assert len(list(_check_backup_age(view))) == remarks


@pytest.mark.parametrize(
    ("state", "verdicts"),
    [
        ({}, []),
        ({"used": 91}, ["fail"]),
        ({"used": 100}, ["fail"]),
        ({"expired_early": 99_000}, ["fail"]),
        ({"expired_early": 1}, []),
        ({"checked": 1}, ["unknown"]),
    ],
)
def test_budget_that_a_repository_exports_is_judged(state, verdicts, tmp_path, monkeypatch) -> None:
    """A figure that is no longer updated is not a pass."""
    monkeypatch.setattr("backup_state.STATE", tmp_path)
    write_state(BUDGET, {"used": 90, "budget": 100, "checked": 100_000} | state)
    reading = parse_host_metrics("\n".join(["node_time_seconds 100000", *describe_state([])]), 100_000)

    remarks = _check_budget(BackupView("db", "files", "far", None, budget=reading.backup_budget))

    assert [remark.verdict for remark in remarks] == verdicts


@pytest.mark.parametrize(("backup_age", "remarks"), [(600, 1), (30, 0)])
def test_lost_wal_is_reported_until_the_next_backup(backup_age, remarks) -> None:
    """From then on, restores no longer need it."""
    view = BackupView("db", "files", "far", BackupAges(HOUR, backup_age, 1), lost_wal=(LostWal("db-1", "dropped", 60),))

    assert len(list(_check_lost_wal(view))) == remarks
