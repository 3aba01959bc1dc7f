"""Creates the declared databases and their owner roles on this host's primary. Runs as postgres.

Every step can be interrupted and is finished by the next run. Only an empty database is ever dropped, to change its
collation.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import secrets
import sys
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import psycopg
from psycopg import sql

from playbooks.host.database.patroni_collations import (
    CollationRefused,
    build_locale,
    drop_empty_database,
    plan_collation_changes,
    register_locales,
)
from playbooks.host.database.patroni_extensions import ensure_extensions
from playbooks.host.database.patroni_limits import (
    ADVISORY_LOCK,
    APPLICATION_COMMENT,
    CONNECTIONS,
    CONNINFO,
    SIZE_LIMIT,
    Connection,
    DatabaseRole,
    alter_role,
    build_setting_changes,
    end_sessions,
    enforce_limits,
    measure_databases,
    read_roles,
)

ITERATIONS = 4096
LIMIT_COMMENT = "connection limit {} set by govcloud"
# No statement timeout: a checkpoint can take any time, and the caller ends this program when it makes no progress.
OPTIONS = "-c statement_timeout=0 -c lock_timeout=5s"
MAX_WAL_LOGGED_DATABASES = 4
"""Up to this many new databases are copied through the WAL, at about 4 MB each. More are copied as files, which writes
almost no WAL but forces two checkpoints each: too heavy a load on a busy cluster for adding just one database."""
SESSION_DEFAULTS = {"idle_in_transaction_session_timeout": "10min", "client_connection_check_interval": "1s"}
"""Settings for every database owner. Without the second, the statement of a killed job would run on and commit."""
PUBLIC_MAY_CONNECT = """
select datname from pg_database
where datname in ('postgres', 'template1') and has_database_privilege('public', oid, 'connect')
"""
SET_TIME_ZONE = sql.SQL("alter database {} set timezone = {}")
READ_TIME_ZONES = """
select datname, lower(option_value)
from pg_database d join pg_db_role_setting on setdatabase = d.oid and setrole = 0, pg_options_to_table(setconfig)
where option_name = 'TimeZone'
"""


class NameTaken(Exception):
    """An application's database or role name is already used by a database or role that govcloud did not create."""


