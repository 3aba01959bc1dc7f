"""After a put-back from a real backup, the application sees what it saw at the restore point."""

from collections.abc import Iterator
from dataclasses import dataclass

import psycopg
import pytest

from govcloud.errors import GateRefused, InputInvalid
from operations.restore import postgresql
from tests.dr_drills.error_codes import raises_code
from tests.operations.restore.backed_up_cluster import OWNER, BackedUpCluster, open_backed_up_cluster
from tests.playbooks.host.backup.application_view import ApplicationView, list_differences

pytestmark = pytest.mark.slow
FEES = """
CREATE TABLE fees (id serial PRIMARY KEY, paid timestamptz, day date CHECK (paid::date = day), amount int);
INSERT INTO fees (paid, day, amount) VALUES ('2026-01-01 07:30+08', '2026-01-01', 100), ('2026-01-01 09:00+08', '2026-01-01', 20);
CREATE MATERIALIZED VIEW daily AS SELECT paid::date AS day, sum(amount) FROM fees GROUP BY 1;
"""
CASES = """
CREATE TABLE cases (unit text, name text COLLATE "zh-x-icu"); INSERT INTO cases VALUES ('east', '张'), ('east', '阿'), ('west', '王');
CREATE MATERIALIZED VIEW case_count AS SELECT count(*) FROM cases;
CREATE POLICY own_unit ON cases USING (unit = current_setting('app.unit', true));
ALTER TABLE cases ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
"""
# For each database: what it had at the restore point, and what happened afterwards.
HISTORY = {
    "whole": (
        f"""{FEES}{CASES}
        CREATE MATERIALIZED VIEW closing AS SELECT count(*) FROM fees; INSERT INTO fees (amount) VALUES (1);
        CREATE UNLOGGED TABLE visits (id serial, fee int REFERENCES fees ON DELETE SET NULL); INSERT INTO visits DEFAULT VALUES;
        CREATE SEQUENCE falling INCREMENT -1; CREATE SEQUENCE moved; CREATE SEQUENCE dropped; CREATE SEQUENCE unused START 7;
        CREATE TABLE misencoded (raw text); CREATE TABLE large AS SELECT repeat('x', 999) AS raw FROM generate_series(1, 9000)""",
        """SELECT nextval(seqrelid) FROM pg_sequence, generate_series(1, 100) WHERE seqrelid <> 'unused'::regclass;
        DELETE FROM fees; ALTER SEQUENCE moved RENAME TO elsewhere; DROP SEQUENCE dropped""",
    ),
    "objects": (
        """CREATE TABLE permits (id int CHECK (id BETWEEN 1 AND 9 AND id <> 5), state varchar(9) CHECK (state IN ('a', 'b')));
        CREATE FUNCTION fee(int) RETURNS int LANGUAGE sql AS 'SELECT 10'; CREATE VIEW bills AS SELECT fee(id) FROM permits""",
        "DROP FUNCTION fee CASCADE",
    ),
    "rows": (
        f"""{FEES}{CASES}
        CREATE TABLE "Pay" (id int, phone text); CREATE TABLE pay_2026 () INHERITS ("Pay");
        CREATE DOMAIN small AS int; ALTER TABLE "Pay" ADD size small; INSERT INTO pay_2026 VALUES (1, '123', 99);
        ALTER DOMAIN small ADD CHECK (VALUE < 9) NOT VALID;
        ALTER TABLE "Pay" ADD CONSTRAINT dialable CHECK (length(phone) = 11) NOT VALID;
        COMMENT ON CONSTRAINT dialable ON "Pay" IS 'since May'; CREATE TABLE pay_2027 () INHERITS ("Pay");
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''fired''; END';
        CREATE TRIGGER refuse BEFORE INSERT ON pay_2026 FOR EACH ROW EXECUTE FUNCTION refuse();
        ALTER TABLE pay_2026 ENABLE ALWAYS TRIGGER refuse""",
        """DELETE FROM "Pay"; UPDATE fees SET amount = 0; REFRESH MATERIALIZED VIEW daily;
        SET app.unit = 'east'; DELETE FROM cases""",
    ),
    "dropped": (
        """CREATE SCHEMA office; CREATE TYPE office.mood AS ENUM ('calm');
        CREATE TABLE office.people (id serial PRIMARY KEY, mood office.mood); INSERT INTO office.people (mood) VALUES ('calm');
        CREATE TABLE pets (owner int REFERENCES office.people, kind text, UNIQUE (owner, kind)) PARTITION BY LIST (kind);
        CREATE TABLE cats PARTITION OF pets FOR VALUES IN ('cat'); INSERT INTO pets VALUES (1, 'cat');
        CREATE TABLE fines (n int) PARTITION BY LIST (n); CREATE TABLE all_fines PARTITION OF fines DEFAULT;
        INSERT INTO fines VALUES (-1); ALTER TABLE fines ADD CHECK (n > 0) NOT VALID;
        CREATE VIEW owners AS SELECT mood FROM office.people, cats; CREATE MATERIALIZED VIEW moods AS TABLE office.people""",
        "INSERT INTO office.people SELECT FROM generate_series(1, 100); DROP TABLE cats, fines CASCADE; DROP SCHEMA office CASCADE",
    ),
    "gone": ("CREATE TABLE receipts (id serial)", "INSERT INTO receipts SELECT FROM generate_series(1, 100)"),
    "refused": (
        f"""{CASES} CREATE UNLOGGED TABLE visits AS SELECT 1 AS id; CREATE TABLE names (name text COLLATE "zh-x-icu");
        CREATE TABLE "Users" (); CREATE TABLE users ()""",
        """ALTER TABLE cases DISABLE ROW LEVEL SECURITY; ALTER TABLE visits ADD more int;
        ALTER TABLE names ALTER name TYPE text COLLATE "C" """,
    ),
}


