"""Loads a department's pg_dump file into a staging database, and on request swaps that with the application's.

The dump runs before it has been approved. Its login is therefore not even a member of the application's role, which
could drop the live database. The application gets the objects afterwards.
"""

from __future__ import annotations

import json
import os
import re
import resource
import secrets
import shutil
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from subprocess import DEVNULL, PIPE, Popen
from threading import Thread
from typing import Any

from playbooks.host.backup.import_roles import IMPORTER, SURVEY
from playbooks.host.backup.import_script import ImportScript, read_head
from playbooks.host.backup.import_settings import ImportTarget
from playbooks.host.backup.import_splitter import DumpObstacle
from playbooks.host.backup.restore_access import build_verifier, find_application_owner, read_owner_settings
from playbooks.host.backup.restore_load import (
    DROP_STAGING,
    hold_load_lock,
    prepare_staging,
    swap_staging,
)
from playbooks.host.backup.restore_process import LOAD_SETTINGS, format_options, kill_on_stall
from playbooks.host.backup.restore_scratch import define_database
from playbooks.host.backup.restore_tables import SESSION, STAGING, Server, literal
from playbooks.host.backup.restore_types import (
    PostgresCall,
    PutBack,
)
from playbooks.host.calls import Channel, Failed, PausingCall, Progress, read_input
from playbooks.host.paths import PROGRAMS
from playbooks.host.source_settings import LOCALE, DatabaseLocale

UNCHANGED = "unchanged"
"""The cause of a failure after the pause that has certainly changed nothing."""
BLOCK_BYTES, PACE_BYTES, PROGRAM_MEMORY = 1 << 20, 32 << 20, 512 << 20
RESERVE_PERCENT, MAX_RESERVE = 15, 4 << 30
CLEAN_UP = f"{DROP_STAGING} DROP ROLE IF EXISTS {IMPORTER};"
CREATE_IMPORTER = f"""
CREATE ROLE {IMPORTER} LOGIN PASSWORD '{{verifier}}';
GRANT ALL ON DATABASE {STAGING} TO {IMPORTER}; GRANT ALL ON SCHEMA public TO {IMPORTER};
SELECT format('GRANT ALL ON %s TO {IMPORTER}', unnest(extconfig)::regclass) FROM pg_extension \\gexec
SHOW port; SHOW data_directory;
SELECT json_object_agg(name, extnamespace::regnamespace) FROM pg_available_extension_versions
LEFT JOIN pg_extension ON extname = name WHERE extname = name OR trusted OR NOT superuser;
"""
# The importer may drop a declared extension that it can create again, in the schema that the dump has it in.
DESCRIBE_TARGET = f"""
UPDATE pg_extension SET extowner = '{IMPORTER}'::regrole WHERE extname <> 'plpgsql'
AND extname IN (SELECT name FROM pg_available_extension_versions WHERE trusted);
WITH settings AS (SELECT lower(option_name) AS name, option_value AS value, setrole
    FROM pg_db_role_setting, pg_options_to_table(setconfig), pg_database d
    WHERE datname = current_database() AND setdatabase IN (0, d.oid) AND setrole IN (0, datdba)
    ORDER BY setrole DESC, setdatabase DESC)
SELECT json_build_object('role', pg_get_userbyid(datdba),
    'search_path', coalesce((SELECT value FROM settings WHERE name = 'search_path' LIMIT 1),
        (SELECT reset_val FROM pg_settings WHERE name = 'search_path')),
    'time_zone', coalesce((SELECT value FROM settings WHERE name = 'timezone' LIMIT 1), (SELECT setting
        FROM pg_file_settings WHERE lower(name) = 'timezone' ORDER BY seqno DESC LIMIT 1), 'GMT'),
    'role_settings', ARRAY(SELECT name FROM settings WHERE setrole <> 0),
    'trusted', ARRAY(SELECT extname FROM pg_extension WHERE extowner = '{IMPORTER}'::regrole))
FROM pg_database WHERE datname = current_database();
{LOCALE};
"""
# PostgreSQL does not check what the body of a function calls.
EXTENSION_CALLERS = """
SELECT coalesce(json_agg(format('%s (%s)', p.oid::regproc, name)), '[]')
FROM pg_proc p, json_array_elements_text({}) AS name WHERE p.oid >= 16384 AND strpos(lower(prosrc), name) > 0
AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (p.tableoid, p.oid, 'e'))
AND prosrc ~* ('(\\m' || regexp_replace(name, '\\W', '.', 'g') || '\\w*\\s*[(.]|::'
    || regexp_replace(name, '\\W', '.', 'g') || '\\M)');
"""
# One transaction for all tables could fill the lock table that the departments share.
HAND_OVER = f"""
SET synchronous_commit = off;
SELECT format('ALTER SEQUENCE %s SET LOGGED', oid::regclass) FROM pg_class
WHERE relkind = 'S' AND relpersistence = 'u' \\gexec
SELECT format('ALTER TABLE %s OWNER TO %s', c.oid::regclass, datdba::regrole) FROM pg_class c, pg_database
WHERE relowner = '{IMPORTER}'::regrole AND relkind = 'r' AND relpersistence <> 't' AND datname = '{STAGING}' \\gexec
REASSIGN OWNED BY {IMPORTER} TO {{owner}}; DROP OWNED BY {IMPORTER}; DROP ROLE {IMPORTER};
CREATE SCHEMA IF NOT EXISTS govcloud AUTHORIZATION {{owner}};
"""
_USER_TABLES = """
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|information_schema$)'
"""
# Unlike count(*), COPY is not planned, so it runs none of the dump's functions. It prints "COPY" and the count.
COUNT_ROWS = f"""
\\set QUIET off
SELECT format('COPY %s %s TO ''/dev/null''', c.oid::regclass, (SELECT format('(%I)', attname) FROM pg_attribute
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attlen < 0 LIMIT 1))
{_USER_TABLES} AND relkind = 'r' \\gexec
"""
LIST_TABLES = f"""
SELECT c.oid::regclass::text {_USER_TABLES} AND nspname <> 'govcloud'
AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
UNION SELECT 'pg_largeobject' WHERE EXISTS (SELECT FROM pg_largeobject_metadata) ORDER BY 1
"""
# This commit waits for the synchronous standby, so the load cannot queue much WAL ahead of other departments' commits.
AWAIT_STANDBY = "SELECT pg_logical_emit_message(true, 'govcloud', '')"
# The swap's commit makes all earlier ones durable.
OPENING = SESSION.replace("\n", " ") + "SET synchronous_commit = off; SET array_nulls = on;"
# DISCARD fails in a transaction that the dump left open, which would otherwise be rolled back silently.
CLOSING = b"DISCARD ALL;" + OPENING.encode() + b"%b ANALYZE;\n"
CAUSES = {
    "misencoded": "byte sequence",
    "locale": r'^collation .* does not exist|^could not create locale|^invalid value for parameter "lc_',
    "policy-blocks": "^query would be affected by row-level security",
}
"""The server's errors that have a remedy of their own."""