def build_verifier(password: str, salt: bytes, iterations: int = ITERATIONS) -> str:
    """Return the SCRAM-SHA-256 verifier that PostgreSQL stores for an ASCII password."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    client = hmac.digest(salted, b"Client Key", "sha256")
    server = hmac.digest(salted, b"Server Key", "sha256")
    stored = base64.b64encode(hashlib.sha256(client).digest()).decode()
    keys = f"{stored}:{base64.b64encode(server).decode()}"
    return f"SCRAM-SHA-256${iterations}:{base64.b64encode(salt).decode()}${keys}"


def matches_verifier(stored: str | None, password: str) -> bool:
    """Return whether a stored SCRAM verifier matches `password`."""
    try:
        _, parameters, _ = (stored or "").split("$")
        iterations, salt = parameters.split(":")
        return hmac.compare_digest(stored or "", build_verifier(password, base64.b64decode(salt), int(iterations)))
    except ValueError:
        return False


def apply_declaration(connection: Connection, wanted: Mapping[str, Any]) -> Iterator[str]:
    """Bring the roles and databases to the declared state, and yield each change once it is made.

    `wanted` is {databases, passwords: {role: password}, connections}. A database is {name, owner}; that of a
    department's application also has `limits`: {connections, size_mb, temp_file_mb}, of which the sizes may be None,
    and may have `extensions`, `collation`, `time_zone`, and `initial_time_zone`, which only a new database gets. The
    other owners get `connections`. The optional `parameters` names the service's own PostgreSQL parameters. Raises
    NameTaken or CollationRefused before it changes a role or drops a database.
    """
    # The server finishes the statement of a killed run on its own, so wait for that session to end.
    connection.execute(f"set lock_timeout = 0; select pg_advisory_lock({ADVISORY_LOCK}); reset lock_timeout".encode())
    roles = read_roles(connection)
    limits = {database["owner"]: database["limits"] for database in wanted["databases"] if "limits" in database}
    _require_free_names(connection, list(limits), roles)
    collations = {one["name"]: one.get("collation") for one in wanted["databases"] if "limits" in one}
    changes = plan_collation_changes(connection, collations)
    yield from register_locales(connection, collations)
    if limits:
        yield from _close_maintenance_databases(connection, roles)
    for name, role_limits in limits.items():
        yield from _ensure_application_role(connection, name, roles.get(name), role_limits)
    for owner, password in wanted["passwords"].items():
        yield from ensure_login_role(connection, owner, password)
    for change in changes:
        yield from drop_empty_database(connection, change)
    yield from _ensure_databases(connection, {database["name"]: database for database in wanted["databases"]})
    yield from _set_time_zones(connection, wanted["databases"])
    for database in wanted["databases"]:
        if names := database.get("extensions"):
            yield from ensure_extensions(connection.info.dsn, database["name"], database["owner"], names)
    yield from reserve_connections(connection, wanted)
    yield from _set_session_defaults(connection, wanted)
    for role in roles.values():
        if role.comment == APPLICATION_COMMENT and role.name not in wanted["passwords"]:
            yield from _retire_role(connection, role)
    for usage in measure_databases(connection):
        yield from enforce_limits(connection, usage)


def reserve_connections(connection: Connection, wanted: Mapping[str, Any]) -> list[str]:
    """Set connection limits on database owners so that they cannot exhaust the server; return the changes.

    Owners with `limits` of their own are skipped. The pg_rewind role is made a superuser, so that it can use the
    reserved connections.
    """
    changes: list[str] = []
    # The account can read every file already, and logs in only from hosts that have the superuser's password.
    if connection.execute("select from pg_roles where rolname = 'rewinder' and not rolsuper").rowcount:
        connection.execute("alter role rewinder superuser")
        changes.append("alter role rewinder")
    limit, query = wanted["connections"], "select rolconnlimit, shobj_description(oid, 'pg_authid') from pg_roles"
    for owner in dict.fromkeys(database["owner"] for database in wanted["databases"] if "limits" not in database):
        [(present, comment)] = connection.execute(query + " where rolname = %s", [owner]).fetchall()
        # A lower limit that an operator has set stays.
        if present != limit and (not 0 <= present < limit or comment == LIMIT_COMMENT.format(present)):
            change = sql.SQL("alter role {0} connection limit {1}; comment on role {0} is {2}")
            connection.execute(change.format(sql.Identifier(owner), limit, LIMIT_COMMENT.format(limit)))
            changes.append(f"alter role {owner} connection limit {limit}")
    return changes


def _set_session_defaults(connection: Connection, wanted: Mapping[str, Any]) -> Iterator[str]:
    """Give the owners SESSION_DEFAULTS, except where the role has its own value or the service declares one."""
    roles = read_roles(connection)
    for owner in dict.fromkeys(database["owner"] for database in wanted["databases"]):
        present = roles[owner].settings
        settings = {
            name: None if name in wanted.get("parameters", ()) else default
            for name, default in SESSION_DEFAULTS.items()
            if present.get(name, default) == default
        }
        if changed := {name: value for name, value in settings.items() if present.get(name) != value}:
            alter_role(connection, owner, build_setting_changes(owner, changed))
            yield f"set session defaults of role {owner}"


def _require_free_names(connection: Connection, names: list[str], roles: Mapping[str, DatabaseRole]) -> None:
    """Raise NameTaken if a role or database with one of these names exists and was not created by govcloud."""
    owners = dict(connection.execute("select datname, pg_get_userbyid(datdba) from pg_database").fetchall())
    for name in names:
        role = roles.get(name)
        is_ours = not role or role.comment in {APPLICATION_COMMENT, LIMIT_COMMENT.format(role.connection_limit)}
        if not is_ours or owners.get(name, name) != name:
            raise NameTaken(
                f"a role or database named {name} exists, but govcloud did not create it. Give the need another"
                " `name`, or hand the database over (docs/concepts/postgresql.md, application databases)"
            )


def _close_maintenance_databases(connection: Connection, roles: Mapping[str, DatabaseRole]) -> Iterator[str]:
    """Revoke PUBLIC's access to the databases postgres and template1, as a safeguard in addition to pg_hba.conf."""
    for (name,) in connection.execute(PUBLIC_MAY_CONNECT).fetchall():
        with connection.transaction():
            connection.execute(sql.SQL("revoke all on database {} from public").format(sql.Identifier(name)))
            for role in roles.keys() & {"pg_monitor", "replicator", "rewinder"} if name == "postgres" else ():
                connection.execute(sql.SQL("grant connect on database postgres to {}").format(sql.Identifier(role)))
        yield f"revoke access to database {name}"


