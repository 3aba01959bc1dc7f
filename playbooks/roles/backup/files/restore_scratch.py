#!/usr/bin/python3
"""Restores a cluster as of a time into a scratch folder on a repository host; it is removed when its lease ends."""

from __future__ import annotations

import json
import os
import shlex
import shutil
import sys
import time
from pathlib import Path
from threading import Thread
from typing import Any

from restore_check import PROGRAMS, SEALS, Failed, run, settings_of
from restore_tables import DAY, STAGING, Server, answer, forks_of, literal

ROOT = Path("/var/lib/pgbackrest/scratch")
SETTINGS = Path("/etc/pgbackrest/pgbackrest.conf")
RESERVE = 1 << 30
"""Bytes that always stay free for the backups."""
ARRIVAL_SECONDS = 60
# What pg_dump --create would write, for a database of another name. List settings are stored already quoted.
DEFINITION = """
WITH d AS (SELECT *, {staging}::text AS new, coalesce(to_json(p) ->> 'datlocale', to_json(p) ->> 'daticulocale') AS icu
    FROM pg_database p WHERE datname = current_database())
SELECT line FROM (
SELECT 1, format('CREATE DATABASE %I TEMPLATE template0 OWNER %s ENCODING %L LC_COLLATE %L LC_CTYPE %L %s
    CONNECTION LIMIT %s; REVOKE ALL ON DATABASE %1$I FROM PUBLIC;', new, datdba::regrole, pg_encoding_to_char(encoding),
    datcollate, datctype, 'LOCALE_PROVIDER icu ICU_LOCALE ' || quote_literal(icu), datconnlimit) FROM d
UNION ALL SELECT 2, format('GRANT %s ON DATABASE %I TO %s %s;', privilege_type, new,
    CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
    CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END) FROM d, aclexplode(coalesce(datacl, acldefault('d', datdba)))
UNION ALL SELECT 3, format('ALTER ROLE %s IN DATABASE %I SET %I = %s;',
    CASE setrole WHEN 0 THEN 'ALL' ELSE setrole::regrole::text END, new, option_name,
    CASE WHEN option_name ~ '^(search_path|temp_tablespaces|.*_preload_libraries)$' AND option_value <> '""'
    THEN option_value ELSE quote_literal(option_value) END)
    FROM d JOIN pg_db_role_setting ON setdatabase = d.oid, pg_options_to_table(setconfig)
) AS lines (step, line) ORDER BY step
"""


def backups(*stanzas: str) -> list[dict[str, Any]]:
    """Return the sound backups of some stanzas."""
    return [
        {
            "stanza": stanza["name"],
            "label": backup["label"],
            "ended": backup["timestamp"]["stop"],
            "size": backup["info"]["size"],
            "timeline": int(backup["archive"]["stop"][:8], 16),
            "lsn": backup["lsn"]["stop"],
        }
        for stanza in json.loads(run(["pgbackrest", "info", "--output=json"], seconds=60))
        for backup in stanza["backup"]
        if stanza["name"] in stanzas and not backup["error"]
    ]


def newest(*stanzas: str) -> dict[str, Any] | None:
    """Return the last WAL segment of some stanzas, when it arrived, whose it is, and where its timeline came from."""
    ends = [
        (archive["max"], stanza["name"], archive["id"], stanza["db"][-1]["system-id"])
        for stanza in json.loads(run(["pgbackrest", "info", "--output=json"], seconds=60))
        for archive in stanza["archive"][-1:]
        if stanza["name"] in stanzas and archive["max"]
    ]
    if not ends:
        return None
    segment, stanza, version, system = max(ends)
    folder = Path("archive", stanza, version)
    arrived = max(file.stat().st_mtime for file in (repository() / folder / segment[:16]).glob(f"{segment}-*"))
    history = folder / f"{segment[:8]}.history"
    known = run(["pgbackrest", f"--stanza={stanza}", "repo-get", history]) if (repository() / history).exists() else ""
    return {"segment": segment, "archived": arrived, "system": str(system), "forks": forks_of(known)}


def write(path: Path, document: object) -> None:
    path.with_suffix(".new").write_text(json.dumps(document))
    path.with_suffix(".new").rename(path)


def prepare(name: str, order: str) -> str:
    """Note what to restore, unless that copy exists; return the folder of its socket."""
    (ROOT / name).mkdir(mode=0o700, exist_ok=True)
    if not (ROOT / name / "order").exists():
        write(ROOT / name / "state", {"phase": "waiting"})
        write(ROOT / name / "order", json.loads(order))
    return str(ROOT / name)


def renew(name: str, seconds: str) -> dict[str, Any]:
    """Keep a copy for so many seconds from now and return its state."""
    write(ROOT / name / "lease", time.monotonic() + float(seconds))
    return dict(json.loads((ROOT / name / "state").read_text()))


