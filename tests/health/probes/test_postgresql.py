"""What a real database server says of its commits and its log, to an account without rights."""

from __future__ import annotations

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
    with running(certified(HERE)) as found:
        found.admin(f"ALTER ROLE {USER} RESET synchronous_commit")
        yield found


@pytest.fixture
def archiving() -> Iterator[Server]:
    """Give a server of its own to a test that leaves its mark."""
    with running(certified(HERE)) as found:
        yield found


def told(server: Server) -> PostgresReading:
    return read_postgres(ProbeClient(KEYS, 10), DatabaseLogin(HERE, DATABASE, USER, server.port))


def test_server_as_it_is_installed_waits_for_its_copies(server: Server) -> None:
    """The negative control: one setting, of the server, and nothing archived."""
    found = told(server)

    assert (found.commits, found.standbys) == ((CommitSetting("SYSTEM", "on"),), "nobody")
    assert (found.archives, found.archived, found.failures, found.slots) == (False, None, 0, ())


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
def test_setting_with_which_commits_wait_for_nobody_is_named_as_sql_takes_it_back(
    server: Server, owner: str, value: str
) -> None:
    """What the reading names is taken back by `ALTER owner RESET`, whoever has it."""
    if "odd name" in owner and not server.admin("SELECT FROM pg_roles WHERE rolname = 'odd name'"):
        server.admin('CREATE ROLE "odd name"')
    server.admin(f"ALTER {owner} SET synchronous_commit = '{value}'")
    server.admin("SELECT pg_reload_conf()")
    time.sleep(0.2)
    found = [one for one in told(server).commits if one.value != "on"]
    assert found == [CommitSetting(owner, value)]

    server.admin(f"ALTER {found[0].owner} RESET synchronous_commit")
    server.admin("SELECT pg_reload_conf()")
    time.sleep(0.2)
    assert told(server).commits == (CommitSetting("SYSTEM", "on"),)


def test_archive_that_fails_is_told_with_the_log_that_waits_until_it_works(archiving: Server) -> None:
    """Tries that fail are counted; once one succeeds, nothing is said to fail."""
    archiving.admin("ALTER SYSTEM SET archive_mode = 'on'")
    archiving.admin("ALTER SYSTEM SET archive_command = 'false'")
    archiving.stop()
    archiving.start()
    archiving.admin("SELECT pg_create_physical_replication_slot('away', true)")
    archiving.admin("CREATE TABLE rows_of_a_test AS SELECT 1")
    archiving.admin("SELECT pg_switch_wal()")
    archiving.wait_until("SELECT failed_count > 0 FROM pg_stat_archiver", True)
    found = told(archiving)
    assert found.archives
    assert found.archived is None
    assert found.failures > 0

    archiving.admin("ALTER SYSTEM SET archive_command = 'true'")
    archiving.admin("SELECT pg_reload_conf()")
    archiving.admin("CHECKPOINT")
    until = time.monotonic() + 70  # after three tries it rests for a minute
    while (found := told(archiving)).archived is None and time.monotonic() < until:
        time.sleep(0.2)
    assert (found.failures, found.archive_command) == (0, "true")
    assert found.unarchived is not None
    assert 0 < found.unarchived < 64 << 20
    (slot,) = found.slots
    assert (slot.name, slot.status) == ("away", "reserved")
    assert slot.held is not None
    assert slot.held > 0


def test_server_without_connections_is_known_by_its_refusal(archiving: Server) -> None:
    """The account's limit, the server's reserve for superusers, and its maximum each have words of their own."""
    archiving.admin("ALTER SYSTEM SET max_connections = 5")
    archiving.admin("ALTER SYSTEM SET fsync = on")
    archiving.stop()
    archiving.start()
    assert told(archiving).fsync
    with ExitStack() as held:
        first = held.enter_context(archiving.account(DATABASE))
        for limit, more, words in ((0, 0, "for role"), (-1, 2, "reserved"), (-1, 2, "too many clients")):
            first.execute(f"ALTER ROLE {USER} CONNECTION LIMIT {limit}")
            first.execute("SELECT pg_sleep(0.2)")  # the refused session ends
            for _ in range(more):
                held.enter_context(archiving.account(DATABASE))
            with pytest.raises(NoAnswer, match=words) as refused:
                told(archiving)
            assert CONNECTION_LIMIT_PATTERN.search(refused.value.what.en)


def test_server_that_is_not_there_refuses_and_without_keys_none_is_asked() -> None:
    """Nobody listens: that is known to be wrong. What cannot be proven to be ours is not asked."""
    with pytest.raises(NoAnswer) as refused:
        read_postgres(ProbeClient(KEYS, 5), DatabaseLogin(HERE, DATABASE, USER, free_port()))
    assert refused.value.is_refused
    with pytest.raises(NoAnswer, match="authority"):
        read_postgres(ProbeClient(None, 5), DatabaseLogin(HERE, DATABASE, USER, free_port()))
