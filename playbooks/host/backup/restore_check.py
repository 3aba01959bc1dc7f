"""Verifies a backup: `mark` makes a restore point and table checksums, `restore` restores to it and compares."""

from __future__ import annotations

import argparse
import fcntl
import json
import shutil
import subprocess
import sys
import time
from functools import partial
from pathlib import Path
from typing import Any

from playbooks.host.backup.restore_locks import lock_out_writers, retry_locking
from playbooks.host.backup.restore_process import (
    ENCRYPTION_CONFIG_DIR,
    RESTORE_PROCESSES,
    count_bytes,
    measure_backends,
    run,
    run_while_progressing,
)
from playbooks.host.backup.restore_reader import TableReader, build_reader
from playbooks.host.backup.restore_replay import replay_wal
from playbooks.host.backup.restore_tables import checksum_query, literal
from playbooks.host.calls import Failed
from playbooks.host.paths import ARCHIVE_QUEUE, PROGRAMS

# Materialized views are left out: they cannot be locked, and their content is derived from the tables.
TABLES = """
SELECT json_agg(format('%I.%I', nspname, relname) ORDER BY nspname, relname)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r' AND relpersistence = 'p' AND nspname !~ '^pg_' AND nspname <> 'information_schema'
"""
DATABASES = "SELECT json_agg(datname ORDER BY datname) FROM pg_database WHERE datallowconn AND NOT datistemplate"
ARCHIVE_STALL_SECONDS = 120

Checksums = dict[str, list[int | str]]


def query(database: str, text: str, socket: Path | None = None) -> str:
    """Return the output of an SQL script on the live server, or on the server whose socket is in `socket`."""
    psql = ["psql", "-qAtX", "-v", "ON_ERROR_STOP=1", *(["-h", str(socket)] if socket else [])]
    # A database's owner chooses its search path and default role, and must not choose what a superuser runs.
    named = "SET application_name = 'govcloud-restore-check'; SET search_path = pg_catalog; SET role = none;"
    named += (
        "SET standard_conforming_strings = on; SET client_encoding = UTF8; SET default_transaction_read_only = off;\n"
    )
    measure = partial(measure_backends, [*psql, "-d", "dbname=postgres application_name=govcloud-restore-check"])
    return run_while_progressing([*psql, "-d", database], measure, named + text).strip()


def build_checksum_query(reader: TableReader, table: str) -> str:
    """Return the query for a table's quoted name, row count and order-independent checksum."""
    columns = f"{literal(table)}, result -> 'rows', result -> 'checksum'"
    checksum = reader.confine_query(table, checksum_query(table, {}), "jsonb")
    return f"SELECT json_build_array({columns}) FROM ({checksum}) AS results (result);"


def build_mark_script(reader: TableReader, tables: list[str], point: str) -> str:
    """Return the SQL that creates a restore point and checksums the tables exactly as of that point.

    Writers are blocked only while the point is created: the rollback releases the locks but keeps the snapshot.
    """
    return "\n".join(
        [
            "BEGIN ISOLATION LEVEL REPEATABLE READ;",
            f"{lock_out_writers(tables)};",
            f"SELECT pg_create_restore_point('{point}') IS NULL;",
            "ROLLBACK TO held;",
            *(build_checksum_query(reader, table) for table in tables),
            "COMMIT;",
        ]
    )


def parse_checksums(output: str) -> Checksums:
    lines = [json.loads(line) for line in output.splitlines() if line.startswith("[")]
    return {name: [rows, total] for name, rows, total in lines}


def list_differences(wanted: Checksums, found: Checksums) -> list[str]:
    """Compare expected and restored table checksums; return a line for each missing, extra or different table."""
    mismatches = []
    for table in sorted(wanted.keys() | found.keys()):
        was, now = wanted.get(table), found.get(table)
        if was is None or now is None:
            mismatches.append(f"{table} is {'missing' if now is None else 'new'}")
        elif was[0] != now[0]:
            mismatches.append(f"{table} had {was[0]} rows, has {now[0]}")
        elif was != now:
            mismatches.append(f"{table} has {now[0]} rows, but not the same ones")
    return mismatches


