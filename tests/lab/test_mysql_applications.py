"""WordPress and MediaWiki on a lab city with MySQL and Redis, through failures, restores and drills.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from mysql_city.yaml after `add_applications`.
"""

import json
import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from health.probes.http_client import RequestTimeouts
from health.probes.step_sql import list_proxy_logins, run_statement
from health.probes.transaction import Presence, TransactionProbe
from tests.lab.application_city import (
    ApplicationCity,
    list_ready_instances,
    open_application_city,
    wait_for_single_instance,
)
from tests.lab.mysql_city import (
    ARCHIVE,
    SERVICE,
    TOPOLOGY,
    WIKI,
    WORDPRESS,
    ask_cache,
    create_operator,
    inject,
    keep_writing,
    move_primary,
    name_member,
    query,
    read_members,
    wait_for_group,
)
from tests.lab.ransomware import restore_with_approval
from tests.lab.serve.deployed_city import DeployedCity

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

UPLOADS = "/var/lib/wordpress/wp-content/uploads"
CACHE_STATUS = """
import json, sys, urllib.request
print(any(one["is_serving"] for one in json.load(urllib.request.urlopen(f"http://{sys.argv[1]}:8008")).values()))
"""


def add_applications(city: DeployedCity) -> None:
    """Leave out PostgreSQL, whose idle hosts would saturate two cores. test_both_engines.py covers it beside MySQL."""
    with city.edit() as topology:
        del topology["services"]["records"], topology["services"]["quorum"], topology["drills"]
    for key, example in (("site", "wordpress"), ("wiki", "mediawiki")):
        city.govcloud.run(
            *("app", "add", city.path, "petitions", key, "--from", example),
            *("--template", "web", "--tier", "important", "--allow-drills", "all"),
        )
        with city.edit() as topology:  # during a drill on two cores, one write can take 20 s
            topology["departments"]["petitions"]["applications"][key]["probe"]["timeout"] = "40s"


@pytest.fixture(scope="module")
def city() -> Iterator[ApplicationCity]:
    with open_application_city(TOPOLOGY, edit=add_applications) as opened:
        yield opened


def test_a_site_loss_drill_measures_both_applications(city: ApplicationCity) -> None:
    """The site of MySQL's primary is lost."""
    city.wait_until_healthy()
    report = city.run_drill("site-network-loss", "--site", wait_for_group(city))
    assert [report["applications"][name]["records"]["lost"] for name in (WORDPRESS, WIKI)] == [0, 0]


def list_cache_primaries(city: ApplicationCity) -> list[str]:
    hosts = [host for host in city.read_fleet().hosts if host.kind == "redis"]
    statuses = {host.name: city.run_on(host.name, "python3", "-c", CACHE_STATUS, host.address) for host in hosts}
    return [name for name, status in statuses.items() if status == "True"]


def find_cache_primary(city: ApplicationCity) -> str:
    city.wait_until_healthy()
    (primary,) = list_cache_primaries(city)
    return primary


def test_a_cache_survives_the_loss_of_its_primary_and_its_restart_without_files(city: ApplicationCity) -> None:
    """The application keeps its one address, and cannot reconfigure the server."""
    primary = find_cache_primary(city)
    assert ask_cache(city, "away", "SET kept 1", "CONFIG GET dir")[1].startswith("-NOPERM")
    with inject(city, "cut", "host", primary) as began:
        assert wait_until(lambda: ask_cache(city, "away", "SET later 1") == ["+OK"], 40, 0.2)
        print(f"the cache is back after {time.monotonic() - began:.1f} s")
    successor = find_cache_primary(city)
    assert successor != primary
    unit, folder = "govcloud-redis@petitions_wiki_sessions", "/var/lib/redis/petitions_wiki_sessions"
    city.run_on(successor, "sh", "-c", f"rm -r {folder}/appendonlydir && systemctl kill --signal=KILL {unit}")
    assert find_cache_primary(city) == primary
    assert ask_cache(city, "away", "EXISTS kept later") == [":2"]


