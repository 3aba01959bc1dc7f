"""Quanzhou's data platform in small: rows flow from the province through five stores to two counties."""

from __future__ import annotations

from itertools import pairwise
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from tests.lab.flow_city import FlowCity, keep_writing, open_flow_city

pytestmark = [pytest.mark.lab, pytest.mark.city]
STORES = ("aligned", "integrated", "basic", "topic", "shared")
TABLE = "CREATE TABLE residents (id serial, county text, PRIMARY KEY (id, county))"
INSERT = "INSERT INTO residents (county) SELECT (ARRAY['jinjiang', 'dehua', 'anxi'])[1 + floor(random() * 3)]"
ROWS = "SELECT county || id FROM residents"


def declare_flows(city: FlowCity) -> None:
    for database in ("province", "dehua"):
        city.outside.query(f"CREATE DATABASE {database} OWNER app")
        with city.connect_outside(database) as connection:
            connection.execute(TABLE + (f"; {INSERT} FROM generate_series(1, 10000)" if database == "province" else ""))
    for store in STORES:
        city.query_primary(store, f"SET ROLE {store}; {TABLE}")
    city.query("counties-south-1", "jinjiang", f"SET ROLE jinjiang; {TABLE}")
    flows = {target: {"source": source, "target": target} for source, target in pairwise(("outside/province", *STORES))}
    for county, target in (("jinjiang", "jinjiang"), ("dehua", "outside/dehua")):
        flows[county] = {"source": "shared", "target": target, "where": {"county": [county]}}
    city.declare(data_flows={f"to-{name}": flow | {"tables": ["residents"]} for name, flow in flows.items()})


@pytest.fixture(scope="module")
def city():
    with open_flow_city() as opened:
        declare_flows(opened)
        opened.deploy()
        yield opened


def test_each_county_gets_its_rows_through_a_site_loss(city: FlowCity):
    """The stores' primary is lost, which is the source of six flows and the target of five."""
    city.wait_until_healthy()
    if city.find_primary_site() != "north":
        city.run_drill("switchover", "--service", "records", "--site", "north")
    with keep_writing(f"{INSERT} RETURNING county || id", lambda: city.connect_outside("province")) as written:
        report = city.run_drill("site-network-loss", "--service", "records", "--site", "north")
    city.run("flow compare")

    (rule,) = (reason for reason in report["reasons"] if reason["rule"] == "R18")
    print(len(written), "marked rows;", rule["en"], city.read_flows())
    assert (rule["verdict"], city.find_primary_site()) == ("pass", "south")
    with city.connect_outside("province") as province, city.connect_outside("dehua") as dehua:
        sent, received = ({row for (row,) in side.execute(ROWS)} for side in (province, dehua))
    assert set() < {row for row, _ in written} < sent == set(city.query_primary("shared", ROWS).split())
    for county, rows in (("dehua", received), ("jinjiang", city.query("counties-south-1", "jinjiang", ROWS).split())):
        assert set(rows) == {row for row in sent if row.startswith(county)}


def test_differing_row_is_reported_and_resynchronised(city: FlowCity):
    """The resynchronisation needs a second person, and leaves a report."""
    city.query("counties-south-1", "jinjiang", "INSERT INTO residents VALUES (-1, 'local')")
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
    assert wait_until(lambda: not city.query_primary("shared", left), 60, 2)
    assert city.query_primary("shared", f"{ROWS} LIMIT 1")
