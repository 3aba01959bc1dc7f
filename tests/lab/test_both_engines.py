"""A site loss, a city loss and the failback of a cloud with PostgreSQL, MySQL and Redis, but no managed application.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from a copy of mysql_city.yaml.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.disaster import SqlClient
from tests.lab.mysql_city import SERVICE, SITES, TOPOLOGY, create_operator, keep_writing, move_primary, wait_for_group

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

*CITY, DR = SITES
REPLICATED, UNREPLICATED, AT_DR = range(100), range(100, 130), range(200, 250)


@pytest.fixture(scope="module")
def city() -> Iterator[ApplicationCity]:
    with open_application_city(TOPOLOGY) as opened:
        yield opened


def test_one_site_loss_drill_measures_both_engines(city: ApplicationCity) -> None:
    """Both primaries are at the lost site."""
    move_primary(city, site := city.find_primary_site())
    city.wait_until_healthy()
    report = city.run_drill("site-network-loss", "--site", site)
    assert {"records", SERVICE} <= {one["service"] for one in report["clients"] if one["attempts"]}
    assert report["ledger"]["acknowledged"] > report["ledger"]["lost"] == 0


@pytest.mark.last
def test_one_approval_moves_both_engines_and_the_failback_keeps_every_write(
    city: ApplicationCity, tmp_path: Path
) -> None:
    """Each engine acknowledges one transaction that the DR site lacks, and a client writes during the failback."""
    city.wait_until_healthy()
    clients = [SqlClient(city.injector, "postgresql", "records"), SqlClient(city.injector, "mysql", SERVICE)]
    primaries = [(client, client.create_table(CITY)) for client in clients]
    assert all(client.insert(site, REPLICATED) for client, site in primaries)
    assert wait_until(lambda: all(client.list_ids(DR) == {*REPLICATED} for client in clients), 60, 0.5)
    city.run("lab cut", "--site", DR)
    assert all(client.insert(site, UNREPLICATED) for client, site in primaries)
    city.run("lab power off", "--site", "north", "--site", "south")
    city.run("lab heal", "--site", DR)

    (operator := create_operator(city, tmp_path)).wait_for_recovery_plan()
    (takeover,) = operator.recover(1, *CITY)["runs"]
    assert all(client.insert(DR, AT_DR) for client in clients)

    with keep_writing(city, site=-1) as ledger:
        city.run("lab power on", "--site", "north", "--site", "south")
        (failback,) = city.run("recover", "--yes", "--json").document["runs"]
        ledger.wait_for_write(30)

    city.wait_until_healthy()
    assert DR not in {wait_for_group(city), city.find_primary_site()}
    assert ledger.list_lost(city) == []
    assert [client.list_ids(site) for client in clients for site in SITES] == [{*REPLICATED, *AT_DR}] * 6
    incident = json.loads(Path(failback["folder"], "report.json").read_text())["incident"]
    assert {(one["service"], one["transactions"]) for one in incident["saved"]} == {("records", 1), (SERVICE, 1)}
    print(f"{len(ledger.writes)} writes kept;", takeover, failback)
    assert (incident["state"], takeover["plan_verdict"], failback["plan_verdict"]) == ("complete", "pass", "pass")
    for client in clients:
        client.drop_table(CITY)
