"""The calls with which `govcloud migrate` copies a database, and lets or stops roles other than superusers log in."""

from __future__ import annotations

from dataclasses import dataclass, replace

from playbooks.host.backup.restore_access import APPLICATION_COMMENT, find_application_owner, needs_superuser
from playbooks.host.backup.restore_scratch import define_database
from playbooks.host.backup.restore_session import open_session
from playbooks.host.backup.restore_tables import STAGING, Server, identifier, literal
from playbooks.host.backup.restore_types import DatabaseDefinition, PostgresCall, TableStats
from playbooks.host.calls import Channel, PausingCall
from playbooks.host.paths import PROGRAMS
from playbooks.host.program_call import RunProgram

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


@dataclass(frozen=True)
class ReadDatabaseState(PostgresCall[str]):
    """Asks whether a database is `open`, `closed`, a `rehearsal` or `absent`."""

    database: str

    def run(self, _: Channel, /) -> str:
        return Server().ask(STATE.format(REHEARSAL, literal(self.database))) or "absent"


@dataclass(frozen=True)
class CloseDatabase(PostgresCall[None]):
    """Ends a database's sessions, and lets only superusers begin new ones."""

    database: str

    def run(self, _: Channel, /) -> None:
        # The pause lets a login that passed the old limit show up among the sessions.
        limit = f"ALTER DATABASE {identifier(self.database)} CONNECTION LIMIT 0; SELECT pg_sleep(1);"
        Server().ask(limit + END_SESSIONS.format(literal(self.database)))


@dataclass(frozen=True)
class OpenDatabase(PostgresCall[None]):
    """Lets the application in. The database then no longer counts as a rehearsal."""

    database: str

    def run(self, _: Channel, /) -> None:
        name = identifier(self.database)
        Server().ask(f"BEGIN; COMMENT ON DATABASE {name} IS NULL; ALTER DATABASE {name} CONNECTION LIMIT -1; COMMIT")


@dataclass(frozen=True)
class DropRehearsal(PostgresCall[None]):
    """Drops a database only if it is a copy that was never opened."""

    database: str

    def run(self, channel: Channel, /) -> None:
        if ReadDatabaseState(self.database).run(channel) == "rehearsal":
            Server().ask(f"DROP DATABASE {identifier(self.database)} WITH (FORCE)")


@dataclass(frozen=True)
class Snapshot:
    """An exported snapshot with its checksums, and the definition of a copy to which only superusers can connect."""

    name: str
    tables: TableStats
    definition: DatabaseDefinition
    needs_superuser: bool


@dataclass(frozen=True)
class HoldSnapshot(PausingCall[Snapshot, None], PostgresCall[None]):
    """Exports a snapshot of a database, which stays open for as long as the call is paused."""

    database: str

    def run(self, channel: Channel, /) -> None:
        server, database = Server(), self.database
        with open_session(server, database) as session:
            name = session.ask("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot()")
            definition, owner = define_database(server, database), find_application_owner(server, database)
            script = (
                server.ask(ROLES, database),
                f"COMMENT ON ROLE {owner[1]} IS {literal(APPLICATION_COMMENT)};" if owner else "",
                definition.script,
                f"ALTER DATABASE {STAGING} CONNECTION LIMIT 0; COMMENT ON DATABASE {STAGING} IS {REHEARSAL};",
            )
            definition = replace(definition, script="\n".join(script))
            tables = server.tables(database, snapshot=name)[1]
            self.pause(channel, Snapshot(name, tables, definition, needs_superuser(server, database)))


@dataclass(frozen=True)
class DumpSnapshot(PostgresCall[None]):
    """Writes the script of a database, as of a snapshot that is being held, to the call's output."""

    database: str
    snapshot: str

    def run(self, channel: Channel, /) -> None:
        options = "--no-subscriptions", "--encoding=UTF8", f"--snapshot={self.snapshot}"
        RunProgram([str(PROGRAMS / "pg_dump"), *Server().address(self.database), *options]).run(channel)
