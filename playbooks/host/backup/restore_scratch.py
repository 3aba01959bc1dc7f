"""Restores a PostgreSQL cluster to a point in time as a temporary ("scratch") copy on a backup repository host.

The caller keeps renewing a lease on the copy; the copy is removed when the lease ends. As a program, this module is the
copy's unit (`serve NAME`), or writes a part of a put-back (`dump`).
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import sys
import time
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from datetime import datetime
from pathlib import Path
from threading import Thread
from typing import Any

from playbooks.host.backup.backup_archive import find_last_segment_before_gap, list_last_batch
from playbooks.host.backup.restore_dump import dump
from playbooks.host.backup.restore_process import (
    ENCRYPTION_CONFIG_DIR,
    RESTORE_PROCESSES,
    STALL_SECONDS,
    count_bytes,
    run,
    run_while_progressing,
)
from playbooks.host.backup.restore_replay import find_replayed_segment, replay_wal
from playbooks.host.backup.restore_selection import (
    find_omitted_sources,
    find_replayed_drop,
    mark_omitted,
    measure_other_databases,
)
from playbooks.host.backup.restore_tables import STAGING, Server, literal
from playbooks.host.backup.restore_types import (
    BaseBackup,
    DatabaseDefinition,
    PostgresCall,
    ReplayOrder,
    WalHead,
)
from playbooks.host.calls import Channel, Failed, Progress
from playbooks.host.files import replace_text
from playbooks.host.paths import PROGRAMS
from playbooks.host.wal_names import SEGMENT_BYTES, parse_forks, parse_lsn, parse_segment

ROOT = Path("/var/lib/pgbackrest/scratch")
SETTINGS = Path("/etc/pgbackrest/pgbackrest.conf")
RESERVE = 1 << 30
RESERVE_PERCENT = 6
"""The percentage of the volume that a temporary restored copy leaves free; the object store refuses uploads at 5%."""
ARRIVAL_SECONDS = 60
# What pg_dump --create would write, for a database of another name. Each item of a list setting is quoted again,
# because SET ... FROM CURRENT stores the owner's text as it is.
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
    CASE WHEN option_name ~ '^(search_path|temp_tablespaces|.*_preload_libraries)$'
        AND option_value ~ '[^[:space:],]'
    THEN (SELECT string_agg(quote_literal(coalesce(replace(item[1], '""', '"'), lower(item[2]))), ', ')
        FROM regexp_matches(option_value, '"((?:[^"]|"")*)"|([^[:space:],"][^[:space:],]*)', 'g') AS item)
    ELSE quote_literal(option_value) END)
    FROM d JOIN pg_db_role_setting ON setdatabase = d.oid, pg_options_to_table(setconfig)
) AS lines (step, line) ORDER BY step
"""
# An application cannot create these itself. Other schemas than these two do not exist before the dump is loaded.
SUPERUSER_EXTENSIONS = """
SELECT coalesce(json_object_agg(extname, nspname ORDER BY e.oid), '{}')
FROM pg_extension e JOIN pg_roles r ON r.oid = extowner JOIN pg_namespace n ON n.oid = extnamespace
WHERE rolsuper AND extname <> 'plpgsql' AND nspname IN ('public', 'pg_catalog')
"""


@dataclass(frozen=True)
class ListBackups(PostgresCall[list[BaseBackup]]):
    """Lists the error-free backups of these stanzas."""

    stanzas: list[str]
    is_recovery = True

    def run(self, _: Channel, /) -> list[BaseBackup]:
        return [
            BaseBackup(
                stanza=stanza["name"],
                label=backup["label"],
                ended=backup["timestamp"]["stop"],
                size=backup["info"]["size"],
                timeline=int(backup["archive"]["stop"][:8], 16),
                lsn=backup["lsn"]["stop"],
            )
            for stanza in _read_stanzas(self.stanzas)
            for backup in stanza["backup"]
            if not backup["error"]
        ]


@dataclass(frozen=True)
class ArchiveEnd(WalHead):
    """The last segment that can be replayed, the Unix time at which it was `archived`, and its `system` identifier."""

    archived: float
    system: str


