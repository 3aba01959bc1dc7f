"""Creates the extensions that a database declares. Only a superuser can create some of them, such as PostGIS."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import psycopg
from psycopg import sql
from psycopg.conninfo import make_conninfo

from playbooks.host.database.patroni_limits import Connection

# The owner can set these for its database, and they would apply to the superuser too.
OPTIONS = "-c search_path=pg_catalog -c role=none -c default_transaction_read_only=off -c lock_timeout=30s"
ASIDE = "govcloud_aside"
MOVE_ROUTINES = """
select format('alter %%s %%s set schema %%I', kind, (pg_identify_object(class, oid, 0)).identity, %(to)s::text)
from (
    select 'routine', tableoid, oid, pronamespace, proowner from pg_proc
    union all select 'operator', tableoid, oid, oprnamespace, oprowner from pg_operator
) as objects (kind, class, oid, schema, owner)
where schema = %(schema)s::regnamespace and owner in (select oid from pg_roles where not rolsuper)
"""
GRANT_SETTINGS_TABLES = """
select format('grant insert, update, delete on %%s to %%I', unnest(extconfig)::regclass, %s::text) from pg_extension
"""


def ensure_extensions(conninfo: str, database: str, owner: str, names: Sequence[str]) -> Iterator[str]:
    """Create the missing extensions in the schema `public`, and yield each change. None is ever dropped."""
    with psycopg.connect(make_conninfo(conninfo, dbname=database, options=OPTIONS), autocommit=True) as connection:
        for name in names:
            if not connection.execute("select from pg_extension where extname = %s", [name]).rowcount:
                _create_extension(connection, name, owner)
                yield f"create extension {name} in {database}"


def _create_extension(connection: Connection, name: str, owner: str) -> None:
    """The extension's script runs as the superuser, so it must not find a function or operator of the application."""
    with connection.transaction():
        connection.execute("lock table pg_proc, pg_operator in share row exclusive mode")
        connection.execute(f"create schema {ASIDE}")
        _run_generated(connection, MOVE_ROUTINES, {"schema": "public", "to": ASIDE})
        connection.execute(sql.SQL("create extension {} schema public cascade").format(sql.Identifier(name)))
        _run_generated(connection, MOVE_ROUTINES, {"schema": ASIDE, "to": "public"})
        connection.execute(f"drop schema {ASIDE}")
        # Such a table is PostGIS's spatial_ref_sys, to which applications add local coordinate systems.
        _run_generated(connection, GRANT_SETTINGS_TABLES, [owner])


def _run_generated(connection: Connection, query: str, values: Sequence[str] | dict[str, str]) -> None:
    for (statement,) in connection.execute(query.encode(), values).fetchall():
        connection.execute(statement.encode())