@dataclass(frozen=True)
class DamagedCluster:
    """The cluster after HISTORY, and what the application saw in each database at the restore point."""

    cluster: BackedUpCluster
    then: dict[str, ApplicationView]

    def list_differences(self, database: str) -> list[str]:
        return list_differences(self.then[database], self.cluster.describe(database), ignored=["next"])


@pytest.fixture(scope="module")
def damaged() -> Iterator[DamagedCluster]:
    with open_backed_up_cluster() as cluster:
        for name, (schema, _) in HISTORY.items():
            create = f"CREATE DATABASE {name} OWNER {OWNER}", f"ALTER DATABASE {name} SET timezone = 'Asia/Shanghai'"
            cluster.query("postgres", *create, role="postgres")
            cluster.query(name, schema)
        with cluster.log_in("whole") as session:
            for table in ("misencoded", "large"):
                with session.cursor().copy(f"COPY {table} FROM STDIN (ENCODING SQL_ASCII)".encode()) as copy:
                    copy.write("泉州\n".encode("gbk"))
        then, at = {name: cluster.describe(name) for name in HISTORY}, cluster.mark_restore_point()
        for name, (_, damage) in HISTORY.items():
            cluster.query(name, damage)
        cluster.query("postgres", "DROP DATABASE gone", role="postgres")
        with cluster.restore(at):
            yield DamagedCluster(cluster, then)


def test_database_comes_back_without_reissuing_identifiers(damaged: DamagedCluster, monkeypatch) -> None:
    """An outdated view, an unlogged table and invalid bytes stay as they were. Clients draw numbers until the swap."""
    cluster, copy, latest = damaged.cluster, postgresql.copy_to_primary, list[int]()

    def draw_numbers() -> None:
        latest.append(cluster.query("whole", "SELECT setval('fees_id_seq', 5000), setval('elsewhere', 600)")[0][0])

    monkeypatch.setattr(postgresql, "copy_to_primary", lambda *arguments: copy(*arguments[:4], draw_numbers))

    report = cluster.put_back("whole")

    assert (damaged.list_differences("whole"), report.differences["public.visits"]) == ([], "unknown")
    names = "fees_id_seq", "moved", "unused", "falling", "visits_id_seq", "dropped"
    ((*exact, dropped),) = cluster.query("whole", "SELECT " + ", ".join(f"nextval('{name}')" for name in names))
    assert (exact, 100 < dropped < 200) == ([latest[0] + 1, 601, 7, -101, 102], True)


def test_dropped_database_continues_its_sequences(damaged: DamagedCluster) -> None:
    """The restored copy has issued no value yet."""
    damaged.cluster.put_back("gone")

    assert damaged.cluster.query("gone", "INSERT INTO receipts DEFAULT VALUES RETURNING id > 100") == [(True,)]


def test_lost_function_and_view_are_differences(damaged: DamagedCluster) -> None:
    """Checks that PostgreSQL prints differently after a load are none."""
    report = damaged.cluster.put_back("objects")

    assert report.differences == {"FUNCTION public.fee(integer)": "missing", "VIEW public.bills": "missing"}
    assert [line for line in damaged.list_differences("objects") if not line.startswith("constraint")] == []
    assert damaged.cluster.compare("objects").differences == {}


def test_rows_come_back_past_rules_that_they_predate(damaged: DamagedCluster) -> None:
    """Children and refreshed views come with a table. The kept rows are as hidden as the table's."""
    assert damaged.list_differences("rows")

    (*_, report) = (damaged.cluster.put_back("rows", table) for table in ("pay", "fees", "cases"))

    assert damaged.list_differences("rows") == []
    comment = "SELECT obj_description(oid) FROM pg_constraint WHERE conname = 'dialable' AND conislocal"
    assert damaged.cluster.query("rows", comment) == [("since May",)]
    kept = f"TABLE {report.changes[0].kept[0]}"
    assert [len(damaged.cluster.query("rows", kept, role=role)) for role in (OWNER, "postgres")] == [0, 1]
    with pytest.raises(psycopg.errors.CheckViolation):
        damaged.cluster.query("rows", "INSERT INTO pay_2027 VALUES (2, '123')")


def test_dropped_tables_come_back_with_what_went_with_them(damaged: DamagedCluster) -> None:
    """The view needs both tables, so it returns with the second. Only the WAL knows the last identifier."""
    first, second, _ = (damaged.cluster.put_back("dropped", table) for table in ("people", "cats", "fines"))

    assert damaged.list_differences("dropped") == []
    assert ["VIEW public.owners" in report.differences for report in (first, second)] == [False, True]
    assert damaged.cluster.query("dropped", "SELECT nextval('office.people_id_seq') > 101") == [(True,)]


def test_what_cannot_be_restored_is_refused_with_a_working_remedy(damaged: DamagedCluster) -> None:
    """Rows would be seen or sorted differently, or are in no backup."""
    for table, error, code in (
        ("cases", GateRefused, "restore-schema-changed"),
        ("names", GateRefused, "restore-schema-changed"),
        ("visits", GateRefused, "restore-table-unlogged"),
        ("Users", InputInvalid, "restore-table-ambiguous"),
        ("", GateRefused, "restore-table-unlogged"),
    ):
        with raises_code(error, code):
            damaged.cluster.put_back("refused", table)

    damaged.cluster.query("refused", "ALTER TABLE visits RENAME TO aside")
    damaged.cluster.put_back("refused")

    assert [line.partition(":")[0] for line in damaged.list_differences("refused")] == ["rows of public.visits"]
