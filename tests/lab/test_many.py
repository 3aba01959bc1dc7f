"""Faults and changes under load in a cloud with two databases, two applications, five etcd members and monitoring."""

from __future__ import annotations

import json
import re
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

import pytest

from dr_drills.workloads.attempts import ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.workload_runner import WorkloadRunner
from health.kinds.monitoring import query_prometheus
from health.probes import etcd
from health.probes.patroni import read_patroni
from lab.down import tear_down_lab
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_rolling import longest_gap
from tests.playbooks.test_alerts import ALERTS, FILE

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(3600)]

DEPLOY_SECONDS = 2400.0
ALERT_SECONDS = 75.0
RECEIVER, RECEIVED = "packages-away-1", "/var/log/alerts.jsonl"
ABSENT_METRICS = {
    "govcloud_time_source",  # chrony does not run in a container.
    # Features that this city does not use.
    *(f"govcloud_database_{name}" for name in ("limit_bytes", "over_limit", "size_bytes")),
    *(f"govcloud_drill_schedule_{name}" for name in ("first_timestamp_seconds", "window_seconds")),
    *(f"govcloud_drill_scheduled_{name}" for name in ("next_timestamp_seconds", "timestamp_seconds")),
    *(f"govcloud_failover_{name}" for name in ("agent_timestamp_seconds", "last_timestamp_seconds")),
    *(
        f"govcloud_flow_{name}"
        for name in ("current_timestamp_seconds", "differing_rows", "max_lag_seconds", "problem")
    ),
    "govcloud_failovers_remaining",
    "govcloud_etcd_filter_up",
    *(f"govcloud_mysql_{name}_timestamp_seconds" for name in ("agent", "backup", "backup_copy", "overuse")),
    *(
        f"govcloud_mysql_{name}"
        for name in ("lag_seconds", "online", "saved_transactions", "serving", "unwritable_tables")
    ),
    *(f"govcloud_readiness_{name}" for name in ("passed", "timestamp_seconds")),
    *(f"govcloud_redis_{name}" for name in ("replicating", "serving")),
    # Events that have not occurred.
    "govcloud_archive_lost_timestamp_seconds",
    "govcloud_archive_queue_oldest_timestamp_seconds",
    "govcloud_backup_expired_early_timestamp_seconds",
    "govcloud_diverged_transactions",
    "govcloud_log_deleted_timestamp_seconds",
    "govcloud_rewind_refused",
    "govcloud_tenant_overuse_timestamp_seconds",
    "govcloud_write_stalled_seconds",
}


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """The city, deployed and proven, with a receiver for its alerts on one of its hosts."""
    made = DeployedCity(tmp_path_factory.mktemp("many"), SMALL_CITY.with_name("many.yaml"))
    made.copy_topology()
    tear_down_lab(made.cloud.name, made.layout)
    try:
        made.govcloud.run("lab", "up", made.path, limit=DEPLOY_SECONDS)
        made.govcloud.run("bundle", made.path, limit=DEPLOY_SECONDS)
        deploy(made, "--until", "configure")
        start_receiver(made)
        deploy(made)
        yield made
    finally:
        tear_down_lab(made.cloud.name, made.layout)


def deploy(city: DeployedCity, *words: str) -> None:
    ended = city.govcloud.run("deploy", city.path, "--yes", *words, limit=DEPLOY_SECONDS)
    print(f"deployed in {ended.seconds:.0f} s")


def on(city: DeployedCity, host: str, *words: str) -> str:
    return city.govcloud.run("lab", "shell", city.path, host, "--", *words).out


def start_receiver(city: DeployedCity) -> None:
    program = SMALL_CITY.with_name("receiver.py").read_text(encoding="utf-8")
    output = ("-p", f"StandardOutput=append:{RECEIVED}", "-p", "StandardError=journal")
    on(city, RECEIVER, "systemd-run", "--unit=receiver", *output, "python3", "-c", program)


