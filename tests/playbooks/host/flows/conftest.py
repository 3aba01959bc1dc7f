"""Two databases on real PostgreSQL servers, with the accounts that the agent creates."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from secrets import token_hex

import psycopg
import pytest

from playbooks.host.flows.agent import ensure_accounts
from playbooks.host.flows.settings import FlowEndpoint, FlowSpec
from tests.playbooks.host.database.database_host import Instance, replicated_pair, run_as_postgres

LOGICAL = "wal_level = logical\nmax_slot_wal_keep_size = 1GB\nmax_replication_slots = 64\nmax_prepared_transactions = 2"
PEOPLE = "CREATE TABLE people (id int PRIMARY KEY, county text, note text)"


@dataclass(frozen=True)
class OwnedDatabase:
    server: Instance
    name: str

    @property
    def endpoint(self) -> FlowEndpoint:
        superuser = f"{self.server.conninfo} dbname={self.name}"
        return FlowEndpoint(f"{superuser} user=flow_{self.name}", "trusted", self.name, superuser)

    def connect(self, user: str = "") -> psycopg.Connection:
        login = {"dbname": self.name, "user": user or self.name, "client_encoding": "UTF8"}
        return psycopg.connect(self.server.conninfo, autocommit=True, **login)

    def run(self, statement: str, user: str = "") -> list:
        """Run SQL as the application does."""
        with self.connect(user) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def read(self, table: str = "people") -> list:
        return self.run(f"SELECT t::text FROM {table} t ORDER BY 1", "postgres")


def create_database(server: Instance, schema: str = PEOPLE, options: str = "") -> OwnedDatabase:
    database = OwnedDatabase(server, f"db_{token_hex(4)}")
    server.query(
        f"CREATE ROLE {database.name} LOGIN", f"CREATE DATABASE {database.name} OWNER {database.name} {options}"
    )
    with database.connect("postgres") as connection:
        ensure_accounts(connection, [{"user": f"flow_{database.name}", "database": database.name, "password": "a"}])
    database.run(schema)
    return database


def build_flow(source: OwnedDatabase, target: OwnedDatabase, **keys) -> FlowSpec:
    return FlowSpec("test", f"govcloud_{source.name[3:] * 3}", source.endpoint, target.endpoint, 60, **keys)


def build_wave(source: OwnedDatabase, target: OwnedDatabase, max_downtime_s: int = 60) -> FlowSpec:
    """Return the flow of a wave, whose account at the old server is no superuser."""
    source.run(f"ALTER ROLE flow_{source.name} REPLICATION", "postgres")
    flow = build_flow(source, target, max_downtime_s=max_downtime_s)
    return replace(flow, source=FlowEndpoint(source.endpoint.conninfo, "a"))


def dump_database(database: OwnedDatabase) -> list[str]:
    """Return the lines that pg_dump prints of a database's schema and rows, sorted, as an independent judge."""
    omitted = ("--no-owner", "--no-privileges", "--no-publications", "--exclude-schema=govcloud_flows", "-E", "UTF8")
    done = run_as_postgres("pg_dump", *omitted, f"{database.server.conninfo} dbname={database.name}")
    assert done.returncode == 0, done.stderr
    return sorted(line for line in done.stdout.splitlines() if not line.startswith(("--", "\\")))


@pytest.fixture(scope="package")
def server() -> Iterator[Instance]:
    with replicated_pair(LOGICAL) as (primary, replica):
        replica.stop("immediate")
        yield primary


@pytest.fixture
def source(server: Instance) -> OwnedDatabase:
    return create_database(server, f"{PEOPLE}; INSERT INTO people VALUES (1, 'a', 'one'), (2, 'b', 'two')")


@pytest.fixture
def target(server: Instance) -> OwnedDatabase:
    return create_database(server)
