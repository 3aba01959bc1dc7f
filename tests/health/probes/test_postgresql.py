"""The PostgreSQL probe, against a real server and with an unprivileged account."""

import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from govcloud.parallel import NoAnswer
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.http_client import ProbeClient
from health.probes.postgresql import CONNECTION_LIMIT_PATTERN, CommitSetting, PostgresReading, read_postgres
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.dr_drills.workloads.server import DATABASE, PASSWORD, USER, Server, running
from tests.ports import free_port

HERE = "127.0.0.1"
KEYS = ProbeCredentials(AUTHORITY.certificate, passwords={USER: PASSWORD})
pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with running(certified(HERE)) as instance:
        instance.admin(f"ALTER ROLE {USER} RESET synchronous_commit")
        yield instance


@pytest.fixture
def private_server() -> Iterator[Server]:
    """Return a separate server for a test that changes its configuration."""
    with running(certified(HERE)) as instance:
        yield instance


def read_server(server: Server) -> PostgresReading:
    return read_postgres(ProbeClient(KEYS, 10), DatabaseLogin(HERE, DATABASE, USER, server.port))


def test_default_server_reports_synchronous_commits_and_no_archiving(server: Server) -> None:
    """This is the negative control for the other tests."""
    reading = read_server(server)

    assert (reading.commits, reading.standbys) == ((CommitSetting("SYSTEM", "on"),), "nobody")
    assert (reading.archives, reading.archived, reading.failures, reading.slots) == (False, None, 0, ())


@pytest.mark.parametrize(
    ("owner", "value"),
    [
        ("SYSTEM", "local"),
        ("ROLE ALL", "off"),
        ("ROLE postgres", "local"),
        (f"DATABASE {DATABASE}", "local"),
        (f'ROLE "{"odd name"}" IN DATABASE {DATABASE}', "off"),
    ],
)
def test_asynchronous_commit_setting_names_its_owner_as_in_sql(server: Server, owner: str, value: str) -> None:
    """`ALTER <owner> RESET` with the reported owner removes the setting."""
    if "odd name" in owner and not server.admin("SELECT FROM pg_roles WHERE rolname = 'odd name'"):
        server.admin('CREATE ROLE "odd name"')
    server.admin(f"ALTER {owner} SET synchronous_commit = '{value}'")
    server.admin("SELECT pg_reload_conf()")
    time.sleep(0.2)
    reading = [setting for setting in read_server(server).commits if setting.value != "on"]
    assert reading == [CommitSetting(owner, value)]

    server.admin(f"ALTER {reading[0].owner} RESET synchronous_commit")
    server.admin("SELECT pg_reload_conf()")
    time.sleep(0.2)
    assert read_server(server).commits == (CommitSetting("SYSTEM", "on"),)


def test_archive_failures_are_reported_until_archiving_succeeds(private_server: Server) -> None:
    """The failure count returns to zero after the first success."""
    private_server.admin("ALTER SYSTEM SET archive_mode = 'on'")
    private_server.admin("ALTER SYSTEM SET archive_command = 'false'")
    private_server.stop()
    private_server.start()
    private_server.admin("SELECT pg_create_physical_replication_slot('away', true)")
    private_server.admin("CREATE TABLE rows_of_a_test AS SELECT 1")
    private_server.admin("SELECT pg_switch_wal()")
    private_server.wait_until("SELECT failed_count > 0 FROM pg_stat_archiver", True)
    reading = read_server(private_server)
    assert reading.archives
    assert reading.archived is None
    assert reading.failures > 0

    private_server.admin("ALTER SYSTEM SET archive_command = 'true'")
    private_server.admin("SELECT pg_reload_conf()")
    private_server.admin("CHECKPOINT")
    until = time.monotonic() + 70  # after three tries it rests for a minute
    while (reading := read_server(private_server)).archived is None and time.monotonic() < until:
        time.sleep(0.2)
    assert (reading.failures, reading.archive_command) == (0, "true")
    assert reading.unarchived is not None
    assert 0 < reading.unarchived < 64 << 20
    (slot,) = reading.slots
    assert (slot.name, slot.status) == ("away", "reserved")
    assert slot.held is not None
    assert slot.held > 0


def test_connection_limit_errors_match_the_pattern(private_server: Server) -> None:
    """The role limit, the superuser reserve and max_connections each have a different error message."""
    private_server.admin("ALTER SYSTEM SET max_connections = 5")
    private_server.admin("ALTER SYSTEM SET fsync = on")
    private_server.stop()
    private_server.start()
    assert read_server(private_server).fsync
    with ExitStack() as held:
        first = held.enter_context(private_server.account(DATABASE))
        for limit, more, error_text in ((0, 0, "for role"), (-1, 2, "reserved"), (-1, 2, "too many clients")):
            first.execute(f"ALTER ROLE {USER} CONNECTION LIMIT {limit}")
            first.execute("SELECT pg_sleep(0.2)")  # the refused session ends
            for _ in range(more):
                held.enter_context(private_server.account(DATABASE))
            with pytest.raises(NoAnswer, match=error_text) as refused:
                read_server(private_server)
            assert CONNECTION_LIMIT_PATTERN.search(refused.value.what.en)


def test_probe_fails_for_a_closed_port_and_without_a_ca() -> None:
    """A closed port counts as refused; without a CA, no connection is attempted."""
    with pytest.raises(NoAnswer) as refused:
        read_postgres(ProbeClient(KEYS, 5), DatabaseLogin(HERE, DATABASE, USER, free_port()))
    assert refused.value.is_refused
    with pytest.raises(NoAnswer) as caught:
        read_postgres(ProbeClient(None, 5), DatabaseLogin(HERE, DATABASE, USER, free_port()))
    assert caught.value.code == "probe-ca-missing"