@dataclass(frozen=True)
class FindArchiveEnd(PostgresCall[ArchiveEnd | None]):
    """Finds the end of the WAL archive of these stanzas, unless that is empty."""

    stanzas: list[str]
    is_recovery = True

    def run(self, _: Channel, /) -> ArchiveEnd | None:
        ends = [
            (archive["max"], stanza["name"], archive["id"], stanza["db"][-1]["system-id"], _find_last_stop(stanza))
            for stanza in _read_stanzas(self.stanzas)
            for archive in stanza["archive"][-1:]
            if archive["max"]
        ]
        if not ends:
            return None
        segment, stanza, version, system, backed_up = max(ends)
        repository, folder = read_repository_path(), Path("archive", stanza, version)
        # If the primary was lost while it sent a batch, a replay cannot get past the first segment that is missing.
        batch = list_last_batch([repository / folder.parent], segment)
        segment = find_last_segment_before_gap([name for name in batch if name >= backed_up]) or segment
        arrived = max(file.stat().st_mtime for file in (repository / folder / segment[:16]).glob(f"{segment}-*"))
        history = folder / f"{segment[:8]}.history"
        known = (
            run(["pgbackrest", f"--stanza={stanza}", "repo-get", history]) if (repository / history).exists() else ""
        )
        return ArchiveEnd(segment, parse_forks(known), arrived, str(system))


def _read_stanzas(names: list[str]) -> list[dict[str, Any]]:
    return [one for one in json.loads(run(["pgbackrest", "info", "--output=json"], seconds=60)) if one["name"] in names]


def _find_last_stop(stanza: dict[str, Any]) -> str:
    return str(stanza["backup"][-1]["archive"]["stop"]) if stanza["backup"] else ""


def write_json(path: Path, document: object) -> None:
    replace_text(path, json.dumps(document))


@dataclass(frozen=True)
class PrepareScratch(PostgresCall[str]):
    """Records the order for a temporary copy, unless it has one. The reply is the directory of the copy's socket."""

    name: str
    order: ReplayOrder

    def run(self, _: Channel, /) -> str:
        (folder := ROOT / self.name).mkdir(mode=0o700, exist_ok=True)
        if not (folder / "order").exists():
            write_json(folder / "state", {"phase": "waiting"})
            write_json(folder / "order", asdict(self.order))
        return str(folder)


@dataclass(frozen=True)
class RenewScratch(PostgresCall[Progress]):
    """Keeps a temporary copy for another `seconds`. Its restore ends in the phase `ready` or `failed`."""

    name: str
    seconds: float

    def run(self, _: Channel, /) -> Progress:
        write_json(ROOT / self.name / "lease", time.monotonic() + self.seconds)
        state = json.loads((ROOT / self.name / "state").read_text())
        start = state.pop("start", None)
        if state["phase"] == "replaying":
            state["detail"] = segment = find_replayed_segment(ROOT / self.name / "log")
            if segment and start is not None:
                state["done"] = max(0, locate_segment(segment) - start)
        return Progress(**state)


def locate_segment(name: str) -> int:
    return parse_segment(name) * SEGMENT_BYTES


def estimate_replay(data: Path, request: ReplayOrder) -> dict[str, int]:
    """Return the WAL position at which a replay starts, and the bytes from there that had arrived by its target."""
    start = end = locate_segment((data / "backup_label").read_text().partition("(file ")[2])
    until = datetime.fromisoformat(request.at).timestamp() if request.at else time.time()
    for stanza in request.stanzas:
        with suppress(FileNotFoundError):  # old WAL expires at any time
            for file in (read_repository_path() / "archive" / stanza).glob(f"*/*/{'[0-9A-F]' * 24}-*"):
                if locate_segment(file.name) > end and file.stat().st_mtime <= until:
                    end = locate_segment(file.name)
    return {"start": start, "total": end - start + 2 * SEGMENT_BYTES}


@dataclass(frozen=True)
class AdvanceScratch(PostgresCall[None]):
    """Makes a paused copy replay WAL up to the later time `at`. RenewScratch reports when it has got there."""

    name: str
    at: str

    def run(self, _: Channel, /) -> None:
        write_json(ROOT / self.name / "state", {"phase": "replaying"})
        write_json(ROOT / self.name / "next", self.at)


