"""SQL files that run once, in PostgreSQL. The same cases run in MySQL with the other tests of its member."""

import psycopg
import pytest

from playbooks.host.applications.records import ScriptFailed
from tests.playbooks.host.applications.conftest import build_owner_conninfo
from tests.playbooks.host.applications.sql_file_cases import CASES, SqlDeployment

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("check", CASES)
def test_sql_files_run_once(check, connect, shared_pair, tmp_path) -> None:
    """No case may run a vendor's DROP TABLE on existing rows."""
    options = {"autocommit": True, "options": "-c default_transaction_read_only=off", "client_encoding": "UTF8"}
    with psycopg.connect(build_owner_conninfo(shared_pair[0]), **options) as own:

        def query(statement: str) -> list:
            cursor = own.execute(statement)
            return cursor.fetchall() if cursor.description else []

        check(SqlDeployment(connect(), query, tmp_path))


def test_a_script_that_times_out_leaves_neither_changes_nor_a_record(connect) -> None:
    """The next deployment can therefore run it."""
    (store := connect()).read()
    with pytest.raises(ScriptFailed):
        store.run_script("CREATE TABLE fees (); SELECT pg_sleep(100)", "slow", 1)
    assert (store.has_tables(), store.read().records) == (False, {})
