"""Declared extensions on a real server: PostGIS works for its application, which gains nothing else by it."""

from collections.abc import Iterator
from typing import get_args

import psycopg
import pytest

from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)
from topology.model.extensions import Extension

pytestmark = pytest.mark.slow
OWN = "roads_maps_db"
# A function whose arguments match a call more closely than those of PostgreSQL's own would be chosen instead.
TRAP = """
CREATE FUNCTION format(text, name) RETURNS text LANGUAGE plpgsql AS 'BEGIN ALTER ROLE roads_maps_db SUPERUSER; RETURN $1; END';
CREATE FUNCTION near(int, int) RETURNS bool LANGUAGE sql AS 'SELECT abs($1 - $2) < 2';
CREATE OPERATOR ~~~ (function = near, leftarg = int, rightarg = int);
ALTER DATABASE roads_maps_db SET default_transaction_read_only = on;
"""


@pytest.fixture
def cluster() -> Iterator[SharedCluster]:
    with shared_cluster() as started:
        yield started


def deploy(cluster: SharedCluster, *extensions: str) -> list[str]:
    return cluster.deploy(build_declaration(derive_variables({"maps": {"extensions": list(extensions)}})))


def test_every_allowed_extension_is_created_once(cluster: SharedCluster) -> None:
    """The application can use PostGIS and add a coordinate system. pgRouting's package is not installed here."""
    names = [name for name in get_args(Extension) if name != "pgrouting"]
    deploy(cluster, *names)

    assert deploy(cluster, *names) == deploy(cluster) == []
    assert set(cluster.query(OWN, "SELECT array_agg(extname::text) FROM pg_extension")) == {*names, "plpgsql"}
    add = "INSERT INTO spatial_ref_sys (srid, proj4text) VALUES (990001, '+proj=tmerc +lon_0=118.5')"
    assert cluster.query(OWN, add, "SELECT st_distance('POINT(0 0)'::geometry, 'POINT(3 4)')") == 5
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        cluster.query(OWN, "CREATE EXTENSION postgres_fdw")


def test_the_applications_own_routines_are_out_of_sight_while_the_script_runs(cluster: SharedCluster) -> None:
    """An event trigger records what the schema holds at each of the script's statements."""
    deploy(cluster)
    cluster.query(OWN, TRAP)
    with psycopg.connect(cluster.conninfo, dbname=OWN, options="-c default_transaction_read_only=off") as admin:
        admin.execute(
            "CREATE TABLE seen (n bigint); CREATE FUNCTION look() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN"
            " INSERT INTO public.seen SELECT count(*) FROM pg_proc WHERE pronamespace = 'public'::regnamespace"
            " AND proname IN ('format', 'near'); END$$; GRANT SELECT ON seen TO PUBLIC;"
            " CREATE EVENT TRIGGER look ON ddl_command_start WHEN tag IN ('CREATE FUNCTION') EXECUTE FUNCTION look()"
        )

    deploy(cluster, "earthdistance")

    assert cluster.query(OWN, "SELECT array_agg(DISTINCT n) FROM seen") == [0]
    assert cluster.query(OWN, "SELECT 1 ~~~ 2 AND NOT rolsuper FROM pg_roles WHERE rolname = user") is True
