"""Sizes WAL retention by free disk space, and repairs a standby that lacks WAL or could not be rewound."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from playbooks.host.database import patroni_discard
from playbooks.host.database.patroni_progress import PROC, find_recovery, is_replaying, measure_io, wait_with_progress
from playbooks.host.database.patroni_rest import SETTINGS, PatroniNode, Refused, is_healthy
from playbooks.host.database.patroni_rewind import FAILED_MARKER, FETCH_PROGRAM, REWIND_MARKER, WEEK, was_interrupted
from playbooks.host.database.patroni_tablespaces import LOCATIONS_QUERY, list_tablespace_leftovers, map_tablespaces
from playbooks.host.database.patroni_wal import AS_POSTGRES, WalHistory, are_writes_saved, list_saved_tails
from playbooks.host.files import exchange_paths
from playbooks.host.paths import DATA, PROGRAMS, locate_program
from playbooks.host.systemd import systemctl
from playbooks.host.wal_names import SEGMENT_BYTES, parse_forks, parse_lsn, parse_segment

SPARE_DIR = DATA.with_name("catchup")
"""The directory for the new base backup when a standby is re-created; after the swap it holds the old data."""
STOPPED_MARKER = Path("/run/govcloud-catchup-stopped")
BASEBACKUP = locate_program("patroni_basebackup")
FEEDBACK = (locate_program("patroni_feedback.py"),)
MIN_KEEP_MB = 512
BATCH = 64
STUCK_SECONDS = 30
STALL_SECONDS = 900
RESERVE = 1 << 30


def run(*argv: str | Path, seconds: float = 60, password: str = "") -> str:
    """Run a program as postgres and return its output. Raises Refused."""
    environ = {"PATH": f"{PROGRAMS}:/usr/sbin:/usr/bin", "PGCONNECT_TIMEOUT": "3", "PGPASSWORD": password}
    command = [*AS_POSTGRES, *argv]
    try:
        result = subprocess.run(
            command, capture_output=True, text=True, timeout=seconds, check=False, env=environ, cwd="/"
        )
    except subprocess.TimeoutExpired:
        raise Refused(f"{argv[0]} did not end within {seconds:g} s") from None
    if result.returncode:
        raise Refused(f"{argv[0]}: {(result.stderr or result.stdout).strip()[-500:] or 'not found'}")
    return result.stdout.strip()


def run_with_progress(name: str, *argv: str | Path) -> None:
    """Run a program as postgres for as long as it reads or writes. Raises Refused."""
    environ = {"PATH": f"{PROGRAMS}:/usr/sbin:/usr/bin", "PGCONNECT_TIMEOUT": "10"}
    with (
        tempfile.TemporaryFile("w+") as output,
        subprocess.Popen([*AS_POSTGRES, *argv], stdout=output, stderr=output, env=environ, cwd="/") as process,
    ):
        try:
            wait_with_progress(
                f"{name} has stalled",
                lambda: process.poll() is not None,
                STALL_SECONDS,
                lambda: {name + ": {:,} MiB read and written": measure_io(PROC / str(process.pid))},
            )
        finally:
            process.kill()
        if process.returncode:
            output.seek(0)
            raise Refused(f"{name} failed: {output.read().strip()[-500:]}")


def sql(text: str, server: str = "postgres", password: str = "") -> str:
    return run("psql", "-qAtX", "-d", server, "-c", text, password=password)


def compute_slot_limit_mb(free: int, wal: int, now_mb: int) -> int:
    """Return the limit on the WAL that replication slots retain: a third of the space available to WAL.

    The current limit is kept if it is within 10% of that value.
    """
    wanted = max(MIN_KEEP_MB, (free + wal) // 3 >> 20)
    return now_mb if abs(wanted - now_mb) <= wanted // 10 else wanted


def update_slot_wal_limit() -> None:
    query = "SELECT setting, (SELECT sum(size) FROM pg_ls_waldir()) FROM pg_settings WHERE name ~ '^max_slot_wal_keep'"
    now, wal = map(int, sql(query).split("|"))
    if (wanted := compute_slot_limit_mb(shutil.disk_usage(DATA).free, wal, now)) != now:
        sql(f"ALTER SYSTEM SET max_slot_wal_keep_size = '{wanted}MB'")
        sql("SELECT pg_reload_conf()")
        print(f"replication slots may hold {wanted} MB of WAL")


def clear_inactive_slot_xmins() -> None:
    """Run patroni_feedback.py if an inactive replication slot holds back vacuum. Called every few seconds."""
    pinning = "SELECT 1 FROM pg_replication_slots WHERE NOT active AND xmin IS NOT NULL AND NOT pg_is_in_recovery()"
    if sql(pinning) and (released := run(*FEEDBACK, "host=/var/run/postgresql dbname=postgres")):
        print(released)


def find_recovery_segment() -> int | None:
    """Return the number of the WAL segment that is being replayed, or None.

    It is read from the title of the startup process, because a rewound server does not accept SQL yet.
    """
    match = (recovery := find_recovery()) and re.search(r"\b[0-9A-F]{24}\b", recovery[1])
    return parse_segment(match[0]) if match else None


def read_control_data(data: Path | None = None) -> dict[str, str]:
    return dict(re.findall(r"^(.*?): +(.*)$", run("pg_controldata", data or DATA), re.MULTILINE))


def read_local_history() -> WalHistory:
    """Return the WAL history of this standby, whether or not it is running."""
    control = read_control_data()
    timeline = max(
        int(control[key]) for key in ("Min recovery ending loc's timeline", "Latest checkpoint's TimeLineID")
    )
    ends = [control["Minimum recovery ending location"], control["Latest checkpoint location"]]
    with suppress(Refused):
        ends.append(sql("SELECT pg_last_wal_replay_lsn()") or "0/0")
        timeline = max(timeline, int(sql("IDENTIFY_SYSTEM", "dbname=postgres replication=database").split("|")[1]))
    history = (DATA / f"pg_wal/{timeline:08X}.history").read_text() if timeline > 1 else ""
    return WalHistory(control["Database system identifier"], timeline, max(map(parse_lsn, ends)), parse_forks(history))


def has_crashed_beyond_fork() -> bool:
    """Return whether this standby crashed with data beyond the point where its newest known timeline forks.

    PostgreSQL then refuses to start. If Patroni has only just rewound the standby, it does not try another rewind.
    """
    newest = max(DATA.glob("pg_wal/*.history"), default=None)
    if not newest or not (DATA / "standby.signal").exists() or REWIND_MARKER.exists() or find_recovery():
        return False
    control = read_control_data()
    fork = parse_forks(newest.read_text()).get(int(control["Min recovery ending loc's timeline"]))
    crashed = control["Database cluster state"] == "in archive recovery"
    return crashed and fork is not None and fork < parse_lsn(control["Minimum recovery ending location"])


def may_be_replaced_by(upstream: WalHistory, query: patroni_discard.Query) -> bool:
    """Return whether this standby can be re-created from its upstream without losing an acknowledged write."""
    if not (DATA / "standby.signal").exists():
        return False
    if was_interrupted():  # Patroni was already discarding what the upstream lacks
        return upstream.system == read_control_data()["Database system identifier"]
    local = read_local_history()
    if accepts_queries() and patroni_discard.has_other_wal(local, upstream, query):
        return False
    if FAILED_MARKER.exists() and patroni_discard.is_tail_unacknowledged(local, upstream, query):
        return True
    return upstream.contains(local) or (FAILED_MARKER.exists() and are_writes_saved(local, upstream))


class Upstream:
    """The server that this standby replicates from."""

    def __init__(self, password: str) -> None:
        conninfo = run("postgres", "-D", DATA, "-C", "primary_conninfo")
        if not conninfo:
            raise Refused("this standby has no upstream")
        # Under the node's own name, pg_basebackup could be counted as its synchronous standby.
        self.conninfo, self._password = f"{conninfo} application_name=govcloud-catchup", password

    def ask(self, text: str) -> str:
        return sql(text, f"{self.conninfo} user=postgres dbname=postgres", self._password)

    def write_wal_record(self) -> None:
        """Make the upstream write one WAL record that changes no data, if it is a primary."""
        self.ask("SELECT pg_logical_emit_message(false, 'govcloud', 'catchup') WHERE NOT pg_is_in_recovery()")

    def oldest(self) -> int:
        query = "SELECT name FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$' ORDER BY right(name, 16) LIMIT 1"
        return parse_segment(self.ask(query))

    def history(self) -> WalHistory:
        """Return the upstream's WAL history. Raises Refused unless it contains all WAL of this standby."""
        server = f"{self.conninfo} replication=true"
        system, timeline, end, _ = sql("IDENTIFY_SYSTEM", server).split("|")
        text = sql(f"TIMELINE_HISTORY {timeline}", server).partition("|")[2] if timeline != "1" else ""
        history_now = WalHistory(system, int(timeline), parse_lsn(end), parse_forks(text))
        if not may_be_replaced_by(history_now, self.ask):
            reason = "this standby was left unchanged: it may have rows that its upstream lacks "
            reason += "(docs/concepts/postgresql.md)"
            if not patroni_discard.read_refusal():
                patroni_discard.record_refusal({"error": reason})
            raise Refused(reason)
        return history_now