def mark() -> dict[str, object]:
    """Create a restore point in each database, wait until its WAL is archived, and return points and checksums."""
    if query("postgres", "SELECT pg_is_in_recovery()") == "t":
        return {"primary": False}
    begin, databases = time.time(), {}
    for number, database in enumerate(json.loads(query("postgres", DATABASES)), 1):
        if tables := json.loads(query(database, TABLES) or "[]"):
            attempt = partial(mark_database, database, tables, f"restore-check-{begin:.0f}-{number}")
            databases[database] = retry_locking(attempt, partial(query, database), database)
    await_archive(query("postgres", "SELECT pg_walfile_name(pg_switch_wal())"))
    return {"primary": True, "databases": databases}


def mark_database(database: str, tables: list[str], prefix: str) -> dict[str, object]:
    """Create a restore point in one database and return it with the table checksums as of that point.

    Each restore point gets a unique name, because recovery stops at the first point with the requested name.
    """
    point = f"{prefix}-{time.monotonic_ns()}"
    reader = build_reader(partial(query, database))
    script = reader.preamble + build_mark_script(reader, tables, point)
    return {"point": point, "tables": parse_checksums(query(database, script))}


def await_archive(last: str) -> None:
    """Wait until the WAL segment `last` has reached all backup repositories. Raises Failed if archiving stalls."""
    before, since = None, time.monotonic()
    while True:
        archived = min(last, query("postgres", "SELECT last_archived_wal FROM pg_stat_archiver"))
        waiting = sum(file.name <= last for file in ARCHIVE_QUEUE.glob("*/" + "[0-9A-F]" * 24))
        if archived == last and not waiting:
            return
        if (archived, waiting) != before:
            before, since = (archived, waiting), time.monotonic()
        if time.monotonic() - since > ARCHIVE_STALL_SECONDS:
            raise Failed(f"no WAL was archived for {ARCHIVE_STALL_SECONDS} s: journalctl -u govcloud-archive")
        time.sleep(0.5)


