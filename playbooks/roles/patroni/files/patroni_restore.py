#!/usr/bin/env python3
"""Rebuilds a cluster that has no usable copy left from a backup repository, for `govcloud restore --rebuild`.

It does not need the role `backup`, which a new host gets only once its database runs: the role `patroni` installs the
two modules that they share. Each verb can be repeated.
"""

from __future__ import annotations

import base64
import fcntl
import json
import os
import shlex
import shutil
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from patroni_catchup import RESERVE, SEGMENT, awaited, number, position, run, sql
from patroni_rest import DATA, TLS, Node, Refused, ask, in_order, systemctl, tls
from patroni_rewind import MARKER
from restore_process import RESTORE_PROCESSES, Failed, count_bytes, run_while_progressing
from restore_replay import AS_POSTGRES, find_replayed_segment, replay_wal

FOLDER = DATA.with_name("restore")
COPY, RESULT, LOG = FOLDER / "data", FOLDER / "result.json", FOLDER / "log"
TABLESPACES = FOLDER / "tablespaces"
"""A link to the folder that holds the tablespaces of the restored copy."""
QUEUE = Path("/var/lib/postgresql/archive-queue")
BACKUP_PORT, STORE_PORT = 8432, 2379
LOCK = Path("/run/govcloud-restore.lock")


def look() -> dict[str, Any]:
    """Return whether this host has data, the system identifier of the server that answers here, and if it is well."""
    running = ""
    with suppress(Refused):
        running = sql("SELECT system_identifier FROM pg_control_system()")
    return {
        "has_data": any(DATA.glob("*")),
        "running": running,
        "in_order": in_order(Node.read().status()),
        "free": shutil.disk_usage(DATA.parent).free,
    }


def progress() -> str:
    """Return how far the restore on this host has come, or else the replica that Patroni is making."""
    if COPY.exists():
        return find_replayed_segment(LOG) or f"{count_bytes(COPY, TABLESPACES) >> 20} MB"
    size = f"{count_bytes(DATA, *DATA.parent.glob('tablespaces-*')) >> 20} MB"
    return size if (segment := awaited()) is None else f"{size}, WAL {segment >> 8:X}/{segment & 255:02X}000000"


def unpack(text: str) -> dict[str, Any]:
    """Restore and replay beside the data, unless that is done; return the time of the last transaction."""
    order = json.loads(text)
    with LOCK.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # a run whose controller was killed goes on to its end
        with suppress(FileNotFoundError, ValueError):
            if (done := json.loads(RESULT.read_text()))["order"] == order and COPY.exists():
                return dict(done)
        discard()
        try:
            restore(order)
            done = {"order": order, "last_transaction": replay(order)}
        except (Refused, Failed):
            discard()
            raise
        RESULT.write_text(json.dumps(done))
        return done


def discard() -> None:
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


def restore(order: dict[str, Any]) -> None:
    need, free = order["size"] * 6 // 5 + RESERVE, shutil.disk_usage(DATA.parent).free
    if free < need:
        raise Refused(f"{DATA.parent} has {free >> 20} MB free and {need >> 20} MB are needed: raise volume_gb")
    # The original locations hold the data that are kept, or are gone with the host. Replicas use the same new path.
    tablespaces = DATA.with_name(f"tablespaces-{time.time_ns()}")
    run("mkdir", "-m", "700", FOLDER, COPY)
    TABLESPACES.symlink_to(tablespaces)
    options = f"--set={order['label']}", f"--tablespace-map-all={tablespaces}", f"--process-max={RESTORE_PROCESSES}"
    words = [*AS_POSTGRES, *pgbackrest(order["repository"], order["stanza"]), *options, "restore"]
    run_while_progressing(words, lambda: count_bytes(COPY, tablespaces))


