"""Backs up the primary to the object store with restic: a copy of the data every day, and its binary logs.

A snapshot of the logs holds all that the server still has, so a restore usually needs one copy and one such snapshot.
It needs several if the server has purged logs since the copy.

The repository is the bucket `backups` of the account `backups-SERVICE`. Each snapshot has one tag: the Base64 of a JSON
list with its kind, its time, the GTIDs at its start and its end, and its size, which older snapshots of logs lack.
"""

from __future__ import annotations

import json
import os
import shutil
import time
from base64 import b64decode, b64encode
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from threading import Event

import pymysql

from playbooks.host.files import hold_lock, set_marker, try_lock
from playbooks.host.mysql.accounts import read_sizes
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.other_engines import copy_other_engines
from playbooks.host.mysql.server import ENDS_WITH_CALLER, Server, run_program
from playbooks.host.mysql.settings import (
    DATA,
    HOME,
    RUNTIME,
    STATE,
    WORK,
    Settings,
    ToolFailed,
    read_record,
    write_record,
)
from playbooks.host.mysql.space import purge_stored_logs, read_previous_gtids
from playbooks.host.paths import TLS
from playbooks.host.status_http import fetch_status

BACKUP_RECORD = STATE / "backup.json"
"""The times of the newest usable copy (`base`) and restorable state (`until`), and the `gtids` of the stored logs."""
BASE_WANTED, PRUNE_WANTED, EXPIRED_AT = STATE / "base-wanted", STATE / "prune-wanted", STATE / "expired-at.json"
LOGS_LOCK, BASE_LOCK = RUNTIME / "backup.lock", RUNTIME / "base.lock"
LOGS_FOLDER, BASE_FOLDER = WORK / "logs", WORK / "backup"
BASE, LOGS = "base", "logs"
DAY_S = 86400
RESERVE_BYTES = 1 << 30
LOGS_INTERVAL_S = 300
STALE_LOCK_S = 420
"""restic renews its locks every 300 s, but trusts that of another host for half an hour."""
REPACK_LIMIT = "512M"
"""Nothing can be stored during a prune, so a large one is spread over several runs."""


@dataclass(frozen=True)
class Snapshot:
    """A copy of the data (BASE) or of the binary logs (LOGS), which was complete at the Unix time `at`.

    A copy has all GTIDs of `since` and none outside `until`. Logs have the GTIDs after `since`, up to `until`.
    """

    id: str
    host: str
    kind: str
    at: float
    since: str
    until: str
    size: int = 0


def _is_within(gtids: str, other: str) -> bool:
    return not subtract_gtids(gtids, other)


def choose_snapshots(snapshots: Sequence[Snapshot], at: float) -> tuple[Snapshot, ...] | None:
    """Return the copy and then the logs that restore the time `at`, from snapshots in the order of their times."""
    bases = [one for one in reversed(snapshots) if one.kind == BASE and one.at <= at]
    earlier = [one for one in reversed(snapshots) if one.kind == LOGS and one.at < at]
    later = (one for one in snapshots if one.kind == LOGS and one.at >= at)
    return next(filter(None, (_find_chain(base, earlier, last) for last in later for base in bases)), None)


def _find_chain(base: Snapshot, earlier: Sequence[Snapshot], last: Snapshot) -> tuple[Snapshot, ...]:
    """Return snapshots that lead from `base` to `last` without a gap, and without writes that a takeover lost."""
    if not _is_within(base.until, last.until):
        return ()
    chain, reached = [base], base.since
    while not _is_within(last.since, reached):
        fitting = (one for one in earlier if _is_within(one.since, reached) and _is_within(one.until, last.until))
        if (logs := next(fitting, None)) is None or _is_within(logs.until, reached):
            return ()
        chain.append(logs)
        reached = subtract_gtids(f"{reached},{logs.until}", "")
    return (*chain, last)


def list_expired(snapshots: Sequence[Snapshot], days: int, now: float) -> list[Snapshot]:
    """Return the snapshots that no time within the retention needs."""
    expired = set[Snapshot]()
    if first := next((one for one in reversed(snapshots) if one.kind == BASE and one.at <= now - days * DAY_S), None):
        for one in snapshots:
            is_during_copy = _is_within(one.until, first.until) and not _is_within(one.until, first.since)
            if one.at < first.at and not is_during_copy:
                expired.add(one)
    kept = ""
    # After a day, the last logs of each half-day stay, and all whose neighbours do not have their transactions.
    for one, following in pairwise([one for one in snapshots if one.kind == LOGS and one not in expired]):
        before = f"{one.since},{kept}" if _is_within(kept, one.until) else one.since
        is_covered = _is_within(following.since, before) and _is_within(one.until, following.until)
        if is_covered and one.at <= now - DAY_S and one.at // (DAY_S / 2) == following.at // (DAY_S / 2):
            expired.add(one)
        else:
            kept = one.until
    return [one for one in snapshots if one in expired]


