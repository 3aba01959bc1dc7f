"""An incident closes with the right loss when its hosts come back after a forced failover.

To use a running lab, set GOVCLOUD_TEST_SMALL_CITY.
"""

import json
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from govcloud.polling import wait_until
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import BACK_S, OnCallOperator
from tests.lab.single_site import LAB
from tests.soak.city import LabCity
from tests.soak.cluster import Roles, review_diverged_copies, wait_for_replay, wait_for_roles
from tests.soak.load import READY_TIMEOUT_S

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

ROWS = 14
OTHER_COMMITS = 6
"""The primary also commits by itself, for example the record that commits wait for the DR site."""
RECORD_S = 10


def read_last_incident(small_city: DeployedCity) -> tuple[Path, dict[str, Any]]:
    reports = sorted(small_city.home.glob("**/drills/*/report.json"), key=lambda file: file.stat().st_mtime)
    return reports[-1].parent, json.loads(reports[-1].read_text())["incident"]


def write_without_standby(city: LabCity, roles: Roles, lost: list[str], undo: ExitStack) -> None:
    """Commit rows while the standby's site is cut off, and cut off the `lost` hosts before it returns."""
    try:
        city.injector.inject("cut", "site", roles.standby.site)
        for number in range(ROWS):
            city.run_sql_on(roles.primary.name, f"INSERT INTO public.filings VALUES ({number})")
        time.sleep(RECORD_S)
        for host in lost:
            undo.callback(city.injector.heal, "cut", "host", host)
            city.injector.inject("cut", "host", host)
    finally:
        city.injector.heal("cut", "site", roles.standby.site)


@pytest.mark.parametrize("dr", ["reachable", "cut"])
def test_incident_closes_with_the_number_of_missing_rows(small_city: DeployedCity, tmp_path: Path, dr: str) -> None:
    """The rows are on the old primary and at the DR site, from which the standby fetches them if it can."""
    city = LabCity(small_city.path, small_city.govcloud.environ, tmp_path)
    roles = wait_for_roles(city, READY_TIMEOUT_S)
    people = create_approvers(tmp_path, small_city.path, ("li.na", "chen.jing"))
    operator = OnCallOperator(small_city.govcloud, small_city.path, people, ("--to", roles.standby.site))
    city.run_sql_on(roles.primary.name, "DROP TABLE IF EXISTS public.filings; CREATE TABLE public.filings (id int)")
    wait_for_replay(city, READY_TIMEOUT_S)
    lost = [roles.primary.name, *(one.name for one in city.database_hosts if dr == "cut" and not one.active)]

    with ExitStack() as undo:
        write_without_standby(city, roles, lost, undo)
        assert wait_until(lambda: operator.wait_for_recovery_plan()["plan"] == "forced-failover", BACK_S, 2.0)
        operator.recover(1, signed=True)
        opened = read_last_incident(small_city)[1]
    print(city.run_govcloud("recover", "--yes").text)

    missing = ROWS - int(city.run_sql_on(roles.standby.name, "SELECT count(*) FROM public.filings"))
    folder, incident = read_last_incident(small_city)
    count = incident["loss"]["transactions"]
    print(f"DR {dr}: {missing} of {ROWS} rows missing; {incident['state']}, {count} lost, saved: {incident['saved']}")
    print("evidence:", json.dumps([(run["plan"], run["hosts"], run["returned"]) for run in incident["runs"]]))
    review_diverged_copies(city)
    city.run_sql_on(roles.standby.name, "DROP TABLE public.filings")
    assert (opened["state"], incident["state"], incident["id"]) == ("open", "complete", opened["id"])
    assert count is not None
    assert missing <= count <= (missing + OTHER_COMMITS if missing else 0)
    assert dr == "reachable" or missing == ROWS
    small_city.govcloud.run("report", "verify", folder, "--head-from", "etcd")
    small_city.wait_until_healthy()
