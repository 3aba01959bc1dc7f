"""Quanzhou's data platform: rows flow from the province through five stores to two counties, and back as reports."""

from pathlib import Path

import pytest

from govcloud.polling import wait_until
from tests.lab.examples.flow_city import FlowCity, keep_writing, open_flow_city
from tests.lab.examples.profiles import read_example

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
COUNTIES = ("jinjiang", "dehua")
DATABASES = ("source_aligned", "integrated", "basic", "topic", "shared", *(f"{county}_data" for county in COUNTIES))
CREATE_TABLES = "; ".join(
    f"CREATE TABLE {table} (id serial, county text, PRIMARY KEY (id, county))"
    for table in ("residents", "legal_persons", "quanzhou_reports")
)
INSERT = "INSERT INTO residents (county) SELECT (ARRAY['jinjiang', 'dehua', 'anxi'])[1 + floor(random() * 3)]"
INSERT_REPORT = "INSERT INTO quanzhou_reports (county) VALUES ('all')"
ROWS = "SELECT county || id FROM residents"


def query(city: FlowCity, database: str, statement: str) -> str:
    return city.query_primary(database, statement, "topic" if database == "topic" else "shared")


def declare_flows(city: FlowCity) -> None:
    """Create the tables, and declare the example's flows with the lab's external server as the province."""
    city.outside.query("CREATE DATABASE exchange OWNER app")
    with city.connect_outside("exchange") as connection:
        connection.execute(f"{CREATE_TABLES}; {INSERT} FROM generate_series(1, 10000)")
    for database in DATABASES:
        query(city, database, f"SET ROLE {database}; {CREATE_TABLES}")
    query(city, "shared", INSERT_REPORT)  # A drill cannot pass for a flow without rows.
    flows = read_example("quanzhou-data")["data_flows"]
    flows["handed-down"]["source"] = flows["reports"]["target"] = "outside/exchange"
    targets = {*DATABASES, "outside/exchange"}
    city.declare(data_flows={name: flow for name, flow in flows.items() if flow["target"] in targets})


@pytest.fixture(scope="module")
def city():
    with open_flow_city("quanzhou-data") as opened:
        declare_flows(opened)
        opened.deploy()
        yield opened


def drill_under_writes(city: FlowCity, scenario: str, *options: str) -> None:
    """Run a drill while the province writes, and require that every store and county has exactly its rows."""
    city.wait_until_healthy()
    with keep_writing(f"{INSERT} RETURNING county || id", lambda: city.connect_outside("exchange")) as written:
        report = city.run_drill(scenario, "--service", "shared", *options)
    query(city, "shared", INSERT_REPORT)
    city.run("flow compare")

    (rule,) = (reason for reason in report["reasons"] if reason["rule"] == "R18")
    print(len(written), "marked rows;", rule["en"], city.read_flows())
    assert rule["verdict"] == "pass"
    with city.connect_outside("exchange") as province:
        sent = {row for (row,) in province.execute(ROWS)}
        (reports,) = province.execute("SELECT count(*) FROM quanzhou_reports").fetchone()
    assert reports == int(query(city, "shared", "SELECT count(*) FROM quanzhou_reports"))
    assert set() < {row for row, _ in written} < sent == set(query(city, "shared", ROWS).split())
    for county in COUNTIES:
        assert set(query(city, f"{county}_data", ROWS).split()) == {row for row in sent if row.startswith(county)}


def test_each_county_gets_its_rows_through_a_site_loss(city: FlowCity):
    """The primary that is lost is at one or both ends of every flow."""
    city.wait_until_healthy()
    if city.find_primary("shared").site != "donghai":
        city.run("switchover", "--service", "shared", "--to", "donghai", "--yes")

    drill_under_writes(city, "site-network-loss", "--site", "donghai")

    assert city.find_primary("shared").site == "anxi"


def test_flows_follow_a_switchover_of_one_cluster(city: FlowCity):
    """The topic store has only one server, so it cannot take part."""
    city.wait_until_healthy()
    site = city.find_primary("shared").site

    city.run("switchover", "--service", "shared", "--yes")

    assert city.find_primary("shared").site != site
    city.wait_until_healthy()
    city.run("flow compare")


def test_flows_follow_a_move_to_the_dr_site_and_back(city: FlowCity):
    """The topic store and the province stay where they are."""
    drill_under_writes(city, "full-failback")


def test_differing_row_is_reported_and_resynchronised(city: FlowCity):
    """The resynchronisation needs a second person, and leaves a report."""
    query(city, "jinjiang_data", "SET session_replication_role = replica; INSERT INTO residents VALUES (-1, 'local')")
    assert "public.residents (1)" in city.run("flow compare", "to-jinjiang", expect=1).err
    assert wait_until(lambda: city.read_flows()["to-jinjiang"]["differing_rows"] == 1, 60, 2)

    done = city.run("flow resync", "to-jinjiang", *city.approve("flow resync", "to-jinjiang"), "--json").document

    assert (done["changes"][0]["missing"], done["changes"][0]["extra"]) == (0, 1)
    assert "1 removed" in Path(done["page"]).read_text(encoding="utf-8")
    city.run("flow compare", "to-jinjiang")


@pytest.mark.last
def test_removed_flows_leave_no_slot(city: FlowCity):
    """The servers restart with fewer connections, and the targets keep their rows."""
    city.declare(data_flows={})
    city.deploy()
    left = "SELECT slot_name FROM pg_replication_slots WHERE plugin <> '' UNION SELECT pubname FROM pg_publication"
    assert wait_until(lambda: not query(city, "shared", left), 60, 2)
    assert query(city, "shared", f"{ROWS} LIMIT 1")