class Repository:
    """The service's restic repository, reached through the nearest server of the object store that answers."""

    def __init__(self, settings: Settings) -> None:
        if not settings.backup:
            raise ToolFailed("repository", "the cloud has no object store")
        self._settings, backup = settings, settings.backup
        if (server := next(filter(_is_store_ready, backup["servers"]), None)) is None:
            raise ToolFailed("repository", "no server of the object store answers")
        self._environment = os.environ | {
            "RESTIC_REPOSITORY": f"s3:https://{server}/{backup['bucket']}",
            "RESTIC_PASSWORD": backup["passphrase"],
            "RESTIC_CACHE_DIR": "/var/cache/govcloud-mysql",
            "AWS_ACCESS_KEY_ID": backup["access_key"],
            "AWS_SECRET_ACCESS_KEY": backup["secret_key"],
            "AWS_DEFAULT_REGION": "us-east-1",
        }

    def run(self, *argv: str, folder: Path = HOME) -> bytes:
        options = (f"--cacert={TLS / 'ca.crt'}", "--option=s3.bucket-lookup=path", "--quiet")
        prefix = ENDS_WITH_CALLER if argv[0] == "restore" else ()
        return run_program([*prefix, "restic", *options, *argv], "repository", env=self._environment, cwd=folder)

    def list_snapshots(self) -> list[Snapshot]:
        try:
            found = json.loads(self.run("snapshots", "--no-lock", "--json"))
        except ToolFailed as error:
            if "key does not exist" not in error.detail:
                raise
            return []
        snapshots = (
            Snapshot(one["id"], one["hostname"], *json.loads(b64decode(one["tags"][0]))) for one in found or ()
        )
        return sorted(snapshots, key=lambda one: one.at)

    def store(self, folder: Path, argv: Sequence[str], *facts: object) -> None:
        tag = b64encode(json.dumps(facts).encode()).decode()  # restic splits a tag at its commas
        self.run_locked("backup", f"--host={self._settings.name}", f"--tag={tag}", *argv, folder=folder)

    def run_locked(self, *argv: str, folder: Path = HOME) -> None:
        """Run a command that locks the repository, even if a killed process or a lost host has left its lock."""
        try:
            self.run(*argv, folder=folder)
        except ToolFailed as error:
            if "already locked" not in error.detail:
                raise
            self.run("unlock")  # the locks of this host's ended processes
            ages = [self._read_lock_age(name) for name in self.list_files("locks")]
            if ages and min(ages) > STALE_LOCK_S:
                self.run("unlock", "--remove-all")
            self.run(*argv, folder=folder)

    def _read_lock_age(self, name: str) -> float:
        lock = json.loads(self.run("cat", "--no-lock", "lock", name))
        return time.time() - datetime.fromisoformat(lock["time"]).timestamp()

    def list_files(self, kind: str) -> set[str]:
        return set(self.run("list", "--no-lock", kind).decode().split())


def _is_store_ready(server: str) -> bool:
    return fetch_status(server, "/_status", 3) is not None


def read_base_time() -> float:
    """Return the time of the copy that this member's stored logs continue, or 0."""
    return float(read_record(BACKUP_RECORD, {}).get("base", 0))


def back_up(settings: Settings) -> None:
    """Store the binary logs. Then store a copy of the data and prune, if that is due and no other run is doing it."""
    snapshots = store_logs(settings)
    with try_lock(BASE_LOCK) as is_held:
        if not is_held:
            return
        try:
            if BASE_WANTED.exists() or time.time() - read_base_time() > DAY_S:
                with _keep_storing_logs(settings):
                    _store_base(settings)
                EXPIRED_AT.unlink(missing_ok=True)
                snapshots = store_logs(settings)
        finally:  # the copy may have failed because the store is full
            _delete_expired(settings, snapshots)


