"""A database under load on a lab city: its parameters, a stalled Patroni, a failed rewind, a backup in a failover.

GOVCLOUD_TEST_TOPOLOGY names the topology of a running lab to use; without it a city is raised.
"""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
import yaml

from tests.lab.command import CommandResult
from tests.soak import cluster
from tests.soak.city import LabCity
from tests.soak.cluster import require, wait_for, wait_for_roles
from tests.soak.failover import lose_primary, wait_for_failover
from tests.soak.load import Load, LoadOptions, run_load
from tests.soak.soak import verify_all_servers

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
TIMEOUT_S = 600.0


@pytest.fixture(scope="module")
def load(soak_city: LabCity) -> Iterator[Load]:
    with run_load(soak_city, LoadOptions(scale=20, clients=2, rate=20)) as running:
        yield running


@pytest.fixture(autouse=True)
def _verify_writes(load: Load) -> Iterator[None]:
    """After each test, every server must hold every acknowledged write."""
    cluster.reset_handover_limit(load.city)
    yield
    wait_for_roles(load.city, TIMEOUT_S)
    assert verify_all_servers(load) == []


@contextmanager
def declare(city: LabCity, **keys: Any) -> Iterator[None]:
    """Add keys to the database in the topology file for the length of the block."""
    original = city.path.read_text()
    document = yaml.safe_load(original)
    document["services"][city.scope] |= keys
    city.path.write_text(yaml.safe_dump(document, allow_unicode=True, sort_keys=False))
    try:
        yield
    finally:
        city.path.write_text(original)


def deploy(city: LabCity) -> CommandResult:
    return city.run_govcloud("deploy", "--yes", "--no-patch")


def query_all(city: LabCity, statement: str) -> list[str]:
    return [city.run_sql_on(host.name, statement) for host in city.database_hosts]


def test_declared_settings_reach_every_server_and_leave_again(load: Load) -> None:
    """One parameter needs a reload, the other and the connections a restart in an order that PostgreSQL accepts."""
    city = load.city
    show = "SELECT setting FROM pg_settings WHERE name ~ '^(max_connections|max_locks_per_transaction|work_mem)$' ORDER BY name"
    before = query_all(city, show)

    with declare(city, connections=290, parameters={"max_locks_per_transaction": 128, "work_mem": "9MB"}):
        assert (ended := deploy(city)).code == 0, ended.text
        assert set(query_all(city, show)) == {"300\n128\n9216"}

    assert (ended := deploy(city)).code == 0, ended.text
    assert query_all(city, show) == before


def test_parameter_that_stops_postgresql_reaches_no_server(load: Load) -> None:
    """The deployment fails, and nothing has restarted or waits for a restart."""
    city = load.city
    state = "SELECT pg_postmaster_start_time(), (SELECT count(*) FROM pg_settings WHERE pending_restart)"
    before = query_all(city, state)

    with declare(city, parameters={"max_locks_per_transaction": 2_000_000}):
        ended = deploy(city)

    assert ended.code != 0
    assert f"services.{city.scope}" in ended.text
    assert query_all(city, state) == before


def test_session_survives_a_stall_of_patroni(load: Load) -> None:
    """Patroni keeps its lease for that long, so the proxy has no reason to end sessions."""
    city, primary = load.city, wait_for_roles(load.city, TIMEOUT_S).primary.name
    send_signal = ("systemctl", "kill", "--kill-whom=main", "patroni", "--signal")

    with city.proxies[0].connect() as session:
        before = session.execute("SELECT pg_backend_pid()").fetchone()
        city.run_on(primary, *send_signal, "STOP")
        try:
            time.sleep(5)
        finally:
            city.run_on(primary, *send_signal, "CONT")

        assert session.execute("SELECT pg_backend_pid()").fetchone() == before


def test_former_primary_that_cannot_be_rewound_is_seeded_again(load: Load) -> None:
    """The WAL that pg_rewind needs is lost from its disk, and it can reach no archive. Nobody helps."""
    city, before = load.city, wait_for_roles(load.city, TIMEOUT_S)
    host, identify = before.primary.name, ("sh", "-c", "stat -c %i /var/lib/postgresql/*/main")
    directory, archives = city.run_on(host, *identify), city.run_on(host, "cat", "/etc/patroni/archives.json")
    city.run_sql_on(host, "CHECKPOINT")
    segment = city.run_sql_on(host, "SELECT redo_wal_file FROM pg_control_checkpoint()")
    city.run_sql_on(host, "SELECT pg_switch_wal()")
    load.wait_until_flowing()
    archived = f"! find /var/lib/postgresql -name {segment}.ready -o -path '*/archive-queue/*/{segment}' | grep ."
    wait_for(lambda: city.run_on(host, "sh", "-c", archived), TIMEOUT_S)
    cluster.wait_for_replay(city, TIMEOUT_S)
    write_archives = ("sh", "-c", 'echo "$0" >/etc/patroni/archives.json')

    try:
        city.run_on(host, *write_archives, "[]")
        with lose_primary(city, before, "site-cut"):
            wait_for_failover(load, before)
            stopped = "pg_controldata $(echo /var/lib/postgresql/*/main) | grep 'cluster state: *shut down'"
            wait_for(lambda: city.run_on(host, "sh", "-c", f"/usr/lib/postgresql/*/bin/{stopped}"), TIMEOUT_S)
            city.run_on(host, "sh", "-c", f"rm -f /var/lib/postgresql/*/main/pg_wal/{segment}")
        assert wait_for_roles(city, TIMEOUT_S).standby == before.primary
    finally:
        city.run_on(host, *write_archives, archives.strip())

    assert city.run_on(host, *identify) != directory


def test_backup_that_a_failover_interrupts_is_repeated(load: Load) -> None:
    """The full backup that results comes from the new primary."""
    city, before = load.city, wait_for_roles(load.city, TIMEOUT_S)
    repository = next(host for host in city.backup_hosts if city.find_host(host).site != before.primary.site)
    running = "SELECT count(*) FROM pg_stat_activity WHERE application_name ~ 'pgBackRest .backup'"

    def require_backup_of_new_timeline() -> None:
        info = city.run_on(repository, "runuser", "-u", "postgres", "--", "pgbackrest", "info", "--output=json")
        backups = next(stanza["backup"] for stanza in json.loads(info) if stanza["name"] == city.scope)
        timelines = [int(one["archive"]["start"][:8], 16) for one in backups if one["type"] == "full"]
        require(max(timelines) > before.timeline, "there is no full backup of the new timeline")

    city.run_on(repository, "systemctl", "start", "--no-block", f"govcloud-backup-full@{city.scope}")
    wait_for(lambda: require(city.run_sql_on(before.primary.name, running) != "0", "no backup runs"), TIMEOUT_S, 0.1)
    with lose_primary(city, before, "host-power"):
        wait_for_failover(load, before)
        wait_for(require_backup_of_new_timeline, TIMEOUT_S, 2.0)
