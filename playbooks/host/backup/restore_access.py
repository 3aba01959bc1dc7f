"""Gives a restore an unprivileged login for loading into a database.

Loading evaluates the database's own constraints, indexes and triggers, which a department wrote. SET ROLE would not
confine them, because a function can reset it. So the session itself has no more rights than the database's owner.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import secrets
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from playbooks.host.backup.restore_tables import KEPT, PSQL, Server, literal
from playbooks.host.backup.restore_types import (
    PutBack,
)
from playbooks.host.calls import Failed
from playbooks.host.source_settings import RESULT_SETTINGS

APPLICATION_COMMENT = "application role managed by govcloud"
"""The comment by which patroni_databases.py marks the role of a department's application."""
APPLICATION_OWNER = f"""
SELECT datdba, datdba::regrole FROM pg_database
WHERE datname = {{}} AND shobj_description(datdba, 'pg_authid') = '{APPLICATION_COMMENT}'
"""
# The rights beyond the owner's are for checksums and for loading rows without triggers, and reach only this database.
GRANT_ACCESS = """
SELECT 'CREATE ROLE {loader}' WHERE to_regrole('{loader}') IS NULL \\gexec
BEGIN;
ALTER ROLE {loader} LOGIN BYPASSRLS PASSWORD '{verifier}';
GRANT {owner} TO {loader};
GRANT SET ON PARAMETER session_replication_role TO {loader};
GRANT SELECT ON pg_largeobject TO {loader};
SELECT 'GRANT ALL ON SCHEMA {kept} TO {loader}' WHERE to_regnamespace('{kept}') IS NOT NULL \\gexec
COMMIT;
"""
REVOKE_ACCESS = """
ALTER ROLE {loader} NOLOGIN PASSWORD NULL;
SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{loader}';
BEGIN; REASSIGN OWNED BY {loader} TO {owner}; DROP OWNED BY {loader}; COMMIT;
"""
# A member of a role does not inherit its settings. Those for one database come last, because they take precedence.
OWNER_SETTINGS = f"""
SELECT coalesce(json_agg(option_name || '=' || option_value ORDER BY setdatabase), '[]')
FROM pg_db_role_setting, pg_options_to_table(setconfig), pg_database d
WHERE datname = current_database() AND setrole = datdba AND setdatabase IN (0, d.oid)
AND option_name ~* '^({"|".join(RESULT_SETTINGS)})$|^(?!govcloud[.]|plpgsql[.]).*[.]'
AND option_name NOT IN (SELECT name FROM pg_settings WHERE context <> 'user')
"""
UNPRIVILEGED_OWNER = """
SELECT datdba, datdba::regrole FROM pg_database JOIN pg_roles r ON r.oid = datdba WHERE datname = {} AND NOT rolsuper
"""
# Without a function of its own, a role can have code run only by a check or a trigger: all other expressions that a
# load evaluates must be immutable.
NEEDS_SUPERUSER = """
WITH objects (catalog, id, owner, schema) AS (
    SELECT tableoid, oid, relowner, relnamespace FROM pg_class WHERE relkind NOT IN ('i', 'I', 't')
    UNION ALL SELECT tableoid, oid, proowner, pronamespace FROM pg_proc
    UNION ALL SELECT tableoid, oid, typowner, typnamespace FROM pg_type WHERE typrelid = 0 AND typarray <> 0
    UNION ALL SELECT tableoid, oid, nspowner, oid FROM pg_namespace
    UNION ALL SELECT DISTINCT tableoid, 16384::oid, lomowner, 0::oid FROM pg_largeobject_metadata
    UNION ALL SELECT tableoid, oid, defaclrole, 0 FROM pg_default_acl
    UNION ALL SELECT tableoid, oid, pubowner, 0 FROM pg_publication
    UNION ALL SELECT tableoid, oid, srvowner, 0 FROM pg_foreign_server
), made AS (
    SELECT catalog, id, rolsuper, rolsuper OR NOT pg_has_role(datdba, owner, 'USAGE') AS is_foreign,
        catalog = 'pg_class'::regclass AND id = ANY ({tables}) AS is_chosen
    FROM objects JOIN pg_roles r ON r.oid = owner, pg_database
    WHERE datname = current_database() AND id >= 16384 AND schema::regnamespace::text !~ '^pg_(toast_)?temp_'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (catalog, id, 'e'))
)
SELECT bool_and(rolsuper) FILTER (WHERE is_chosen) IS TRUE
    OR bool_or(is_foreign) FILTER (WHERE is_chosen OR cardinality({tables}) = 0) AND NOT EXISTS (
    SELECT FROM made WHERE NOT rolsuper AND (catalog = 'pg_proc'::regclass
    OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = id AND tgenabled IN ('A', 'R'))
    OR EXISTS (SELECT FROM pg_constraint, regexp_matches(conbin::text, ':(?:op)?funcid ([0-9]+)', 'g') AS called
        JOIN pg_proc p ON p.oid = called[1]::oid WHERE id IN (conrelid, contypid) AND provolatile <> 'i')))
FROM made
"""
ITERATIONS = 4096


