"""Gives a restore an unprivileged login for loading into an application's database.

Loading evaluates the database's own constraints, indexes and triggers, which a department wrote. SET ROLE would not
confine them, because a function can reset it. So the session itself has no more rights than the database's owner.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import secrets
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from playbooks.host.backup.restore_process import Failed
from playbooks.host.backup.restore_tables import PSQL, Server, literal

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
COMMIT;
"""
REVOKE_ACCESS = """
ALTER ROLE {loader} NOLOGIN PASSWORD NULL;
SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{loader}';
BEGIN; REASSIGN OWNED BY {loader} TO {owner}; DROP OWNED BY {loader}; COMMIT;
"""
RESULT_SETTINGS = (
    "timezone|timezone_abbreviations|datestyle|intervalstyle|extra_float_digits|bytea_output|xmlbinary"
    "|default_text_search_config|lc_numeric|lc_time|transform_null_equals"
)
"""The settings, besides the search path and an application's own, on which the value of an expression can depend."""
# A member of a role does not inherit its settings. Those for one database come last, because they take precedence.
OWNER_SETTINGS = f"""
SELECT coalesce(json_agg(option_name || '=' || option_value ORDER BY setdatabase), '[]')
FROM pg_db_role_setting, pg_options_to_table(setconfig), pg_database d
WHERE datname = current_database() AND setrole = datdba AND setdatabase IN (0, d.oid)
AND option_name ~* '^({RESULT_SETTINGS})$|^(?!govcloud[.]|plpgsql[.]).*[.]'
AND option_name NOT IN (SELECT name FROM pg_settings WHERE context <> 'user')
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


@contextmanager
def open_access(server: Server, database: str) -> Iterator[DatabaseAccess]:
    """Yield the psql login for loading restored data into a database.

    An application's database gets a temporary unprivileged role. Any other database is loaded as the superuser.
    """
    settings = read_owner_settings(server, database)
    if (found := find_application_owner(server, database)) is None:
        yield DatabaseAccess(server.address(database), settings=settings)
        return
    # One name for each owner, so that the remains of a killed restore never get another application's rights.
    names, password = {"loader": f"govcloud_loader_{found[0]}", "owner": found[1]}, secrets.token_hex(24)
    port = server.ask(GRANT_ACCESS.format(**names, verifier=build_verifier(password)) + "SHOW port", database)
    try:
        login = ["-h", "127.0.0.1", "-p", port, "-U", names["loader"], "-w"]
        environment = {"PGPASSWORD": password, "PGSSLMODE": "require"}
        yield DatabaseAccess([*server.address(database), *login], environment, settings)
    finally:
        # The load has been committed or not by now, and a failure to clean up must not change what is reported.
        with suppress(Failed):
            server.ask(REVOKE_ACCESS.format(**names) + f"DROP ROLE {names['loader']}", database)
