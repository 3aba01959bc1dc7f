"""Hangzhou: the databases of 42 systems fail over together, and the handbook reports that drill."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial
from itertools import pairwise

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


def test_all_databases_fail_over_together_and_the_handbook_has_the_result(city, tmp_path):
    """Every system writes throughout, first to one server and then to the other."""
    departments = load_cloud(city.path).departments
    systems = city.read_values(*(f"{name}-{key}" for name, one in departments.items() for key in one.applications))
    for values in systems:
        with city.connect(values) as session:
            session.execute("CREATE TABLE IF NOT EXISTS cases (id uuid, server text)")

    with ExitStack() as stack:
        writes = [stack.enter_context(keep_writing(INSERT, partial(city.connect, one), pause_s=1)) for one in systems]
        report = city.run_drill("host-crash")
    city.run("handbook", "--to", tmp_path)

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
