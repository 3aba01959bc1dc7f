"""The rights and the settings of the session that loads restored data, on a real server."""

from collections.abc import Iterator

import pytest

from govcloud.errors import OutsideFailed
from playbooks.host.backup.restore_access import needs_superuser
from playbooks.host.backup.restore_tables import Server
from tests.operations.restore.test_application_database import (
    DECLARATION,
    OWN,
    REFUSE_SUPERUSER,
    point_tools_at,
    put_back,
)
from tests.playbooks.host.database.application_databases import SharedCluster, shared_cluster

pytestmark = pytest.mark.slow
CASES = "CREATE TABLE cases AS SELECT 1 AS n;"
OPERATORS_TABLE = "CREATE TABLE public.audit AS SELECT 1 AS n;"


@pytest.fixture(scope="module")
def started() -> Iterator[SharedCluster]:
    with shared_cluster() as cluster, pytest.MonkeyPatch.context() as patch:
        point_tools_at(cluster, patch)
        cluster.deploy(DECLARATION)
        cluster.server.admin(f"COMMENT ON ROLE {OWN} IS NULL")
        yield cluster


@pytest.fixture
def server(started: SharedCluster) -> Server:
    """A server with an empty database that belongs to no application."""
    server = Server(str(started.server.folder))
    drops = (f"DROP DATABASE IF EXISTS {name} WITH (FORCE);" for name in ("past", OWN, f"govcloud_kept_1_{OWN}"))
    server.ask(f"{''.join(drops)} CREATE DATABASE {OWN} OWNER {OWN}; ALTER ROLE {OWN} RESET timezone")
    return server


def take_backup(server: Server) -> None:
    server.ask(f"CREATE DATABASE past OWNER {OWN} TEMPLATE {OWN}")


@pytest.mark.parametrize(("accident", "table"), [("TRUNCATE", ""), ("TRUNCATE", "cases"), ("DROP TABLE", "cases")])
def test_a_load_has_the_owners_rights_and_time_zone(started, server: Server, accident: str, table: str) -> None:
    """One check fails for a superuser, and the other in UTC. An earlier restore left its schema to the superuser."""
    started.query(OWN, f"ALTER ROLE {OWN} SET timezone = 'Asia/Shanghai'")
    columns = "paid timestamptz CHECK (paid::date = '2030-01-01')"
    started.query(OWN, f"CREATE TABLE cases ({columns}); INSERT INTO cases VALUES ('2030-01-01'); {REFUSE_SUPERUSER}")
    take_backup(server)
    server.ask(f"CREATE SCHEMA govcloud_kept; {accident} public.cases", OWN)
    started.query(OWN, "INSERT INTO cases VALUES ('2030-01-01 12:00')" if accident == "TRUNCATE" else "")

    put_back(started, table)

    assert started.query(OWN, "SELECT string_agg(paid::text, '') FROM cases") == "2030-01-01 00:00:00+08"


def test_an_operators_table_does_not_get_the_owners_code_run_as_superuser(started, server: Server) -> None:
    """The database as a whole is refused, and each table comes back by itself."""
    started.query(OWN, CASES + REFUSE_SUPERUSER)
    server.ask(OPERATORS_TABLE, OWN)
    take_backup(server)
    server.ask("DROP TABLE public.audit, public.cases", OWN)

    with pytest.raises(OutsideFailed, match='role "postgres"'):
        put_back(started)
    put_back(started, "audit")
    put_back(started, "cases")

    owners = "SELECT string_agg(tableowner, ' ' ORDER BY tablename) FROM pg_tables WHERE schemaname = 'public'"
    assert server.ask(owners, OWN) == f"postgres {OWN}"


@pytest.mark.parametrize(
    ("code", "is_safe"),
    [
        ("ALTER TABLE cases ADD CHECK (n > 0); CREATE EXTENSION pg_trgm", True),
        ("ALTER TABLE cases ADD CHECK (query_to_xml('SELECT', true, true, '') IS NOT NULL)", False),
        ("CREATE DOMAIN amount AS int CHECK (random() < 2)", False),
        ("CREATE FUNCTION one() RETURNS int RETURN 1", False),
    ],
)
def test_the_superuser_loads_only_its_own_objects_and_no_foreign_code(started, server: Server, code, is_safe) -> None:
    """A built-in function that is not immutable can run any query."""
    started.query(OWN, CASES + code)
    assert not needs_superuser(server, OWN)

    server.ask(OPERATORS_TABLE, OWN)

    assert [needs_superuser(server, OWN, tables) for tables in ([], ["public.audit"], ["public.cases"])] == [
        is_safe,
        True,
        False,
    ]