def received(city: DeployedCity, name: str, status: str = "firing") -> list[dict[str, str]]:
    alerts = map(json.loads, on(city, RECEIVER, "cat", RECEIVED).splitlines())
    return [alert for alert in alerts if (alert["alertname"], alert["status"]) == (name, status)]


def wait(what: str, holds: Callable[[], object], seconds: float = 240.0) -> None:
    began = time.monotonic()
    while not holds():
        assert time.monotonic() - began < seconds, what
        time.sleep(3)
    print(f"{what} after {time.monotonic() - began:.0f} s")


def status(city: DeployedCity) -> dict[str, Any]:
    return city.govcloud.run("status", city.path, "--json", expect=None).document


def primary(city: DeployedCity, database: str) -> str:
    servers = replace(city).fleet.patroni_clusters()[database]
    return next(one.name for one in servers if read_patroni(city.web, one.address).role == "primary")


def test_healthy_city_has_every_metric_and_no_alert(city: DeployedCity) -> None:
    """An alert or panel on a metric that no exporter provides would never fire."""
    address = city.fleet.of_kind("monitoring")[0].address
    expressions = " ".join(alert["expr"] for alert in ALERTS).replace("group_left", "")
    wanted = set(re.findall(r"\b([a-z]+_\w+)\b(?![(=])", expressions))
    panels = json.loads(FILE.with_name("dashboard.json").read_text(encoding="utf-8"))["panels"]
    wanted |= {panel["targets"][0]["expr"] for panel in panels}

    wanted.remove("database_service")  # a label
    wanted -= ABSENT_METRICS

    wait("no alerts", lambda: not status(city)["things"]["monitoring"]["watch"]["facts"]["alerts"])
    assert status(city)["things"]["monitoring"]["watch"]["may_lose"] == 2
    assert received(city, "DeployTest")
    city.govcloud.run("restore", city.path, "--service", "records", "--rehearse")
    city.govcloud.run("drill", "run", city.path, city.write_short_scenario("one-line-cut"), expect=None, limit=900)
    published = 'govcloud_drill_passed{scenario="one-line-cut"}'  # other tests may have run other scenarios
    wait("their metrics", lambda: len(query_prometheus(city.web, address, published)) == 3)
    missing = [one for one in sorted(wanted) if not query_prometheus(city.web, address, one)]
    assert not missing, " ".join(missing)


def test_weakened_commit_alert_reaches_the_webhook_once(city: DeployedCity) -> None:
    """Three monitoring servers see it, and its resolution is also sent."""
    host, name = primary(city, "archive"), "SynchronousCommitWeakened"

    def alter(words: str) -> None:
        on(city, host, "runuser", "-u", "postgres", "--", "psql", "-c", words, "-c", "SELECT pg_reload_conf()")

    alter("ALTER SYSTEM SET synchronous_commit = local")
    try:
        wait(name, lambda: received(city, name), ALERT_SECONDS)
    finally:
        alter("ALTER SYSTEM RESET synchronous_commit")
    wait("resolved", lambda: received(city, name, "resolved"))
    # An alert that is labelled with another test's drill is sent again when that label expires.
    sent = Counter((alert["instance"], alert.get("drill")) for alert in received(city, name))
    assert {(instance, count) for (instance, _), count in sent.items()} == {(host, 1)}


def test_etcd_out_of_space_reaches_the_webhook(city: DeployedCity) -> None:
    """The alarm is raised through etcd's API, as a member does when its quota is exhausted."""
    address = city.fleet.etcd_clusters()["quorum"][0].address
    alarm = {"alarm": "NOSPACE", "memberID": etcd.read_etcd(city.web, address).member}
    assert not received(city, "EtcdAlarm")

    etcd.call_etcd(city.web, address, "maintenance/alarm", alarm | {"action": "ACTIVATE"})
    try:
        wait("EtcdAlarm", lambda: received(city, "EtcdAlarm"), ALERT_SECONDS)
    finally:
        etcd.call_etcd(city.web, address, "maintenance/alarm", alarm | {"action": "DEACTIVATE"})