def fetch_into_wal(file: str) -> bool:
    """Fetch an archived WAL segment into pg_wal, where recovery looks every second; return whether it was found."""
    fresh = DATA / "pg_wal/catchup.tmp"
    try:
        run(FETCH_PROGRAM, file, fresh, seconds=WEEK)
    except Refused:
        return False
    if not (DATA / "standby.signal").exists():
        raise Refused("this standby was promoted meanwhile")
    run("touch", DATA / f"pg_wal/archive_status/{file}.done")
    fresh.rename(fresh.with_name(file))
    return True


def replay_archive(upstream: Upstream, first: int) -> bool:
    """Fetch archived WAL for this standby until it can stream from its upstream again; return whether that worked.

    Returns False if no archive has a needed segment, or if the fetched WAL is not replayed.
    """
    while first < (oldest := upstream.oldest()):
        history, end = upstream.history(), min(oldest, first + BATCH)
        print(f"progress: fetching WAL from the archive: {oldest - first} segments to go")
        for segment in range(first, end):
            if shutil.disk_usage(DATA).free < RESERVE // 2:
                raise Refused(f"{DATA} is nearly full: raise the service's volume_gb")
            if not fetch_into_wal(history.file(segment)):
                print(f"no backup repository delivers WAL segment {history.file(segment)}")
                return False
        while (at := find_recovery_segment() or end) < end - 1:
            if not is_advancing(at):
                print("the fetched WAL is not being replayed")
                return False
        first = end
    return True