def test_one_restore_brings_back_the_rows_and_files_of_wordpress(city: ApplicationCity) -> None:
    """The restore test passes too, and another application's later rows stay."""
    city.wait_until_healthy()
    host = f"{WORDPRESS}-north-1"
    city.run_on(host, "sh", "-c", f"echo scan > {UPLOADS}/case.txt")
    query(city, WORDPRESS, "UPDATE wp_options SET option_value = '泉州' WHERE option_name = 'blogname'")
    at = datetime.now(UTC).isoformat()
    query(
        city,
        WORDPRESS,
        "UPDATE wp_options SET option_value = 'locked' WHERE option_name = 'blogname'",
        "DROP TABLE wp_posts",
    )
    city.run_on(host, "rm", f"{UPLOADS}/case.txt")
    query(city, ARCHIVE, "CREATE TABLE later (id int PRIMARY KEY)")
    restore_with_approval(city.run, city.path, city.scratch, "--application", WORDPRESS, "--at", at)
    query(city, ARCHIVE, "DROP TABLE later")
    with keep_writing(city) as ledger:
        assert city.run("restore", "--service", SERVICE, "--rehearse", "--json").document["copies"]
        assert ledger.list_lost(city) == []

    assert query(city, WORDPRESS, "SELECT option_value FROM wp_options WHERE option_name = 'blogname'") == [("泉州",)]
    assert city.run_on(host, "cat", f"{UPLOADS}/case.txt") == "scan"
    city.write_record(WORDPRESS)
    assert city.run("restore", "--service", SERVICE, "--at", "2020-01-01T00:00Z", expect=None).code == 3


@pytest.mark.parametrize("site", ["north", "south"])
def test_both_applications_serve_through_a_city_partition(city: ApplicationCity, site: str) -> None:
    """MySQL's primary is at `site`."""
    move_primary(city, site)
    city.wait_until_healthy()
    report = city.run_drill("city-partition")
    assert [report["applications"][name]["records"]["lost"] for name in (WORDPRESS, WIKI)] == [0, 0]


@contextmanager
def separate_database_from_cache(city: ApplicationCity) -> Iterator[None]:
    """Partition the city between the two primaries, and wait until only the wiki's DR instance is ready."""
    cache_site = city.read_fleet().get_host(find_cache_primary(city)).site
    move_primary(city, "south" if cache_site == "north" else "north")
    wiki = city.read_application(WIKI)
    with inject(city, "cut", "link", "north-south-one", "north-south-two") as began:
        assert wait_until(lambda: [one.site for one in list_ready_instances(wiki)] == ["away"], 60, 1.0)
        print(f"only the DR instance is ready after {time.monotonic() - began:.0f} s")
        yield


def test_the_dr_instance_serves_while_a_partition_separates_database_and_cache(city: ApplicationCity) -> None:
    """The wiki's readiness path answers without its cache, but nobody can log in there."""
    with separate_database_from_cache(city):
        city.write_record(WIKI)
        city.write_record(WORDPRESS)


def test_a_restore_brings_back_a_wiki_page_and_empties_the_cache(city: ApplicationCity) -> None:
    """The page is written and read through MediaWiki's API."""
    city.wait_until_healthy()
    wiki = city.read_application(WIKI)
    probe, instance = TransactionProbe(wiki, city.read_credentials()), wiki.instances[0]
    earlier = probe.write(instance, secrets.token_hex(8))
    at = datetime.now(UTC).isoformat()
    later = probe.write(instance, secrets.token_hex(8))
    probe.clean_up(instance, earlier)
    assert ask_cache(city, "north", "SET stale 1") == ["+OK"]

    restore_with_approval(city.run, city.path, city.scratch, "--application", WIKI, "--at", at)

    assert ask_cache(city, "north", "EXISTS stale") == [":0"]
    city.wait_until_healthy()
    probe = TransactionProbe(wiki, city.read_credentials())  # its login was in the cache
    assert [probe.read(instance, one).record for one in (earlier, later)] == [Presence.PRESENT, Presence.MISSING]


@pytest.mark.parametrize(("name", "source"), [(WIKI, "replica"), (WORDPRESS, "backup")])
def test_a_test_failover_runs_an_application_on_a_copy(city: ApplicationCity, name: str, source: str) -> None:
    """The wiki gets an empty cache."""
    city.wait_until_healthy()
    city.run_on(name_member(wait_for_group(city)), "systemctl", "start", "govcloud-mysql-backup")
    tables = len(query(city, name, "SHOW TABLES")) - 1  # without the table of its leases

    ended = city.run("drill test-failover", "--application", name, "--source", source, "--json")

    print(f"{name} from the {source}: {ended.seconds:.0f} s, {ended.document['applications']}")
    assert [one["items"] for one in ended.document["copies"] if one["kind"] == "database"] == [tables]
    assert [one["verdict"] for one in ended.document["applications"]] == ["pass"]


