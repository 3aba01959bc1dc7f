"""The migration of a database between real PostgreSQL databases: one side is open, and it has every row."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from itertools import count

import psycopg
import pytest

from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.settings import FlowEndpoint, FlowProblem
from tests.playbooks.host.flows.conftest import build_flow, create_database

pytestmark = pytest.mark.slow
INSERT = "INSERT INTO visits (scan) VALUES (lo_from_bytea(0, 'scan')) RETURNING id"


class Killed(BaseException):
    """Ends an operation without running its error handlers."""


@pytest.fixture
def target(server):
    return create_database(server, "SELECT")


@pytest.fixture
def flow(source, target):
    """A started migration, whose account at the old server is no superuser."""
    source.run(f"ALTER ROLE flow_{source.name} REPLICATION", "postgres")
    source.run(f"""CREATE TABLE visits (id serial PRIMARY KEY, scan oid) PARTITION BY RANGE (id);
        CREATE TABLE visits_all PARTITION OF visits DEFAULT; CREATE EXTENSION citext;
        CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM people; {INSERT}""")
    spec = replace(build_flow(source, target, max_downtime_s=60), source=FlowEndpoint(source.endpoint.conninfo, "a"))
    with open_migration(spec, is_starting=True) as migration:
        assert migration.start_copy()["rows"] == 3
    return spec


def list_open(*databases):
    found = []
    for database in databases:
        with suppress(psycopg.OperationalError), database.connect():
            found.append(database)
    return found


def test_rollback_keeps_rows_sequences_and_large_objects(flow, source, target):
    """A transaction that is open at the cut-over cannot commit afterwards."""
    with open_migration(flow) as migration, source.connect() as late:
        source.run(INSERT)
        late.execute("BEGIN")
        migration.switch_to(migration.new)
        with pytest.raises(psycopg.OperationalError):
            late.execute(f"{INSERT}; COMMIT")
        assert (list_open(source, target), migration.catch_up()) == ([target], "cut-over")
        assert (target.run(INSERT), target.run("TABLE total")) == ([(3,)], [(2,)])
        with pytest.raises(FlowProblem, match="target-in-use"):
            migration.start_copy()
        migration.switch_to(migration.old)
        source.run(INSERT)
        assert (list_open(source, target), migration.catch_up()) == ([source], "following")
    assert source.run("SELECT id, lo_get(scan) FROM visits ORDER BY 1") == [(n, b"scan") for n in (1, 2, 3, 4)]
    assert source.read("visits") == target.read("visits")


def test_refused_cut_over_leaves_the_old_database_open(flow, source, target, monkeypatch):
    """The table and the prepared transaction appear at the last moment, after the comparison."""
    with open_migration(replace(flow, max_downtime_s=0)) as migration:
        with source.connect("postgres"), pytest.raises(FlowProblem, match="privileged-client: postgres"):
            migration.switch_to(migration.new)
        for late, problem, undo in (
            ("CREATE TABLE late (id int PRIMARY KEY)", "objects-differ.*public.late", "DROP TABLE late"),
            (f"BEGIN; {INSERT}; PREPARE TRANSACTION 'xa'", "prepared-transaction: xa", "COMMIT PREPARED 'xa'"),
            (INSERT, "downtime-exceeded", INSERT),
        ):
            monkeypatch.setattr(
                "playbooks.host.flows.gates.DatabaseGate.check_clients", lambda _, late=late: source.run(late)
            )
            with pytest.raises(FlowProblem, match=problem):
                migration.switch_to(migration.new)
            source.run(undo)
            assert list_open(source, target) == [source]
        target.run(f"GRANT CONNECT ON DATABASE {target.name} TO PUBLIC", "postgres")
        with pytest.raises(FlowProblem, match="both-open"):
            migration.catch_up()
        target.run(f"INSERT INTO people VALUES (99); REVOKE CONNECT ON DATABASE {target.name} FROM PUBLIC")
        with pytest.raises(FlowProblem, match=r"target-ahead: public.people \(1\)"):
            migration.catch_up()


def test_death_before_any_commit_leaves_one_writer(flow, source, target, monkeypatch):
    """A cut-over is killed before each write of a record in turn. The agent's next step opens exactly one side."""
    execute, acknowledged, seen = psycopg.Connection.execute, [(1,)], set()
    for fatal in count():
        calls = count()

        def die(connection, query, *args, calls=calls, fatal=fatal, **keys):
            if "INSERT INTO govcloud_flows" in query and next(calls) == fatal:
                raise Killed
            return execute(connection, query, *args, **keys)

        with suppress(Killed), open_migration(flow) as migration, monkeypatch.context() as patch:
            patch.setattr(psycopg.Connection, "execute", die)
            patch.setattr(
                "playbooks.host.flows.gates.DatabaseGate.check_clients",
                lambda _: acknowledged.extend(source.run(INSERT)),
            )
            migration.switch_to(migration.new)
        seen.add(tuple(list_open(source, target)))
        with open_migration(flow) as migration:
            migration.catch_up()
        (writer,) = list_open(source, target)
        acknowledged.extend(writer.run(INSERT))
        assert writer.run("SELECT id FROM visits ORDER BY 1") == acknowledged
        if writer is target:
            break
    assert seen == {(source,), (), (target,)}
