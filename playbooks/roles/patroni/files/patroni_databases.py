"""Creates the declared databases and their owner roles on this host's primary. Runs as postgres."""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import secrets
import sys
from typing import Any

import psycopg
from psycopg import sql

ITERATIONS = 4096
LIMIT_COMMENT = "connection limit {} set by govcloud"
# A commit that waits longer has no synchronous standby to wait for.
OPTIONS = "-c statement_timeout=20s -c lock_timeout=5s"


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


def ensure_databases(connection: psycopg.Connection[Any], wanted: dict[str, Any]) -> list[str]:
    """Create or update the roles and databases, and return the changes.

    `wanted` is {databases: [{name, owner}], passwords: {owner: password}}.
    """
    changes: list[str] = []
    for owner, password in wanted["passwords"].items():
        changes += _ensure_owner(connection, owner, password)
    for database in wanted["databases"]:
        changes += _ensure_database(connection, database["name"], database["owner"])
    return changes


def reserve_connections(connection: psycopg.Connection[Any], wanted: dict[str, Any]) -> list[str]:
    """Keep an application from using the last connections, and let pg_rewind use those reserved for superusers."""
    changes: list[str] = []
    # The account can read every file already, and logs in only from hosts that have the superuser's password.
    if connection.execute("select from pg_roles where rolname = 'rewinder' and not rolsuper").rowcount:
        connection.execute("alter role rewinder superuser")
        changes.append("alter role rewinder")
    limit, query = wanted["connections"], "select rolconnlimit, shobj_description(oid, 'pg_authid') from pg_roles"
    for owner in dict.fromkeys(database["owner"] for database in wanted["databases"]):
        [(present, comment)] = connection.execute(query + " where rolname = %s", [owner]).fetchall()
        # A lower limit that an operator has set stays.
        if present != limit and (not 0 <= present < limit or comment == LIMIT_COMMENT.format(present)):
            change = sql.SQL("alter role {0} connection limit {1}; comment on role {0} is {2}")
            connection.execute(change.format(sql.Identifier(owner), limit, LIMIT_COMMENT.format(limit)))
            changes.append(f"alter role {owner} connection limit {limit}")
    return changes


def _ensure_owner(connection: psycopg.Connection[Any], owner: str, password: str) -> list[str]:
    row = connection.execute("select rolpassword from pg_authid where rolname = %s", [owner]).fetchone()
    if row and matches_verifier(row[0], password):
        return []
    verb = "alter" if row else "create"
    secret = sql.Literal(build_verifier(password, secrets.token_bytes(16)))
    connection.execute(sql.SQL(verb + " role {} login password {}").format(sql.Identifier(owner), secret))
    return [f"{verb} role {owner}"]


def _ensure_database(connection: psycopg.Connection[Any], name: str, owner: str) -> list[str]:
    query = "select pg_get_userbyid(datdba) from pg_database where datname = %s"
    row = connection.execute(query, [name]).fetchone()
    database_id, owner_id = sql.Identifier(name), sql.Identifier(owner)
    if row is None:
        connection.execute(sql.SQL("create database {} owner {}").format(database_id, owner_id))
        connection.execute(sql.SQL("revoke all on database {} from public").format(database_id))
        return [f"create database {name}"]
    if row[0] != owner:
        connection.execute(sql.SQL("alter database {} owner to {}").format(database_id, owner_id))
        return [f"alter database {name} owner {owner}"]
    return []


if __name__ == "__main__":
    with psycopg.connect("user=postgres host=/var/run/postgresql", autocommit=True, options=OPTIONS) as primary:
        declared = json.load(sys.stdin)
        print(json.dumps(ensure_databases(primary, declared) + reserve_connections(primary, declared)))