def count_spare_bytes() -> int:
    """Return how many more bytes a temporary restored copy may write without stopping object uploads or backups."""
    disk = shutil.disk_usage(ROOT)
    return disk.free - max(RESERVE, disk.total * RESERVE_PERCENT // 100)


def serve(name: str) -> None:
    """Build a temporary restored copy, and keep it until its lease ends or the disk fills up.

    When this function returns, systemd stops the copy's server and removes its files.
    """
    folder = ROOT / name
    Thread(target=build, args=(folder,), daemon=True).start()
    while time.monotonic() < json.loads((folder / "lease").read_text()):
        if count_spare_bytes() < -RESERVE // 8:
            raise Failed(f"{ROOT} is nearly full")
        time.sleep(1)


def build(folder: Path) -> None:
    request = ReplayOrder(**json.loads((folder / "order").read_text()))
    try:
        await_wal(folder, request)
        restore_requested(folder, request)
        write_json(folder / "state", {"phase": "ready"})
        while request.pauses:
            replay(folder, replace(request, at=await_next_target(folder)))
            write_json(folder / "state", {"phase": "ready"})
    except (Failed, OSError) as failed:
        write_json(folder / "state", {"phase": "failed", "detail": str(failed)})


def restore_requested(folder: Path, request: ReplayOrder) -> None:
    """Restore the requested database, or else all. Start again if the replay needed an omitted one, or dropped it."""
    (folder / "pgbackrest.conf").write_text(
        f"[global]\nrepo1-path={read_repository_path()}\nlog-level-file=off\nlock-path={folder}\n"
        + "".join(f"[{stanza}]\npg1-path={folder}/data\n" for stanza in request.stanzas)
    )
    server, data, omitted = Server(str(folder)), folder / "data", dict[str, int]()
    if database := request.database:
        manifest = f"backup/{request.stanza}/{request.label}/backup.manifest"
        omitted = measure_other_databases(run([*pgbackrest(folder, request.stanza), "repo-get", manifest]), database)
    before_lsn = ""
    while True:
        unpack(folder, request, omitted)
        write_json(folder / "state", {"phase": "replaying", **estimate_replay(data, request)})
        try:
            replay(folder, request, before_lsn)
        except Failed as failed:
            if not omitted or "PANIC" not in str(failed):
                raise
            needed = set(omitted)  # a WAL record may have needed the content of an omitted page
        else:
            needed = find_omitted_sources(server, data, database) if omitted else set()
            if request.at and not request.pauses and (drop := find_replayed_drop(server, data, database)):
                request, before_lsn = replace(request, at=""), drop
            elif not needed:
                return
            run([PROGRAMS / "pg_ctl", "stop", "-D", data, "-m", "immediate", "-t", f"{STALL_SECONDS:.0f}"])
        omitted = {oid: size for oid, size in omitted.items() if oid not in needed}
        for name in ("data", "tablespaces"):
            shutil.rmtree(folder / name, ignore_errors=True)


def await_next_target(folder: Path) -> str:
    """Wait until `advance` requests a later recovery target, stop the paused scratch server, and return that time."""
    while not (folder / "next").exists():
        time.sleep(0.1)
    at = str(json.loads((folder / "next").read_text()))
    (folder / "next").unlink()
    run([PROGRAMS / "pg_ctl", "stop", "-D", folder / "data", "-m", "fast", "-t", f"{STALL_SECONDS:.0f}"])
    return at


def read_repository_path() -> Path:
    return Path(SETTINGS.read_text().partition("\nrepo1-path=")[2].splitlines()[0])


def await_wal(folder: Path, request: ReplayOrder) -> None:
    """Wait until the primary's last WAL segment is in the archive, for as long as earlier segments keep arriving.

    Giving up is not an error: the replay shows whether the segment was needed.
    """
    segment, until, latest = request.segment, time.monotonic() + ARRIVAL_SECONDS, ""
    archives = [read_repository_path() / "archive" / stanza for stanza in request.stanzas]
    while segment and time.monotonic() < until:
        groups = sorted(
            (directory.name, directory) for archive in archives for directory in archive.glob("*/" + "[0-9A-F]" * 16)
        )
        arrived = max((file.name[:24] for _, group in groups[-1:] for file in group.glob("*.zst")), default="")
        high, low = divmod(parse_lsn(request.lsn), 1 << 32)
        backed_up = min(segment, f"{segment[:8]}{high:08X}{low // SEGMENT_BYTES:08X}")  # an earlier gap does not matter
        batch = [name for name in list_last_batch(archives, segment) if name >= backed_up]
        if find_last_segment_before_gap(batch) == segment:
            return
        if latest < arrived < segment:
            latest, until = arrived, time.monotonic() + ARRIVAL_SECONDS
            write_json(folder / "state", {"phase": "waiting", "detail": f"{arrived} / {segment}"})
        time.sleep(0.3)


def pgbackrest(folder: Path, stanza: str) -> list[str]:
    return [
        "pgbackrest",
        f"--config={folder}/pgbackrest.conf",
        f"--config-include-path={ENCRYPTION_CONFIG_DIR}",
        f"--stanza={stanza}",
    ]


def unpack(folder: Path, request: ReplayOrder, omitted: dict[str, int]) -> None:
    write_json(folder / "state", {"phase": "restoring"})
    size = request.size - sum(omitted.values())
    need, free = size * 6 // 5, max(0, count_spare_bytes())
    if free < need:
        raise Failed(f"{ROOT} has {free >> 20} MB available, but the restore needs {need >> 20} MB: raise volume_gb")

    def report_progress() -> int:
        done = count_bytes(folder / "data", folder / "tablespaces")
        write_json(folder / "state", {"phase": "restoring", "done": done, "total": size})
        return done

    options = [f"--set={request.label}", f"--tablespace-map-all={folder}/tablespaces"]
    options += (f"--db-exclude={oid}" for oid in omitted)
    argv = [*pgbackrest(folder, request.stanza), *options, f"--process-max={RESTORE_PROCESSES}", "restore"]
    run_while_progressing(argv, report_progress)
    mark_omitted(folder / "data", omitted)


def replay(folder: Path, request: ReplayOrder, before_lsn: str = "") -> None:
    """Replay WAL to the requested time, then promote the temporary server, or with `pauses` only pause it.

    A paused server can advance to a later time, but keeps the locks of the transaction at which the replay stopped.
    That suits only a rehearsal, whose target is a moment at which nobody had locked the tables to compare.
    """
    data = folder / "data"
    fetch = (f"{shlex.join(pgbackrest(folder, stanza))} archive-get %f %p" for stanza in request.stanzas)
    settings = {
        "unix_socket_directories": str(folder),
        "listen_addresses": "",
        "log_line_prefix": "",
        "archive_mode": "off",
        "autovacuum": "off",
        "fsync": "off",
        "max_logical_replication_workers": "0",
        "default_transaction_read_only": "on",
        "restore_command": " || ".join(fetch),
        "recovery_target_time": request.at,
        "recovery_target_timeline": request.target_timeline,
        "recovery_target_action": "pause" if request.pauses else "promote",
    }
    if before_lsn:
        settings |= {"recovery_target_lsn": before_lsn, "recovery_target_inclusive": "off"}
    (data / "postgresql.conf").write_text("".join(f"{name} = {literal(value)}\n" for name, value in settings.items()))
    (data / "postgresql.auto.conf").write_text("")
    (data / "pg_hba.conf").write_text("local all all peer\n")
    is_done = "pg_get_wal_replay_pause_state() = 'paused'" if request.pauses else "NOT pg_is_in_recovery()"
    replay_wal(data, folder / "log", {}, lambda: Server(str(folder)).ask(f"SELECT {is_done}") == "t")


def define_database(server: Server, database: str) -> DatabaseDefinition:
    """Return what gives a staging database the owner, locale, grants, settings and extensions of `database`."""
    script = server.ask(DEFINITION.format(staging=literal(STAGING)), database)
    return DatabaseDefinition(script, json.loads(server.ask(SUPERUSER_EXTENSIONS, database)))


@dataclass(frozen=True)
class DefineDatabase(PostgresCall[DatabaseDefinition]):
    """Reads the definition of a database in the restored copy at `socket`."""

    socket: str
    database: str

    def run(self, _: Channel, /) -> DatabaseDefinition:
        return define_database(Server(self.socket), self.database)


if __name__ == "__main__":
    os.chdir("/")
    try:
        serve(sys.argv[2]) if sys.argv[1] == "serve" else dump(*sys.argv[2:])
    except (Failed, OSError) as failure:
        sys.exit(str(failure))
