"""The Spring Boot example on the MySQL starter, through a site loss, a restore, an update and a test failover.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from `govcloud init --database mysql`.
"""

import secrets
from collections.abc import Iterator
from datetime import UTC, datetime

import pytest

from health.probes.transaction import Presence
from tests.examples.spring_boot import build_example
from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.mysql_city import query
from tests.lab.ransomware import restore_with_approval
from topology.editing.init import write_template

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

CASES, ARCHIVE = "health-cases", "health-archive"


@pytest.fixture(scope="module")
def city(tmp_path_factory) -> Iterator[ApplicationCity]:
    folder = tmp_path_factory.mktemp("spring")
    example = build_example(folder)
    with open_application_city(write_template(folder, "mycity", "mysql")[0]) as opened:
        with opened.edit_applications("health") as applications:
            needs = {"db": {"database": "records", "size_gb": 1, "generated_keys": False}}
            applications["archive"] = {"clients": ["extranet"], "tier": "standard", "needs": needs}
        opened.add_application("health", "cases", example, "--template", "small-app", "--allow-drills", "all")
        yield opened


def find_primary_site(city: ApplicationCity) -> str:
    [(address,)] = query(city, CASES, "SELECT @@report_host")
    return next(host.site for host in city.read_fleet().hosts if host.address == address)


def test_a_site_loss_loses_no_case_and_no_scan(city: ApplicationCity) -> None:
    """The drill's client logs in with the CAPTCHA on."""
    city.wait_until_healthy()

    entry = city.run_drill("site-network-loss", "--site", find_primary_site(city))["applications"][CASES]

    assert (entry["result"], entry["records"]["lost"], entry["files"]["lost"]) == ("pass", 0, 0)


def test_a_new_primary_has_the_time_zones_and_each_account_s_setting(city: ApplicationCity) -> None:
    """No deployment has run on it as the primary."""
    city.wait_until_healthy()
    read = "SELECT @@sql_generate_invisible_primary_key, HOUR(CONVERT_TZ('2026-01-01', 'UTC', 'Asia/Shanghai'))"
    for site in sorted(("east", "west"), key=find_primary_site(city).__eq__):
        city.run("switchover", "--service", "records", "--to", site, "--yes")

        assert query(city, CASES, read) + query(city, ARCHIVE, read) == [(1, 8), (0, 8)]


def test_a_restore_brings_back_a_case_and_its_scan(city: ApplicationCity) -> None:
    """It empties the cache, so the probe must notice the code 401 in an HTTP 200."""
    city.wait_until_healthy()
    application = city.read_application(CASES)
    probe, instance = city.create_probe(application), application.instances[0]
    earlier = probe.write(instance, secrets.token_hex(8))
    at = datetime.now(UTC).isoformat()
    later = probe.write(instance, secrets.token_hex(8))
    probe.clean_up(instance, earlier)
    assert probe.read(instance, earlier).file is Presence.MISSING

    restore_with_approval(city.run, city.path, city.scratch, "--application", CASES, "--at", at)

    city.wait_until_healthy()
    found = query(city, CASES, f"SELECT subject FROM cases WHERE subject IN ('{earlier.mark}', '{later.mark}')")
    assert found == [(earlier.mark,)]
    assert city.run_on(f"{CASES}-west-1", "cat", f"/srv/uploads/{earlier.kept['id']}") == earlier.mark
    probe.clean_up(instance, probe.write(instance, secrets.token_hex(8)))


def test_an_update_runs_only_its_new_sql_file(city: ApplicationCity) -> None:
    """Either file would fail on a duplicate key if it ran twice. A mistake in the new one leaves the service up."""
    name = secrets.token_hex(4)
    with city.edit_applications("health") as applications:
        applications["cases"]["needs"]["db"]["sql_files"].append(f"/etc/cases/{name}.sql")
    file, insert = city.path.parent / f"apps/cases/etc/cases/{name}.sql", f"INSERT accounts VALUES ('{name}', '');\n"
    file.write_text(f"{insert}INSERT misspelt VALUES (1);\n")
    refused = city.deploy(expect=None)
    assert (bool(refused.code), f"{name}.sql, line 2" in " ".join(refused.text.split())) == (True, True), refused.text
    city.write_record(CASES)

    file.write_text(insert)
    city.deploy()

    assert query(city, CASES, f"SELECT COUNT(*) FROM accounts WHERE name = '{name}'") == [(1,)]


def test_a_test_failover_logs_in_on_the_copy(city: ApplicationCity) -> None:
    """The CAPTCHA's answer is in the test server's own cache."""
    city.wait_until_healthy()

    ended = city.run("drill test-failover", "--application", CASES, "--json")

    assert [one["verdict"] for one in ended.document["applications"]] == ["pass"]
