"""Rebuilds a Patroni cluster from a backup when none of its nodes is usable, for `govcloud restore --rebuild`.

It does not need the role `backup`, which a new host gets only once its database runs. Every call is idempotent.
"""

from __future__ import annotations

import fcntl
import json
import shlex
import shutil
import time
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from playbooks.host.backup.restore_process import RESTORE_PROCESSES, count_bytes, run_while_progressing
from playbooks.host.backup.restore_replay import AS_POSTGRES, find_replayed_segment, replay_wal
from playbooks.host.backup.restore_types import (
    ReplayOrder,
)
from playbooks.host.calls import Call, Channel, Failed, Reply
from playbooks.host.database.patroni_catchup import RESERVE, find_recovery_segment, run, sql
from playbooks.host.database.patroni_leadership import WRITE_PARTNER
from playbooks.host.database.patroni_rest import PatroniNode, Refused, is_healthy
from playbooks.host.database.patroni_rewind import REWIND_MARKER
from playbooks.host.etcd import query_member
from playbooks.host.etcd_api import build_delete_op, build_put_op, build_range
from playbooks.host.paths import ARCHIVE_QUEUE, DATA, TLS
from playbooks.host.systemd import systemctl
from playbooks.host.wal_names import SEGMENT_BYTES, parse_lsn, parse_segment

FOLDER = DATA.with_name("restore")
COPY, RESULT, LOG = FOLDER / "data", FOLDER / "result.json", FOLDER / "log"
TABLESPACES = FOLDER / "tablespaces"
"""A link to the folder that holds the tablespaces of the restored copy."""
BACKUP_PORT = 8432
LOCK = Path("/run/govcloud-restore.lock")


class RebuildCall(Call[Reply]):
    """A step of a rebuild, which must work whichever version deployed the host."""

    is_recovery, failures = True, (OSError, Refused)


@dataclass(frozen=True)
class MemberState:
    """`running` is the system identifier of the member's server, if that runs. `free` is its disk's free bytes."""

    has_data: bool
    running: str
    is_healthy: bool
    free: int


@dataclass(frozen=True)
class InspectMember(RebuildCall[MemberState]):
    """Reads the state of the member on this host."""

    def run(self, _: Channel, /) -> MemberState:
        running = ""
        with suppress(Refused):
            running = sql("SELECT system_identifier FROM pg_control_system()")
        status, free = PatroniNode.read().status(), shutil.disk_usage(DATA.parent).free
        return MemberState(any(DATA.glob("*")), running, is_healthy(status), free)


@dataclass(frozen=True)
class ReadRebuildProgress(RebuildCall[str]):
    """Describes the progress of the restore on this host, or else of the replica that Patroni is creating."""

    def run(self, _: Channel, /) -> str:
        if COPY.exists():
            return find_replayed_segment(LOG) or f"{count_bytes(COPY, TABLESPACES) >> 20} MB"
        size = f"{count_bytes(DATA, *DATA.parent.glob('tablespaces-*')) >> 20} MB"
        if (segment := find_recovery_segment()) is None:
            return size
        return f"{size}, WAL {segment >> 8:X}/{segment & 255:02X}000000"


@dataclass(frozen=True)
class UnpackBackup(RebuildCall[str]):
    """Restores a backup next to the data directory, unless already done. The reply is its last transaction's time."""

    repository: str
    order: ReplayOrder

    def run(self, _: Channel, /) -> str:
        with LOCK.open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # an earlier run continues even if its controller was killed
            with suppress(FileNotFoundError, ValueError):
                if (result := json.loads(RESULT.read_text()))["order"] == asdict(self) and COPY.exists():
                    return str(result["last_transaction"])
            discard_copy()
            try:
                restore(self.repository, self.order)
                last = replay(self.repository, self.order)
            except (Refused, Failed):
                discard_copy()
                raise
            RESULT.write_text(json.dumps({"order": asdict(self), "last_transaction": last}))
            return last


def discard_copy() -> None:
    with suppress(Refused):
        run("pg_ctl", "-D", COPY, "-m", "immediate", "stop")
    if COPY.exists() and TABLESPACES.is_symlink():  # once the copy is installed, its tablespaces are live data
        shutil.rmtree(TABLESPACES.resolve(), ignore_errors=True)
    shutil.rmtree(FOLDER, ignore_errors=True)


def pgbackrest(repository: str, stanza: str) -> list[str]:
    files = {"ca": "ca.crt", "cert": "host.crt", "key": "host.key"}
    return [
        *("pgbackrest", "--no-config", "--log-level-file=off", f"--lock-path={FOLDER}", f"--pg1-path={COPY}"),
        *(f"--stanza={stanza}", f"--repo1-host={repository}", "--repo1-host-type=tls"),
        f"--repo1-host-port={BACKUP_PORT}",
        *(f"--repo1-host-{option}-file={TLS / name}" for option, name in files.items()),
    ]


