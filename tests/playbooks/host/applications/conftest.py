"""A real PostgreSQL server for the tests of the coordination between an application's hosts."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing

import pytest

from playbooks.host.applications.records import PostgresRecords
from tests.playbooks.host.database.database_host import Instance, replicated_pair

OWNER = "desk"


def create_database(primary: Instance) -> None:
    """Create a database with an owner that has no other privileges, and that is over its size limit."""
    primary.query(
        f"DROP DATABASE IF EXISTS {OWNER} WITH (FORCE)",
        f"DROP ROLE IF EXISTS {OWNER}",
        f"CREATE ROLE {OWNER} LOGIN",
        f"ALTER ROLE {OWNER} SET default_transaction_read_only = on",
        f"ALTER ROLE {OWNER} SET synchronous_commit = off",
        f"CREATE DATABASE {OWNER} OWNER {OWNER}",
    )


def build_owner_conninfo(server: Instance) -> str:
    return f"host={server.root} port={server.port} user={OWNER} dbname={OWNER}"


@pytest.fixture(scope="package")
def shared_pair() -> Iterator[tuple[Instance, Instance]]:
    with replicated_pair() as pair:
        yield pair


@pytest.fixture
def connect(shared_pair: tuple[Instance, Instance]) -> Iterator[Callable[..., PostgresRecords]]:
    """Yield a function that gives each host its own connection to a new database."""
    create_database(shared_pair[0])
    with ExitStack() as stack:
        conninfo = build_owner_conninfo(shared_pair[0])
        yield lambda timeout=20: stack.enter_context(closing(PostgresRecords(conninfo, timeout=timeout)))
