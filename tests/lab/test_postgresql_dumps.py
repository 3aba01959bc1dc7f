"""`app load` of pg_dump files on a lab city.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from a copy of mysql_city.yaml.
"""

from __future__ import annotations

import base64
import gzip
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.mysql_city import ARCHIVE, TOPOLOGY
from tests.lab.serve.approvers import create_approvers

pytestmark = [pytest.mark.lab, pytest.mark.extended, pytest.mark.timeout(3600)]
LEDGER = "petitions-ledger"


@pytest.fixture(scope="module")
def city() -> Iterator[ApplicationCity]:
    with open_application_city(TOPOLOGY) as opened:
        with opened.edit_applications("petitions") as applications:
            needs = {"db": {"database": "records", "size_gb": 1}}
            applications["ledger"] = {"template": "external", "tier": "important", "needs": needs}
        opened.deploy()
        yield opened


def test_a_dump_replaces_data_only_with_an_approval(city: ApplicationCity, tmp_path: Path) -> None:
    """An empty database needs none. A truncated dump, or one for the other engine, is refused."""

    def run_sql(statement: str) -> tuple | None:
        with city.connect(city.read_values(LEDGER)[0]) as connection:
            cursor = connection.execute(statement.encode())
            return cursor.fetchone() if cursor.description else None

    run_sql("DROP TABLE IF EXISTS cases; CREATE TABLE cases AS SELECT generate_series(1, 1000) AS id, '泉州' AS title")
    pg_dump, primary = (
        "cd / && runuser -u postgres -- pg_dump {} petitions_ledger_db | base64",
        city.find_primary().name,
    )
    plain, custom = (base64.b64decode(city.run_on(primary, "sh", "-c", pg_dump.format(one))) for one in ("-cC", "-Fc"))
    run_sql("DROP TABLE cases")
    options = ("db", "--from", file := tmp_path / "dump", "--yes", "--json")

    file.write_bytes(plain[: len(plain) // 2])
    city.run("app load", LEDGER, *options, expect=3)
    file.write_bytes(gzip.compress(plain))
    city.run("app load", ARCHIVE, *options, expect=3)
    assert city.run("app load", LEDGER, *options).document["findings"]["rows"] == ["1000"]

    run_sql("DELETE FROM cases WHERE id > 7")
    file.write_bytes(custom)
    plan = city.run("app load", LEDGER, *options, expect=4).document["plan_sha256"]
    key = create_approvers(tmp_path, city.path, ["li.na"])["li.na"]
    city.run("drill approve", "--plan", plan, "--as", "li.na", "--key", key, "--to", tmp_path / "approval")
    (change,) = city.run("app load", LEDGER, *options, "--approval", tmp_path / "approval").document["changes"]

    assert run_sql("SELECT count(*), min(title) FROM cases") == (1000, "泉州")
    assert city.query_primary(change["kept"][0], "SELECT count(*) FROM cases") == "7"
    city.wait_until_healthy()