def serve(name: str) -> None:
    """Build a copy and return when its lease ends or the disk fills up; systemd then stops and removes it."""
    folder = ROOT / name
    Thread(target=build, args=(folder,), daemon=True).start()
    while time.monotonic() < json.loads((folder / "lease").read_text()):
        if shutil.disk_usage(ROOT).free < RESERVE // 2:
            raise Failed(f"{ROOT} is nearly full")
        time.sleep(1)


def build(folder: Path) -> None:
    order = json.loads((folder / "order").read_text())
    try:
        for phase, step in (("waiting", await_wal), ("restoring", unpack), ("replaying", replay)):
            write(folder / "state", {"phase": phase})
            step(folder, order)
        write(folder / "state", {"phase": "ready"})
    except (Failed, OSError) as failed:
        log = (folder / "log").read_text(errors="replace").splitlines() if (folder / "log").exists() else []
        causes = [line for line in log if "last completed" in line or ("FATAL" in line and "system is" not in line)]
        write(folder / "state", {"phase": "failed", "error": "; ".join(causes[-3:]) or str(failed)})


def repository() -> Path:
    return Path(SETTINGS.read_text().partition("\nrepo1-path=")[2].splitlines()[0])


def await_wal(_: Path, order: dict[str, Any]) -> None:
    """Give the primary's last segment time to arrive; whether it was needed shows in the replay."""
    segment, until = order["segment"], time.monotonic() + ARRIVAL_SECONDS
    patterns = [f"archive/{stanza}/*/{segment[:16]}/{segment}-*.zst" for stanza in order["stanzas"]]
    while segment and time.monotonic() < until and not any(any(repository().glob(one)) for one in patterns):
        time.sleep(0.3)


def pgbackrest(folder: Path, stanza: str) -> list[str]:
    return ["pgbackrest", f"--config={folder}/pgbackrest.conf", f"--config-include-path={SEALS}", f"--stanza={stanza}"]


def unpack(folder: Path, order: dict[str, Any]) -> None:
    need, free = order["size"] * 6 // 5 + RESERVE, shutil.disk_usage(folder).free
    if free < need:
        raise Failed(f"{ROOT} has {free >> 20} MB free and {need >> 20} MB are needed: raise its service's volume_gb")
    (folder / "pgbackrest.conf").write_text(
        f"[global]\nrepo1-path={repository()}\nlog-level-file=off\nlock-path={folder}\n"
        + "".join(f"[{stanza}]\npg1-path={folder}/data\n" for stanza in order["stanzas"])
    )
    options = [f"--set={order['label']}", f"--tablespace-map-all={folder}/tablespaces", "--process-max=2"]
    run([*pgbackrest(folder, order["stanza"]), *options, "restore"], seconds=DAY)


def replay(folder: Path, order: dict[str, Any]) -> None:
    """Replay to the time and promote: a paused replay would keep the locks of the transaction it stopped before."""
    data = folder / "data"
    fetch = (f"{shlex.join(pgbackrest(folder, stanza))} archive-get %f %p" for stanza in order["stanzas"])
    settings = settings_of(run([PROGRAMS / "pg_controldata", data])) | {
        "unix_socket_directories": str(folder),
        "listen_addresses": "",
        "log_line_prefix": "",
        "archive_mode": "off",
        "autovacuum": "off",
        "fsync": "off",
        "max_logical_replication_workers": "0",
        "default_transaction_read_only": "on",
        "restore_command": " || ".join(fetch),
        "recovery_target_time": order["at"],
        "recovery_target_timeline": order["target_timeline"],
        "recovery_target_action": "promote",
    }
    (data / "postgresql.conf").write_text("".join(f"{name} = {literal(value)}\n" for name, value in settings.items()))
    (data / "postgresql.auto.conf").write_text("")
    (data / "pg_hba.conf").write_text("local all all peer\n")
    run([PROGRAMS / "pg_ctl", "-D", data, "-l", folder / "log", "-t", str(DAY), "-w", "start"], seconds=DAY)
    while Server(str(folder)).ask("SELECT pg_is_in_recovery()") == "t":  # bounded by the lease
        time.sleep(0.5)


def definition(socket: str, database: str) -> str:
    """Return the SQL that creates the staging database with this one's owner, locale, grants and settings."""
    return Server(socket).ask(DEFINITION.format(staging=literal(STAGING)), database)


def dump(socket: str, database: str, action: str, *tables: str) -> None:
    """Become the pg_dump whose output restore_load.py takes."""
    options = ["--no-subscriptions", "--encoding=UTF8", *(f"--table={table}" for table in tables)]
    if action == "replace-rows":
        query = "SELECT oid::regclass FROM pg_class WHERE relkind = 'S'"
        sequences = Server(socket).ask(query, database).splitlines()
        options += ["--data-only", *(f"--exclude-table-data={sequence}" for sequence in sequences)]
    os.execv(PROGRAMS / "pg_dump", ["pg_dump", *Server(socket).address(database), *options])  # noqa: S606 - no shell


if __name__ == "__main__":
    sys.exit(answer(backups, newest, prepare, renew, serve, definition, dump))