def _ensure_application_role(
    connection: Connection, name: str, role: DatabaseRole | None, limits: Mapping[str, int | None]
) -> Iterator[str]:
    """Create or reactivate an application's role and store its limits, which patroni_limits.py enforces."""
    size_mb, temp_file_mb, role_id = limits["size_mb"], limits["temp_file_mb"], sql.Identifier(name)
    settings = {
        CONNECTIONS: str(limits["connections"]),
        SIZE_LIMIT: str(size_mb << 20) if size_mb else None,
        "temp_file_limit": f"{temp_file_mb}MB" if temp_file_mb else None,
    }
    present = role.settings if role else {}
    statements = build_setting_changes(name, {key: new for key, new in settings.items() if present.get(key) != new})
    if not (role and role.can_log_in and role.comment == APPLICATION_COMMENT):
        verb = sql.SQL("alter" if role else "create")
        login = sql.SQL("{0} role {1} login connection limit {2}; comment on role {1} is {3}")
        statements.insert(0, login.format(verb, role_id, limits["connections"], APPLICATION_COMMENT))
    if statements:
        alter_role(connection, name, statements)
        yield f"{'alter' if role else 'create'} role {name}"


def _retire_role(connection: Connection, role: DatabaseRole) -> Iterator[str]:
    """Lock out the role of an application that is no longer declared. Its database stays."""
    if role.can_log_in:
        alter_role(connection, role.name, [sql.SQL("alter role {} nologin").format(sql.Identifier(role.name))])
        yield f"retire role {role.name}"
    end_sessions(connection, role.name)


def ensure_login_role(connection: Connection, owner: str, password: str) -> list[str]:
    row = connection.execute("select rolpassword from pg_authid where rolname = %s", [owner]).fetchone()
    if row and matches_verifier(row[0], password):
        return []
    verb = "alter" if row else "create"
    secret = sql.Literal(build_verifier(password, secrets.token_bytes(16)))
    connection.execute(sql.SQL(verb + " role {} login password {}").format(sql.Identifier(owner), secret))
    return [f"{verb} role {owner}"]


def _ensure_databases(connection: Connection, databases: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Create the missing databases. A new one accepts no connection until its access is limited to its owner."""
    query = "select datname, pg_get_userbyid(datdba), datacl is null from pg_database"
    found = {name: (owner, is_public) for name, owner, is_public in connection.execute(query).fetchall()}
    closed = connection.execute("select datname from pg_database where datacl is null and not datallowconn")
    unfinished = {name for (name,) in closed.fetchall()}
    strategy = "file_copy" if len(databases.keys() - found.keys()) > MAX_WAL_LOGGED_DATABASES else "wal_log"
    for name, database in databases.items():
        owner, zone = database["owner"], database.get("time_zone") or database.get("initial_time_zone")
        database_id, owner_id = sql.Identifier(name), sql.Identifier(owner)
        present_owner, is_public = found.get(name, (owner, True))
        if name not in found:
            # No client can change or use template0, so copying its files is safe during a base backup, too.
            create = sql.SQL("create database {} owner {} template template0 {} strategy {} allow_connections false")
            connection.execute(create.format(database_id, owner_id, build_locale(database.get("collation")), strategy))
        if zone and (name not in found or name in unfinished):
            connection.execute(SET_TIME_ZONE.format(database_id, zone))
        if is_public:
            finish = sql.SQL("revoke all on database {0} from public; alter database {0} allow_connections true")
            connection.execute(finish.format(database_id))
            yield f"create database {name}"
        if present_owner != owner:
            connection.execute(sql.SQL("alter database {} owner to {}").format(database_id, owner_id))
            yield f"alter database {name} owner {owner}"


def _set_time_zones(connection: Connection, databases: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Apply the declared time zones. Open sessions are ended, because a pooled one would keep the old zone for long."""
    present = dict(connection.execute(READ_TIME_ZONES).fetchall())
    for database in databases:
        name, zone = database["name"], database.get("time_zone")
        if zone and present.get(name) != zone.lower():
            connection.execute(SET_TIME_ZONE.format(sql.Identifier(name), zone))
            end_sessions(connection, database["owner"])
            yield f"set the time zone of database {name} to {zone}"


if __name__ == "__main__":
    try:
        with psycopg.connect(CONNINFO, autocommit=True, options=OPTIONS) as primary:
            for made in apply_declaration(primary, json.load(sys.stdin)):
                print(made, flush=True)
    except (NameTaken, CollationRefused, psycopg.Error) as refusal:
        sys.exit(" ".join(str(refusal).split()))
