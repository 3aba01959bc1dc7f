"""What `deploy` does with an edit that nobody confirmed, with replaced volumes, and with a database that lost all data."""

import time
from collections.abc import Iterator

import pytest

from govcloud.polling import poll
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, SMALL_CITY, DeployedCity, deployed
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

CITY, DR = ("records-north-1", "records-south-1"), "records-away-1"
ETCD = ("quorum-north-1", "quorum-south-1", "quorum-away-1")
MONITORING = {"kind": "monitoring", "department": "town-hall", "placement": {"south": 1}, "volume_gb": 20}
COUNT = "SELECT count(*) FROM deeds"


def keep_services_with_volumes(city: DeployedCity) -> None:
    with city.edit() as data:
        del data["services"]["permits"], data["services"]["entrance"]
        data["services"]["watch"] = MONITORING


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """A cloud whose database has 1,000 rows."""
    with deployed(DeployedCity(tmp_path_factory.mktemp("lost"), SMALL_CITY), keep_services_with_volumes) as made:
        sql(made, find_primary(made), "CREATE TABLE deeds AS SELECT generate_series(1, 1000)")
        yield made


def shell(city: DeployedCity, host: str, script: str) -> str:
    return city.govcloud.run("lab", "shell", city.path, host, "--", "sh", "-c", script).out.strip()


def sql(city: DeployedCity, host: str, statement: str) -> str:
    return shell(city, host, f'cd / && runuser -u postgres -- psql -qAtX -c "{statement}"')


def find_primary(city: DeployedCity) -> str:
    return next(host for host in CITY if sql(city, host, "SELECT pg_is_in_recovery()") == "f")


def wait_for(city: DeployedCity, host: str, condition: str) -> None:
    shell(city, host, f"for second in $(seq 120); do {condition} && exit; sleep 1; done; exit 1")


def delete_volume(city: DeployedCity, host: str) -> None:
    site = city.connect(host.split("-")[1])
    server = next(one for one in site.compute.servers(all_projects=True) if one.name == host)
    (attachment,) = site.compute.volume_attachments(server)
    site.compute.delete_volume_attachment(server, attachment.volume_id)
    volume = site.block_storage.get_volume(attachment.volume_id)
    site.block_storage.wait_for_status(volume, "available", interval=1, wait=60)
    site.block_storage.delete_volume(volume)
    site.block_storage.wait_for_delete(volume, interval=1, wait=60)


@pytest.mark.first
def test_an_edit_after_the_confirmation_is_neither_applied_nor_recorded(city: DeployedCity) -> None:
    """The confirmed change is a quota. The edit follows as soon as the deployment has recorded that change."""
    saved = city.home / "stacks" / city.cloud.name / "topology" / city.path.name
    with city.edit() as data:
        data["departments"]["town-hall"]["quota"]["vcpus"] += 1
    confirmed = city.path.read_bytes()
    running = city.govcloud.start("deploy", city.path, "--yes", "--until", "configure", "--no-patch", "--json")
    assert any(saved.read_bytes() == confirmed for _ in poll(120, 0.05))
    with city.edit() as data:
        data["services"]["records"]["parameters"] = {"work_mem": "7MB"}
    ended = running.wait(DEPLOY_SECONDS)
    city.path.write_bytes(confirmed)

    assert ended.code == 0, ended.text
    assert "did not use those changes" in ended.err
    assert sql(city, CITY[0], "SHOW work_mem") != "7MB"
    assert saved.read_bytes() == confirmed


def test_replaced_volumes_are_mounted_and_filled(city: DeployedCity) -> None:
    """A standby, a backup repository and the monitoring server each lose their volume."""
    standby = next(host for host in CITY if host != find_primary(city))
    paths = {standby: "postgresql", "files-away-1": "pgbackrest", "watch-south-1": "monitoring"}
    wait_for(city, "files-away-1", "ls /var/lib/pgbackrest/sealed/backup/*/*F/backup.manifest")
    for host, path in paths.items():
        shell(city, host, f"systemctl stop var-lib-{path}.mount || umount --lazy /var/lib/{path}")
        delete_volume(city, host)

    ended = city.govcloud.run("deploy", city.path, "--refresh", "--yes", "--no-patch", limit=DEPLOY_SECONDS)

    print(f"three volumes replaced in {ended.seconds:.0f} s")
    for host, path in paths.items():
        shell(city, host, f"mountpoint /var/lib/{path}")
    assert sql(city, standby, COUNT) == "1000"
    wait_for(city, "files-away-1", "ls /var/lib/pgbackrest/sealed/backup/*/*F/backup.manifest")
    wait_for(city, "watch-south-1", "ls /var/lib/monitoring/metrics/wal")


@pytest.mark.last
def test_a_database_that_lost_its_volumes_and_etcd_is_rebuilt_and_never_started_empty(city: DeployedCity) -> None:
    """Patroni creates no database even when it is started by hand, as it would be at a boot."""
    primary = find_primary(city)
    sql(city, primary, "SELECT txid_current(), pg_switch_wal()")
    waiting = "find /var/lib/postgresql/*/main /var/lib/postgresql/archive-queue -name '*.ready' -o -path '*queue/*/0*'"
    wait_for(city, primary, f'test -z "$({waiting})"')
    for host in sorted((*CITY, DR), key=lambda host: host == primary):
        shell(city, host, "systemctl stop var-lib-postgresql.mount || umount --lazy /var/lib/postgresql")
        delete_volume(city, host)
    assert int(shell(city, ETCD[0], "etcdctl del --prefix /service/"))

    refused = city.govcloud.run("deploy", city.path, "--refresh", "--yes", "--limit", "records", expect=5)

    assert "restore --rebuild" in refused.err + refused.out, refused.text
    shell(city, primary, "systemctl start patroni")
    wait_for(city, primary, "journalctl -u patroni | grep 'no empty database is created'")
    assert not any(shell(city, host, "find /var/lib/postgresql -name PG_VERSION") for host in (*CITY, DR))
    began = time.monotonic()
    city.govcloud.run("restore", city.path, "--rebuild", "--yes")
    print(f"refused in {refused.seconds:.0f} s, rebuilt in {time.monotonic() - began:.0f} s")
    assert [sql(city, host, COUNT) for host in (*CITY, DR)] == ["1000"] * 3
    city.govcloud.run("deploy", city.path, "--yes", "--no-patch", limit=DEPLOY_SECONDS)
