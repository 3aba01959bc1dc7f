"""With pgbench running and no operator, the standby takes over and the old primary rejoins, also after bulk writes."""

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from health.probes import etcd
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.soak import cluster
from tests.soak.city import LabCity
from tests.soak.cluster import Roles, require, wait_for, wait_for_roles
from tests.soak.failover import lose_primary, wait_for_failover
from tests.soak.jobs import BULK_UPDATE
from tests.soak.load import READY_TIMEOUT_S, Load, LoadOptions, run_load
from tests.soak.soak import verify_all_servers, wait_for_status

pytestmark = [*LAB, pytest.mark.timeout(1200)]

MIB = 2**20
LAG_BYTES = 8 * MIB
"""Well above the 1 MiB beyond which Patroni by default does not promote a standby."""
SEGMENTS = 36
"""More than 512 MiB of WAL, which is far more than `wal_keep_size` keeps for pg_rewind."""
IGNORE_PINGS = (
    "table inet false_alarm { chain input { type filter hook input priority 0; icmp type echo-request drop; }; }"
)
LONGER_THAN_LEASE_S = 25
DR_FOLLOWS_S = 75.0
"""Enough for a rewind, and well below the 127 s for which Linux by default tries to connect to an unreachable host."""
UNCOMMITTED_ROWS = "BEGIN; CREATE TABLE lag AS SELECT generate_series(1, 300000); ROLLBACK"
UPDATE_ALL = f"SET search_path = soak; {BULK_UPDATE.format(0, 100_000)}"


@pytest.fixture
def load(small_city: DeployedCity, tmp_path: Path) -> Iterator[Load]:
    """A light load. Afterwards every server must hold every acknowledged write, and `status` must be healthy."""
    city = LabCity(small_city.path, small_city.govcloud.environ, tmp_path)
    cluster.reset_handover_limit(city)
    with run_load(city, LoadOptions(scale=1, clients=2, rate=20, attempt_timeout_s=2.0)) as running:
        yield running
        assert verify_all_servers(running) == []
    cluster.reset_handover_limit(city)
    assert wait_for_status(city, READY_TIMEOUT_S, []) == []


def move_primary_to_north(load: Load) -> Roles:
    """The city's only proxy is at south, so only north can be cut while clients are served."""
    if wait_for_roles(load.city, READY_TIMEOUT_S).primary.site != "north":
        ended = load.city.run_govcloud("switchover", "--to", "north", "--yes")
        assert wait_for_roles(load.city, READY_TIMEOUT_S).primary.site == "north", ended.text
        load.wait_until_flowing()
    return wait_for_roles(load.city, READY_TIMEOUT_S)


def list_failovers(city: LabCity) -> list[tuple[str, str]]:
    events = city.run_govcloud("drill history", "--json").document["failovers"]
    return [(event["from"], event["to"]) for event in events]


def stop_sending_to_standby(city: LabCity, roles: Roles) -> None:
    """The stall watch would fail over too early. It starts again when the test powers the host off and on."""
    city.run_on(roles.primary.name, "systemctl", "stop", "govcloud-stall-watch")
    query = f"SELECT pid FROM pg_stat_replication WHERE application_name = '{roles.standby.name}'"
    city.run_on(roles.primary.name, "sh", "-c", f"kill -STOP {int(city.run_sql_on(roles.primary.name, query))}")


def switch_wal(city: LabCity, host: str, segments: int) -> None:
    switch = "PERFORM pg_logical_emit_message(false, 'test', ''), pg_switch_wal()"
    city.run_sql_on(host, f"DO $$ BEGIN FOR n IN 1..{segments} LOOP {switch}; END LOOP; END $$")


def require_published_lag(city: LabCity, roles: Roles) -> None:
    """Patroni compares a candidate with the position that the primary last wrote to etcd."""
    status = json.loads(str(etcd.get(city.web, city.etcd_hosts[0].address, f"/service/{city.scope}/status")))
    received = int(city.run_sql_on(roles.standby.name, "SELECT pg_last_wal_receive_lsn() - '0/0'"))
    require(status["optime"] - received > LAG_BYTES, f"the published lag is {status['optime'] - received} bytes")


