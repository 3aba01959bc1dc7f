"""Metrics, alerts and logs in a cloud with three monitoring servers and every kind of HTTP receiver."""

import json
import re
import time
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from health.kinds.monitoring import query_prometheus
from health.probes import etcd
from health.probes.patroni import read_patroni
from lab.down import tear_down_lab
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, SMALL_CITY, DeployedCity
from tests.lab.serve.receiver import TOKEN, build_secret
from tests.lab.single_site import LAB
from tests.playbooks.test_alerts import ALERTS, FILE

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(3600)]

ALERT_SECONDS = 75.0
RECEIVER, RECEIVED = "packages-away-1", "/var/log/alerts.jsonl"
ORIGIN, MESSENGERS = f"http://{RECEIVER}:8060", ("dingtalk", "wecom", "feishu")
KINDS = (*MESSENGERS, "heartbeat")
ABSENT_METRICS = {
    "govcloud_time_source",  # chrony does not run in a container.
    # Features that this city does not use.
    *(f"govcloud_copy_{name}_timestamp_seconds" for name in ("point", "test_deadline")),
    *(f"govcloud_copy_{name}" for name in ("rpo_seconds", "test_failed")),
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
        for name in (
            "lag_seconds",
            "online",
            "saved_transactions",
            "serving",
            "unconfirmed_seconds",
            "unwritable_tables",
        )
    ),
    *(f"govcloud_readiness_{name}" for name in ("passed", "timestamp_seconds")),
    *(f"govcloud_redis_{name}" for name in ("replicating", "serving")),
    *(
        f"prometheus_remote_storage_{name}"
        for name in ("queue_highest_sent_timestamp_seconds", "samples_failed_total", "shards")
    ),
    # Events that have not occurred.
    "govcloud_archive_lost_timestamp_seconds",
    "govcloud_archive_queue_oldest_timestamp_seconds",
    *(f"govcloud_audit_{name}_timestamp_seconds" for name in ("deleted", "incomplete")),
    "govcloud_backup_expired_early_timestamp_seconds",
    "govcloud_diverged_transactions",
    "govcloud_log_deleted_timestamp_seconds",
    "govcloud_rewind_refused",
    "govcloud_tenant_overuse_timestamp_seconds",
    "govcloud_write_stalled_seconds",
}


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """A deployed city with one database and three etcd members, and a receiver for its alerts on one of its hosts."""
    made = DeployedCity(tmp_path_factory.mktemp("monitoring"), SMALL_CITY.with_name("many.yaml"))
    made.copy_topology()
    with made.edit() as data:
        del data["services"]["archive"], data["services"]["deeds"]
        data["services"]["quorum"]["placement"] = {"north": 1, "south": 1, "away": 1}
        receivers = data["services"]["watch"]["receivers"] = {kind: {"kind": kind} for kind in KINDS}
        receivers["feishu"]["departments"] = ["town-hall"]
    tear_down_lab(made.cloud.name, made.layout)
    try:
        made.govcloud.run("lab", "up", made.path, limit=DEPLOY_SECONDS)
        for kind in KINDS:
            store_secret(made, kind, build_secret(kind, ORIGIN))
        made.govcloud.run("bundle", made.path, limit=DEPLOY_SECONDS)
        made.govcloud.run("deploy", made.path, "--yes", "--until", "configure", limit=DEPLOY_SECONDS)
        start_receiver(made)
        made.govcloud.run("deploy", made.path, "--yes", limit=DEPLOY_SECONDS)
        yield made
    finally:
        tear_down_lab(made.cloud.name, made.layout)


def on(city: DeployedCity, host: str, *words: str) -> str:
    return city.govcloud.run("lab", "shell", city.path, host, "--", *words).out


def start_receiver(city: DeployedCity) -> None:
    program = SMALL_CITY.with_name("receiver.py").read_text(encoding="utf-8")
    output = ("-p", f"StandardOutput=append:{RECEIVED}", "-p", "StandardError=journal")
    on(city, RECEIVER, "systemd-run", "--unit=receiver", *output, "python3", "-c", program)


def store_secret(city: DeployedCity, name: str, secret: str) -> None:
    (file := city.folder / "secret").write_text(secret)
    city.govcloud.run("secrets", "receiver", city.path, name, "--from-file", file)