@dataclass(frozen=True)
class StagingSpace:
    """The room for the staging database: `limit` bytes, on the volume that has `folder`."""

    server: Server
    folder: str
    limit: int
    report: Callable[[Progress], None]

    def check(self) -> None:
        """Report the database's size as progress. Raises DumpObstacle."""
        size, disk = int(self.server.ask(f"SELECT pg_database_size('{STAGING}')")), shutil.disk_usage(self.folder)
        if size > self.limit:
            raise DumpObstacle("size")
        if disk.free < min(MAX_RESERVE, disk.total * RESERVE_PERCENT // 100):
            raise DumpObstacle("space")
        self.report(Progress("staging", detail=f"{size >> 20:,} MiB"))


@dataclass(frozen=True)
class DumpTrial:
    """What a trial load found. Each obstacle has the arguments of a DumpObstacle; with any, no swap may follow."""

    obstacles: list[tuple[str, int, str]]
    findings: dict[str, list[str]]
    overwrites: bool = False


@dataclass(frozen=True)
class ImportDump(PausingCall[DumpTrial, list[str]], PostgresCall[list[str]]):
    """Tries the dump that is the call's input, and pauses. It then swaps, and replies where the old data is kept.

    The staging database may grow to `limit` bytes. The other fields are those of ImportTarget and PutBack.
    """

    database: str
    limit: int
    stamp: str
    offered: Sequence[str] = ()
    declared_zone: str = ""
    source_roles: Sequence[str] = ()

    def run(self, channel: Channel, /) -> list[str]:
        os.environ["PATH"] = os.pathsep.join((str(PROGRAMS), *os.get_exec_path()))  # Debian's wrapper starts slowly
        server = Server()
        with hold_load_lock(server.socket):
            try:
                server.ask(CLEAN_UP)
                self.pause(channel, trial := self._try(server, channel))
                if trial.obstacles:
                    raise Failed("the dump has obstacles", UNCHANGED)
                if not trial.overwrites and server.ask(LIST_TABLES, self.database):
                    raise Failed(f"{self.database} is no longer empty", UNCHANGED)
                return swap_staging(server, self.build_change())
            finally:
                with suppress(Failed):  # the next load cleans up first
                    server.ask(CLEAN_UP)

    def build_change(self) -> PutBack:
        return PutBack(
            "replace-database", self.database, {}, overwrites=True, room=0, stamp=self.stamp, keeps_leases=True
        )

    def _try(self, server: Server, channel: Channel) -> DumpTrial:
        try:
            script = _load_staging(server, self, channel)
            if script.obstacles:
                return DumpTrial([one.args for one in script.obstacles], script.findings)
            overwrites = _compare_tables(server, self.database, script)
        except DumpObstacle as obstacle:
            return DumpTrial([obstacle.args], {})
        return DumpTrial([], script.findings, overwrites)


def _load_staging(server: Server, request: ImportDump, channel: Channel) -> ImportScript:
    database, limit, dump = request.database, request.limit, read_input()
    if (owner := find_application_owner(server, database)) is None:
        raise Failed(f"the application's database {database} does not exist: run `govcloud deploy`")
    with prepare_staging(server, replace(request.build_change(), definition=define_database(server, database))):
        password = secrets.token_hex(24)
        creation = CREATE_IMPORTER.format(verifier=build_verifier(password)) + DESCRIBE_TARGET + COUNT_ROWS
        port, folder, usable, described, locale, *initial_rows = server.ask(creation, STAGING).splitlines()
        target = ImportTarget(
            **json.loads(described),
            locale=DatabaseLocale(*locale.split("|")),
            offered=request.offered,
            declared_zone=request.declared_zone,
            source_roles=request.source_roles,
        )
        head = read_head(dump)
        is_archive, dump = head.startswith(b"PGDMP"), chain([head], dump)
        script = ImportScript(_convert_archive(dump, limit) if is_archive else dump, json.loads(usable), target)
        if is_archive:
            script.note("archive", "pg_restore --create --file=dump.sql FILE")
        space, pieces = StagingSpace(server, folder, limit, channel.report), script.adapt()
        _run_script(space, {"PGPORT": port, "PGPASSWORD": password}, script, pieces)
        deque(pieces, 0)  # finds the obstacles after the first
        if script.obstacles:
            return script
        space.check()
        counts = _hand_over(server, script, owner[1])
        if script.obstacles:
            return script
    if (rows := _add_counts(counts) - _add_counts(initial_rows)) < script.rows:
        raise DumpObstacle("rows", 0, f"{rows:,} / {script.rows:,}")
    script.findings.pop("archive", None)
    script.note("rows", str(rows))
    return script


def _hand_over(server: Server, script: ImportScript, owner: str) -> list[str]:
    """Give the staging database to the application, and return its row counts, unless that adds obstacles."""
    script.conclude_settings()
    callers = EXTENSION_CALLERS.format(literal(json.dumps(script.omitted_extensions)))
    checks = HAND_OVER.format(owner=owner) + "SET jit = off;" + callers + SURVEY + COUNT_ROWS
    called, surveyed, *counts = server.ask("".join(script.settings.build_statements(STAGING)) + checks, STAGING).split(
        "\n"
    )
    # The application's own queries may use an extension that no object of the dump depends on.
    for kind in ("extension-undeclared", "extension-schema"):
        if kind in script.findings:
            script.obstacles.append(DumpObstacle(kind, 0, ", ".join(script.findings.pop(kind))))
    if not script.obstacles and (functions := json.loads(called)):
        script.obstacles.append(DumpObstacle("extension-used", 0, ", ".join(functions[:20])))
    script.obstacles += script.roles.list_obstacles(survey := json.loads(surveyed))
    if not script.obstacles and (tables := script.roles.list_tables_to_force(survey)):
        server.ask("".join(f"ALTER TABLE {table} FORCE ROW LEVEL SECURITY;" for table in tables), STAGING)
        for table in tables:
            script.note("forced", table)
    return counts


def _add_counts(lines: list[str]) -> int:
    return sum(int(line.removeprefix("COPY ")) for line in lines)


def _compare_tables(server: Server, database: str, script: ImportScript) -> bool:
    """Note the tables that the application would no longer find, and return whether the live database has any."""
    loaded, live = (set(server.ask(LIST_TABLES, name).splitlines()) for name in (STAGING, database))
    if not loaded:
        raise DumpObstacle("empty")
    for table in sorted(live - loaded):
        script.note("missing", table)
    return bool(live)


def _start_program(argv: list[str], **options: Any) -> tuple[Popen[bytes], Callable[[], bytes]]:
    """Start a program with limited memory. Return it, and a function that waits for its last error output."""
    process, lines = Popen(argv, stdin=PIPE, stderr=PIPE, **options), deque[bytes](maxlen=200)
    resource.prlimit(process.pid, resource.RLIMIT_DATA, (PROGRAM_MEMORY, PROGRAM_MEMORY))

    def collect_errors() -> None:
        assert process.stderr
        with process.stderr:
            lines.extend(iter(partial(process.stderr.readline, 4096), b""))

    (reader := Thread(target=collect_errors, daemon=True)).start()

    def read_errors() -> bytes:
        reader.join()
        return b"".join(lines).strip()

    return process, read_errors


def _convert_archive(dump: Iterator[bytes], limit: int) -> Iterator[bytes]:
    """Yield the script of a dump in the custom format. pg_restore connects to no server for that."""
    process, read_errors = _start_program([str(PROGRAMS / "pg_restore"), "--create", "--file=-"], stdout=PIPE)

    def feed() -> None:
        assert process.stdin
        with suppress(BrokenPipeError), process.stdin:
            process.stdin.writelines(dump)
        deque(dump, 0)

    (feeder := Thread(target=feed, daemon=True)).start()
    assert process.stdout
    try:
        while block := process.stdout.read(BLOCK_BYTES):
            if (limit := limit - len(block)) < 0:
                raise DumpObstacle("size")
            yield block
        if process.wait():
            errors = read_errors().decode(errors="replace")[-300:]
            raise DumpObstacle("newer-archive" if "unsupported version" in errors else "archive", 0, errors)
        feeder.join()
    finally:
        process.kill()


def _run_script(space: StagingSpace, login: Mapping[str, str], script: ImportScript, pieces: Iterator[bytes]) -> None:
    """Run the pieces of a script up to its first obstacle, to which an error of the server is added."""
    server, stops, unpaced = space.server, list[Exception](), 0
    options = format_options(*LOAD_SETTINGS, *read_owner_settings(server, STAGING))
    psql, read_errors = _start_program(
        [*server.psql(STAGING), "-h", "127.0.0.1", "-U", IMPORTER, "-w", "-f", "-"],
        stdout=DEVNULL,
        env={**os.environ, **login, "PGSSLMODE": "require", "PGOPTIONS": options, "LC_ALL": "C"},
    )

    def measure() -> object:
        try:
            space.check()
        except DumpObstacle as stop:
            stops.append(stop)
            psql.kill()
        return server.measure_work()

    assert psql.stdin
    with kill_on_stall(psql, "loading", measure):
        try:
            with suppress(BrokenPipeError):
                # From here on psql refuses every backslash command, because the dump cannot know this key.
                psql.stdin.write(f"\\restrict {secrets.token_hex(24)}\n{OPENING}".encode())
                psql.stdin.write(script.settings.build_session(is_qualified=False) + b"\n")
                for piece in pieces:
                    if script.obstacles:
                        return
                    psql.stdin.write(piece)
                    if (unpaced := unpaced + len(piece)) > PACE_BYTES:
                        server.ask(AWAIT_STANDBY)
                        unpaced = 0
                if script.obstacles:
                    return
                psql.stdin.write(CLOSING % script.settings.build_session(is_qualified=True))
                psql.stdin.close()
            psql.wait()
        finally:
            psql.kill()
            with suppress(BrokenPipeError):
                psql.stdin.close()
    if stops:
        raise stops[0]
    if psql.returncode:
        script.obstacles.append(_explain_failure(script.decode(read_errors()), script))


def _explain_failure(errors: str, script: ImportScript) -> DumpObstacle:
    """Return the statement that failed, without the details that quote rows. Raises Failed for other causes."""
    if "invalid command \\restrict" in errors:
        raise Failed("psql is too old to refuse a dump's backslash commands: install PostgreSQL's security updates")
    if not (error := re.search(r"(?m)^psql:<stdin>:(\d+): (?:ERROR: +|error: (?=backslash))(.{0,300})", errors)):
        causes = re.findall(r"(?m)^psql:\S* (.{0,300})", errors)
        raise Failed("; ".join(causes[-3:]) or "psql was killed or ran out of memory")
    if error[2].startswith("DISCARD ALL"):
        return DumpObstacle("truncated")
    line, statement = script.describe_statement(int(error[1]) - 2)  # two lines precede the dump
    if row := re.search(r"(?m)^(?:CONTEXT: +)?COPY .*?, line (\d+)(, column [^:\n]*)?", errors):
        line, statement = line + int(row[1]), statement + (row[2] or "")
    code = next((code for code, pattern in CAUSES.items() if re.search(pattern, error[2])), "refused")
    return DumpObstacle(code, line, f"{statement}: {error[2]}")
