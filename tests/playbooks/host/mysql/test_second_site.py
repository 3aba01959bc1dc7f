"""A real group of three keeps every acknowledged write on disk at two sites, and says when it can prove that."""

import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from dr_drills.failover.mysql import estimate_member_loss
from playbooks.host.mysql.group import OFFLINE, ONLINE, STOPPED
from playbooks.host.mysql.settings import DATA, HOME
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_group import DR, MysqlGroup, run_mysql_group, write_ledger
from tests.playbooks.host.mysql.mysql_host import SHOP

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

VOLUME_MB = 1024


@pytest.fixture(scope="module")
def running_group() -> Iterator[MysqlGroup]:
    with run_mysql_group(VOLUME_MB) as running:
        yield running


@pytest.fixture
def group(running_group: MysqlGroup) -> Iterator[MysqlGroup]:
    """The group, which is whole before and after a test."""
    running_group.wait_until_whole()
    yield running_group
    running_group.network.is_cut[:] = [0, 0, 0]
    for index, member in enumerate(running_group.members):
        member.host.run_program("rm", "-f", "/run/keep-stopped", HOME / "filler")
        running_group.run_action(index, "release")
    if running_group.read_status(DR).is_serving:
        wait_for(lambda: all(len(running_group.read_status(one).list_members(ONLINE)) == 3 for one in range(3)))
        wait_for(lambda: running_group.read_status(0).executed == running_group.read_status(DR).executed)
        running_group.run_action(0, "become-primary")
    running_group.wait_until_whole()


def is_proved_lossless(group: MysqlGroup) -> bool:
    """Return what `recover` would claim, once the DR member has left its group."""
    wait_for(lambda: group.read_status(DR).state == OFFLINE)
    return wait_for(lambda: estimate_member_loss(group.read_status(DR), "content")).is_lossless


def promote_dr_member(group: MysqlGroup) -> set[int]:
    for index in range(DR):
        group.run_action(index, "hold")
    group.run_action(DR, "take-over")
    wait_for(lambda: group.read_status(DR).is_serving)
    return group.read_ledger_rows(DR)


def lose_both_active_sites(group: MysqlGroup, gap_s: float, *, is_primary_first: bool) -> None:
    primary = group.wait_until_whole()
    first = primary if is_primary_first else 1 - primary
    with write_ledger(group) as ledger:
        group.network.is_cut[first] = True
        time.sleep(gap_s)
        if gap_s > 5:  # on a busy machine, the expulsion takes longer than the gap
            wait_for(lambda: group.read_status(DR).sole_partner)
            ledger.wait_for_writes()
        group.network.is_cut[1 - first], cut_at = True, time.monotonic()
        assert is_proved_lossless(group) == (gap_s > 5)
    print(f"{len(ledger.acknowledged)} rows were acknowledged")
    assert max(ledger.acknowledged.values()) < cut_at + 2
    assert set(ledger.acknowledged) - promote_dr_member(group) == set()


@pytest.mark.extended
@pytest.mark.parametrize("gap_s", [1, 10, 60])
@pytest.mark.parametrize("is_primary_first", [True, False])
def test_loss_of_both_active_sites(group: MysqlGroup, gap_s: float, *, is_primary_first: bool) -> None:
    """No acknowledged row is lost. The DR member claims that only if it saw the first site expelled."""
    lose_both_active_sites(group, gap_s, is_primary_first=is_primary_first)


@pytest.mark.extended
def test_expelled_dr_member_claims_nothing(group: MysqlGroup) -> None:
    """The DR member was the only partner, but was cut off after the other site had returned. It does lack rows."""
    other = 1 - group.wait_until_whole()
    with write_ledger(group, clients=1) as ledger:
        group.network.is_cut[other] = True
        wait_for(lambda: group.read_status(DR).sole_partner)
        group.network.is_cut[other] = False
        group.wait_until_whole()
        group.network.is_cut[DR] = True
        assert not is_proved_lossless(group)
        ledger.wait_for_writes()
    assert set(ledger.acknowledged) - group.read_ledger_rows(DR)


def test_commit_waits_for_a_disk(group: MysqlGroup) -> None:
    """Both replicas stay in the group, which would acknowledge the commit, but neither confirms it."""
    primary = group.wait_until_whole()
    replicas = [one for index, one in enumerate(group.members) if index != primary]
    with group.connect(primary, read_timeout=3) as connection:
        replicas[0].signal_agent(signal.SIGSTOP)
        connection.query("INSERT INTO ledger VALUES (-1)")
        replicas[1].signal_agent(signal.SIGSTOP)
        try:
            with pytest.raises(pymysql.OperationalError, match="timed out"):
                connection.query("INSERT INTO ledger VALUES (-2)")
            wait_for(lambda: group.read_status(primary).unconfirmed_s > 3)
        finally:
            for one in replicas:
                one.signal_agent(signal.SIGCONT)
    wait_for(lambda: -2 in group.read_ledger_rows(primary) and not group.read_status(primary).unconfirmed_s)


