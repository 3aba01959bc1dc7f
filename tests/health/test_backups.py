"""Health rules for backup age, the repository's space budget, and lost WAL."""

import pytest

from health.backups import HOUR, BackupView, LostWal, _check_backup_age, _check_budget, _check_lost_wal
from health.probes.exporter import BackupAges, parse_host_metrics
from playbooks.host.backup.backup_report import format_state_metrics
from playbooks.host.backup.backup_state import BUDGET, write_state


@pytest.mark.parametrize(("schedule", "hours", "old"), [("daily", 47, 0), ("daily", 49, 1), ("weekly", 49, 0)])
def test_maximum_full_backup_age_depends_on_the_tier(schedule, hours, old) -> None:
    """A weekly full backup is too old for a tier that requires a daily one."""
    view = BackupView("db", "files", "far", BackupAges(hours * HOUR, 60, 60), full_backup=schedule)

    assert len(list(_check_backup_age(view))) == old


@pytest.mark.parametrize(("failures", "findings"), [(2, 0), (3, 1)])
def test_repeated_backup_failures_are_reported_before_the_backup_is_old(failures, findings) -> None:
    """Fewer than three failures are retried without a finding."""
    view = BackupView("db", "files", "far", BackupAges(HOUR, HOUR, 60, failures))

    assert len(list(_check_backup_age(view))) == findings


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
def test_exported_repository_budget_is_evaluated(state, verdicts, tmp_path, monkeypatch) -> None:
    """A stale measurement is unknown rather than a pass."""
    monkeypatch.setattr("playbooks.host.backup.backup_state.STATE", tmp_path)
    write_state(BUDGET, {"used": 90, "budget": 100, "checked": 100_000} | state)
    reading = parse_host_metrics("\n".join(["node_time_seconds 100000", *format_state_metrics([])]), 100_000)

    findings = _check_budget(BackupView("db", "files", "far", None, budget=reading.backup_budget))

    assert [finding.verdict for finding in findings] == verdicts


@pytest.mark.parametrize(("backup_age", "findings"), [(600, 1), (30, 0)])
def test_lost_wal_is_reported_until_the_next_backup(backup_age, findings) -> None:
    """Restores from the next backup no longer need the lost WAL."""
    view = BackupView("db", "files", "far", BackupAges(HOUR, backup_age, 1), lost_wal=(LostWal("db-1", "dropped", 60),))

    assert len(list(_check_lost_wal(view))) == findings
