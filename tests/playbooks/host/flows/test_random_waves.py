"""After the cut-over and the roll-back of a generated schema, the application sees what it saw before."""

import random

import pytest

from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.settings import FlowProblem
from tests.playbooks.host.backup.application_view import ApplicationView, describe_application_view, list_differences
from tests.playbooks.host.backup.random_schemas import UNITS, RandomSchema, generate_schema, list_seeds
from tests.playbooks.host.flows.conftest import OwnedDatabase, build_wave, create_database

pytestmark = pytest.mark.slow
IDENTIFY_ROWS = """
SELECT format('ALTER TABLE %s REPLICA IDENTITY FULL', oid::regclass) FROM pg_class
WHERE relkind = 'r' AND oid >= 16384 AND oid NOT IN (SELECT indrelid FROM pg_index WHERE indisprimary)
"""
REFRESH_VIEWS = """
SELECT format('REFRESH MATERIALIZED VIEW %s', oid::regclass) FROM pg_class WHERE relkind = 'm' AND relispopulated
ORDER BY oid
"""
REFUSED = {"trigger-on-replica": {"trigger", "always-trigger"}, "row-security-forced": {"policy", "forced-policy"}}


def run_generated(database: OwnedDatabase, query: str) -> None:
    with database.connect() as session:
        for (statement,) in session.execute(query).fetchall():
            session.execute(statement)


def work_and_describe(database: OwnedDatabase, schema: RandomSchema, rng: random.Random) -> ApplicationView:
    """Change some rows as the application does, and return what it then sees."""
    with database.connect() as session:
        for table in schema.tables:
            session.execute(table.build_insert(rng, rng.choice(UNITS)).encode())
            session.execute(f"UPDATE {table.name} SET name = '改', paid = paid + '9 hours' WHERE id % 3 = 0".encode())
            session.execute(f"DELETE FROM {table.name} WHERE id = {rng.randint(1, 5)}".encode())
    run_generated(database, REFRESH_VIEWS)
    return describe(database)


def describe(database: OwnedDatabase) -> ApplicationView:
    """A setting that only tunes the server is not copied."""
    with database.connect() as session:
        return {key: value for key, value in describe_application_view(session).items() if key[1] != "work_mem"}


@pytest.mark.parametrize("seed", list_seeds(5))
def test_the_application_sees_the_same_at_both_ends(server, seed: int) -> None:
    """It writes during the replication in both directions. Only what a wave cannot copy is refused."""
    schema, rng = generate_schema(seed, without=["unlogged"]), random.Random(seed)
    icu = f"TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE '{schema.collation}'" if schema.collation else ""
    source, target = (create_database(server, "SELECT", icu) for _ in range(2))
    for name, value in schema.settings.items():
        source.run(f"ALTER DATABASE {source.name} SET {name} = {value}", "postgres")
    source.run(schema.script)
    run_generated(source, IDENTIFY_ROWS)
    causes = {code for code, features in REFUSED.items() if features <= schema.features}

    with open_migration(build_wave(source, target), is_starting=True) as migration:
        if causes:
            with pytest.raises(FlowProblem) as caught:
                migration.start_copy()
            assert {one.code for one in (caught.value, *caught.value.others)} == causes
        else:
            migration.start_copy()
            for writer, reader, side in ((source, target, migration.new), (target, source, migration.old)):
                expected = work_and_describe(writer, schema, rng)
                migration.switch_to(side)
                assert list_differences(expected, describe(reader)) == []
        for side in (migration.old, migration.new):
            side.outflow.stop_publishing()
    server.query(*(f"DROP DATABASE {one.name} WITH (FORCE)" for one in (source, target)))
