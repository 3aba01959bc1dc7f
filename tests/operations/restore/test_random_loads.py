"""After `app load` of a generated schema, the application sees what it saw in the source, as it does after psql."""

import random
import re
import subprocess
from collections.abc import Iterator

import pytest

from govcloud.errors import InputInvalid
from tests.operations.restore.dump_loader import DumpLoader, open_loader
from tests.playbooks.host.backup.application_view import ApplicationView, describe_application_view, list_differences
from tests.playbooks.host.backup.random_schemas import RandomSchema, generate_schema, list_seeds

pytestmark = pytest.mark.slow
NEEDS = {"": "c", "zh-CN": "zh", "en-US": "en"}
FORMS = (
    "--format=custom",
    "--format=custom --encoding=GB18030",
    "--create",
    "--create --clean --if-exists --column-inserts --quote-all-identifiers",
    "--create --use-set-session-authorization --rows-per-insert=3 --encoding=GB18030",
)
GRANT_TO_WEB = """DO $$DECLARE statement text; BEGIN FOR statement IN
    SELECT format('GRANT ALL ON %s %I TO web', kind, nspname) FROM pg_namespace,
        unnest(ARRAY['SCHEMA', 'ALL TABLES IN SCHEMA', 'ALL SEQUENCES IN SCHEMA']) kind
        WHERE nspname !~ '^(pg_|information_schema)'
    UNION ALL SELECT format('GRANT ALL ON LARGE OBJECT %s TO web', oid) FROM pg_largeobject_metadata
    UNION ALL SELECT format('ALTER POLICY %I ON %s TO web', polname, polrelid::regclass) FROM pg_policy WHERE {}
LOOP EXECUTE statement; END LOOP; END$$"""
VIEWS_OF_SECURED_TABLES = """
SELECT count(*) FROM information_schema.tables, pg_class WHERE relrowsecurity AND relname = table_name
AND pg_class.oid IN (SELECT refobjid FROM pg_depend WHERE classid = 'pg_rewrite'::regclass)
"""


@pytest.fixture(scope="module")
def loader() -> Iterator[DumpLoader]:
    with open_loader({name: {"collation": f"icu:{icu}"} if icu else {} for icu, name in NEEDS.items()}) as opened:
        opened.cluster.server.admin("ALTER ROLE vendor CREATEDB; GRANT SET ON PARAMETER app.region TO vendor")
        yield opened


def describe(loader: DumpLoader, role: str, database: str) -> ApplicationView:
    """A setting that only tunes the server is not kept."""
    with loader.cluster.log_in(role, database) as session:
        return {key: value for key, value in describe_application_view(session).items() if key[1] != "work_mem"}


def create_source(loader: DumpLoader, schema: RandomSchema, role: str, rng: random.Random) -> bool:
    """Return whether a view reads a table that has row security."""
    with loader.cluster.open_admin() as admin:
        admin.execute("DROP DATABASE IF EXISTS source WITH (FORCE)")
        schema.create_database(admin, "source", "vendor")
    with loader.cluster.log_in("vendor", "source") as session:
        session.execute((schema.script + (GRANT_TO_WEB.format(rng.random() < 0.5) if role == "web" else "")).encode())
        return session.execute(VIEWS_OF_SECURED_TABLES).fetchall() != [(0,)]


def restore_plainly(loader: DumpLoader, dump: bytes) -> bool:
    """Replace the source with its dump by PostgreSQL's own programs, and return whether that worked."""
    loader.cluster.server.admin("DROP DATABASE source WITH (FORCE)")
    program = ["pg_restore", "--create", "-e"] if dump.startswith(b"PGDMP") else ["psql", "-Xq", "-vON_ERROR_STOP=1"]
    argv = [*program, *loader.server.address("postgres")]
    return not subprocess.run(argv, input=dump, capture_output=True, timeout=600, check=False).returncode


@pytest.mark.parametrize("seed", sorted({*list_seeds(7), 184}))
def test_the_application_sees_what_it_saw_in_the_source(loader: DumpLoader, seed: int) -> None:
    """It was the owner or a role with privileges. Only views of tables whose policies bound it may be refused."""
    schema, rng = generate_schema(seed), random.Random(seed)
    role, database = rng.choice(("vendor", "web")), f"roads_{NEEDS[schema.collation]}_db"
    has_secured_view = create_source(loader, schema, role, rng)
    expected, dump = describe(loader, role, "source"), loader.dump("source", *(form := rng.choice(FORMS)).split())
    is_restorable = restore_plainly(loader, dump)
    assert is_restorable or has_secured_view
    if is_restorable:
        restored = describe(loader, role, "source")
        # In an INSERT, pg_dump itself loses the sign of a float's negative zero.
        assert list_differences(expected, restored, ignored=["rows"] * ("insert" in form)) == []
        expected = restored
    loader.cluster.server.admin(f"ALTER DATABASE {database} RESET ALL")

    try:
        loader.load(dump, database, source_roles=[role] if "policy" in schema.features else [])
    except InputInvalid:
        has_one_rule = "forced-policy" in schema.features and not re.search(rb'TO "?web"? USING', dump)
        if has_secured_view and (not is_restorable or (role == "web" and not has_one_rule)):
            return
        raise

    actual = describe(loader, database, database)
    assert "\n".join(list_differences(expected, actual, ignored={"persistence"})) == ""
    assert {value for (aspect, _), value in actual.items() if aspect == "persistence"} == {"p"}
