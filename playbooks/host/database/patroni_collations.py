"""Prepares this host's primary for the collations that the applications' databases declare.

A collation is a locale of the C library, or `icu:` and an ICU locale. PostgreSQL fixes it when it creates a database.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

import psycopg
from psycopg import sql
from psycopg.conninfo import make_conninfo

from playbooks.host.database.patroni_extensions import OPTIONS
from playbooks.host.database.patroni_limits import Connection, alter_role

DEFAULT, ICU = "C.UTF-8", "icu:"
BUILT_IN = ("c", "c.utf8", "posix")
READ_COLLATIONS = """
select datname, coalesce('icu:' || coalesce(to_json(d) ->> 'datlocale', to_json(d) ->> 'daticulocale'), datcollate)
from pg_database d
"""
# The schema govcloud has the records of the application's agents, which create it again. Deployment creates extensions.
FIND_CONTENT = """
select pg_describe_object(classid, objid, 0) from (
    select classid, objid from pg_depend join pg_namespace n on refclassid = n.tableoid and refobjid = n.oid
    where nspname !~ '^(pg_|information_schema$|govcloud$)' and classid <> 'pg_extension'::regclass
    union all select tableoid, oid from pg_namespace where nspname !~ '^(pg_|(information_schema|govcloud|public)$)'
    union all select tableoid, oid from pg_extension where extowner in (select oid from pg_roles where not rolsuper)
    union all select 'pg_largeobject'::regclass, oid from pg_largeobject_metadata
    union all select tableoid, oid from pg_publication
) as objects
where (classid, objid) not in (select classid, objid from pg_depend where deptype = 'e')
union all select 'the setting ' || option_name from pg_db_role_setting, pg_options_to_table(setconfig)
where setdatabase = (select oid from pg_database where datname = current_database()) and option_name <> 'TimeZone'
limit 1
"""


class CollationRefused(Exception):
    """A database cannot get the collation that it declares."""


class CollationChange(NamedTuple):
    """An existing database with another collation than its need declares. Its owner has the database's name."""

    database: str
    present: str
    wanted: str


def build_locale(collation: str | None) -> sql.Composable:
    """Return the clause of CREATE DATABASE for a collation."""
    if collation and collation.startswith(ICU):
        return sql.SQL("locale_provider icu icu_locale {}").format(collation.removeprefix(ICU))
    return sql.SQL("locale {}").format(collation) if collation else sql.SQL("")


def _normalize(collation: str) -> str:
    return collation.lower().replace("utf-8", "utf8").replace("_", "-")


def _needs_package(collation: str) -> bool:
    return not collation.startswith(ICU) and _normalize(collation) not in BUILT_IN


def plan_collation_changes(connection: Connection, declared: Mapping[str, str | None]) -> list[CollationChange]:
    """Return the databases to create again, given each one's declared collation. Raises CollationRefused."""
    changes = []
    for name, present in connection.execute(READ_COLLATIONS).fetchall():
        # A locale must stay declared, or a new replica would lack it and refuse every connection after a failover.
        wanted = declared.get(name) or (DEFAULT if name in declared and _needs_package(present) else present)
        if _normalize(wanted) != _normalize(present):
            changes.append(CollationChange(name, present, wanted))
            _require_empty(connection, changes[-1])
    return changes


def _connect(connection: Connection, database: str) -> Connection:
    return psycopg.connect(make_conninfo(connection.info.dsn, dbname=database, options=OPTIONS), autocommit=True)


def _require_empty(connection: Connection, change: CollationChange) -> None:
    unfinished = "select from pg_database where datname = %s and datacl is null and not datallowconn"
    if connection.execute(unfinished, [change.database]).rowcount:  # its creation was interrupted
        return
    with _connect(connection, change.database) as database:
        found = database.execute(FIND_CONTENT).fetchone()
    if found:
        raise CollationRefused(
            f"the database {change.database} cannot change its collation from {change.present} to {change.wanted},"
            f" because it is not empty: it has {found[0]}. Set `collation: {change.present}` on the need, or add"
            " another need with the new collation and load a dump into that"
        )


def _list_open_databases(connection: Connection) -> list[str]:
    return [name for (name,) in connection.execute("select datname from pg_database where datallowconn").fetchall()]


def register_locales(connection: Connection, declared: Mapping[str, str | None]) -> Iterator[str]:
    """Let COLLATE clauses name locales that were installed after the cluster was created. Raises CollationRefused.

    template0 gets them too, because a load or a restore fills a new database that is copied from it.
    """
    if "template0" in _list_open_databases(connection):  # an earlier run was killed
        connection.execute("alter database template0 allow_connections false")
    if not _list_unknown(connection, declared):
        return
    connection.execute("alter database template0 allow_connections true")
    try:
        # This connection's database comes last, because it tells the next run that the others are done.
        for name in sorted(_list_open_databases(connection), key=connection.info.dbname.__eq__):
            with _connect(connection, name) as database:
                database.execute("select pg_import_system_collations('pg_catalog')")
    finally:
        connection.execute("alter database template0 allow_connections false")
    for name in _list_unknown(connection, declared):
        raise CollationRefused(
            f"the database {name} declares the collation {declared[name]}, which does not exist. Set `collation` to a"
            " UTF-8 locale that `locale -a` lists on this host, such as zh_CN.UTF-8, or to one such as icu:zh-CN"
        )
    yield "register the installed locales"


def _list_unknown(connection: Connection, declared: Mapping[str, str | None]) -> list[str]:
    """ICU accepts any locale, and sorts an unknown language by its root rules, so the language must be checked."""
    known = {*BUILT_IN, *(_normalize(name) for (name,) in connection.execute("select collname from pg_collation"))}

    def name_collation(collation: str) -> str:
        name = _normalize(collation)
        return f"{name.removeprefix(ICU).partition('-')[0]}-x-icu" if name.startswith(ICU) else name

    return [name for name, collation in declared.items() if collation and name_collation(collation) not in known]


def drop_empty_database(connection: Connection, change: CollationChange) -> Iterator[str]:
    """Drop a database, unless it was filled since the change was planned."""
    name = sql.Identifier(change.database)
    alter_role(connection, change.database, [sql.SQL("alter role {} nologin").format(name)])
    try:
        connection.execute(
            "select pg_terminate_backend(pid, 5000) from pg_stat_activity where datname = %s", [change.database]
        )
        _require_empty(connection, change)
        connection.execute(sql.SQL("drop database {} with (force)").format(name))
    finally:
        alter_role(connection, change.database, [sql.SQL("alter role {} login").format(name)])
    yield f"drop the empty database {change.database}, to create it with the collation {change.wanted}"
