"""Upgrades a cloud that version 1.1 deployed and moved to the DR site, as docs/how-to/upgrade.md describes."""

import itertools
import json
import shutil
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from playbooks.controller.host_package import read_host_package_version
from tests.lab.application_city import ApplicationCity
from tests.lab.command import Govcloud
from tests.lab.conftest import add_third_party_application
from tests.lab.disaster import TABLE, SqlClient
from tests.lab.installed.clients import CacheClient, DatabaseClient, FolderClient, keep_writing
from tests.lab.installed.installation import REPOSITORY, install_govcloud
from tests.lab.mysql_city import WIKI, create_operator, name_member, wait_for_group
from tests.lab.ransomware import restore_with_approval
from tests.lab.serve.deployed_city import (
    SMALL_CITY,
    THIRD_PARTY_APPLICATION,
    THIRD_PARTY_FOLDER,
    DeployedCity,
    deployed,
)
from tests.soak.mysql_city import MysqlCity

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(5400)]

VERSION_1_1 = f"{REPOSITORY}@c3c893e0"
ACTIVE_SITES = ("north", "south")
UNREPLICATED_ID = 987654321
RESTORED = {1, 2, 3}


def add_wiki(city: DeployedCity) -> None:
    with city.edit() as data:
        services = data["services"]
        services["caches"] = {"kind": "redis", "department": "operator", "placement": services["content"]["placement"]}
        del data["departments"]["sports"], services["content"]["mysql"]
    city.govcloud.run(
        "app", "add", city.path, "petitions", "wiki", "--template=web", "--tier=important", "--from=mediawiki"
    )


CLOUDS = {"postgresql": (SMALL_CITY, add_third_party_application), "mysql": (MysqlCity.DEFAULT_TOPOLOGY, add_wiki)}
SERVICES = {"postgresql": "records", "mysql": "content"}
FOLDERS = {
    "postgresql": (THIRD_PARTY_APPLICATION, THIRD_PARTY_FOLDER, "pdns"),
    "mysql": (WIKI, "/var/lib/mediawiki/images", "www-data"),
}
PROBE_SECRETS = {"postgresql": "api_key", "mysql": "probe_password"}


def lose_city_and_fail_back(city: ApplicationCity, new: ApplicationCity, engine: str) -> list[Path]:
    """Version 1.1 takes over at the DR site, and the `new` one fails back on the hosts of 1.1.

    The DR site never gets one row, so the failback saves it. Returns the folders of the two reports.
    """
    client, sites = SqlClient(city.injector, engine, SERVICES[engine]), [f"--site={one}" for one in ACTIVE_SITES]
    primary = client.create_table(ACTIVE_SITES)
    assert client.insert(primary, range(1))
    assert wait_until(lambda: client.list_ids("away"), 60, 0.5)
    city.run("lab cut", "--site=away")
    assert client.insert(primary, range(UNREPLICATED_ID, UNREPLICATED_ID + 1))
    city.run("lab power off", *sites)
    city.run("lab heal", "--site=away")
    operator = create_operator(city, city.scratch / "approvers")
    runs = operator.recover(1, *ACTIVE_SITES)["runs"]
    operator.govcloud.environ = new.environ
    assert operator.plan_recovery()["clients"][SERVICES[engine]]["served"] == "yes"
    city.run("lab power on", *sites)
    city.run("lab up")
    runs += operator.recover(0, signed=True)["runs"]
    new.wait_until_healthy()
    assert (len(runs), client.list_ids(primary)) == (2, {0})
    takeover, failback = (Path(run["folder"]) for run in runs)
    began = json.loads((failback / "journal.jsonl").read_bytes().partition(b"\n")[0])
    assert [one["run"] for one in began["data"]["incident"]["earlier"]] == [runs[0]["run"]]
    assert read_host_package_version() not in list_host_packages(new)
    return [takeover, failback]


def list_host_packages(city: ApplicationCity) -> set[str]:
    """Return the versions that `status` finds on the hosts."""
    hosts = city.run("status", "--json", expect=None).document["things"]["upkeep"]["upkeep"]["facts"]
    assert len(hosts) == len(city.read_fleet().hosts)
    return {one["host_package"] for one in hosts.values()}


def find_primary_site(city: ApplicationCity, engine: str) -> str:
    return wait_for_group(city) if engine == "mysql" else city.find_primary_site()


def run_backup_timer(city: ApplicationCity, engine: str) -> None:
    """MySQL backs up every five minutes, whereas PostgreSQL archives continuously."""
    if engine == "mysql":
        city.run_on(name_member(wait_for_group(city)), "systemctl", "start", "govcloud-mysql-backup")


def write_and_damage_data(database: DatabaseClient, folder: FolderClient) -> str:
    """Return the time at which both held RESTORED."""
    database.execute("CREATE TABLE ledger (id int PRIMARY KEY)")
    for client, number in itertools.product((database, folder), RESTORED):
        client.write(number)
    intact_at = datetime.now(UTC).isoformat()
    database.execute("DELETE FROM ledger WHERE id > 1")
    folder.execute("rm 2.txt; echo 1 > 3.txt")
    assert database.read() == folder.read() == {1}
    return intact_at


def upgrade_under_writes(city: ApplicationCity, database: DatabaseClient, folder: FolderClient) -> dict[str, list[int]]:
    """Return the acknowledged writes that each client lost, if any."""
    cache = CacheClient(city)
    intervals = {database: 0.1, folder: 1.0} | ({cache: 0.3} if database.engine == "mysql" else {})
    with ExitStack() as stack:
        written = {one: stack.enter_context(keep_writing(one.write, 100, wait)) for one, wait in intervals.items()}
        city.run("bundle")
        city.run("plan")
        print(f"upgraded in {city.run('deploy', '--yes').seconds:.0f} s")
        city.wait_until_healthy()
    lost = {}
    for client, times in written.items():
        present = cache.select_present(list(times)) if client is cache else client.read()
        pause = max(later - earlier for earlier, later in itertools.pairwise(times.values()))
        name, missing = type(client).__name__, sorted(times.keys() - present)
        print(f"{name}: {len(times)} writes, longest pause {pause:.1f} s, lost {missing}")
        if missing:
            lost[name] = missing
    return lost