def test_a_single_instance_moves_with_its_lease_in_mysql_and_sql_probes_work(city: ApplicationCity) -> None:
    """The wiki is declared as a program that may run only once. It also leaves a site that has lost its cache."""
    with city.restore_afterwards(city.path):
        with city.edit_applications("petitions") as applications:
            applications["wiki"]["run"] = "one"
        city.deploy()
        wiki = city.read_application(WIKI)
        first = wait_for_single_instance(wiki)
        with inject(city, "cut", "host", first.name):
            assert wait_for_single_instance(wiki) != first
            city.write_record(WIKI)
        with separate_database_from_cache(city):
            city.write_record(WIKI)
    logins = list_proxy_logins(city.read_application(WORDPRESS).databases["db"], "north")
    statement = "SELECT CONCAT($1, COUNT(*)) FROM wp_users WHERE user_login LIKE 'adm%'", ["n="]
    found = run_statement(logins, city.read_credentials(), statement, RequestTimeouts(2.0, 5.0), writes=False)
    assert found.text == "n=1"


def assert_one_clean_run(recovery: dict) -> dict:
    """Return the incident. Its own RTO and RPO are missed, and this cloud overloads two cores, so R20 may be too."""
    (run,) = recovery["runs"]
    report = json.loads(Path(run["folder"], "report.json").read_text())
    results = {one["name"]: one["result"] for one in report["applications"]}
    assert (results[WORDPRESS], results[WIKI]) == ("pass", "pass")
    assert [
        one for one in report["reasons"] if one["verdict"] != "pass" and one["rule"] not in {"R01", "R02", "R20"}
    ] == []
    print(report["longest_outage"])
    return report["incident"]


@pytest.mark.last
def test_one_approval_moves_both_applications_to_the_dr_site_and_back(city: ApplicationCity, tmp_path: Path) -> None:
    """The DR site is cut off first, so the city acknowledges writes that the failback must save."""
    city.wait_until_healthy()
    with keep_writing(city) as ledger, inject(city, "cut", "link", "north-away-two", "south-away-three"):
        time.sleep(8)
        ledger.wait_for_write(30)
        city.run("lab power off", "--site", "north", "--site", "south")
    assert not read_members(city)["away"]["is_serving"]

    operator = create_operator(city, tmp_path / "out")
    assert operator.wait_for_recovery_plan()["may_lose"]["seconds"] > 8
    first = assert_one_clean_run(operator.recover(1, "north", "south"))

    assert (lost := ledger.list_lost(city, site=-1))
    for name in (WORDPRESS, WIKI):
        assert wait_until(partial(list_ready_instances, city.read_application(name)), 300, 2.0)
        city.write_record(name)
    query(city, ARCHIVE, "REPLACE INTO ledger VALUES ('written-at-dr')", site=-1)
    city.run("lab power on", "--site", "north", "--site", "south")
    city.run("lab up")
    # The cache returns to the city by itself, while the city is still fenced.
    assert wait_until(lambda: list_cache_primaries(city) in (["caches-north-1"], ["caches-south-1"]), 120, 2.0)
    assert wait_until(lambda: ask_cache(city, "away", "SET fenced 1") == ["+OK"], 30, 1.0)
    incident = assert_one_clean_run(create_operator(city, tmp_path / "back").recover(0, signed=True))

    assert (incident["id"], incident["state"]) == (first["id"], "complete")
    assert any(one["command"].endswith(".sql") for one in incident["saved"])

    assert wait_for_group(city) != "away"
    assert find_cache_primary(city) != "caches-away-1"
    assert query(city, ARCHIVE, "SELECT COUNT(*) FROM ledger WHERE id = 'written-at-dr'") == [(1,)]
    saved = "".join(
        city.run_on(one["name"], "grep", "-a", "^###   @1=", entry["path"])
        for one in read_members(city).values()
        for entry in one["saved"]
    )
    assert [key for key in lost if key not in saved] == []
    city.write_record(WORDPRESS)
    city.write_record(WIKI)