def test_agents_replace_a_primary_whose_site_is_cut_and_record_it(load: Load) -> None:
    """No govcloud command runs during the fault. The record proves that the agents acted, and not the lease."""
    city, before = load.city, move_primary_to_north(load)
    earlier = list_failovers(city)

    with lose_primary(city, before, "site-cut"):
        wait_for_failover(load, before)

    assert wait_for_roles(city, READY_TIMEOUT_S).standby == before.primary
    assert list_failovers(city)[len(earlier) :] == [(before.primary.name, before.standby.name)]


@pytest.mark.city
def test_false_alarm_loses_no_write(load: Load) -> None:
    """The primary ignores pings but keeps serving, so it is fenced while clients write to it."""
    city, before = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    earlier = list_failovers(city)

    try:
        city.run_on(before.primary.name, "nft", IGNORE_PINGS)
        wait_for(lambda: require(len(list_failovers(city)) > len(earlier), "no handover is recorded"), 60.0)
    finally:
        city.run_on(before.primary.name, "nft", "delete table inet false_alarm")

    load.wait_until_flowing()
    wait_for_roles(city, READY_TIMEOUT_S)


def test_primary_with_a_stalled_volume_hands_over_and_rejoins(load: Load) -> None:
    """It still answers pings and renews its lease, so only the stall watch can act."""
    city, before = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)

    with lose_primary(city, before, "disk-stall"):
        wait_for_failover(load, before)

    assert wait_for_roles(city, READY_TIMEOUT_S).standby == before.primary
    assert city.run_govcloud("drill history", "--json").document["failovers"][-1]["cause"] == "volume-stalled"


@pytest.mark.city
@pytest.mark.parametrize("is_primary_stalled", [False, True])
def test_stalled_standby_causes_no_failover(load: Load, *, is_primary_stalled: bool) -> None:
    """The primary goes on alone, or waits if its own volume is stalled too."""
    city, before = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)

    with ExitStack() as stalls:
        for host in (before.standby, before.primary)[: 1 + is_primary_stalled]:
            stalls.callback(city.injector.heal, "disk-stall", "host", host.name)
            city.injector.inject("disk-stall", "host", host.name)
        time.sleep(15)
        if not is_primary_stalled:
            load.wait_until_flowing()

    load.wait_until_flowing()
    assert wait_for_roles(city, READY_TIMEOUT_S) == before


@pytest.mark.extended
def test_standby_behind_on_uncommitted_wal_takes_over_by_the_lease(load: Load) -> None:
    """The standby lacks only WAL that nobody was acknowledged. The failover agent is stopped, so Patroni decides."""
    city, before = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    try:
        cluster.control_agents(city, "stop")
        stop_sending_to_standby(city, before)
        city.run_sql_on(before.primary.name, UNCOMMITTED_ROWS)
        city.run_sql_on(before.primary.name, "CHECKPOINT")
        wait_for(lambda: require_published_lag(city, before), 30.0)
        with lose_primary(city, before, "host-power"):
            wait_for_failover(load, before)
    finally:
        cluster.control_agents(city, "start")

    assert wait_for_roles(city, READY_TIMEOUT_S).primary == before.standby


@pytest.mark.extended
def test_primary_cut_off_long_after_its_last_checkpoint_rejoins_by_itself(load: Load) -> None:
    """pg_rewind needs all WAL since that checkpoint, which the old primary must not recycle when it stops."""
    city, before = load.city, move_primary_to_north(load)
    primary = before.primary.name
    city.run_sql_on(primary, "CHECKPOINT")
    city.run_sql_on(primary, UPDATE_ALL)  # dirty pages keep a checkpoint that the WAL may trigger from finishing
    switch_wal(city, primary, SEGMENTS)
    load.wait_until_flowing()
    since_checkpoint = city.run_sql_on(primary, "SELECT pg_current_wal_lsn() - redo_lsn FROM pg_control_checkpoint()")
    assert int(since_checkpoint) > 512 * MIB

    with lose_primary(city, wait_for_roles(city, READY_TIMEOUT_S), "site-cut"):
        wait_for_failover(load, before)

    assert wait_for_roles(city, READY_TIMEOUT_S).standby == before.primary