class ScratchServer:
    """A temporary server in `folder` that replays a backup and listens only on its own Unix socket."""

    def __init__(self, folder: Path, stanza: str, repository: Path) -> None:
        self.folder, self.stanza, self.repository = folder, stanza, repository
        self.data = folder / "data"

    def stop(self) -> None:
        if (self.data / "postmaster.pid").exists():
            stop: list[str | Path] = [PROGRAMS / "pg_ctl", "-D", self.data, "-m", "immediate", "stop"]
            subprocess.run(stop, capture_output=True, timeout=60, check=False)

    def clear(self) -> None:
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    def check_space(self) -> dict[str, object]:
        """Return the label and size of the latest backup. Raises Failed if there is none or it does not fit on disk."""
        argv = ["pgbackrest", f"--stanza={self.stanza}", "info", "--output=json"]
        backups = json.loads(run(argv, seconds=60))[0]["backup"]
        if not backups:
            raise Failed(f"{self.stanza} has no backup yet: systemctl start govcloud-backup-full@{self.stanza}")
        need, free = backups[-1]["info"]["size"], shutil.disk_usage(self.folder.parent).free
        if free < need * 1.2 + 2**30:
            raise Failed(
                f"{self.folder.parent} has {free >> 20} MB free; the restore needs {need >> 20} MB plus 20% and 1 GB"
            )
        return {"backup": backups[-1]["label"], "bytes": need}

    def restore(self, point: str) -> None:
        for name in ("data", "socket", "tablespaces"):
            (self.folder / name).mkdir(parents=True, mode=0o700)
        settings = self.folder / "pgbackrest.conf"
        settings.write_text(
            f"[global]\nrepo1-path={self.repository}\nlog-level-file=off\nlock-path={self.folder}\n"
            f"[{self.stanza}]\npg1-path={self.data}\n"
        )
        argv = [
            f"--config={settings}",
            f"--config-include-path={ENCRYPTION_CONFIG_DIR}",
            f"--stanza={self.stanza}",
            f"--tablespace-map-all={self.folder / 'tablespaces'}",
        ]
        argv += [f"--process-max={RESTORE_PROCESSES}", "--type=name", f"--target={point}", "--target-action=pause"]
        run_while_progressing(["pgbackrest", *argv, "restore"], partial(count_bytes, self.folder))

    def replay(self, point: str) -> None:
        """Start or restart the temporary server, and wait until WAL replay has reached the restore point `point`."""
        (self.folder / "hba.conf").write_text("local all all peer\n")
        (self.folder / "server.conf").write_text("")
        settings = {
            "config_file": self.folder / "server.conf",
            "hba_file": self.folder / "hba.conf",
            "data_directory": self.data,
            "unix_socket_directories": self.folder / "socket",
            "listen_addresses": "",
            "hot_standby": "on",
            "archive_mode": "off",
            "primary_conninfo": "",
            "recovery_target_name": point,
            "shared_buffers": "64MB",
        }
        self.stop()
        state = "SELECT pg_get_wal_replay_pause_state()"
        replay_wal(self.data, self.folder / "log", settings, lambda: self.query("postgres", state) == "paused")

    def query(self, database: str, text: str) -> str:
        return query(database, text, self.folder / "socket")

    def read_checksums(self, database: str) -> Checksums:
        tables = json.loads(self.query(database, TABLES).strip() or "[]") or []
        reader = build_reader(partial(self.query, database))
        script = "\n".join(build_checksum_query(reader, table) for table in tables)
        return parse_checksums(self.query(database, reader.preamble + script))


def restore(stanza: str, repository: Path, folder: Path, marked: dict[str, dict[str, Any]]) -> dict[str, object]:
    """Test the latest backup: restore it to each restore point, compare table checksums, and return a report.

    The temporary server is removed afterwards.
    """
    if not marked:
        raise Failed(f"{stanza} has no table to compare")
    scratch = ScratchServer(folder / stanza, stanza, repository)
    report: dict[str, object] = {"stanza": stanza}
    mismatches, rows, begin = [], 0, time.monotonic()
    scratch.clear()
    try:
        report |= scratch.check_space()
        scratch.restore(next(iter(marked.values()))["point"])
        report["restored_seconds"] = round(time.monotonic() - begin, 1)
        for database, wanted in marked.items():
            scratch.replay(wanted["point"])
            mismatches += [
                f"{database}: {line}" for line in list_differences(wanted["tables"], scratch.read_checksums(database))
            ]
            rows += sum(int(table[0]) for table in wanted["tables"].values())
    finally:
        scratch.clear()
    tables = sum(len(wanted["tables"]) for wanted in marked.values())
    return report | {
        "tables": tables,
        "rows": rows,
        "differences": mismatches,
        "seconds": round(time.monotonic() - begin, 1),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    verbs = parser.add_subparsers(dest="verb", required=True)
    verbs.add_parser("mark")
    second = verbs.add_parser("restore", help="restore to the points that `mark` printed, read from stdin")
    second.add_argument("stanza")
    second.add_argument("repository", type=Path, help="the path of the pgBackRest repository")
    second.add_argument("folder", type=Path, help="a directory with enough space for the restored cluster")
    args = parser.parse_args()
    try:
        if args.verb == "mark":
            print(json.dumps(mark()))
            return 0
        with (args.folder / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            report = restore(args.stanza, args.repository, args.folder, json.load(sys.stdin))
    except Failed as failed:
        print(failed, file=sys.stderr)
        return 2
    print(json.dumps(report))
    return 1 if report["differences"] else 0


if __name__ == "__main__":
    sys.exit(main())