@pytest.mark.extended
def test_received_logs_replace_the_relay_log(group: MysqlGroup) -> None:
    """A replica that applies nothing delays no commit, and has the rows although a power cut took its relay log."""
    primary, host = group.wait_until_whole(), group.members[DR].host
    group.network.is_cut[1 - primary] = True
    wait_for(lambda: group.read_status(DR).sole_partner)
    with group.members[DR].connect_as_root() as blocker:
        blocker.query(f"LOCK TABLES {SHOP}.ledger READ")
        with write_ledger(group) as ledger, group.connect(primary) as connection:
            connection.query("CREATE TABLE scans (content longblob)")
            connection.query("INSERT INTO scans VALUES (REPEAT('x', 17 << 20))")
            ledger.wait_for_writes()
        assert not set(ledger.acknowledged) & group.read_ledger_rows(DR)
        group.network.is_cut[primary] = True
        host.run_program("sh", "-c", "touch /run/keep-stopped; systemctl kill")
    wait_for(lambda: group.read_status(DR).state == STOPPED)
    host.run_program("sh", "-c", f"rm {DATA}/relay-*_applier.* /run/keep-stopped")
    with group.network.enter(DR):
        host.restart_unit("govcloud-mysql-agent")
    assert not is_proved_lossless(group)  # it did not see its group end
    assert set(ledger.acknowledged) <= promote_dr_member(group)
    assert group.members[DR].query_as_root(f"SELECT LENGTH(content) FROM {SHOP}.scans") == [(17 << 20,)]


@pytest.mark.extended
def test_received_rows_are_saved_before_a_copy(group: MysqlGroup) -> None:
    """The stale member takes over, so the DR member has confirmed a row that it never applied and the group lacks."""
    primary = group.wait_until_whole()
    group.network.is_cut[1 - primary] = True
    wait_for(lambda: group.read_status(DR).sole_partner)
    with group.members[DR].connect_as_root() as blocker, group.connect(primary) as connection:
        blocker.query(f"LOCK TABLES {SHOP}.ledger READ")
        connection.query("INSERT INTO ledger VALUES (-7654321)")
        for index in (DR, primary):
            group.run_action(index, "hold")
    group.run_action(1 - primary, "take-over")
    wait_for(lambda: group.read_status(1 - primary).is_serving)
    with group.connect(1 - primary) as connection:
        connection.query("INSERT INTO ledger VALUES (-3)")
    group.network.is_cut[1 - primary] = False
    for index in (DR, primary):
        group.run_action(index, "release")
    group.wait_until_whole()
    saved = wait_for(lambda: group.read_status(DR).saved)[-1]
    assert (saved["transactions"], saved["is_exact"]) == (1, True)
    assert b"-7654321" in group.members[DR].host.run_program("cat", saved["path"])


def test_primary_with_a_full_volume_hands_over(group: MysqlGroup) -> None:
    """The other active site serves with every acknowledged row, and the old primary rejoins when it has space."""
    primary = group.wait_until_whole()
    with write_ledger(group, clients=1) as ledger:
        fill = ("dd", "if=/dev/zero", f"of={HOME}/filler", "bs=1M", f"count={VOLUME_MB}")
        group.members[primary].host.run_program(*fill, check=False)
        wait_for(lambda: group.read_status(1 - primary).is_serving)
        ledger.wait_for_writes()
    assert set(ledger.acknowledged) <= group.read_ledger_rows(1 - primary)


def run_while_no_receiver_is_connected(group: MysqlGroup, statement: str, is_due: Callable[[], object]) -> object:
    """Start a statement on the primary, let the receivers connect when it waits and `is_due`, and return its error."""
    index = group.wait_until_whole()
    primary, replicas = group.members[index], [one for number, one in enumerate(group.members) if number != index]
    find = "SELECT id FROM performance_schema.processlist WHERE "
    with primary.connect_as_root() as watcher, watcher.cursor() as cursor, ThreadPoolExecutor(1) as pool:
        try:
            for one in replicas:
                one.signal_agent(signal.SIGSTOP)
            cursor.execute(f"{find} user = 'govcloud_recovery'")
            for (session,) in cursor.fetchall():
                cursor.execute(f"KILL {session}")
            change = pool.submit(primary.query_as_root, statement)
            wait_for(lambda: cursor.execute(f"{find} state LIKE '%semi-sync ACK%'"))
            wait_for(is_due)
        finally:
            for one in replicas:
                one.signal_agent(signal.SIGCONT)
        try:
            wait_for(change.done)
        finally:
            if not change.done():  # the pool would wait for ever
                primary.host.run_program("systemctl", "kill")
    return change.exception()


def test_a_commit_that_the_replicas_have_applied_before_they_connect_is_confirmed(group: MysqlGroup) -> None:
    """The first commit after an election can be such a one. The primary does not send it to them again."""
    replicas = {0, 1, DR} - {group.wait_until_whole()}
    wait_for(lambda: len({group.read_status(index).executed for index in range(3)}) == 1)

    error = run_while_no_receiver_is_connected(
        group,
        f"INSERT INTO {SHOP}.ledger VALUES (-4)",
        lambda: all(-4 in group.read_ledger_rows(index) for index in replicas),
    )

    assert error is None


def test_a_change_of_accounts_does_not_lock_out_the_receivers_that_must_confirm_it(group: MysqlGroup) -> None:
    """It begins while neither is logged in, as when their agents restart."""
    error = run_while_no_receiver_is_connected(group, "CREATE USER visitor", lambda: True)

    assert isinstance(error, pymysql.OperationalError)
    group.wait_until_whole()
    with write_ledger(group) as ledger:
        assert ledger.acknowledged
