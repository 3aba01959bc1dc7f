"""What happens in each database of a deployed cloud reaches every monitoring server, without its values.

GOVCLOUD_TEST_TOPOLOGY names any running lab that has a monitoring service. Without it, a city with both engines is raised.
"""

import json
import os
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from inventories.components import Component
from inventories.fleet import Fleet, Host
from lab.injector import LabInjector
from lab.layout import resolve_layout
from tests.inventories.recorded import open_inventory
from tests.lab.disaster import PSQL
from tests.lab.mysql_city import TOPOLOGY
from tests.lab.serve.deployed_city import DeployedCity, deployed
from tests.soak.mysql_city import CLIENT
from topology.load import load_cloud

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]
MYSQL = (*CLIENT, "-N")
Lab = tuple[Fleet, LabInjector]


def add_monitoring(city: DeployedCity) -> None:
    with city.edit() as data:
        data["services"]["watch"] = {"kind": "monitoring", "department": "operator", "placement": {"south": 1}}


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with ExitStack() as stack:
        if topology := os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
            path, environ = Path(topology).absolute(), dict(os.environ)
        else:
            folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="govcloud-audit-", dir="/var/tmp"))
            city = stack.enter_context(deployed(DeployedCity(Path(folder), TOPOLOGY), add_monitoring))
            path, environ = city.path, dict(city.govcloud.environ)
        cloud, inventory = load_cloud(path), open_inventory(path, environ, lambda _: None).inventory
        yield Fleet.from_variables(inventory.variables), LabInjector(cloud, resolve_layout(cloud.name, environ))


def run_sql(injector: LabInjector, host: Host, text: str) -> str:
    client = (*PSQL, "-c") if host.runs(Component.PATRONI) else (*MYSQL, "-e")
    return injector.enter(host.name, (*client, text), 120).strip()


def is_primary(injector: LabInjector, host: Host) -> bool:
    query = "SELECT pg_is_in_recovery()::int" if host.runs(Component.PATRONI) else "SELECT @@super_read_only"
    return run_sql(injector, host, query) == "0"


def check_audit_trail(injector: LabInjector, primary: Host, monitors: tuple[Host, ...]) -> None:
    """Create an account and a table, log in with the account, remove both, and look for that on each monitor."""
    name, secret = f"audit_{time.time_ns()}", f"secret{time.monotonic_ns()}"
    if primary.runs(Component.PATRONI):
        account, drop = f"CREATE USER {name} PASSWORD '{secret}'", f"DROP SCHEMA {name} CASCADE"
        account += f"; GRANT CONNECT ON DATABASE postgres TO {name}"
        drop += f"; DROP OWNED BY {name}"
        login = (*PSQL, f"host=127.0.0.1 dbname=postgres user={name} password={secret}", "-c", "SELECT 1")
    else:
        account, drop = f"CREATE USER {name} IDENTIFIED BY '{secret}'", f"DROP SCHEMA {name}"
        login = (*MYSQL, f"--user={name}", f"--password={secret}", "-e", "SELECT 1")
    table = f"CREATE TABLE {name}.people (id varchar(40) PRIMARY KEY); INSERT INTO {name}.people VALUES ('{secret}')"
    run_sql(injector, primary, f"CREATE SCHEMA {name}; {table}; {account}")
    try:
        run_sql(injector, primary, f"GRANT SELECT ON {name}.people TO {name}")
        injector.enter(primary.name, login, 120)
    finally:
        run_sql(injector, primary, f"{drop}; DROP USER {name}")

    def search(monitor: Host, text: str, folder: str) -> list[str]:
        script = f"grep -rh {text} /var/lib/monitoring/{folder} || true"
        return injector.enter(monitor.name, ("sh", "-c", script), 120).splitlines()

    def list_missing(monitor: Host) -> set[str]:
        records = map(json.loads, search(monitor, name, "audit"))
        seen = [f"{one['event']} {one.get('detail', '')}" for one in records if one["host"] == primary.name]
        wanted = ("login ", "schema CREATE TABLE", "privilege GRANT SELECT", "privilege DROP USER")
        return {start for start in wanted if not any(line.startswith(start) for line in seen)}

    wait_until(lambda: not any(map(list_missing, monitors)), 120, 2)
    for monitor in monitors:
        assert not list_missing(monitor), f"{monitor.name} lacks these records of {primary.name}"
        assert not search(monitor, secret, "audit") + search(monitor, secret, "logs")


def test_login_grant_and_new_table_reach_every_monitoring_server(lab: Lab) -> None:
    fleet, injector = lab
    primaries = [host for host in fleet.running(Component.AUDIT_AGENT) if is_primary(injector, host)]
    assert primaries
    assert fleet.running(Component.MONITORING), "the topology needs a monitoring service"
    for primary in primaries:
        check_audit_trail(injector, primary, fleet.running(Component.MONITORING))
