"""A hung primary resumes while its successor is off. The successor's acknowledged rows must survive, under load.

It uses the running lab that GOVCLOUD_TEST_TOPOLOGY names, or else raises the load city. `pytest -s` prints the times.
"""

import time
from collections.abc import Iterator
from contextlib import ExitStack, closing

import pytest

from tests.soak import cluster
from tests.soak.city import LabCity
from tests.soak.endpoints import TimedConnection
from tests.soak.failover import wait_for_failover
from tests.soak.load import READY_TIMEOUT_S, Load, LoadOptions, run_load
from tests.soak.second_failure import LEASE_TIMEOUT_S
from tests.soak.soak import verify_all_servers, wait_for_status

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

ROWS = 100
ALONE_S = 20.0
PAUSE_POSTGRESQL = "systemctl kill -s STOP patroni && systemctl kill --kill-who=main -s CONT patroni"
STALL_WATCH = "govcloud-stall-watch"


@pytest.fixture(scope="module")
def load(soak_city: LabCity) -> Iterator[Load]:
    options = LoadOptions(scale=1, clients=2, rate=20, attempt_timeout_s=2.0)
    with run_load(soak_city, options) as running:
        yield running


def insert_rows(city: LabCity, table: str) -> None:
    """Commit each row on its own, through a proxy."""
    with closing(TimedConnection(city.proxies[0], 10.0)) as session:
        for number in range(ROWS):
            session.commit(f"INSERT INTO {table} VALUES ({number}) RETURNING true")


@pytest.mark.parametrize("mode", ["fast", "lease"])
def test_rows_that_only_the_stopped_successor_has_survive(load: Load, mode: str) -> None:
    """In the mode `lease`, the stall watch is stopped too, so that only the expiry of the lease moves the primary."""
    city, table = load.city, f"soak.newer_{mode}"
    before = cluster.wait_for_roles(city, READY_TIMEOUT_S)
    old, new = before.primary.name, before.standby.name
    with city.proxies[0].connect() as session:
        session.execute(f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} (number int)".encode())
    cluster.reset_handover_limit(city)
    last_handover = cluster.read_last_handover(city)

    with ExitStack() as undo:
        if mode == "lease":
            undo.callback(cluster.control_agents, city, "start")
            undo.callback(city.run_on, old, "systemctl", "start", STALL_WATCH)
            cluster.control_agents(city, "stop")
            city.run_on(old, "systemctl", "stop", STALL_WATCH)
        with ExitStack() as pause:
            pause.callback(city.run_on, old, "systemctl", "kill", "-s", "CONT", "patroni")
            city.run_on(old, "sh", "-c", PAUSE_POSTGRESQL)
            wait_for_failover(load, before)
            insert_rows(city, table)
            undo.callback(city.injector.heal, "power", "host", new)
            city.injector.inject("power", "host", new)
            cluster.wait_for_lease_loss(city, before.standby, LEASE_TIMEOUT_S)
        resumed_at = time.monotonic()
        time.sleep(ALONE_S)
        written_alone = [one for one in load.checker.list_acknowledgements() if one.sent_at > resumed_at]
    powered_at = time.monotonic()
    after = cluster.wait_for_roles(city, READY_TIMEOUT_S)
    print(f"\n{mode}: {after.primary.name} has a synchronous standby after {time.monotonic() - powered_at:.0f} s")

    assert written_alone == []
    assert (after.primary.name, cluster.read_last_handover(city) > last_handover) == (new, mode == "fast")
    assert verify_all_servers(load) == []
    kept = [int(city.run_sql_on(host.name, f"SELECT count(*) FROM {table}")) for host in city.database_hosts]
    assert set(kept) == {ROWS}
    assert wait_for_status(city, READY_TIMEOUT_S, []) == []
    print(f"{mode}: rows on each server {kept}, healthy by itself after {time.monotonic() - powered_at:.0f} s")