def is_advancing(segment: int) -> bool:
    """Return whether WAL replay gets past `segment`, waiting for as long as it is busy or blocked by a query."""
    samples: list[bool] = []
    while (find_recovery_segment() or segment + 1) <= segment:
        samples.append(is_replaying())
        # Recovery that waits for WAL also runs for a moment every second.
        if len(recent := samples[-2 * STUCK_SECONDS :]) == 2 * STUCK_SECONDS and sum(recent) < len(recent) / 4:
            return False
        time.sleep(0.5)
    return True


def accepts_queries() -> bool:
    with suppress(Refused):
        return bool(sql("SELECT 1"))
    return False


def is_stuck(upstream: Upstream) -> bool:
    """Return whether this standby reaches no consistent state even with new WAL; it then needs a base backup."""
    if accepts_queries():
        return False
    # pg_rewind makes the source's insert position the point of consistency. On a source that is idle after a WAL
    # switch, that position lies after the header of an empty segment, and only the next record reaches it.
    upstream.write_wal_record()
    return (at := find_recovery_segment()) is not None and not is_advancing(at) and not accepts_queries()


def rebuild(upstream: Upstream, node: PatroniNode) -> None:
    """Re-create this standby from a new base backup of its upstream.

    The old data stay readable and promotable until the backup is verified.
    """
    upstream.history()
    need = int(upstream.ask("SELECT sum(pg_database_size(oid)) FROM pg_database")) + RESERVE
    if (free := shutil.disk_usage(DATA).free) < need:
        raise Refused(f"re-creating this standby needs {need >> 20} MB, but {free >> 20} MB are free: raise volume_gb")
    print(f"re-creating this standby from a base backup in {SPARE_DIR}")
    mappings = map_tablespaces(json.loads(upstream.ask(LOCATIONS_QUERY)))
    run_with_progress(
        "base backup", BASEBACKUP, "-d", upstream.conninfo, "-D", SPARE_DIR, "-c", "fast", "--no-password", *mappings
    )
    run_with_progress("verification", "pg_verifybackup", "--quiet", SPARE_DIR)
    upstream.history()
    if not is_standby_not_streaming(node):
        return
    STOPPED_MARKER.touch()
    systemctl("stop", "patroni")
    if (DATA / "postmaster.pid").exists():
        raise Refused("PostgreSQL did not stop: see 'journalctl -u patroni'")
    upstream.history()
    # An interrupted rewind leaves some of them empty.
    settings = [entry for entry in (*DATA.glob("*.conf"), *DATA.glob("patroni.dynamic.json")) if entry.stat().st_size]
    run("cp", "-p", *settings, DATA / "standby.signal", SPARE_DIR)
    run("sync", "-f", SPARE_DIR, seconds=WEEK)
    try:
        exchange_paths(SPARE_DIR, DATA)
    except OSError as error:
        raise Refused(f"{SPARE_DIR} could not take the place of {DATA}: {error.strerror}") from error
    REWIND_MARKER.unlink(missing_ok=True)
    FAILED_MARKER.unlink(missing_ok=True)
    run("sync", DATA.parent)
    print("the standby's data directory was replaced with the new base backup")