def read_receivers(city: DeployedCity) -> list[dict[str, str]]:
    return [json.loads(line) for line in on(city, RECEIVER, "cat", RECEIVED).splitlines()]


def received(city: DeployedCity, name: str, status: str = "firing") -> list[dict[str, str]]:
    alerts = (row for row in read_receivers(city) if row["kind"] == "webhook")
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
    servers = city.fleet.patroni_clusters()[database]
    return next(one.name for one in servers if read_patroni(city.web, one.address).role == "primary")


def test_healthy_city_has_every_metric_and_no_alert(city: DeployedCity) -> None:
    """An alert or panel on a metric that no exporter provides would never fire."""
    address = city.fleet.of_kind("monitoring")[0].address
    expressions = " ".join(alert["expr"] for alert in ALERTS).replace("group_left", "")
    wanted = set(re.findall(r"\b([a-z]+_\w+)\b(?![(=])", expressions))
    panels = json.loads(FILE.with_name("dashboard.json").read_text(encoding="utf-8"))["panels"]
    wanted |= {panel["targets"][0]["expr"] for panel in panels}

    wanted -= {"database_service", "remote_name"}  # labels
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
    host, name = primary(city, "records"), "SynchronousCommitWeakened"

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
    mark, folder = f"marker-{time.time_ns()}", "/var/lib/monitoring/logs/permits-north-1"

    def stored(host: str) -> str:
        return on(city, host, "sh", "-c", f"grep -r {mark} {folder} || true")

    on(city, "watch-away-1", "systemctl", "stop", "govcloud-log-receiver")
    try:
        on(city, "permits-north-1", "logger", mark)
        wait("logged", lambda: stored("watch-south-1"))
        assert not stored("watch-away-1")
    finally:
        on(city, "watch-away-1", "systemctl", "start", "govcloud-log-receiver")
    on(city, "permits-north-1", "logger", "a sender notices a broken connection with its next line")
    wait("caught up", lambda: stored("watch-away-1"))


def test_messengers_get_a_site_loss_and_its_resolution(city: DeployedCity) -> None:
    city.wait_until_healthy()
    before = len(read_receivers(city))

    def have_all(state: str) -> bool:
        rows = read_receivers(city)[before:]
        return {row["kind"] for row in rows if re.search(rf"\[{state}\].*south", row.get("text", ""))} == {*MESSENGERS}

    city.govcloud.run("lab", "cut", city.path, "--site", "south")
    try:
        wait("the messengers know", lambda: have_all("(严重|警告)"), ALERT_SECONDS)
    finally:
        city.govcloud.run("lab", "heal", city.path)
    wait("its resolution", lambda: have_all("已恢复"))

    rows = read_receivers(city)
    # These hosts belong to the department operations, and Feishu is for the town hall alone.
    told = {row["kind"] for row in rows if re.search("(files|watch)-south", row.get("text", ""))}
    assert told == {"dingtalk", "wecom"}
    assert any(row["kind"] == "heartbeat" for row in rows[before:])


def test_receiver_that_refuses_with_http_200_fails_deploy_and_status(city: DeployedCity) -> None:
    store_secret(city, "wecom", f"{ORIGIN}/revoked?key={TOKEN}")
    try:
        ended = city.govcloud.run("deploy", city.path, "--yes", expect=1, limit=DEPLOY_SECONDS)
        assert ("40035" in ended.text, TOKEN in ended.text) == (True, False)
        wait("status names it", lambda: re.search("S83.*wecom|wecom.*S83", json.dumps(status(city))))
    finally:
        store_secret(city, "wecom", build_secret("wecom", ORIGIN))
        city.govcloud.run("deploy", city.path, "--yes", limit=DEPLOY_SECONDS)


@pytest.mark.last
@pytest.mark.parametrize("site", ["north", "south"])
def test_lost_site_is_reported_by_the_other_sites(city: DeployedCity, site: str) -> None:
    """The lost site's own monitoring server cannot reach the webhook."""
    city.wait_until_healthy()
    before = len(received(city, "HostDown"))

    city.govcloud.run("lab", "cut", city.path, "--site", site)
    try:
        wait("HostDown", lambda: site in {one["site"] for one in received(city, "HostDown")[before:]}, ALERT_SECONDS)
    finally:
        city.govcloud.run("lab", "heal", city.path)
