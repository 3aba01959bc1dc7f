"""What a self-managed application gets on a lab city: routing, a bucket, limits, and a restore of its database alone.

GOVCLOUD_TEST_TOPOLOGY has the same meaning as in test_applications.py. The tests remove the applications that they add.
"""

import secrets
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

import psycopg
import pytest

from govcloud.polling import wait_until
from health.probes.gslb import resolve_name
from inventories.applications import ApplicationInstance
from tests.lab.application_city import ApplicationCity
from tests.lab.serve.approvers import create_approvers

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]

NEEDS = {"db": {"database": "records", "connections": 3, "size_gb": 1}, "docs": {"bucket": "files"}}
PROBE = {
    "ready": "/",
    "write": [{"sql": "INSERT INTO marks VALUES ({mark})"}],
    "read": [{"sql": "SELECT mark FROM marks WHERE mark = {mark}", "contains": "{mark}"}],
}
SERVE = ("systemd-run", "--collect", "--unit=registry", "python3", "-m", "http.server", "-d", "/srv", "443")


@dataclass(frozen=True)
class Tenants:
    """Two self-managed applications and their credentials. Only `registry` has servers."""

    city: ApplicationCity
    registry: dict[str, Any]
    neighbour: dict[str, Any]

    def run_sql(self, values: dict[str, Any], statement: str) -> list[tuple[Any, ...]]:
        with self.city.connect(values) as session:
            cursor = session.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def run_on_server(self, instance: ApplicationInstance, *argv: str) -> None:
        """Run a command as the department would. Its servers have the same name at each site."""
        self.city.run_on(f"{instance.site}/{instance.name.removesuffix(f'.{instance.site}')}", *argv)


@pytest.fixture(scope="module")
def tenants(application_city: ApplicationCity) -> Iterator[Tenants]:
    city = application_city
    registry, neighbour = (f"{name}{secrets.token_hex(2)}" for name in ("registry", "neighbour"))
    stored = (f"petitions_{key}_{need}" for key in (registry, neighbour) for need in NEEDS)
    retire = [word for name in stored for word in ("--retire-data", name)]
    with city.restore_afterwards(city.path, *retire):
        city.run("lab up", "--boot", "all")
        with city.edit_applications("petitions") as applications:
            applications[neighbour] = {"template": "external", "tier": "important", "needs": NEEDS}
            applications[registry] = {**applications[neighbour], "template": "web", "port": 443, "probe": PROBE}
        city.deploy()
        found = Tenants(city, *city.read_values(f"petitions-{registry}", f"petitions-{neighbour}"))
        found.run_sql(found.registry, "CREATE TABLE marks (mark text)")
        for instance in city.read_application(found.registry["app"]["name"]).instances:
            found.run_on_server(instance, *SERVE)
        city.wait_until_healthy()
        yield found


def test_dns_follows_the_departments_own_servers(tenants: Tenants) -> None:
    """A server that stops answering leaves the DNS answers, and `status` names it."""
    city, app = tenants.city, tenants.registry["app"]
    north, south = (one for one in city.read_application(app["name"]).instances if one.active)

    def list_answers() -> set[str]:
        return {one for server in app["dns_servers"] for one in resolve_name(server, app["dns_name"], 5.0).addresses}

    assert list_answers() == {north.address, south.address}
    tenants.run_on_server(north, "systemctl", "stop", "registry")
    try:
        assert wait_until(lambda: list_answers() == {south.address}, 30.0, 0.5)
        assert north.name in city.run("status", expect=1).out
    finally:
        tenants.run_on_server(north, *SERVE)
        city.wait_until_healthy()


def test_self_managed_application_is_drilled(tenants: Tenants) -> None:
    """Govcloud never logs in to its servers, and still counts its records."""
    city = tenants.city
    report = city.run_drill("site-network-loss-fast", "--site", city.find_primary_site())
    entry = report["applications"][tenants.registry["app"]["name"]]
    city.wait_until_healthy()

    assert (entry["result"], entry["records"]["lost"]) == ("pass", 0)
    assert entry["records"]["acknowledged"] > 0


def test_bucket_belongs_to_one_application(tenants: Tenants) -> None:
    """Both buckets have the same name, in different accounts."""
    assert tenants.city.send_s3_request(tenants.registry, "deed", "-X", "PUT", "--data-binary", "signed")[1] == "200"
    assert tenants.city.send_s3_request(tenants.registry, "deed") == ("signed", "200")
    assert tenants.city.send_s3_request(tenants.neighbour, "deed")[1] == "404"


def test_application_that_exhausts_its_connections_affects_no_other(tenants: Tenants) -> None:
    """The fourth connection exceeds the declared three."""
    with ExitStack() as sessions:
        for _ in range(3):
            sessions.enter_context(tenants.city.connect(tenants.neighbour))
        with pytest.raises(psycopg.OperationalError, match="too many connections"):
            tenants.city.connect(tenants.neighbour)

        assert tenants.run_sql(tenants.registry, "SELECT 1") == [(1,)]


def test_database_over_its_size_becomes_read_only_alone(tenants: Tenants) -> None:
    """The department can free the space itself. The table is unlogged, so that the test writes no gigabyte of WAL."""
    neighbour = tenants.neighbour

    def is_read_only() -> bool | None:
        try:
            return tenants.run_sql(neighbour, "SHOW transaction_read_only") == [("on",)]
        except psycopg.OperationalError:  # the limit ends the role's sessions whenever it changes
            return None

    tenants.run_sql(neighbour, "CREATE UNLOGGED TABLE exports (page text) WITH (fillfactor = 10)")
    tenants.run_sql(neighbour, "INSERT INTO exports SELECT repeat('x', 900) FROM generate_series(1, 132000)")
    assert wait_until(is_read_only, 60.0, 1.0)
    tenants.run_sql(tenants.registry, "INSERT INTO marks VALUES ('still writable')")

    with tenants.city.connect(neighbour) as session:
        session.execute("SET default_transaction_read_only = off")
        session.execute("DROP TABLE exports")
    assert wait_until(lambda: is_read_only() is False, 60.0, 1.0)
    tenants.city.wait_until_healthy()


def test_one_database_is_restored_while_another_keeps_its_newer_rows(tenants: Tenants) -> None:
    """The application reconnects with its unchanged credentials and owns the restored table."""
    city, both = tenants.city, (tenants.registry, tenants.neighbour)
    for values in both:
        tenants.run_sql(values, "CREATE TABLE cases AS SELECT 1 AS id")
    ((target_time,),) = tenants.run_sql(tenants.registry, "SELECT now()::text")
    for values in both:
        tenants.run_sql(values, "INSERT INTO cases VALUES (2)")
    key, approval = create_approvers(city.scratch, city.path, ["li.na"])["li.na"], city.scratch / "li.na.approval"
    options = ("--at", target_time, "--database", tenants.registry["db"]["name"], "--put-back", "--yes", "--json")

    plan = city.run("restore", *options, "--keep", expect=4).document["plan_sha256"]
    city.run("approve", "--plan", plan, "--as", "li.na", "--key", key, "--output", approval)
    city.run("restore", *options, "--approval", approval)

    assert tenants.run_sql(tenants.registry, "DELETE FROM cases RETURNING id") == [(1,)]
    assert tenants.run_sql(tenants.neighbour, "SELECT id FROM cases ORDER BY id") == [(1,), (2,)]
