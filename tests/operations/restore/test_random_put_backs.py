"""Takes generated schemas through `app load`, backup, damage and put-back, and compares what the application sees.

GOVCLOUD_TEST_SCHEMAS=COUNT or FIRST:COUNT runs other seeds than the default ones.
"""

import random
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from unittest.mock import Mock

import psycopg
import pytest

from govcloud.errors import GateRefused, GovcloudError
from operations.restore import postgresql_dumps
from tests.operations.restore.backed_up_cluster import OWNER, BackedUpCluster, open_backed_up_cluster
from tests.playbooks.host.backup.application_view import ApplicationView, find_reissued_identifiers, list_differences
from tests.playbooks.host.backup.random_schemas import RandomSchema, RandomTable, generate_schema, list_seeds

pytestmark = pytest.mark.slow
SEEDS, BATCH = list_seeds(4), 20
ROW_DAMAGE = (
    "DELETE FROM {table}",
    "UPDATE {table} SET name = 'wrong', paid = '2030-01-01'",
    "TRUNCATE {table} RESTART IDENTITY CASCADE",
    "DROP TABLE {table} CASCADE",
    "DROP TABLE {child} CASCADE",
    "DELETE FROM {child}",
)
OTHER_DAMAGE = (
    "DROP FUNCTION fee CASCADE",
    "DROP FUNCTION stamp CASCADE",
    "CREATE OR REPLACE FUNCTION count_matches() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT -1'",
    "DROP INDEX by_key",
    "REFRESH MATERIALIZED VIEW daily WITH NO DATA",
    "ALTER TABLE {table} DISABLE ROW LEVEL SECURITY",
    'ALTER TABLE {table} ALTER name TYPE text COLLATE "POSIX"',
    "ALTER TABLE {table} RENAME TO renamed",
    "ALTER DATABASE {database} SET timezone = 'Etc/GMT+12'",
    "ALTER SEQUENCE receipts RESTART",
    "SELECT lo_unlink(oid) FROM pg_largeobject_metadata",
)


@dataclass
class Accident:
    """A generated database that was damaged after the restore point. `tables` are those to put back one by one."""

    schema: RandomSchema
    then: ApplicationView
    busiest: ApplicationView = field(default_factory=dict)
    damage: list[str] = field(default_factory=list)
    tables: list[str] = field(default_factory=list)

    @property
    def database(self) -> str:
        return f"seed_{self.schema.seed}"


def try_statement(cluster: BackedUpCluster, accident: Accident, statement: str) -> bool:
    """Run a statement once for each unit that a policy may show. Return false if the schema does not allow it."""
    with cluster.log_in(accident.database) as session:
        for unit in ("east", "west") if statement.startswith(("DELETE", "UPDATE")) else ("east",):
            try:
                session.execute(f"SET app.unit = {unit}; {statement}".encode())
            except psycopg.DatabaseError:
                return False
    accident.damage.append(statement)
    return True


def choose_damage(rng: random.Random, statements: tuple[str, ...], table: RandomTable, database: str) -> Iterator[str]:
    child = rng.choice(table.children or [table.name])
    for statement in rng.sample(statements, len(statements)):
        yield statement.format(table=table.name, child=child, database=database)


def cause_damage(cluster: BackedUpCluster, accident: Accident) -> None:
    """Issue more identifiers, and then damage one table's rows or, for every third seed, a definition.

    The rows of even seeds are put back by table, and all else by database.
    """
    rng = random.Random(accident.schema.seed)
    table = rng.choice([one for one in accident.schema.tables if not one.is_unlogged])
    is_rows = accident.schema.seed % 3 != 2
    try_statement(cluster, accident, "SELECT nextval(seqrelid) FROM pg_sequence, generate_series(1, 50)")
    accident.busiest = cluster.describe(accident.database)
    statements = choose_damage(rng, ROW_DAMAGE if is_rows else OTHER_DAMAGE, table, accident.database)
    assert any(try_statement(cluster, accident, statement) for statement in statements)
    if is_rows and accident.schema.seed % 2 == 0:
        if "DROP" in (last := accident.damage[-1]):
            accident.tables = [last.removeprefix("DROP TABLE ").removesuffix(" CASCADE")]
        else:
            accident.tables = [rng.choice((table.name, table.bare_name))]
            # A put-back of a table does not empty a view that has been filled since the restore point.
            is_filled = try_statement(cluster, replace(accident, damage=[]), "TABLE daily")
            if is_filled and "forced-policy" not in accident.schema.features:
                try_statement(cluster, accident, "REFRESH MATERIALIZED VIEW daily")
        accident.tables += (
            one.name for one in accident.schema.tables if one.bare_name == "notes" and not one.is_unlogged
        )


def load_own_dump(cluster: BackedUpCluster, database: str) -> None:
    site, report = cluster.service.site, Mock(changes=[])
    site.run("pg_dump", "--format=custom", f"--file={site.folder}/dump", database)
    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        patch.setattr(postgresql_dumps, "find_size_limit", lambda *_: 1 << 30)
        dump = [(site.folder / "dump").read_bytes()]
        postgresql_dumps.compare_dump(cluster.service, database, dump, report, stack)[0].put_back()


def create_database(cluster: BackedUpCluster, seed: int) -> Accident:
    """Half of the schemas without a policy reach the backup through a load. The others come from plain SQL."""
    schema = generate_schema(seed)
    with cluster.log_in("postgres", "postgres") as admin:
        schema.create_database(admin, database := f"seed_{seed}", OWNER)
    cluster.query(database, schema.script)
    if seed % 4 > 1 and "policy" not in schema.features:
        load_own_dump(cluster, database)
    return Accident(schema, cluster.describe(database))


def put_back_and_compare(cluster: BackedUpCluster, accident: Accident) -> list[str]:
    """Return what is wrong after the put-back. A refusal of --table must name a remedy that works."""
    try:
        for table in accident.tables:
            cluster.put_back(accident.database, table)
    except GateRefused as refusal:
        if "--database" not in refusal.fix.en:
            raise
        accident.tables = []
    if not accident.tables:
        cluster.put_back(accident.database)
    now = cluster.describe(accident.database)
    faults = [*list_differences(accident.then, now, ["next"]), *find_reissued_identifiers(accident.busiest, now)]
    if not faults and (again := cluster.compare(accident.database)).changes:
        return [f"a second restore finds {again.differences}"]
    return faults


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("first", SEEDS[::BATCH])
def test_application_sees_what_it_saw_at_the_restore_point(first: int) -> None:
    """The schemas of one batch share a backup and its restore."""
    failures = []
    with open_backed_up_cluster() as cluster:
        accidents = [create_database(cluster, seed) for seed in range(first, min(first + BATCH, SEEDS.stop))]
        at = cluster.mark_restore_point()
        for accident in accidents:
            cause_damage(cluster, accident)
        with cluster.restore(at):
            for accident in accidents:
                try:
                    faults = put_back_and_compare(cluster, accident)
                except GovcloudError as error:
                    faults = [error.say("en")]
                if faults:
                    failures.append(f"{accident.database}, {accident.damage[1:]}, {accident.tables}: {faults[:3]}")

    assert not failures, "\n".join(failures)
