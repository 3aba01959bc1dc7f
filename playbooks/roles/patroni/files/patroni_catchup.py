#!/usr/bin/env python3
"""Sizes WAL retention by free disk, and brings back a standby that lacks WAL or whose rewind was interrupted."""

from __future__ import annotations

import ctypes
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from patroni_rest import DATA, PROGRAMS, SETTINGS, Node, Refused, in_order, systemctl
from patroni_rewind import MARKER, WEEK, was_interrupted

SPARE = DATA.with_name("catchup")
"""The new copy while it is made, and the old one after the exchange."""
STOPPED = Path("/run/govcloud-catchup-stopped")
BASEBACKUP = Path(__file__).with_name("patroni_basebackup")
SEGMENT = 16 << 20
LEAST_KEEP_MB = 512
BATCH = 64
STUCK_SECONDS = 30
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
    line = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", *words]
    try:
        done = subprocess.run(line, capture_output=True, text=True, timeout=seconds, check=False, env=environ, cwd="/")
    except subprocess.TimeoutExpired:
        raise Refused(f"{words[0]} did not end within {seconds:g} s") from None
    if done.returncode:
        raise Refused(f"{words[0]}: {(done.stderr or done.stdout).strip()[-500:] or 'not found'}")
    return done.stdout.strip()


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


def awaited() -> int | None:
    """Return the segment that recovery is at, from its process title: a rewound server does not answer SQL yet."""
    with suppress(Refused, OSError):
        parent = (DATA / "postmaster.pid").read_text().partition("\n")[0]
        if found := re.search(r"startup .*\b([0-9A-F]{24})\b", run("pgrep", "-a", "-P", parent)):
            return number(found[1])
    return None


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


def may_be_replaced_by(upstream: History) -> bool:
    if not (DATA / "standby.signal").exists():
        return False
    if was_interrupted():  # Patroni was already discarding what the upstream lacks
        return upstream.system == control_data()["Database system identifier"]
    return upstream.contains(own_history())


class Upstream:
    """The server that Patroni told this one to follow."""

    def __init__(self, password: str) -> None:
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
        if not may_be_replaced_by(found):
            raise Refused("this server may have rows that its upstream lacks: left as it is (docs/replication.md)")
        return found


def fetch(file: str, archives: list[list[str]]) -> bool:
    """Put a segment into pg_wal, where recovery looks every second. The archive that had it is asked first next time.

    A restore_command would do the same, but a promotion waits for it, and so for a repository that is away.
    """
    fresh = DATA / "pg_wal/catchup.tmp"
    for archive in tuple(archives):
        options = [f"--repo1-host={archive[0]}", f"--stanza={archive[1]}", f"--pg1-path={DATA}"]
        try:
            run("pgbackrest", *options, "archive-get", file, fresh)
        except Refused:
            continue
        run("sync", fresh)
        if not (DATA / "standby.signal").exists():
            raise Refused("promoted meanwhile")
        run("touch", DATA / f"pg_wal/archive_status/{file}.done")
        fresh.rename(fresh.with_name(file))
        archives.insert(0, archives.pop(archives.index(archive)))
        return True
    return False


def replay_archive(upstream: Upstream, first: int, archives: list[list[str]]) -> bool:
    """Feed recovery from the archives until the upstream has the rest; False when they lack a segment."""
    while first < (oldest := upstream.oldest()):
        history, end = upstream.history(), min(oldest, first + BATCH)
        print(f"fetching WAL from the archive: {oldest - first} segments to go")
        for segment in range(first, end):
            if shutil.disk_usage(DATA).free < RESERVE // 2:
                raise Refused(f"{DATA} is nearly full: raise the service's volume_gb")
            if not fetch(history.file(segment), archives):
                print(f"no repository delivers {history.file(segment)}")
                return False
        while (at := awaited() or end) < end - 1:
            if not moves_on(at):
                print("the fetched WAL is not being replayed")
                return False
        first = end
    return True


def moves_on(segment: int) -> bool:
    """Tell whether recovery gets beyond a segment in time."""
    until = time.monotonic() + STUCK_SECONDS
    while (awaited() or segment + 1) <= segment:
        if time.monotonic() > until:
            return False
        time.sleep(0.5)
    return True


def is_stuck() -> bool:
    """Tell whether recovery stands still before it is consistent.

    After pg_rewind from a source that no longer has the segment of the fork, PostgreSQL replays the old timeline's
    segment instead. No later WAL fits that, so only a new copy helps.
    """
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
    run(BASEBACKUP, "-d", upstream.conninfo, "-D", SPARE, "--checkpoint=fast", "--no-password", seconds=WEEK)
    run("pg_verifybackup", "--quiet", SPARE, seconds=WEEK)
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
    run("sync", "-f", SPARE, seconds=600)
    if ctypes.CDLL(None, use_errno=True).renameat2(AT_FDCWD, bytes(SPARE), AT_FDCWD, bytes(DATA), RENAME_EXCHANGE):
        raise Refused(f"{SPARE} could not take the place of {DATA}: {os.strerror(ctypes.get_errno())}")
    MARKER.unlink(missing_ok=True)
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


def catch_up(node: Node) -> None:
    settings = json.loads(SETTINGS.read_text(encoding="utf-8"))
    if was_interrupted():
        if is_behind(node):
            print("pg_rewind was interrupted")
            rebuild(Upstream(settings["superuser_password"]), node)
        elif in_order(node.status()):  # it was copied anew by hand, or nothing had been changed yet
            MARKER.unlink()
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
    if not replay_archive(upstream, first, settings["archives"]) or is_stuck():
        rebuild(upstream, node)


def main() -> int:
    clean_up()
    with suppress(Refused):  # PostgreSQL is not up
        size_slots()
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