def restore(repository: str, request: ReplayOrder) -> None:
    need, free = request.size * 6 // 5 + RESERVE, shutil.disk_usage(DATA.parent).free
    if free < need:
        raise Refused(f"{DATA.parent} has {free >> 20} MB free and {need >> 20} MB are needed: raise volume_gb")
    # The original locations hold the data that are kept, or are gone with the host. Replicas use the same new path.
    tablespaces = DATA.with_name(f"tablespaces-{time.time_ns()}")
    run("mkdir", "-m", "700", FOLDER, COPY)
    TABLESPACES.symlink_to(tablespaces)
    options = f"--set={request.label}", f"--tablespace-map-all={tablespaces}", f"--process-max={RESTORE_PROCESSES}"
    argv = [*AS_POSTGRES, *pgbackrest(repository, request.stanza), *options, "restore"]
    run_while_progressing(argv, lambda: count_bytes(COPY, tablespaces))


def replay(repository: str, request: ReplayOrder) -> str:
    """Replay WAL on the restored copy, promote it and stop it; the server listens only on a private socket.

    Raises Refused if the replay ends before the end of the archive.
    """
    server = f"host={FOLDER} dbname=postgres"
    fetch = (f"{shlex.join(pgbackrest(repository, stanza))} archive-get %f %p" for stanza in request.stanzas)
    settings = {
        "listen_addresses": "",
        "unix_socket_directories": str(FOLDER),
        "log_line_prefix": "",
        "timezone": "UTC",
        "max_logical_replication_workers": "0",
        # With no archive_command, the new timeline's history file stays queued until Patroni's server archives it.
        "archive_mode": "on",
        "restore_command": " || ".join(fetch),
        "recovery_target_time": request.at,
        "recovery_target_timeline": request.target_timeline,
        "recovery_target_action": "promote",
    }
    (FOLDER / "postgresql.conf").write_text("".join(f"{name} = '{value}'\n" for name, value in settings.items()))
    (COPY / "postgresql.auto.conf").write_text("")
    # Patroni must use the declared configuration; the restored one may be that of a standby cluster.
    (COPY / "patroni.dynamic.json").unlink(missing_ok=True)

    def is_promoted() -> bool:
        with suppress(Refused):
            return sql("SELECT pg_is_in_recovery()", server) == "f"
        return False

    replay_wal(COPY, LOG, {"config_file": FOLDER / "postgresql.conf"}, is_promoted)
    end, _, last = sql("SELECT pg_last_wal_replay_lsn(), pg_last_xact_replay_timestamp()", server).partition("|")
    # PostgreSQL treats a segment that it cannot fetch as the end of the archive.
    if not request.at and parse_lsn(end) <= parse_segment(request.segment) * SEGMENT_BYTES:
        raise Refused(
            f"the replay ended at {end}, before segment {request.segment}; its last transaction is of {last or '-'}."
            " Repeat it, name the other repository with --from, or an earlier time with --at"
        )
    sql(WRITE_PARTNER.format("DEFAULT"), server)  # The DR standby of that time is re-created, so nothing waits for it.
    run("pg_ctl", "-D", COPY, "-t", "3600", "stop", seconds=3700)
    return last


@dataclass(frozen=True)
class SetDataAside(RebuildCall[list[str]]):
    """Moves the data of a stopped server, and its unsent WAL, to a `kept-<stamp>` directory."""

    stamp: str

    def run(self, _: Channel, /) -> list[str]:
        kept = DATA.with_name(f"kept-{self.stamp}")
        kept.mkdir(mode=0o700, exist_ok=True)
        shutil.chown(kept, "postgres", "postgres")
        # The queued WAL may have the same timeline number as the restored cluster.
        for file in ARCHIVE_QUEUE.glob("*/*"):
            (kept / file.parent.name).mkdir(exist_ok=True)
            with suppress(FileNotFoundError):
                file.rename(kept / file.parent.name / file.name)
        if any(DATA.glob("*")):
            DATA.rename(kept / DATA.name)
        REWIND_MARKER.unlink(missing_ok=True)
        run("sync", DATA.parent, kept)
        if any(kept.iterdir()):
            return [str(kept)]
        kept.rmdir()
        return []


@dataclass(frozen=True)
class ResetClusterKeys(RebuildCall[None]):
    """Deletes the Patroni cluster's keys through one of these etcd `members`.

    If the `system` identifier is given, the cluster stays marked as initialized, so that no empty node bootstraps a
    new cluster.
    """

    system: str
    members: list[str]

    def run(self, _: Channel, /) -> None:
        prefix = f"/service/{PatroniNode.read().scope}/"
        initialize_key, end = f"{prefix}initialize", f"{prefix[:-1]}0"
        spans = [(prefix, initialize_key), (f"{initialize_key}\0", end)] if self.system else [(prefix, end)]
        requests = [build_delete_op(build_range(first, last)) for first, last in spans]
        if self.system:
            requests.append(build_put_op(initialize_key, self.system))
        if not any(query_member(member, "kv/txn", {"success": requests}).get("succeeded") for member in self.members):
            raise Refused("the cluster's etcd accepts no writes: see `govcloud status`")


@dataclass(frozen=True)
class InstallCopy(RebuildCall[None]):
    """Makes the restored copy the data directory; the old data were set aside before."""

    def run(self, _: Channel, /) -> None:
        if systemctl("show", "--value", "--property=MainPID", "patroni") != "0":
            raise Refused("Patroni was started meanwhile")
        COPY.rename(DATA)
        run("sync", DATA.parent)
        shutil.rmtree(FOLDER)
