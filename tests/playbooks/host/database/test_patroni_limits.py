"""Size limits and temporary files of the applications' databases, on real PostgreSQL servers."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest

from playbooks.host.database import patroni_limits
from playbooks.host.database.patroni_databases import apply_declaration
from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)
from tests.playbooks.host.database.database_host import replicated_pair, wait_for

pytestmark = pytest.mark.slow
LIMITED, OTHER = "roads_limited_db", "roads_other_db"
OVER_LIMIT = f'govcloud_database_over_limit{{database="{LIMITED}"}}'
OVERRIDE = "SET default_transaction_read_only = off"
CREATE = "CREATE TABLE filler (t text); ALTER TABLE filler ALTER t SET STORAGE EXTERNAL"


def fill(megabytes: int) -> str:
    return f"INSERT INTO filler SELECT repeat('x', 1 << 20) FROM generate_series(1, {megabytes})"


def declare(size_mb: int | None = 12) -> dict[str, Any]:
    """Return a declaration whose limits are smaller than a topology can say. An empty database has about 7 MB."""
    declaration = build_declaration(derive_variables({"limited": {"size_gb": 1}, "other": {}}))
    declaration["databases"][1]["limits"] |= {"size_mb": size_mb, "temp_file_mb": 1}
    return declaration


@pytest.fixture
def cluster() -> Iterator[SharedCluster]:
    with shared_cluster() as started:
        started.deploy(declare())
        for role in (LIMITED, OTHER):
            started.query(role, CREATE)
        yield started


def test_full_database_is_read_only_until_space_is_freed(cluster: SharedCluster) -> None:
    """A session that was open cannot continue to write. The database with the default limit is unaffected."""
    assert cluster.run_timer()[OVER_LIMIT] == 0
    with cluster.log_in(LIMITED) as session:
        session.execute(fill(10).encode())
        metrics = cluster.run_timer()
        with pytest.raises(psycopg.OperationalError):
            session.execute("SELECT pg_sleep(5)")

    limit = metrics[f'govcloud_database_limit_bytes{{database="{LIMITED}"}}']
    assert metrics[f'govcloud_database_size_bytes{{database="{LIMITED}"}}'] > limit == 12 << 20
    assert (metrics[OVER_LIMIT], cluster.run_timer()[OVER_LIMIT], len(metrics)) == (1, 1, 6)
    assert cluster.query(LIMITED, "SELECT count(*) FROM filler") == 10
    with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
        cluster.query(LIMITED, fill(1))
    cluster.query(OTHER, fill(10))

    cluster.query(LIMITED, OVERRIDE, "TRUNCATE filler")
    assert cluster.run_timer()[OVER_LIMIT] == 0
    cluster.query(LIMITED, fill(1))


@pytest.mark.parametrize("raised", [100, None])
def test_application_that_keeps_writing_is_locked_out(cluster: SharedCluster, raised: int | None) -> None:
    """Resetting its role's settings does not help it, nor does a deployment with the same limit; a higher one does."""
    cluster.query(LIMITED, fill(10))
    cluster.run_timer()
    for setting in (patroni_limits.SIZE_LIMIT, patroni_limits.READ_ONLY_SIZE, "temp_file_limit"):
        for change in (f"RESET {setting}", f"SET {setting} = 999999999"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                cluster.query(LIMITED, OVERRIDE, f"ALTER ROLE {LIMITED} {change}")
    cluster.query(LIMITED, OVERRIDE, f"ALTER ROLE {LIMITED} RESET ALL", fill(3))

    assert cluster.run_timer()[OVER_LIMIT] == 2
    assert cluster.deploy(declare()) == [f"set session defaults of role {LIMITED}"]
    with pytest.raises(psycopg.OperationalError, match="too many connections"):
        cluster.log_in(LIMITED)

    cluster.deploy(declare(raised))
    cluster.query(LIMITED, fill(1))
    assert cluster.run_timer()[OVER_LIMIT] == 0


def test_open_transaction_on_the_role_does_not_hold_off_the_limit(cluster: SharedCluster) -> None:
    """The transaction locks the catalog row that the timer changes."""
    cluster.query(LIMITED, fill(10))
    session = cluster.log_in(LIMITED)
    session.execute(f"BEGIN; ALTER ROLE {LIMITED} SET work_mem = '5MB'".encode())

    cluster.run_timer()

    session.close()
    assert cluster.query(LIMITED, "SHOW default_transaction_read_only") == "on"


def test_query_cannot_exceed_its_temporary_files(cluster: SharedCluster) -> None:
    """The same query works for the application with the larger allowance."""
    sort = ("SET work_mem = '64kB'", "SELECT count(DISTINCT md5(n::text)) FROM generate_series(1, 100000) n")

    assert cluster.query(OTHER, *sort) == 100000
    with pytest.raises(psycopg.errors.ConfigurationLimitExceeded):
        cluster.query(LIMITED, *sort)
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        cluster.query(LIMITED, "SET temp_file_limit = -1")


def test_promoted_standby_keeps_and_lifts_the_limit() -> None:
    """It needs no file of its own, and exports nothing while it is a standby."""
    with replicated_pair() as (primary, replica):
        with psycopg.connect(primary.conninfo, autocommit=True) as admin:
            list(apply_declaration(admin, declare()))
            with psycopg.connect(primary.conninfo, user=LIMITED, dbname=LIMITED) as session:
                session.execute(f"{CREATE}; {fill(10)}".encode())
            assert f"{OVER_LIMIT} 1" in patroni_limits.check_databases(admin, primary.root / "horizon")
        wait_for(replica, f"pg_last_wal_replay_lsn() >= '{primary.query('SELECT pg_current_wal_flush_lsn()')}'")
        with psycopg.connect(replica.conninfo, autocommit=True) as admin:
            assert patroni_limits.check_databases(admin, primary.root / "horizon") == ""
            primary.stop()
            admin.execute("SELECT pg_promote()")
            with psycopg.connect(replica.conninfo, user=LIMITED, dbname=LIMITED, autocommit=True) as session:
                assert session.execute("SHOW transaction_read_only").fetchone() == ("on",)
                assert f"{OVER_LIMIT} 1" in patroni_limits.check_databases(admin, primary.root / "horizon")
                session.execute(OVERRIDE)
                session.execute("TRUNCATE filler")
            assert f"{OVER_LIMIT} 0" in patroni_limits.check_databases(admin, primary.root / "horizon")


@pytest.mark.skipif(bool(os.geteuid()), reason="the timer runs as root")
def test_metrics_file_is_valid_and_never_stale(cluster: SharedCluster, tmp_path: Path) -> None:
    """Prometheus accepts it, and it is emptied when the server is down."""
    file = tmp_path / "databases.prom"
    patroni_limits.check_once(cluster.conninfo, file, cluster.server.folder / "horizon")
    assert f"{OVER_LIMIT} 0" in file.read_text()
    subprocess.run(["promtool", "check", "metrics"], input=file.read_bytes(), check=True, timeout=60)

    cluster.server.stop()
    patroni_limits.check_once(cluster.conninfo, file, cluster.server.folder / "horizon")
    cluster.server.start()

    assert file.read_text() == ""


@pytest.mark.parametrize(("holder", "is_dead", "state"), [(OTHER, True, 0), (OTHER, False, 1), (LIMITED, True, 1)])
def test_only_rows_that_another_role_keeps_from_vacuum_are_not_counted(
    cluster: SharedCluster, holder: str, state: int, *, is_dead: bool
) -> None:
    """The allowance outlasts the transaction, and ends when the database has shrunk."""
    with cluster.log_in(holder) as idle:
        idle.execute("BEGIN; SELECT pg_current_xact_id()")
        cluster.run_timer()
        delete = f"DELETE FROM filler WHERE {is_dead}"
        cluster.query(LIMITED, fill(10), delete, fill(1), "SELECT pg_stat_force_next_flush()")
        assert cluster.run_timer()[OVER_LIMIT] == state
        idle.close()

    cluster.query(LIMITED, OVERRIDE, "VACUUM filler")
    assert cluster.run_timer()[OVER_LIMIT] == state
    cluster.query(LIMITED, OVERRIDE, "TRUNCATE filler")
    assert cluster.run_timer()[f'govcloud_database_limit_bytes{{database="{LIMITED}"}}'] == 12 << 20
