"""Backs up the primary to the object store with restic: a copy of the data every day, and its binary logs.

A snapshot of the logs holds all that the server still has, so a restore needs one copy and one such snapshot.
"""

from __future__ import annotations

import json
import os
import shutil
import time
from base64 import b64decode, b64encode
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.files import hold_lock
from playbooks.host.mysql.accounts import read_sizes
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.server import Server, run_program
from playbooks.host.mysql.settings import DATA, HOME, RUNTIME, STATE, WORK, Settings, ToolFailed, write_record
from playbooks.host.paths import TLS
from playbooks.host.status_http import fetch_status

BACKUP_RECORD = STATE / "backup.json"
BASE, LOGS = "base", "logs"
DAY_S = 86400
RESERVE_BYTES = 1 << 30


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

    def continues(self, base: Snapshot) -> bool:
        """Return whether these logs can be replayed onto a copy. They cannot if it has writes that a takeover lost."""
        return not subtract_gtids(self.since, base.since) and not subtract_gtids(base.until, self.until)


def choose_snapshots(snapshots: Sequence[Snapshot], at: float) -> tuple[Snapshot, Snapshot] | None:
    """Return the copy and the logs that restore the time `at`, from snapshots in the order of their times."""
    bases = [one for one in reversed(snapshots) if one.kind == BASE and one.at <= at]
    later = (one for one in snapshots if one.kind == LOGS and one.at >= at)
    return next(((base, logs) for logs in later for base in bases if logs.continues(base)), None)


def list_expired(snapshots: Sequence[Snapshot], days: int, now: float) -> list[Snapshot]:
    """Return the snapshots that no time within the retention needs. The newest of each kind never expires."""
    bases = [one for one in snapshots if one.kind == BASE]
    start = max((one.at for one in bases if one.at <= now - days * DAY_S), default=0.0)
    # A server keeps three days of logs, so its last snapshot of half a day covers the earlier ones.
    last = {(one.host, one.at // (DAY_S / 2)): one for one in snapshots if one.kind == LOGS}
    kept = {*last.values(), *bases, *(one for one in snapshots if one.at > now - DAY_S)}
    return [one for one in snapshots if one.at < start or one not in kept]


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
        return run_program(["restic", *options, *argv], "repository", env=self._environment, cwd=folder)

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

    def store(self, folder: Path, names: Sequence[str], *facts: object) -> None:
        tag = b64encode(json.dumps(facts).encode()).decode()  # restic splits a tag at its commas
        self.run("backup", f"--host={self._settings.name}", f"--tag={tag}", *names, folder=folder)


def _is_store_ready(server: str) -> bool:
    return fetch_status(server, "/_status", 3) is not None


def back_up(server: Server, settings: Settings) -> list[Snapshot]:
    """Store the binary logs, and a copy of the data if the last is a day old or unusable. Return all snapshots."""
    with hold_lock(RUNTIME / "backup.lock"):
        repository = Repository(settings)
        if not (snapshots := repository.list_snapshots()):
            with suppress(ToolFailed):  # an interrupted first backup has already created it
                repository.run("init")
        logs = Snapshot("", "", LOGS, time.time(), *server.run("SELECT @@gtid_purged, @@gtid_executed")[0])
        base = max((one.at for one in snapshots if one.kind == BASE and logs.continues(one)), default=0.0)
        if is_due := logs.at - base > DAY_S:
            base = _store_base(server, repository)
        at, (purged, executed) = time.time(), server.run("SELECT @@gtid_purged, @@gtid_executed")[0]
        server.run("FLUSH BINARY LOGS")
        closed = [row[0] for row in server.run("SHOW BINARY LOGS")[:-1]]
        # The flush may have purged more.
        purged = f"{purged},{server.read_value('SELECT @@gtid_purged')}"
        repository.store(DATA, closed, LOGS, at, subtract_gtids(purged, ""), subtract_gtids(executed, ""))
        write_record(BACKUP_RECORD, {"base": base, "until": at})
        snapshots = repository.list_snapshots()
        if is_due and (expired := list_expired(snapshots, settings.backup["days"], time.time())):
            repository.run("unlock")  # only the locks of processes that have ended
            repository.run("forget", "--prune", *(one.id for one in expired))
            return repository.list_snapshots()
        return snapshots


def _store_base(server: Server, repository: Repository) -> float:
    copy, size = WORK / "backup", sum(read_sizes(server).values())
    shutil.rmtree(copy, ignore_errors=True)
    require_room(size)
    before = server.read_value("SELECT @@gtid_executed")
    try:
        server.run("CLONE LOCAL DATA DIRECTORY = %s", str(copy))
        after, at = server.read_value("SELECT @@gtid_executed"), time.time()
        repository.store(copy, ["."], BASE, at, subtract_gtids(before, ""), subtract_gtids(after, ""), size)
    finally:
        shutil.rmtree(copy, ignore_errors=True)
    return at


def require_room(size: int) -> None:
    """Raise ToolFailed unless the volume has room for `size` more bytes without endangering the live data."""
    if (free := shutil.disk_usage(HOME).free) < size + RESERVE_BYTES:
        raise ToolFailed(
            "space", f"{HOME} has {free >> 20} MiB free, but {(size + RESERVE_BYTES) >> 20} MiB are needed"
        )
