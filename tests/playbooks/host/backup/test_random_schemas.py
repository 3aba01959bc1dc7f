"""Checks the schema generator and the description of an application's view against PostgreSQL's own programs."""

import subprocess
from collections.abc import Iterator

import pytest

from tests.playbooks.host.backup.application_view import (
    ApplicationView,
    describe_application_view,
    find_reissued_identifiers,
    list_differences,
)
from tests.playbooks.host.backup.random_schemas import RandomSchema, generate_schema, list_seeds
from tests.playbooks.host.database.application_databases import SharedCluster, shared_cluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def cluster() -> Iterator[SharedCluster]:
    with shared_cluster() as started:
        started.server.admin("CREATE ROLE app LOGIN PASSWORD 'of app'")
        yield started


def create_database(cluster: SharedCluster, schema: RandomSchema, name: str, script: str = "") -> None:
    with cluster.open_admin() as admin:
        admin.execute(f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")
        schema.create_database(admin, name, "app")
    with cluster.log_in("app", name) as session:
        session.execute(script.encode())


def describe(cluster: SharedCluster, name: str = "app") -> ApplicationView:
    with cluster.log_in("app", name) as session:
        return describe_application_view(session)


@pytest.mark.parametrize("seed", list_seeds(2))
def test_plain_dump_and_load_keep_the_view(cluster: SharedCluster, seed: int) -> None:
    """A difference that a property test finds is therefore not caused by the generator or by the description."""
    schema = generate_schema(seed, without=["forced-policy"])  # the owner would refresh a view of no rows
    create_database(cluster, schema, "app", schema.script)
    create_database(cluster, schema, "copy")

    dump = subprocess.check_output([cluster.server.programs / "pg_dump", f"{cluster.conninfo} dbname=app"], timeout=99)
    psql = [cluster.server.programs / "psql", "-qX", "-vON_ERROR_STOP=1", f"{cluster.conninfo} dbname=copy"]
    subprocess.run(psql, input=dump, check=True, timeout=99, stdout=subprocess.DEVNULL)

    assert list_differences(describe(cluster), describe(cluster, "copy")) == []


def test_each_change_shows_in_its_aspect(cluster: SharedCluster) -> None:
    """The negative control of the description."""
    schema = generate_schema(1, without=["inheritance", "partitions", "unlogged", "foreign-key"], share=1)
    create_database(cluster, schema, "app", schema.script)
    table, before = schema.tables[0].name, describe(cluster)
    for change, aspect in {
        f"ALTER TABLE {table} NO FORCE ROW LEVEL SECURITY": "rows",
        "ALTER DATABASE app SET search_path = pg_catalog": "result",
        "ALTER DATABASE app SET timezone = 'Etc/GMT+12'": "rows",
        "SELECT lo_put(oid, 0, 'x') FROM pg_largeobject_metadata; SELECT lo_create(0)": "large object",
        "SELECT nextval(seqrelid) FROM pg_sequence": "next",
    }.items():
        cluster.query("app", change)
        earlier, before = before, describe(cluster)

        assert any(line.startswith(aspect) for line in list_differences(earlier, before)), change
    assert (list(find_reissued_identifiers(earlier, before)), any(find_reissued_identifiers(before, earlier))) == (
        [],
        True,
    )