def clean_up() -> None:
    """Remove the leftovers of re-creating this standby, even after a kill, and start Patroni if that had stopped it.

    Patroni does not start if a recovery plan keeps it stopped.
    """
    if STOPPED_MARKER.exists():
        systemctl("start", "--no-block", "patroni")
        STOPPED_MARKER.unlink()
    if leftovers := list_tablespace_leftovers(SPARE_DIR):
        with suppress(Refused):  # Not as root, because postgres controls where the links point.
            run("rm", "-rf", "--", *leftovers, seconds=WEEK)
    shutil.rmtree(SPARE_DIR, ignore_errors=True)


def is_standby_not_streaming(node: PatroniNode) -> bool:
    """Return whether this host has a standby that Patroni manages and that is not streaming."""
    status = node.status()
    managed = bool(status) and not status.get("pause") and (DATA / "standby.signal").exists()
    return managed and not (is_healthy(status) and keeps_streaming())


def keeps_streaming() -> bool:
    """Return whether the same WAL receiver still streams after 2 s.

    A receiver whose segment is gone restarts every second, and reports "streaming" briefly each time.
    """
    receiver = "SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'"
    first = sql(receiver)
    time.sleep(2)
    return bool(first) and sql(receiver) == first


def reseed_after_failed_rewind(node: PatroniNode, password: str) -> bool:
    """Re-create this server from a base backup after pg_rewind failed on it. Patroni tries a rewind only once.

    Returns False if its data need no rewind. Raises Refused if replacing them is unsafe.
    """
    if not is_standby_not_streaming(node):
        # On a saved timeline it streams from a peer that has diverged too, and only until that peer is re-created.
        if is_healthy(node.status()) and not list_saved_tails(read_local_history()):
            FAILED_MARKER.unlink(missing_ok=True)
        return False
    upstream = Upstream(password)
    if upstream.history().contains(read_local_history()):
        return False
    print("this server could not be rewound")
    rebuild(upstream, node)
    return True


def catch_up(node: PatroniNode) -> None:
    settings = json.loads(SETTINGS.read_text(encoding="utf-8"))
    if was_interrupted():
        if is_standby_not_streaming(node):
            print("pg_rewind was interrupted")
            rebuild(Upstream(settings["superuser_password"]), node)
        elif is_healthy(node.status()):  # it was reseeded by hand, or pg_rewind had not changed anything yet
            REWIND_MARKER.unlink()
        return
    if has_crashed_beyond_fork():
        run("touch", FAILED_MARKER)
    if FAILED_MARKER.exists() and reseed_after_failed_rewind(node, settings["superuser_password"]):
        return
    if not is_standby_not_streaming(node) or (first := find_recovery_segment()) is None:
        return
    time.sleep(5)
    if not is_standby_not_streaming(node) or abs((find_recovery_segment() or -2) - first) > 1:
        return
    with suppress(Refused):
        first = parse_lsn(sql("SELECT pg_last_wal_replay_lsn()")) // SEGMENT_BYTES
        if sql("SELECT pg_is_wal_replay_paused()") == "t":
            return
    upstream = Upstream(settings["superuser_password"])
    if not replay_archive(upstream, first) or is_stuck(upstream):
        rebuild(upstream, node)


def main() -> int:
    clean_up()
    with suppress(Refused):  # PostgreSQL is not up
        update_slot_wal_limit()
        clear_inactive_slot_xmins()
    try:
        node = PatroniNode.read()
        if patroni_discard.read_refusal():
            patroni_discard.retry_refused_rewind(node, is_waiting=is_standby_not_streaming(node))
        patroni_discard.publish_metrics()
        catch_up(node)
    except Refused as why:
        print(why, file=sys.stderr)
        return 2
    finally:
        clean_up()
    return 0


if __name__ == "__main__":
    sys.exit(main())
