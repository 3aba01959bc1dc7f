"""Counts and saves the transactions that a stopped server committed after its timeline forked from the primary's.

It runs as postgres, and on hosts of any version: patroni_diverged_calls.py brings it along.
"""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import subprocess
import sys
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

TimelineAncestry = list[tuple[int, int]]
"""A server's timeline and its ancestors, oldest first, each with the WAL position at which it begins."""
MAX_LSN = 1 << 64
RESERVED_BYTES = 1 << 30
"""Disk space that must stay free after the data directory is copied, for pg_rewind and for new WAL."""
COMMAND_TIMEOUT_S = 7 * 86400
MANIFEST = "diverged.json"
COPY_SETTINGS = """\
listen_addresses = ''
autovacuum = off
max_logical_replication_workers = 0
allow_in_place_tablespaces = on
restore_command = 'false'
wal_retrieve_retry_interval = 1h
max_prepared_transactions = {prepared}
max_locks_per_transaction = {locks}
"""
QUERY_SCRIPT = """\
#!/bin/sh
# Opens this copy read-only on a private socket, runs psql with the given arguments, and stops the server again.
set -eu
here=$(dirname "$(readlink -f "$0")")
cd /
exec 9<"$here/query"
flock -n 9 || {{ echo "$here is open in another session" >&2; exit 1; }}
PGHOST=$(mktemp -d) PGPORT=5432
export PGHOST PGPORT
stop() {{ {bin}/pg_ctl -D "$here/data" -s -m fast stop 2>/dev/null || :; }}
trap 'stop; rm -rf "$PGHOST"' EXIT
trap 'exit 1' HUP TERM
trap : INT
stop
{bin}/pg_ctl -D "$here/data" -s -w -t 86400 -l "$here/server.log" -o "-k $PGHOST" start 9<&-
{bin}/psql -X "$@"
"""


class SaveError(Exception):
    """Counting or saving failed. `facts` has the message, and the bytes `needed` and `free`."""

    def __init__(self, error: str, **facts: int) -> None:
        super().__init__(error)
        self.facts = {"error": error, **facts}


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(position: int) -> str:
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"


def find_fork(own: TimelineAncestry, remote: TimelineAncestry) -> int:
    """Return the WAL position at which this server's timeline history diverges from the new primary's.

    That primary created its newest timeline itself, so a local one with the same ID and start is a different one.
    """
    fork = 0
    for index, (mine, theirs) in enumerate(zip(own, remote[:-1], strict=False)):
        if mine != theirs:
            break
        fork = min(own[index + 1][1] if index + 1 < len(own) else MAX_LSN, remote[index + 1][1])
    return fork


def fingerprint_wal(segment: Path, end: int, size: int) -> dict[str, Any]:
    """Identify a server's data by its last WAL segment up to position `end`, which a later recovery does not change."""
    length = (end - 1) % size + 1
    digest = hashlib.sha256(segment.read_bytes()[:length]).hexdigest()
    return {"end": end, "file": segment.name, "length": length, "sha256": digest}


def measure_space(data: Path, folder: Path) -> tuple[int, int]:
    """Return the bytes that saving a copy of `data` in `folder` needs, and the bytes that are free there."""
    # du fails if a running server removes a file meanwhile, but it still prints the total.
    done = subprocess.run(["du", "-sbL", data], capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False)
    if not done.stdout:
        raise SaveError(done.stderr.strip()[-400:])
    free = shutil.disk_usage(folder if folder.exists() else folder.parent).free
    return int(done.stdout.split()[0]) + RESERVED_BYTES, free