def replay(order: dict[str, Any]) -> str:
    """Replay and promote under a private socket, then stop. Raises Refused when that ends before the archive does."""
    server = f"host={FOLDER} dbname=postgres"
    fetch = (f"{shlex.join(pgbackrest(order['repository'], one))} archive-get %f %p" for one in order["stanzas"])
    settings = {
        "listen_addresses": "",
        "unix_socket_directories": str(FOLDER),
        "log_line_prefix": "",
        "timezone": "UTC",
        "max_logical_replication_workers": "0",
        # Without a command, the history of the new timeline waits to be archived under Patroni.
        "archive_mode": "on",
        "restore_command": " || ".join(fetch),
        "recovery_target_time": order["at"],
        "recovery_target_timeline": order["target_timeline"],
        "recovery_target_action": "promote",
    }
    (FOLDER / "postgresql.conf").write_text("".join(f"{name} = '{value}'\n" for name, value in settings.items()))
    (COPY / "postgresql.auto.conf").write_text("")
    # Patroni is to take the declared settings: these may be a standby cluster's.
    (COPY / "patroni.dynamic.json").unlink(missing_ok=True)

    def is_promoted() -> bool:
        with suppress(Refused):
            return sql("SELECT pg_is_in_recovery()", server) == "f"
        return False

    replay_wal(COPY, LOG, {"config_file": FOLDER / "postgresql.conf"}, is_promoted)
    end, _, last = sql("SELECT pg_last_wal_replay_lsn(), pg_last_xact_replay_timestamp()", server).partition("|")
    # PostgreSQL takes a segment that it cannot fetch for the end of the archive.
    if not order["at"] and position(end) <= number(order["segment"]) * SEGMENT:
        raise Refused(
            f"the replay ended at {end}, before segment {order['segment']}; its last transaction is of {last or '-'}."
            " Repeat it, name the other repository with --from, or an earlier time with --at"
        )
    run("pg_ctl", "-D", COPY, "-t", "3600", "stop", seconds=3700)
    return last


def set_aside(stamp: str) -> list[str]:
    """Keep the data of a stopped server under another name, with the WAL that it has not sent."""
    kept = DATA.with_name(f"kept-{stamp}")
    kept.mkdir(mode=0o700, exist_ok=True)
    shutil.chown(kept, "postgres", "postgres")
    # Its WAL may be of the timeline whose number the restored cluster has taken.
    for file in QUEUE.glob("*/*"):
        (kept / file.parent.name).mkdir(exist_ok=True)
        with suppress(FileNotFoundError):
            file.rename(kept / file.parent.name / file.name)
    if any(DATA.glob("*")):
        DATA.rename(kept / DATA.name)
    MARKER.unlink(missing_ok=True)
    run("sync", DATA.parent, kept)
    if any(kept.iterdir()):
        return [str(kept)]
    kept.rmdir()
    return []


def reset_store(system: str, *members: str) -> None:
    """Delete the cluster's keys. With `system` it stays marked as made, so that no node without data makes another."""
    prefix = f"/service/{Node.read().scope}/"
    made, end = f"{prefix}initialize", f"{prefix[:-1]}0"
    spans = [(prefix, made), (f"{made}\0", end)] if system else [(prefix, end)]
    requests: list[dict[str, Any]] = [
        {"request_delete_range": {"key": coded(first), "range_end": coded(last)}} for first, last in spans
    ]
    if system:
        requests.append({"request_put": {"key": coded(made), "value": coded(system)}})
    answers = (ask(f"https://{member}:{STORE_PORT}/v3/kv/txn", tls(), {"success": requests}) for member in members)
    if not any(answer.get("succeeded") for answer in answers):
        raise Refused("its etcd takes no writes: see `govcloud status`")


def coded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def install() -> None:
    """Put the restored copy in the place of the data, which were set aside."""
    if systemctl("show", "--value", "--property=MainPID", "patroni") != "0":
        raise Refused("Patroni was started meanwhile")
    COPY.rename(DATA)
    run("sync", DATA.parent)
    shutil.rmtree(FOLDER)


def main(verb: str, *words: str) -> int:
    os.chdir("/")
    verbs: tuple[Callable[..., Any], ...] = (look, progress, unpack, set_aside, reset_store, install)
    try:
        print(json.dumps({one.__name__: one for one in verbs}[verb](*words)))
    except (Refused, Failed, OSError) as why:
        print(why, file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