@dataclass(frozen=True)
class DatabaseAccess:
    """The client options, environment variables and settings that a restore uses to connect to one database."""

    address: list[str]
    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    settings: tuple[str, ...] = ()

    @property
    def psql(self) -> list[str]:
        # terse: details would quote rows, and end up in reports
        return [*PSQL, "-v", "VERBOSITY=terse", *self.address]


def build_verifier(password: str) -> str:
    """Return a SCRAM-SHA-256 verifier, so that the password appears in no statement."""
    salt = secrets.token_bytes(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, ITERATIONS)
    client, server = (hmac.digest(salted, label, "sha256") for label in (b"Client Key", b"Server Key"))
    parts = (base64.b64encode(part).decode() for part in (salt, hashlib.sha256(client).digest(), server))
    return "SCRAM-SHA-256${}:{}${}:{}".format(ITERATIONS, *parts)


def find_application_owner(server: Server, database: str) -> tuple[str, str] | None:
    """Return the OID and quoted name of a database's owner role, or None if it is not an application's role."""
    oid, _, name = server.ask(APPLICATION_OWNER.format(literal(database))).partition("|")
    return (oid, name) if oid else None


def read_owner_settings(server: Server, database: str) -> tuple[str, ...]:
    """Return the owner's own settings that a session of another role needs to compute the same values."""
    return tuple(json.loads(server.ask(OWNER_SETTINGS, database)))


def needs_superuser(server: Server, database: str, tables: Iterable[str] = ()) -> bool:
    """Return whether only a superuser can load a database, or these tables of it, and can do so safely.

    That is so for a superuser's tables, and for objects of others than the database's owner if no unprivileged role
    has any code that the load would run.
    """
    chosen = f"ARRAY[{', '.join(f'to_regclass({literal(name)})' for name in tables)}]::oid[]"
    return server.ask(f"SET jit = off; {NEEDS_SUPERUSER.format(tables=chosen)}", database) == "t"


def find_loading_owner(server: Server, database: str, request: PutBack) -> tuple[str, str] | None:
    """Return the OID and quoted name of the role with whose rights a request is loaded, or None for the superuser."""
    if found := find_application_owner(server, database):
        return found
    if request.action == "replace-rows":  # the rows meet the live definitions
        is_privileged = needs_superuser(server, database, request.tables)
    else:
        is_privileged = request.needs_superuser
    oid, _, name = server.ask(UNPRIVILEGED_OWNER.format(literal(database))).partition("|")
    return (oid, name) if oid and not is_privileged else None


@contextmanager
def open_access(server: Server, database: str, request: PutBack) -> Iterator[DatabaseAccess]:
    """Yield the login for loading a request into a database: a temporary role, unless it takes the superuser."""
    settings = read_owner_settings(server, database)
    if (found := find_loading_owner(server, database, request)) is None:
        yield DatabaseAccess(server.address(database), settings=settings)
        return
    # One name for each owner, so that the remains of a killed restore never get another application's rights.
    names, password = {"loader": f"govcloud_loader_{found[0]}", "owner": found[1]}, secrets.token_hex(24)
    port = server.ask(
        GRANT_ACCESS.format(**names, kept=KEPT, verifier=build_verifier(password)) + "SHOW port", database
    )
    try:
        login = ["-h", "127.0.0.1", "-p", port, "-U", names["loader"], "-w"]
        environment = {"PGPASSWORD": password, "PGSSLMODE": "require"}
        yield DatabaseAccess([*server.address(database), *login], environment, settings)
    finally:
        # The load has been committed or not by now, and a failure to clean up must not change what is reported.
        with suppress(Failed):
            server.ask(REVOKE_ACCESS.format(**names) + f"DROP ROLE {names['loader']}", database)
