"""Creates the applications' databases and accounts on the primary, and enforces their limits."""

from __future__ import annotations

import json
from contextlib import suppress
from hashlib import sha256
from secrets import token_hex
from typing import NamedTuple

import pymysql

from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import Database, Settings

GROWING = "INSERT, CREATE, INDEX"
"""The privileges that an account loses while its database is over its size limit."""
# EVENT is left out, because an event would silently stop at the first failover.
PRIVILEGES = (
    f"{GROWING}, SELECT, UPDATE, DELETE, DROP, ALTER, REFERENCES, CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, "
    "CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, TRIGGER"
)
# The privilege to set this variable would also let an account write without the binary log.
NO_GENERATED_KEYS = "sys.govcloud_no_generated_keys"
CREATE_PROCEDURE = f"""CREATE PROCEDURE IF NOT EXISTS {NO_GENERATED_KEYS}() SQL SECURITY DEFINER
    SET SESSION sql_generate_invisible_primary_key = OFF"""
# A plain CALL would refuse the login of every account that may not run the procedure.
SESSION_START = f"""SET @govcloud = IF(CURRENT_USER() IN ({{accounts}}), 'CALL {NO_GENERATED_KEYS}()', 'DO 0');
    PREPARE govcloud FROM @govcloud; EXECUTE govcloud; DEALLOCATE PREPARE govcloud"""
READ_ACCOUNTS = """SELECT user, attribute->>'$.govcloud', account_locked = 'Y'
    FROM information_schema.user_attributes JOIN mysql.user USING (user, host) WHERE attribute->>'$.govcloud' <> ''"""
# The copy that an ALTER TABLE is making does not count. A table in the system tablespace has no file of its own.
# The view innodb_tables would name those tables, but it waits for every ALTER TABLE on the server.
READ_SIZES = """SELECT SUBSTRING_INDEX(name, '/', 1), SUM(size) FROM (
    SELECT name, COALESCE(MAX(file), MAX(estimate)) AS size FROM (
        SELECT name COLLATE utf8mb3_bin AS name, file_size AS file, NULL AS estimate
        FROM information_schema.innodb_tablespaces
        UNION ALL SELECT CONCAT(database_name, '/', table_name), NULL,
        (clustered_index_size + sum_of_other_index_sizes) * @@innodb_page_size FROM mysql.innodb_table_stats
    ) AS found GROUP BY name) AS parts WHERE name NOT LIKE '%/#sql%' GROUP BY 1"""
READ_UNWRITABLE = """SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables
    WHERE table_type = 'BASE TABLE' AND table_schema NOT IN ('mysql', 'sys', 'performance_schema')
    AND (engine <> 'InnoDB' OR (table_schema, table_name) NOT IN
        (SELECT table_schema, table_name FROM information_schema.columns WHERE column_key = 'PRI'))
    ORDER BY 1 LIMIT 20"""


class DatabaseSize(NamedTuple):
    used_bytes: int
    limit_bytes: int | None
    is_over_limit: bool


def apply_accounts(server: Server, settings: Settings) -> bool:
    """Bring the databases and accounts to their settings, and return whether anything changed.

    The account of a database that is no longer declared is locked. Its data is never deleted.
    """
    found = {user: (digest, is_locked) for user, digest, is_locked in server.run(READ_ACCOUNTS)}
    schemas, is_changed = {name for (name,) in server.run("SHOW DATABASES")}, False
    for database in settings.databases:
        password = settings.passwords[database.name]
        inputs = [database.name, database.connections, database.generated_keys, password, PRIVILEGES]
        digest = sha256(json.dumps(inputs).encode()).hexdigest()
        if found.pop(database.user, None) == (digest, False) and database.name in schemas:
            continue
        is_changed = True
        server.run(f"CREATE DATABASE IF NOT EXISTS {quote(database.name)}")
        server.run("CREATE USER IF NOT EXISTS %s ACCOUNT LOCK", database.user)
        server.run(f"GRANT {PRIVILEGES} ON {quote(database.name)}.* TO %s", database.user)
        if not database.generated_keys:
            server.run(CREATE_PROCEDURE)
            server.run(f"GRANT EXECUTE ON PROCEDURE {NO_GENERATED_KEYS} TO %s", database.user)
        server.run(
            "ALTER USER %s IDENTIFIED BY %s REQUIRE SSL WITH MAX_USER_CONNECTIONS %s ACCOUNT UNLOCK ATTRIBUTE %s",
            *(database.user, password, database.connections, json.dumps({"govcloud": digest})),
        )
    for user in (user for user, (_, is_locked) in found.items() if not is_locked):
        is_changed = True
        lock_account(server, user)
    set_session_start(server, settings)
    return is_changed


def is_empty(server: Server, settings: Settings) -> bool:
    """Return whether a service with backups has no application's account yet: it is new, or has lost all its data."""
    return bool(settings.backup and settings.databases) and not server.run(READ_ACCOUNTS)


def reserve_account(server: Server, database: Database) -> None:
    """Create a database and its owner so that a backup can be loaded. Logins are refused until `apply_accounts`."""
    server.run(f"CREATE DATABASE IF NOT EXISTS {quote(database.name)}")
    server.run("CREATE USER IF NOT EXISTS %s IDENTIFIED BY %s", database.user, token_hex(16))


def set_session_start(server: Server, settings: Settings) -> None:
    """Turn generated keys off in the new sessions of the accounts that ask for it. This setting is not replicated."""
    accounts = ", ".join(f"'{one.user}@%'" for one in settings.databases if not one.generated_keys)
    server.run("SET GLOBAL init_connect = %s", accounts and SESSION_START.format(accounts=accounts))


def lock_account(server: Server, user: str) -> None:
    server.run("ALTER USER %s ACCOUNT LOCK", user)
    end_sessions(server, user)


def end_sessions(server: Server, user: str) -> None:
    for (session,) in server.run("SELECT id FROM performance_schema.processlist WHERE user = %s", user):
        end_session(server, session)


def end_session(server: Server, session: int) -> None:
    with suppress(pymysql.Error):  # it may have ended by itself
        server.run("KILL %s", session)


def read_sizes(server: Server) -> dict[str, int]:
    """Return the bytes that each database's tables take on the disk."""
    return {name: int(size or 0) for name, size in server.run(READ_SIZES)}


def enforce_size_limits(server: Server, settings: Settings) -> dict[str, DatabaseSize]:
    """Stop the databases that are over their limit from growing, and release the others. Return their sizes."""
    used, sizes = read_sizes(server), {}
    may_grow = dict(server.run("SELECT user, insert_priv = 'Y' FROM mysql.db"))
    for database in (one for one in settings.databases if one.user in may_grow):
        size, limit = used.get(database.name, 0), database.size_mb and database.size_mb << 20
        sizes[database.name] = DatabaseSize(size, limit, bool(limit and size > limit))
        if sizes[database.name].is_over_limit == bool(may_grow[database.user]):
            _set_growth(server, database, is_allowed=not may_grow[database.user])
    return sizes


def _set_growth(server: Server, database: Database, *, is_allowed: bool) -> None:
    verb, preposition = ("GRANT", "TO") if is_allowed else ("REVOKE", "FROM")
    server.run(f"{verb} {GROWING} ON {quote(database.name)}.* {preposition} %s", database.user)
    end_sessions(server, database.user)  # a session keeps the privileges with which it entered its database


def list_unwritable_tables(server: Server) -> list[str]:
    return [name for (name,) in server.run(READ_UNWRITABLE)]
