"""The recoveries of last resort on a deployed lab: point-in-time restore, takeover by the DR site, and failback."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.background_clients import BackgroundClients
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.timeout(1500)]

CITY_HOSTS, DR_HOST = ("records-north-1", "records-south-1"), "records-away-1"
CITY_SITES = ("--site", "north", "--site", "south")
LIST_IDS = "SELECT string_agg(id::text, ',' ORDER BY id) FROM {}"


def query(lab: DeployedCity, host: str, *statements: str) -> str:
    options = (word for statement in statements for word in ("-c", statement))
    psql = ("runuser", "-u", "postgres", "--", "psql", "-qAtX", "-vON_ERROR_STOP=1", "permits", *options)
    return lab.govcloud.run("lab", "shell", lab.path, host, "--", *psql).out.strip()


def is_primary(lab: DeployedCity, host: str) -> bool:
    return query(lab, host, "SELECT pg_is_in_recovery()") == "f"


def find_city_primary(lab: DeployedCity) -> str:
    (primary,) = (host for host in CITY_HOSTS if is_primary(lab, host))
    return primary


def test_dropped_table_is_restored_to_a_point_in_time(stage: DeployedCity) -> None:
    """The table comes back from the backup and archived WAL, without the row that was written after that time."""
    primary = find_city_primary(stage)
    query(stage, primary, "CREATE TABLE deeds (id int PRIMARY KEY)", "INSERT INTO deeds VALUES (1), (2)")
    target_time = query(stage, primary, "SELECT now()")
    query(stage, primary, "INSERT INTO deeds VALUES (3)", "DROP TABLE deeds")

    options = ("--at", target_time, "--table", "deeds", "--put-back", "--yes")
    stage.govcloud.run("restore", stage.path, *options, limit=600)

    assert query(stage, primary, LIST_IDS.format("deeds"), "DROP TABLE deeds") == "1,2"


@pytest.mark.last
def test_dr_site_takes_over_with_a_second_person_and_fails_back(stage: DeployedCity, tmp_path: Path) -> None:
    """Both active sites lose power. The DR site is promoted only with an approval, and its writes survive failback."""
    operator = OnCallOperator(
        stage.govcloud, stage.path, create_approvers(tmp_path, stage.path, ("li.na", "chen.jing"))
    )
    query(stage, find_city_primary(stage), "CREATE TABLE visits AS SELECT 1 AS id")

    with BackgroundClients(stage, "city-loss") as clients:
        stage.govcloud.run("lab", "power", "off", stage.path, *CITY_SITES, limit=600)
        operator.wait_for_recovery_plan()
        refused = stage.govcloud.run("recover", stage.path, "--yes", "--json", expect=4, limit=600)
        assert refused.document["error"]["code"] == "approval-required"
        assert not is_primary(stage, DR_HOST)
        service = operator.recover(1, "north", "south")["services"]["records"]
    assert (service["situation"], service["leader"]) == ("dr-leads-alone", "away")
    assert clients.measure_impact().rows > 0
    query(stage, DR_HOST, "INSERT INTO visits VALUES (2)")

    with BackgroundClients(stage, "failback") as clients:
        stage.govcloud.run("lab", "power", "on", stage.path, *CITY_SITES, limit=600)
        stage.govcloud.run("lab", "up", stage.path, limit=600)  # After a takeover, the operator starts the servers.
        service = operator.recover(0, signed=True)["services"]["records"]
    assert service["situation"] == "well"
    assert clients.measure_impact().lost == 0
    assert not is_primary(stage, DR_HOST)
    assert query(stage, find_city_primary(stage), LIST_IDS.format("visits"), "DROP TABLE visits") == "1,2"