@dataclass
class StoppedServer:
    """A stopped PostgreSQL server: its data directory and the directory of its binaries.

    `lock` is the descriptor of the lock file. Child processes inherit it, because they may outlive this script.
    """

    programs: Path
    data: Path
    lock: int

    def run(self, *argv: str | Path, check: bool = True) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            argv,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            env={"PATH": f"{self.programs}:/usr/bin:/bin", "LC_ALL": "C"},
            pass_fds=(self.lock,),
            timeout=COMMAND_TIMEOUT_S,
            check=False,
        )
        if check and done.returncode:
            raise SaveError(f"{argv[0]}: {(done.stderr or done.stdout).strip()[-400:]}")
        return done

    def read_control(self) -> dict[str, str]:
        return dict(re.findall(r"^(.*?): +(.*)$", self.run("pg_controldata", self.data).stdout, re.MULTILINE))

    def require_stopped(self) -> None:
        with suppress(OSError):
            pid = (self.data / "postmaster.pid").read_text().partition("\n")[0].lstrip("-")
            if Path(f"/proc/{pid}/cwd").samefile(self.data):
                raise SaveError(f"PostgreSQL is running in {self.data}")

    def list_segments(self, size: int) -> dict[tuple[int, int], Path]:
        """Return the WAL files by timeline and number, without those that were only preallocated or recycled."""
        found = {}
        for file in (self.data / "pg_wal").iterdir():
            if name := re.fullmatch(r"([0-9A-F]{8})([0-9A-F]{8})([0-9A-F]{8})", file.name):
                number = int(name[2], 16) * ((1 << 32) // size) + int(name[3], 16)
                with file.open("rb") as segment:
                    if int.from_bytes(segment.read(16)[8:], sys.byteorder) == number * size:  # the page's address
                        found[int(name[1], 16), number] = file
        return found

    @staticmethod
    def get_applied_lsn(control: dict[str, str]) -> int:
        keys = ("Latest checkpoint location", "Minimum recovery ending location")
        return max(parse_lsn(control[key]) for key in keys)

    def read_history(self, control: dict[str, str]) -> TimelineAncestry:
        segments = self.list_segments(int(control["Bytes per WAL segment"]))
        timeline = max([int(control["Latest checkpoint's TimeLineID"]), *(one for one, _ in segments)])
        text = (self.data / f"pg_wal/{timeline:08X}.history").read_text() if timeline > 1 else ""
        ends = re.findall(r"^(\d+)\s+(\w+/\w+)", text, re.MULTILINE)
        return list(
            zip([*(int(one) for one, _ in ends), timeline], [0, *(parse_lsn(at) for _, at in ends)], strict=True)
        )

    def count(self, remote: TimelineAncestry) -> dict[str, Any]:
        """Return how many WAL bytes and commits this server has after the point where it diverged from the primary.

        `exact` is false in the result if some of that WAL no longer exists, so that commits may have been missed.
        """
        control = self.read_control()
        size = int(control["Bytes per WAL segment"])
        segments = self.list_segments(size)
        history = self.read_history(control)
        fork = find_fork(history, remote)
        # The segment in which a timeline begins also holds the end of the previous one, so the newest file counts.
        own = {n: file for (one, n), file in sorted(segments.items()) if one in dict(history) and n >= fork // size}
        applied = self.get_applied_lsn(control)
        start = max(fork, min(own, default=0) * size)
        end, commits = self._scan(own, start, size) if own else (fork, 0)
        last = segments.get((history[-1][0], (end - 1) // size))
        return {
            "history": history,
            "tail": last and {"history": history, **fingerprint_wal(last, end, size)},
            "fork_lsn": format_lsn(fork),
            "wal_bytes": max(end, applied, fork) - fork,
            "transactions": commits,
            "exact": start == fork and applied <= end,
        }

    def _scan(self, files: dict[int, Path], start: int, size: int) -> tuple[int, int]:
        """Read the WAL files with pg_waldump; return the position where the WAL ends and the number of commits.

        pg_waldump reads only one timeline, so the files are symlinked under names of timeline 1.
        """
        names: list[str] = []
        with tempfile.TemporaryDirectory() as folder:
            while file := files.get(start // size + len(names)):
                names.append(f"00000001{file.name[8:]}")
                Path(folder, names[-1]).symlink_to(file)
            argv = ("--stats=record", f"--path={folder}", f"--start={format_lsn(start)}", names[0], names[-1])
            done = self.run("pg_waldump", *argv, check=False)  # it always fails at the end of the WAL
        if span := re.search(r"^WAL statistics between \S+ and (\w+/\w+):", done.stdout, re.MULTILINE):
            commits = re.findall(r"^Transaction/COMMIT(?:_PREPARED)? +(\d+)", done.stdout, re.MULTILINE)
            return parse_lsn(span[1]), sum(map(int, commits))
        if not done.returncode or "could not find a valid record after" in done.stderr:
            return start, 0
        raise SaveError(f"pg_waldump: {done.stderr.strip()[-400:]}")

    def save(self, counted: dict[str, Any], target: Path) -> dict[str, Any]:
        """Copy the data directory to `target` as a read-only database that an operator can query.

        The copy gets its final name only after it has been compared with the original and its WAL has been replayed.
        """
        draft = target.parent / "incomplete"
        shutil.rmtree(draft, ignore_errors=True)
        needed, free = measure_space(self.data, target.parent)
        if free < needed:
            raise SaveError("not enough free space", needed=needed, free=free)
        draft.mkdir(mode=0o700)
        try:
            # Links are followed: a link to a tablespace would let the copy's recovery write to the original.
            self.run("cp", "-aL", "--reflink=auto", self.data, draft / "data")
            self.run("diff", "-rq", self.data, draft / "data")
            self._recover(draft / "data", counted["history"][-1][0])
        except SaveError:
            shutil.rmtree(draft)
            raise
        saved = {**counted, "path": str(target), "size_bytes": needed - RESERVED_BYTES}
        (draft / "query").write_text(QUERY_SCRIPT.format(bin=self.programs))
        (draft / "query").chmod(0o700)
        (draft / MANIFEST).write_text(json.dumps(saved))
        self.run("sync", draft / "query", draft / MANIFEST, draft / "data/standby.signal", draft / "data", draft)
        draft.rename(target)
        self.run("sync", target.parent, target.parent.parent)
        return saved

    def _recover(self, copy: Path, timeline: int) -> None:
        """Replay all WAL of the copy, cut off from the cluster and the archive, and leave it as a read-only standby."""
        control = self.read_control()
        for name in ("postmaster.pid", "standby.signal", "postgresql.auto.conf", "pg_hba.conf", "postgresql.conf"):
            (copy / name).unlink(missing_ok=True)
        for slot in (copy / "pg_replslot").iterdir():
            shutil.rmtree(slot)
        limits = {"prepared": control["max_prepared_xacts setting"], "locks": control["max_locks_per_xact setting"]}
        (copy / "postgresql.conf").write_text(COPY_SETTINGS.format(**limits))
        (copy / "pg_hba.conf").write_text("local all all peer\n")
        (copy / "recovery.signal").touch()
        # PostgreSQL flushes the whole directory before a recovery, but not after a clean shutdown.
        self.run("initdb", "--sync-only", copy)
        settings = (f"--recovery_target_timeline={timeline}", "--hot_standby=off")
        self.run("postgres", "--single", "-D", copy, *settings, "template1")
        (copy / "standby.signal").touch()


def answer_request(server: StoppedServer, verb: str, remote: TimelineAncestry, folder: Path) -> dict[str, Any]:
    """Count the diverged transactions (`count`) or save a copy of the data directory (`save`); return the details.

    Results are cached, so the work is not repeated while the data directory is unchanged.
    """
    control = server.data / "global/pg_control"
    if not control.exists():  # wiped by a rebuild that was interrupted
        copies = (json.loads(file.read_text()) for file in sorted(folder.glob(f"timeline-*/{MANIFEST}")))
        return next((copy for copy in copies if copy["remote"] == json.dumps(remote)), {})
    server.require_stopped()
    digest = hashlib.sha256(control.read_bytes() + json.dumps(remote).encode()).hexdigest()[:8]
    target, cache = folder / f"timeline-{remote[-1][0]}-{digest}", folder / ".count"
    if (target / MANIFEST).exists():
        return dict(json.loads((target / MANIFEST).read_text()))
    counted: dict[str, Any] = {}
    with suppress(OSError, ValueError):
        counted = json.loads(cache.read_text())
    if counted.get("digest") != digest:
        counted = {**server.count(remote), "digest": digest, "remote": json.dumps(remote)}
        cache.write_text(json.dumps(counted))
    return server.save(counted, target) if verb == "save" else counted
