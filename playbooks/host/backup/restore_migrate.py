"""Moves databases between servers: imports a dump for `govcloud app load`, and makes one for `govcloud migrate`.

Its verbs `offer` and `pull` are the two ends of a put-back.
For a migration, it also blocks or re-allows connections by roles other than superusers.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys

from playbooks.host.backup.restore_access import APPLICATION_COMMENT, find_application_owner, needs_superuser
from playbooks.host.backup.restore_import import import_dump
from playbooks.host.backup.restore_offer import offer
from playbooks.host.backup.restore_pull import pull
from playbooks.host.backup.restore_scratch import definition, extensions
from playbooks.host.backup.restore_tables import LIVE, SESSION, STAGING, Server, identifier, literal, run_subcommand
from playbooks.host.paths import PROGRAMS

REHEARSAL = "'govcloud rehearsal'"
STATE = """
SELECT CASE WHEN datconnlimit <> 0 THEN 'open' WHEN shobj_description(oid, 'pg_database') = {} THEN 'rehearsal'
ELSE 'closed' END FROM pg_database WHERE datname = {}
"""
ROLES = """
SELECT DISTINCT format('SELECT %L WHERE to_regrole(%L) IS NULL \\gexec', 'CREATE ROLE ' || refobjid::regrole,
    refobjid::regrole)
FROM pg_shdepend, pg_database d
WHERE datname = current_database() AND d.oid IN (dbid, objid) AND refclassid = 'pg_authid'::regclass
"""
END_SESSIONS = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = {}"


def state(database: str) -> str:
    return Server().ask(STATE.format(REHEARSAL, literal(database))) or "absent"


def close(database: str) -> None:
    # The pause lets a login that passed the old limit show up among the sessions.
    limit = f"ALTER DATABASE {identifier(database)} CONNECTION LIMIT 0; SELECT pg_sleep(1);"
    Server().ask(limit + END_SESSIONS.format(literal(database)))


def reopen(database: str) -> None:
    name = identifier(database)
    Server().ask(f"BEGIN; COMMENT ON DATABASE {name} IS NULL; ALTER DATABASE {name} CONNECTION LIMIT -1; COMMIT")


def drop_rehearsal(database: str) -> None:
    if state(database) == "rehearsal":
        Server().ask(f"DROP DATABASE {identifier(database)} WITH (FORCE)")


def mark_owner(server: Server, database: str) -> str:
    """Return the SQL that marks an application's role as such in the target cluster; "" for any other owner."""
    owner = find_application_owner(server, database)
    return f"COMMENT ON ROLE {owner[1]} IS {literal(APPLICATION_COMMENT)};" if owner else ""


def hold(database: str) -> None:
    """Export a snapshot of the database, and keep the snapshot open until standard input is closed.

    Prints JSON with the snapshot's ID, the table checksums, and the SQL that creates an empty copy of the database to
    which only superusers can connect.
    """
    server = Server()
    with subprocess.Popen(server.psql(database), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdout
        script = f"{SESSION} BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot();"
        print(script, file=psql.stdin, flush=True)
        snapshot = psql.stdout.readline().strip()
        closed = f"ALTER DATABASE {STAGING} CONNECTION LIMIT 0; COMMENT ON DATABASE {STAGING} IS {REHEARSAL};"
        made = "\n".join(
            (server.ask(ROLES, database), mark_owner(server, database), definition(LIVE, database), closed)
        )
        tables = server.tables(database, snapshot=snapshot)[1]
        source = {"snapshot": snapshot, "tables": tables, "definition": made, "extensions": extensions(LIVE, database)}
        print(json.dumps(source | {"needs_superuser": needs_superuser(server, database)}), flush=True)
        sys.stdin.read()


def dump(database: str, snapshot: str) -> None:
    argv = ["pg_dump", *Server().address(database), "--no-subscriptions", "--encoding=UTF8", f"--snapshot={snapshot}"]
    os.execv(PROGRAMS / "pg_dump", argv)  # noqa: S606 - no shell


if __name__ == "__main__":
    sys.exit(run_subcommand(state, close, reopen, drop_rehearsal, hold, dump, import_dump, offer, pull))
