"""Loads an export or install script for MySQL or MariaDB into the temporary server, without changing a value."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

from playbooks.host.mysql import dump_checks
from playbooks.host.mysql.accounts import PRIVILEGES
from playbooks.host.mysql.dump_connection import MAX_WARNINGS, DumpConnection
from playbooks.host.mysql.dump_report import Findings, Obstacle
from playbooks.host.mysql.dump_session import EXACT_MODE, DumpSession
from playbooks.host.mysql.install import initialize_directory
from playbooks.host.mysql.scratch import SCRATCH_DATA, SCRATCH_SOCKET, create_folder, start_scratch
from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import Database, Settings
from playbooks.host.mysql.time_zones import load_time_zones


def load_dump(settings: Settings, database: Database, chunks: Iterable[bytes]) -> Findings:
    """Start an empty temporary server, and load a dump with the live server's time zone and SQL mode."""
    with Server() as live:
        ((time_zone, sql_mode),) = live.run("SELECT @@GLOBAL.time_zone, @@GLOBAL.sql_mode")
    create_folder()
    initialize_directory(SCRATCH_DATA, settings)
    start_scratch(settings)
    with Server(SCRATCH_SOCKET) as scratch:
        load_time_zones(scratch)
    return run_dump(SCRATCH_SOCKET, database, chunks, time_zone, sql_mode)


def run_dump(socket: Path, database: Database, chunks: Iterable[bytes], time_zone: str, sql_mode: str) -> Findings:
    """Create a database and its account, and run a dump as that account. Raises ToolFailed with the obstacles."""
    with Server(socket) as server:
        server.run(f"SET GLOBAL max_error_count = {MAX_WARNINGS}, GLOBAL restrict_fk_on_non_standard_key = OFF")
        server.run("ALTER INSTANCE DISABLE INNODB REDO_LOG")  # this server never restarts
        server.run(f"CREATE DATABASE {quote(database.name)}")
        server.run("CREATE USER %s", database.user)
        server.run(f"GRANT {PRIVILEGES} ON {quote(database.name)}.* TO %s", database.user)
    with closing(DumpConnection(socket, database)) as connection:
        session = DumpSession(connection, database.name, chunks, time_zone, sql_mode)
        report = session.report
        try:
            session.run_statements()
        except UnicodeError as error:
            report.refuse(Obstacle("encoding", detail=str(error)))
    # A new connection has none of the file's settings and temporary tables.
    with closing(DumpConnection(socket, database)) as connection:
        connection.query("SET sql_mode = %s, time_zone = %s, foreign_key_checks = OFF", EXACT_MODE, time_zone)
        dump_checks.check_tables(connection, report)
        dump_checks.check_references(connection, report, database.name)
        if not session.source.has_collation:
            dump_checks.infer_collation(connection, report)
    if report.obstacles:
        report.refuse()
    return report.findings
