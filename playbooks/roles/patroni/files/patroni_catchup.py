#!/usr/bin/env python3
"""Sizes WAL retention by free disk, and brings back a standby that lacks WAL or could not be rewound."""

from __future__ import annotations

import ctypes
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from patroni_progress import PROC, find_recovery, is_replaying, measure_io, wait_with_progress
from patroni_rest import DATA, PROGRAMS, SETTINGS, Node, Refused, in_order, systemctl
from patroni_rewind import FAILED, FETCH, MARKER, WEEK, was_interrupted

SPARE = DATA.with_name("catchup")
"""The new copy while it is made, and the old one after the exchange."""
STOPPED = Path("/run/govcloud-catchup-stopped")
BASEBACKUP = Path(__file__).with_name("patroni_basebackup")
FEEDBACK = ("/opt/govcloud/patroni/bin/python", Path(__file__).with_name("patroni_feedback.py"))
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups")
SEGMENT = 16 << 20
LEAST_KEEP_MB = 512
BATCH = 64
STUCK_SECONDS = 30
STALL_SECONDS = 900
RESERVE = 1 << 30
AT_FDCWD, RENAME_EXCHANGE = -100, 2


@dataclass(frozen=True)
class History:
    """A server's WAL: it ends at `end` on `timeline`; `forks` says where each earlier timeline was left."""

    system: str
    timeline: int
    end: int
    forks: Mapping[int, int]

    def contains(self, other: History) -> bool:
        """Tell whether every WAL record of another server is also part of this history."""
        ends = {**self.forks, self.timeline: self.end}
        earlier = {timeline: end for timeline, end in self.forks.items() if timeline < other.timeline}
        return self.system == other.system and other.forks == earlier and other.end <= ends.get(other.timeline, -1)

    def file(self, segment: int) -> str:
        """Return the name of a segment; one with a fork in it belongs to the later timeline."""
        timeline = min((one for one, end in self.forks.items() if segment < end // SEGMENT), default=self.timeline)
        return f"{timeline:08X}{segment >> 8:08X}{segment & 255:08X}"


def position(lsn: str) -> int:
    high, low = lsn.split("/")
    return int(high, 16) << 32 | int(low, 16)


def number(file: str) -> int:
    return int(file[-16:-8], 16) << 8 | int(file[-8:], 16)


def forks_of(history: str) -> dict[int, int]:
    return {int(line): position(lsn) for line, lsn in re.findall(r"^(\d+)\s+(\w+/\w+)", history, re.MULTILINE)}


def run(*words: str | Path, seconds: float = 60, password: str = "") -> str:
    """Run a program as postgres and return its output. Raises Refused."""
    environ = {"PATH": f"{PROGRAMS}:/usr/sbin:/usr/bin", "PGCONNECT_TIMEOUT": "3", "PGPASSWORD": password}
    line = [*AS_POSTGRES, *words]
    try:
        done = subprocess.run(line, capture_output=True, text=True, timeout=seconds, check=False, env=environ, cwd="/")
    except subprocess.TimeoutExpired:
        raise Refused(f"{words[0]} did not end within {seconds:g} s") from None
    if done.returncode:
        raise Refused(f"{words[0]}: {(done.stderr or done.stdout).strip()[-500:] or 'not found'}")
    return done.stdout.strip()


def run_with_progress(name: str, *words: str | Path) -> None:
    """Run a program as postgres for as long as it reads or writes. Raises Refused."""
    environ = {"PATH": f"{PROGRAMS}:/usr/sbin:/usr/bin", "PGCONNECT_TIMEOUT": "10"}
    with (
        tempfile.TemporaryFile("w+") as output,
        subprocess.Popen([*AS_POSTGRES, *words], stdout=output, stderr=output, env=environ, cwd="/") as process,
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


def slot_limit_mb(free: int, wal: int, now_mb: int) -> int:
    """Return a third of the room that WAL could take; the present limit while it is within a tenth of that."""
    wanted = max(LEAST_KEEP_MB, (free + wal) // 3 >> 20)
    return now_mb if abs(wanted - now_mb) <= wanted // 10 else wanted


def size_slots() -> None:
    query = "SELECT setting, (SELECT sum(size) FROM pg_ls_waldir()) FROM pg_settings WHERE name ~ '^max_slot_wal_keep'"
    now, wal = map(int, sql(query).split("|"))
    if (wanted := slot_limit_mb(shutil.disk_usage(DATA).free, wal, now)) != now:
        sql(f"ALTER SYSTEM SET max_slot_wal_keep_size = '{wanted}MB'")
        sql("SELECT pg_reload_conf()")
        print(f"replication slots may hold {wanted} MB of WAL")


def release_horizons() -> None:
    """Start patroni_feedback.py only when a slot needs it, as this runs every few seconds."""
    pinning = "SELECT 1 FROM pg_replication_slots WHERE NOT active AND xmin IS NOT NULL AND NOT pg_is_in_recovery()"
    if sql(pinning) and (released := run(*FEEDBACK, "host=/var/run/postgresql dbname=postgres")):
        print(released)


def awaited() -> int | None:
    """Return the segment that recovery is at, from its process title: a rewound server does not answer SQL yet."""
    found = (recovery := find_recovery()) and re.search(r"\b[0-9A-F]{24}\b", recovery[1])
    return number(found[0]) if found else None


def control_data(data: Path | None = None) -> dict[str, str]:
    return dict(re.findall(r"^(.*?): +(.*)$", run("pg_controldata", data or DATA), re.MULTILINE))


def own_history() -> History:
    """Return how far this standby has come, whether it runs or not."""
    control = control_data()
    timeline = max(
        int(control[key]) for key in ("Min recovery ending loc's timeline", "Latest checkpoint's TimeLineID")
    )
    ends = [control["Minimum recovery ending location"], control["Latest checkpoint location"]]
    with suppress(Refused):
        ends.append(sql("SELECT pg_last_wal_replay_lsn()") or "0/0")
        timeline = max(timeline, int(sql("IDENTIFY_SYSTEM", "dbname=postgres replication=database").split("|")[1]))
    history = (DATA / f"pg_wal/{timeline:08X}.history").read_text() if timeline > 1 else ""
    return History(control["Database system identifier"], timeline, max(map(position, ends)), forks_of(history))


def list_synchronous_failovers(node: Node) -> set[int]:
    """Return the timelines that ended because Patroni promoted a synchronous standby of this very cluster.

    Patroni's history names the new primary only for the cluster's own promotions, not for a takeover by the DR site.
    """
    config = node.get("/config")
    if not config.get("synchronous_mode") or config.get("standby_cluster"):
        return set()
    return {entry[0] for entry in node.history() if entry[4:] and entry[4]}


def may_be_replaced_by(upstream: History, failovers: Collection[int] = ()) -> bool:
    """Tell whether a base backup of the upstream loses no acknowledged write; see `list_synchronous_failovers`."""
    if not (DATA / "standby.signal").exists():
        return False
    if was_interrupted():  # Patroni was already discarding what the upstream lacks
        return upstream.system == control_data()["Database system identifier"]
    own = own_history()
    if FAILED.exists() and own.timeline in failovers and own.timeline in upstream.forks:
        # The synchronous standby never confirmed what lies beyond the fork, so no client was told that it committed.
        own = replace(own, end=upstream.forks[own.timeline])
    return upstream.contains(own)


class Upstream:
    """The server that Patroni told this one to follow."""

    def __init__(self, password: str, failovers: Collection[int] = ()) -> None:
        self._failovers = failovers
        conninfo = run("postgres", "-D", DATA, "-C", "primary_conninfo")
        if not conninfo:
            raise Refused("this standby has no upstream")
        # Under the node's own name, pg_basebackup could be counted as its synchronous standby.
        self.conninfo, self._password = f"{conninfo} application_name=govcloud-catchup", password

    def ask(self, text: str) -> str:
        return sql(text, f"{self.conninfo} user=postgres dbname=postgres", self._password)

    def oldest(self) -> int:
        return number(self.ask("SELECT min(right(name, 16)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'"))

    def history(self) -> History:
        """Return its history. Raises Refused unless that contains everything this standby has."""
        server = f"{self.conninfo} replication=true"
        system, timeline, end, _ = sql("IDENTIFY_SYSTEM", server).split("|")
        text = sql(f"TIMELINE_HISTORY {timeline}", server).partition("|")[2] if timeline != "1" else ""
        found = History(system, int(timeline), position(end), forks_of(text))
        if not may_be_replaced_by(found, self._failovers):
            raise Refused("this server may have rows that its upstream lacks: left as it is (docs/replication.md)")
        return found


def fetch(file: str) -> bool:
    """Put a segment into pg_wal, where recovery looks every second."""
    fresh = DATA / "pg_wal/catchup.tmp"
    try:
        run(FETCH, file, fresh, seconds=WEEK)
    except Refused:
        return False
    if not (DATA / "standby.signal").exists():
        raise Refused("promoted meanwhile")
    run("touch", DATA / f"pg_wal/archive_status/{file}.done")
    fresh.rename(fresh.with_name(file))
    return True


def replay_archive(upstream: Upstream, first: int) -> bool:
    """Feed recovery from the archives until the upstream has the rest; False when they lack a segment."""
    while first < (oldest := upstream.oldest()):
        history, end = upstream.history(), min(oldest, first + BATCH)
        print(f"progress: fetching WAL from the archive: {oldest - first} segments to go")
        for segment in range(first, end):
            if shutil.disk_usage(DATA).free < RESERVE // 2:
                raise Refused(f"{DATA} is nearly full: raise the service's volume_gb")
            if not fetch(history.file(segment)):
                print(f"no repository delivers {history.file(segment)}")
                return False
        while (at := awaited() or end) < end - 1:
            if not moves_on(at):
                print("the fetched WAL is not being replayed")
                return False
        first = end
    return True


def moves_on(segment: int) -> bool:
    """Tell whether recovery gets beyond a segment. It may take any time while it is busy, or held up by a reader."""
    samples: list[bool] = []
    while (awaited() or segment + 1) <= segment:
        samples.append(is_replaying())
        # Recovery that waits for WAL also runs for a moment every second.
        if len(recent := samples[-2 * STUCK_SECONDS :]) == 2 * STUCK_SECONDS and sum(recent) < len(recent) / 4:
            return False
        time.sleep(0.5)
    return True


def is_stuck() -> bool:
    """Tell whether recovery waits for WAL that never comes, before it is consistent. Only a base backup helps then."""
    with suppress(Refused):
        sql("SELECT 1")
        return False
    return (at := awaited()) is not None and not moves_on(at)


def rebuild(upstream: Upstream, node: Node) -> None:
    """Copy the upstream beside the old data, which can still be read and promoted until the copy is verified."""
    upstream.history()
    need = int(upstream.ask("SELECT sum(pg_database_size(oid)) FROM pg_database")) + RESERVE
    if (free := shutil.disk_usage(DATA).free) < need:
        raise Refused(f"a new copy needs {need >> 20} MB and {free >> 20} MB are free: raise the service's volume_gb")
    print(f"making a new copy in {SPARE}")
    run_with_progress("base backup", BASEBACKUP, "-d", upstream.conninfo, "-D", SPARE, "-c", "fast", "--no-password")
    run_with_progress("verification", "pg_verifybackup", "--quiet", SPARE)
    upstream.history()
    if not is_behind(node):
        return
    STOPPED.touch()
    systemctl("stop", "patroni")
    if (DATA / "postmaster.pid").exists():
        raise Refused("PostgreSQL did not stop: see 'journalctl -u patroni'")
    upstream.history()
    # An interrupted rewind leaves some of them empty.
    settings = [one for one in (*DATA.glob("*.conf"), *DATA.glob("patroni.dynamic.json")) if one.stat().st_size]
    run("cp", "-p", *settings, DATA / "standby.signal", SPARE)
    run("sync", "-f", SPARE, seconds=WEEK)
    if ctypes.CDLL(None, use_errno=True).renameat2(AT_FDCWD, bytes(SPARE), AT_FDCWD, bytes(DATA), RENAME_EXCHANGE):
        raise Refused(f"{SPARE} could not take the place of {DATA}: {os.strerror(ctypes.get_errno())}")
    MARKER.unlink(missing_ok=True)
    FAILED.unlink(missing_ok=True)
    run("sync", DATA.parent)
    print("the new copy is in place")


def clean_up() -> None:
    """End what a rebuild began, also one that was killed. A Patroni that a plan keeps down refuses the start."""
    if STOPPED.exists():
        systemctl("start", "--no-block", "patroni")
        STOPPED.unlink()
    shutil.rmtree(SPARE, ignore_errors=True)


def is_behind(node: Node) -> bool:
    """Tell whether Patroni manages a standby here that does not stream."""
    status = node.status()
    managed = bool(status) and not status.get("pause") and (DATA / "standby.signal").exists()
    return managed and not (in_order(status) and keeps_streaming())


def keeps_streaming() -> bool:
    """A WAL receiver that is refused its segment restarts every second, and is "streaming" for a part of each."""
    receiver = "SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'"
    first = sql(receiver)
    time.sleep(2)
    return bool(first) and sql(receiver) == first


def reseed_former_primary(node: Node, password: str) -> bool:
    """Replace data that could not be rewound. Returns False if they need no rewind. Raises Refused if it is unsafe."""
    if not is_behind(node):
        if in_order(node.status()):
            FAILED.unlink(missing_ok=True)
        return False
    upstream = Upstream(password, list_synchronous_failovers(node))
    if upstream.history().contains(own_history()):
        return False
    print("pg_rewind failed on a former primary")
    rebuild(upstream, node)
    return True


def catch_up(node: Node) -> None:
    settings = json.loads(SETTINGS.read_text(encoding="utf-8"))
    if was_interrupted():
        if is_behind(node):
            print("pg_rewind was interrupted")
            rebuild(Upstream(settings["superuser_password"]), node)
        elif in_order(node.status()):  # it was copied anew by hand, or nothing had been changed yet
            MARKER.unlink()
        return
    if FAILED.exists() and reseed_former_primary(node, settings["superuser_password"]):
        return
    if not is_behind(node) or (first := awaited()) is None:
        return
    time.sleep(5)
    if not is_behind(node) or abs((awaited() or -2) - first) > 1:
        return
    with suppress(Refused):
        first = position(sql("SELECT pg_last_wal_replay_lsn()")) // SEGMENT
        if sql("SELECT pg_is_wal_replay_paused()") == "t":
            return
    upstream = Upstream(settings["superuser_password"])
    if not replay_archive(upstream, first) or is_stuck():
        rebuild(upstream, node)


def main() -> int:
    clean_up()
    with suppress(Refused):  # PostgreSQL is not up
        size_slots()
        release_horizons()
    try:
        catch_up(Node.read())
    except Refused as why:
        print(why, file=sys.stderr)
        return 2
    finally:
        clean_up()
    return 0


if __name__ == "__main__":
    sys.exit(main())
