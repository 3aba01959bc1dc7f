"""Derived parameters follow the host, and a declared one is tried before any server gets it."""

import json

import pytest

from playbooks.host.database.patroni_sizing import HostSize, size_parameters
from tests.playbooks.host.database.database_host import relocated_programs, run_as_postgres

FLAVOR = HostSize(32 << 10, 500 << 10, 8)


@pytest.mark.parametrize(
    ("actual", "buffers", "wal", "interval"),
    [
        (FLAVOR, "8192MB", "16384MB", "15min"),
        (HostSize(32 << 10, 20 << 10, 8), "8192MB", "2048MB", "5min"),
        (HostSize(1000, 500 << 10, 2), "250MB", "1024MB", "5min"),
    ],
)
def test_parameters_follow_the_smaller_of_flavor_and_host(actual: HostSize, buffers, wal, interval) -> None:
    """A small volume bounds the WAL as a small memory does."""
    found = size_parameters(FLAVOR.cap(actual), 200)

    assert (found["shared_buffers"], found["max_wal_size"], found["checkpoint_timeout"]) == (buffers, wal, interval)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("parameters", "named"),
    [
        ({"work_mem": "8MB", "max_connections": 300, "shared_preload_libraries": "pg_stat_statements"}, ""),
        ({"work_mem": "8mb"}, "work_mem"),
        ({"shared_buffers": "7TB"}, "shared memory"),
        ({"min_wal_size": "2MB"}, "min_wal_size"),
    ],
)
def test_trial_refuses_what_postgresql_cannot_start_with(parameters: dict[str, object], named: str) -> None:
    """The message is one line that names the cause."""
    with relocated_programs() as root:
        done = run_as_postgres("python3", root / "patroni_trial.py", "db", json.dumps(parameters))

    assert (done.returncode, len(done.stderr.splitlines())) == ((2, 1) if named else (0, 0))
    assert named in done.stderr