def test_logs_reach_a_server_after_its_outage(city: DeployedCity) -> None:
    """The other servers receive them in the meantime."""
    mark, folder = f"marker-{time.time_ns()}", "/var/lib/monitoring/logs/deeds-north-1"

    def stored(host: str) -> str:
        return on(city, host, "sh", "-c", f"grep -r {mark} {folder} || true")

    on(city, "watch-away-1", "systemctl", "stop", "govcloud-log-receiver")
    try:
        on(city, "deeds-north-1", "logger", mark)
        wait("logged", lambda: stored("watch-south-1"))
        assert not stored("watch-away-1")
    finally:
        on(city, "watch-away-1", "systemctl", "start", "govcloud-log-receiver")
    on(city, "deeds-north-1", "logger", "a sender notices a broken connection with its next line")
    wait("caught up", lambda: stored("watch-away-1"))


@pytest.mark.last
@pytest.mark.parametrize("site", ["north", "south"])
def test_both_applications_survive_a_lost_site(city: DeployedCity, site: str) -> None:
    """No row is lost, and the monitoring servers at the other sites raise alerts."""
    wait("healthy", lambda: status(city)["ok"])
    before = len(received(city, "HostDown"))
    print("primaries:", primary(city, "records"), primary(city, "archive"))
    scenario = city.write_short_scenario("site-network-loss")
    scenario.write_text(scenario.read_text(encoding="utf-8").replace("hold: 3s", "hold: 45s"), encoding="utf-8")

    drill = city.govcloud.run("drill", "run", city.path, scenario, "--site", site, "--json", limit=900).document

    print(f"{site}: {drill['whole']['seconds']:.1f} s, rows {drill['rows']}")
    assert drill["rows"]["lost"] == 0 < drill["rows"]["acknowledged"]
    assert site in {alert["site"] for alert in received(city, "HostDown")[before:]}


PLACEMENTS = {
    "quorum": {"north": 2, "south": 1, "away": 2},  # one member removed, another added
    "archive": {"north": 2, "south": 1},  # a replica more
    "records": {"north": 1, "south": 2},  # the copy at the DR site moves to south
}


@pytest.mark.last
def test_placement_changes_under_writing_clients(city: DeployedCity) -> None:
    """No row is lost, no other server changes its address, and etcd has the declared members."""
    change = "placement"
    before = replace(city)
    addresses = {one.name: one.address for one in before.fleet.hosts}
    with city.edit() as data:
        for service, placement in PLACEMENTS.items():
            data["services"][service]["placement"] = placement
    planned = city.govcloud.run("plan", city.path, expect=None)
    deleted = re.findall(r"--delete '?(urn:[^\s']+)", planned.text)
    markers = MarkerTables(before.fleet, city.credentials, change)
    markers.prepare()
    writers = [
        client
        for client in build_test_clients(before.fleet, city.credentials, change)
        if client.kind is ClientKind.WRITER
    ]

    with WorkloadRunner(writers, 2.0, city.folder / f"{change}.jsonl") as watch:
        deploy(city, *(f"--delete={urn}" for urn in deleted))

    rows, after = {one.marker for one in watch.attempts() if one.acknowledged}, replace(city).fleet
    end = max(one.ended_s for one in watch.attempts())
    gaps = [longest_gap([end, *(a.ended_s for a in watch.attempts(one.name) if a.acknowledged)]) for one in writers]
    print(f"{change}: {len(rows)} rows, longest gaps {[round(gap, 1) for gap in gaps]}")
    assert rows <= markers.read_markers()
    assert max(gaps) < city.cloud.tiers["critical"].rto
    assert all(addresses.get(one.name, one.address) == one.address for one in after.hosts)
    members = after.etcd_clusters()["quorum"]
    listed = etcd.call_etcd(city.web, members[0].address, "cluster/member/list", {})["members"]
    assert {one["name"] for one in listed} == {one.name for one in members}
    wait("healthy", lambda: status(city)["ok"])