def store_logs(settings: Settings) -> list[Snapshot]:
    """Store the binary logs up to now, and return all snapshots."""
    with hold_lock(LOGS_LOCK), Server() as server, _clear_folder(LOGS_FOLDER) as folder:
        repository = Repository(settings)
        if not (snapshots := repository.list_snapshots()):
            with suppress(ToolFailed):  # an interrupted first backup has already created it
                repository.run("init")
        at, since, until = _link_logs(server, folder)
        sizes = {path.name: path.stat().st_size for path in folder.iterdir()}
        # restic finds no parent by itself when the list of files has changed, and would read them all again.
        parent = [f"--parent={one.id}" for one in snapshots if (one.kind, one.host) == (LOGS, settings.name)][-1:]
        repository.store(folder, [*parent, "--ignore-ctime", *sizes], LOGS, at, since, until, sum(sizes.values()))
        snapshots = repository.list_snapshots()
        chain = choose_snapshots(snapshots, at)
        restorable = {"base": chain[0].at, "until": at} if chain else {"base": 0}
        write_record(BACKUP_RECORD, read_record(BACKUP_RECORD, {}) | restorable | {"gtids": until})
        return snapshots


def _link_logs(server: Server, folder: Path) -> tuple[float, str, str]:
    """Close the current log, and link all logs into a folder, where no purge removes them while restic reads.

    Return their time, and the GTIDs at their start and their end.
    """
    at = time.time()
    server.run("FLUSH BINARY LOGS")
    *closed, current = (row[0] for row in server.run("SHOW BINARY LOGS"))
    logged = read_previous_gtids(server, current)
    folder.mkdir()
    for name in closed:
        with suppress(FileNotFoundError):
            os.link(DATA / name, folder / name)
    purged = server.read_value("SELECT @@gtid_purged")
    return at, subtract_gtids(purged, ""), subtract_gtids(f"{purged},{logged}", "")


@contextmanager
def _keep_storing_logs(settings: Settings) -> Iterator[None]:
    """Store the logs regularly during the block, because the timer does not start a unit that is still running."""
    done = Event()

    def repeat() -> None:
        while not done.wait(LOGS_INTERVAL_S):
            with suppress(ToolFailed, pymysql.Error, OSError), Server() as server:  # the next run reports it
                if not server.read_value("SELECT @@super_read_only"):
                    store_logs(settings)

    with ThreadPoolExecutor(1) as pool:
        storing = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
        storing.result()


@contextmanager
def _clear_folder(path: Path) -> Iterator[Path]:
    shutil.rmtree(path, ignore_errors=True)
    try:
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


def remove_leftovers() -> None:
    """Free the space that a killed backup holds, because this member may never back up again."""
    for lock, folder in ((LOGS_LOCK, LOGS_FOLDER), (BASE_LOCK, BASE_FOLDER)):
        with try_lock(lock) as is_held:
            if is_held:
                shutil.rmtree(folder, ignore_errors=True)


def _store_base(settings: Settings) -> None:
    repository = Repository(settings)
    with Server() as server, _clear_folder(BASE_FOLDER) as copy:
        size = sum(read_sizes(server).values())
        purge_stored_logs(server, settings, size + RESERVE_BYTES)
        require_room(size)
        began, before = time.time(), server.read_value("SELECT @@gtid_executed")
        with copy_other_engines(server, copy):
            server.run("CLONE LOCAL DATA DIRECTORY = %s", str(copy))
        after, at = server.read_value("SELECT @@gtid_executed"), time.time()
        repository.store(copy, ["."], BASE, at, subtract_gtids(before, ""), subtract_gtids(after, ""), size)
    with suppress(FileNotFoundError):
        if BASE_WANTED.stat().st_mtime < began:  # a later request needs a later copy
            BASE_WANTED.unlink()


def _delete_expired(settings: Settings, snapshots: Sequence[Snapshot]) -> None:
    """Forget expired snapshots once a day. Each run then deletes part of their data, until one finds no more."""
    with hold_lock(LOGS_LOCK):
        repository, now = Repository(settings), time.time()
        if now - read_record(EXPIRED_AT, 0) > DAY_S:
            if expired := list_expired(snapshots, settings.backup["days"], now):
                set_marker(PRUNE_WANTED, exists=True)
                repository.run_locked("forget", *(one.id for one in expired))
            write_record(EXPIRED_AT, now)
        if PRUNE_WANTED.exists():
            packs = repository.list_files("packs")
            repository.run_locked("prune", f"--max-repack-size={REPACK_LIMIT}")
            if packs == repository.list_files("packs"):
                PRUNE_WANTED.unlink()


def require_room(size: int) -> None:
    """Raise ToolFailed unless the volume has room for `size` more bytes without endangering the live data."""
    if (free := shutil.disk_usage(HOME).free) < size + RESERVE_BYTES:
        raise ToolFailed(
            "space", f"{HOME} has {free >> 20} MiB free, but {(size + RESERVE_BYTES) >> 20} MiB are needed"
        )