@pytest.mark.city
@pytest.mark.parametrize("can_rewind", [True, False])
def test_dr_standby_that_is_ahead_of_the_new_primary_follows_it(load: Load, *, can_rewind: bool) -> None:
    """It has more WAL than the successor fetches from it, so it needs a rewind. If that fails, it is re-seeded."""
    city, before = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    remote = next(host.name for host in city.database_hosts if not host.active)
    identify = ("sh", "-c", "stat -c %i /var/lib/postgresql/*/main")
    directory, program = city.run_on(remote, *identify), "/usr/lib/postgresql/*/bin/pg_rewind"
    count_rewinds = ("sh", "-c", "journalctl -u patroni | grep 'running pg_rewind from' | wc -l")
    rewinds = int(city.run_on(remote, *count_rewinds))
    if not can_rewind:
        script = '#!/bin/sh\ntest "$1" = --help'
        city.run_on(remote, "sh", "-ec", f'p=$(ls {program}); cp -p $p $p.kept; echo "$0" >$p', script)
    try:
        stop_sending_to_standby(city, before)
        switch_wal(city, before.primary.name, 3)
        position = city.run_sql_on(before.primary.name, f"{UNCOMMITTED_ROWS}; SELECT pg_current_wal_flush_lsn()")
        replayed = f"SELECT pg_last_wal_replay_lsn() >= '{position}'::pg_lsn - 8192"
        wait_for(lambda: require(city.run_sql_on(remote, replayed) == "t", "the DR standby is behind"), 30.0)
        with lose_primary(city, before, "host-power"):
            wait_for_failover(load, before)
        wait_for_roles(city, READY_TIMEOUT_S)
        assert verify_all_servers(load) == []
    finally:
        if not can_rewind:
            city.run_on(remote, "sh", "-ec", f"mv {program}.kept {program}")

    assert int(city.run_on(remote, *count_rewinds)) > rewinds
    assert (city.run_on(remote, *identify) == directory) is can_rewind


@pytest.mark.city
def test_standby_far_behind_on_replay_takes_over_once_it_has_replayed(load: Load) -> None:
    """It has received the acknowledged writes but not applied them, so it must accept no write before that."""
    city, before = load.city, wait_for_roles(load.city, READY_TIMEOUT_S)
    standby, handover = before.standby.name, cluster.read_last_handover(city)
    pid = int(city.run_sql_on(standby, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))
    with ExitStack() as power:
        city.run_on(standby, "sh", "-c", f"kill -STOP {pid}")
        try:
            city.run_sql_on(before.primary.name, UPDATE_ALL)
            load.wait_until_flowing()
            power.enter_context(lose_primary(city, before, "host-power"))
            wait_for(lambda: require(cluster.read_last_handover(city) > handover, "no handover is recorded"), 30.0)
            time.sleep(LONGER_THAN_LEASE_S)
            assert load.checker.client.acknowledgements[-1].timeline == before.timeline
        finally:
            city.run_on(standby, "sh", "-c", f"kill -CONT {pid}")
        wait_for_failover(load, before)

    assert wait_for_roles(city, READY_TIMEOUT_S).primary == before.standby


@pytest.mark.city
def test_dr_standby_follows_the_new_primary_while_the_old_site_is_still_cut(load: Load) -> None:
    """It is the only other copy of the new writes, and the lost host is the first that it tries."""
    city, before = load.city, move_primary_to_north(load)
    remote = next(host.name for host in city.database_hosts if not host.active)
    follows = f"SELECT received_tli > {before.timeline} FROM pg_stat_wal_receiver"

    with lose_primary(city, before, "site-cut"):
        wait_for_failover(load, before)
        started_at = time.monotonic()
        wait_for(lambda: require(city.run_sql_on(remote, follows) == "t", "the DR standby gets no WAL"), DR_FOLLOWS_S)
        print(f"the DR standby followed after {time.monotonic() - started_at:.0f} s")
