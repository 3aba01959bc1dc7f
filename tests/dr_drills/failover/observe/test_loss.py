"""Tests the data loss estimate, which uses the write rate read from a real server's WAL."""

import subprocess
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from dr_drills.failover.observe import postgresql_loss
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.failover.observe.postgresql_loss import COUNT_ROWS_SCRIPT, parse_write_rate
from inventories.fleet import Host
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import running

NOW = datetime(2026, 1, 1, tzinfo=UTC)


@pytest.mark.slow
def test_count_of_a_real_wal_grows_by_the_rows_that_changed():
    """Inserts, updates and deletes are counted, but index entries are not."""
    with running(certified("127.0.0.1")) as server:

        def count():
            argv = [
                "sh",
                "-c",
                COUNT_ROWS_SCRIPT,
                "count",
                server.folder / "data" / "pg_wal",
                server.programs / "pg_waldump",
            ]
            return subprocess.check_output(argv, text=True, timeout=30)

        server.admin("CREATE TABLE t (n int PRIMARY KEY)")
        before = count()
        server.admin(
            "INSERT INTO t SELECT generate_series(1, 30); UPDATE t SET n = -n WHERE n <= 5; DELETE FROM t WHERE n > 28"
        )
        after = count()

    assert int(after.split()[0]) - int(before.split()[0]) == 30 + 5 + 2
    assert parse_write_rate(after) > 0


@pytest.mark.parametrize(
    ("counted", "rate"),
    [
        ("50 2026-01-01T00:00:00.5 2026-01-01T00:00:10.5", 5.0),
        ("0  ", None),
        ("3 2026-01-01T00:00 2026-01-01T00:00", None),
    ],
)
def test_rate_needs_two_commits_at_different_times(counted, rate):
    """Anything less is unknown, not zero."""
    assert parse_write_rate(counted) == rate


def test_loss_is_the_rate_times_the_seconds_since_the_newest_commit():
    """A clock that is behind gives no negative loss."""
    assert DataLossEstimate(NOW, 2.5).rows(NOW + timedelta(seconds=10)) == 25
    assert DataLossEstimate(NOW).rows(NOW + timedelta(seconds=10)) is None
    assert DataLossEstimate(NOW, 2.5).seconds(NOW - timedelta(seconds=10)) == 0


def test_each_service_loses_rows_for_its_own_lag(monkeypatch):
    """Two standbys of one service count once, with the greater lag."""
    lags = (("one", 20), ("one", 10), ("two", 600))
    statuses = {
        Host(f"db-{lag}", "c", name, "postgresql", "", False, {}): SimpleNamespace(
            replayed_at=NOW - timedelta(seconds=lag)
        )
        for name, lag in lags
    }
    monkeypatch.setattr(postgresql_loss, "_read_statuses", lambda *_: statuses)
    hosts = SimpleNamespace(run=lambda *_: "20 2026-01-01T00:00:00 2026-01-01T00:00:10")

    found = postgresql_loss.estimate_data_loss(list(statuses), None, hosts)

    assert (found.seconds(NOW), found.rows_per_s, found.rows(NOW)) == (600, 4.0, 2 * 20 + 2 * 600)
