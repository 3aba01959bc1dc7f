"""The checker finds each kind of violation on a real PostgreSQL, and none where there is none."""

import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from itertools import count

import pytest

from inventories.certificates import create_ca, issue_certificate
from tests.dr_drills.workloads.server import DATABASE, PASSWORD, USER, Server, running
from tests.soak.checker import Checker, find_split_brain
from tests.soak.cluster import require, wait_for
from tests.soak.endpoints import SCHEMA, Endpoint, NotAcknowledged, TimedConnection
from tests.soak.pgbench import Pgbench, create_tables
from tests.soak.writers import SETUP, Acknowledgement, Writer

AUTHORITY = create_ca("soak", datetime.now(UTC))


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with running(issue_certificate(AUTHORITY, "local", ["127.0.0.1"], datetime.now(UTC))) as started:
        yield started


@pytest.fixture
def endpoint(server: Server) -> Endpoint:
    """The server, with consistent pgbench tables and an empty table of writes."""
    ca_file = server.folder / "ca.crt"
    ca_file.write_text(AUTHORITY.certificate)
    made = Endpoint("local", "127.0.0.1", server.port, DATABASE, USER, PASSWORD, ca_file)
    server.require_missing_standby(wanted=False)
    create_tables(made, 1)
    with made.connect() as connection:
        connection.execute(SETUP.encode())
    return made


def run_checker(endpoint: Endpoint) -> Checker:
    with Checker([endpoint], [endpoint], 5.0) as checker:
        wait_for(lambda: require(len(checker.client.acknowledgements) > 2, checker.client.last_error), 30, 0.02)
    return checker


def acknowledge(server: str, timeline: int, sent_at: float, received_at: float) -> Acknowledgement:
    return Acknowledgement(0, "proxy", server, timeline, sent_at, received_at)


def test_pgbench_is_restarted_after_an_abort_and_all_checks_pass(server: Server, endpoint: Endpoint) -> None:
    """One terminated client restarts the whole load, and an aborted transaction is no violation."""
    with Pgbench([endpoint], clients=2, rate=50) as pgbench:
        wait_for(lambda: require(pgbench.has_committed_since(0.0), pgbench.last_error), 30, 0.05)
        server.admin("SELECT pg_terminate_backend(min(pid)) FROM pg_stat_activity WHERE application_name = 'pgbench'")
        wait_for(lambda: require(pgbench.restarts, "no restart"), 30, 0.05)
        restarted_at = time.monotonic()
        checker = run_checker(endpoint)
        wait_for(lambda: require(pgbench.has_committed_since(restarted_at), pgbench.last_error), 30, 0.05)
        result = checker.verify(endpoint)

    assert result.violations == ()
    assert {(one.server, one.timeline) for one in checker.list_acknowledgements()} == {("127.0.0.1", 1)}


def test_deleted_acknowledged_row_counts_as_lost(server: Server, endpoint: Endpoint) -> None:
    """Negative control for lost writes."""
    checker = run_checker(endpoint)
    server.admin(f"DELETE FROM {SCHEMA}.writes WHERE number = {checker.client.acknowledgements[1].number}")

    result = checker.verify(endpoint)

    assert (result.lost, len(result.violations)) == (1, 1)


@pytest.mark.parametrize(
    "damage",
    [
        f"UPDATE {SCHEMA}.pgbench_tellers SET tbalance = tbalance + 1 WHERE tid = 1",
        f"DELETE FROM {SCHEMA}.pgbench_accounts WHERE aid = (SELECT max(aid) FROM {SCHEMA}.pgbench_accounts WHERE abalance = 0)",
    ],
    ids=["partial transaction", "missing account"],
)
def test_damaged_pgbench_tables_are_a_violation(server: Server, endpoint: Endpoint, damage: str) -> None:
    """Negative control for the balances."""
    checker = run_checker(endpoint)
    server.admin(damage)

    result = checker.verify(endpoint)

    assert (result.lost, len(result.violations)) == (0, 1)


def test_run_without_any_acknowledgement_does_not_pass(endpoint: Endpoint) -> None:
    """A checker that never wrote has checked nothing."""
    assert Checker([endpoint], [], 1.0).verify(endpoint).violations


def test_commit_whose_synchronous_wait_is_cancelled_is_not_acknowledged(server: Server, endpoint: Endpoint) -> None:
    """PostgreSQL reports success and the row is visible, but no standby has it."""
    server.require_missing_standby(wanted=True)
    writer = Writer([endpoint], count(), 30.0)
    writer.start()
    server.wait_until("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", 1)
    writer.request_stop()
    server.admin("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
    writer.join()

    assert server.admin(f"SELECT number FROM {SCHEMA}.writes") == [(0,)]
    assert (writer.acknowledgements, writer.crash) == ([], None)


def test_slow_statement_and_refused_login_are_not_acknowledged(endpoint: Endpoint) -> None:
    """Both end with the same exception, the first one at the timeout."""
    connection = wait_for(lambda: TimedConnection(endpoint, 0.5), 30)
    with pytest.raises(NotAcknowledged):
        connection.commit("SELECT pg_sleep(20)")
    connection.close()
    with pytest.raises(NotAcknowledged):
        TimedConnection(replace(endpoint, password="wrong"), 10.0)


@pytest.mark.parametrize(
    ("history", "violations"),
    [
        ([("a", 1, 0, 1), ("b", 2, 2, 3), ("a", 3, 4, 5)], 0),
        ([("a", 1, 0, 9), ("b", 2, 2, 3)], 0),
        ([("a", 1, 0, 1), ("b", 2, 2, 3), ("a", 1, 4, 5)], 1),
        ([("a", 2, 0, 1), ("b", 2, 2, 3)], 1),
        ([("a", 1, 6, 7), ("b", 2, 2, 3), ("c", 3, 4, 5)], 2),
    ],
    ids=["failover and back", "late response", "old primary continues", "two promotions", "two timelines behind"],
)
def test_split_brain_is_found_exactly_where_two_primaries_overlap(history: list[tuple], violations: int) -> None:
    """Each entry is server, timeline, time sent and time acknowledged."""
    assert len(find_split_brain(acknowledge(*entry) for entry in history)) == violations