def try_probe(city: ApplicationCity, name: str, secret: str, credentials: Path) -> None:
    """The new govcloud probes an instance that 1.1 deployed."""
    application, file = city.read_application(name), city.scratch / secret
    file.write_text(json.loads((credentials / "values.json").read_text())[secret])
    url = f"https://{application.instances[0].address}:{application.port}"
    city.run("app probe", name, "--url", url, "--secret", f"{secret}={file}", "--ca-file", credentials / "ca.crt")


def check_readiness(lab: DeployedCity, dr_machine: Govcloud, folder: Path) -> None:
    """The DR machine joins again, after it joined with 1.1. Both machines could then recover the cloud."""
    (joined,) = dr_machine.run("join", "--output", folder, "--json").document["clouds"]
    machines = ((lab.govcloud, lab.path), (dr_machine, Path(joined["topology"])))
    for machine, topology in machines:
        machine.run("timers", topology, "--output", topology.with_name("timers"))
        assert (topology.with_name("timers") / f"govcloud-readiness-{lab.cloud.name}.timer").is_file()
    lab.govcloud.run("restore", lab.path, "--rehearse", limit=900)
    for machine, topology in machines:
        # The lab runs no timers and has no monitoring, so the cloud as a whole is not ready.
        ended = machine.run("status", topology, "--readiness", "--json", expect=None)
        verdicts = {name: check["verdict"] for name, check in ended.document["checks"].items()}
        print("readiness:", verdicts)
        assert {verdicts[name] for name in ("backend", "topology", "secrets", "approvers", "ssh")} == {"pass"}, (
            ended.text
        )


def check_saved_commits(city: ApplicationCity, engine: str) -> None:
    """`status` names each copy, which holds the lost row."""
    status, folder = city.run("status", "--json").out, f"/var/lib/{engine}/diverged"
    pattern = "*.sql" if engine == "mysql" else "timeline-*"
    copies = [
        (host, path)
        for host in (f"{SERVICES[engine]}-{site}-1" for site in ACTIVE_SITES)
        for path in city.run_on(host, "sh", "-c", f"ls -d {folder}/{pattern} 2>/dev/null || true").split()
    ]
    assert copies
    for host, path in copies:
        query = f"cd /; sudo -u postgres {path}/query -d postgres -c 'TABLE {TABLE}'"
        assert str(UNREPLICATED_ID) in city.run_on(
            host, "sh", "-c", f"grep -a @1= {path}" if engine == "mysql" else query
        )
        assert path in status


@pytest.mark.parametrize("engine", CLOUDS)
def test_upgrade_keeps_all_data(engine: str, tmp_path: Path, monkeypatch) -> None:
    """No write is lost, and the incident, backups, file history and reports of 1.1 still work."""
    monkeypatch.chdir(tmp_path)
    source, add_application = CLOUDS[engine]
    lab = DeployedCity(tmp_path / "city", source)
    (store := tmp_path / "store").mkdir()
    lab.govcloud.environ["GOVCLOUD_STORE"] = store.as_uri()
    new_environ = dict(lab.govcloud.environ)
    version_1_1 = install_govcloud(VERSION_1_1, tmp_path / "tool", "/usr/bin/python3")
    lab.govcloud.environ |= version_1_1
    dr_machine = partial(
        Govcloud,
        tmp_path / "dr-home",
        lab.folder / "clouds.yaml",
        LOGNAME="zhao.min",
        GOVCLOUD_STORE=store.as_uri(),
        GOVCLOUD_PASSPHRASE_FILE=str(lab.home / "passphrase"),
    )
    assert "viewer" not in lab.govcloud.run("secrets", "--help").out
    with deployed(lab, add_application):
        old, new = (ApplicationCity(lab.path, one, tmp_path) for one in (lab.govcloud.environ, new_environ))
        folder = FolderClient(old, *FOLDERS[engine])
        dr_machine(**version_1_1).run("join", "--output", tmp_path / "dr")
        old.run("app credentials", folder.application, "--output", tmp_path / "credentials")
        database = DatabaseClient(engine, tmp_path / "credentials")
        reports = lose_city_and_fail_back(old, new, engine)
        heads = {one: shutil.copy(one / "head.json", tmp_path / f"{one.name}.head") for one in reports}
        run_backup_timer(old, engine)
        intact_at = write_and_damage_data(database, folder)
        run_backup_timer(old, engine)

        lab.govcloud.environ = new_environ
        try_probe(new, folder.application, PROBE_SECRETS[engine], tmp_path / "credentials")
        lost = upgrade_under_writes(new, database, folder)
        assert list_host_packages(new) == {read_host_package_version()}
        check_readiness(lab, dr_machine(), tmp_path / "dr")

        for report, head in heads.items():
            lab.govcloud.run("report", "verify", report, "--head", head)
        check_saved_commits(new, engine)
        restore_with_approval(new.run, new.path, tmp_path, "--application", folder.application, "--at", intact_at)
        assert database.read() == folder.read() == RESTORED
        new.wait_until_healthy()
        new.run_drill("site-network-loss", "--site", find_primary_site(new, engine))
    assert lost == {}  # This comes last, so that one lost write does not hide the other results of a long run.
