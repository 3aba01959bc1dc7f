"""Hangzhou: the databases of 42 systems fail over together, and the handbook reports that drill."""

from contextlib import ExitStack
from functools import partial
from itertools import pairwise

import psycopg
import pytest

from tests.lab.examples.flow_city import keep_writing
from tests.lab.examples.profiles import open_example
from topology.load import load_cloud

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
INSERT = "INSERT INTO cases VALUES (gen_random_uuid(), host(inet_server_addr())) RETURNING id || ' ' || server"


@pytest.fixture(scope="module")
def city():
    with open_example("hangzhou") as opened:
        yield opened


@pytest.fixture(scope="module")
def systems(city):
    departments = load_cloud(city.path).departments
    return city.read_values(*(f"{name}-{key}" for name, one in departments.items() for key in one.applications))


def test_all_databases_fail_over_together_and_the_handbook_has_the_result(city, systems, tmp_path):
    """Every system writes throughout, first to one server and then to the other."""
    for values in systems:
        with city.connect(values) as session:
            session.execute("CREATE TABLE IF NOT EXISTS cases (id uuid, server text)")

    with ExitStack() as stack:
        writes = [stack.enter_context(keep_writing(INSERT, partial(city.connect, one), pause_s=1)) for one in systems]
        report = city.run_drill("host-crash")
    city.run("handbook", "--output", tmp_path)

    gaps = [max(later - earlier for (_, earlier), (_, later) in pairwise(written)) for written in writes]
    print(f"{sum(map(len, writes))} writes; longest gap per system {min(gaps):.1f} to {max(gaps):.1f} s")
    assert len(systems) == 42
    for values, written in zip(systems, writes, strict=True):
        with city.connect(values) as session:
            stored = {row for (row,) in session.execute("SELECT id || ' ' || server FROM cases")}
        assert {row for row, _ in written} <= stored
        assert len({row.split()[1] for row, _ in written}) == 2
    for language in ("zh", "en"):
        assert report["run"] in (tmp_path / f"handbook.{language}.html").read_text(encoding="utf-8")


@pytest.mark.last
def test_no_system_can_open_the_database_of_another(city, systems):
    """The catalogue is checked for every pair, and a real login for each neighbour."""
    openable = "SELECT datname FROM pg_database WHERE datname ~ '_db$' AND has_database_privilege(oid, 'CONNECT')"
    for values, neighbour in pairwise([*systems, systems[0]]):
        with city.connect(values) as session:
            assert session.execute(openable).fetchall() == [(values["db"]["name"],)]
        with pytest.raises(psycopg.OperationalError, match=r"pg_hba\.conf|permission denied"):
            city.connect(values, dbname=neighbour["db"]["name"])
