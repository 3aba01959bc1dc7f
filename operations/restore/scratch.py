"""A temporary PostgreSQL instance (scratch copy) on a backup repository host, kept alive by a renewed lease."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from hashlib import sha256
from threading import Event, Thread

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.interrupts import interruptions
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from operations.restore.moment import shown
from operations.restore.plan import Backup, Head, backup_before
from operations.restore.progress import PROGRESS_SECONDS, describe_progress
from operations.restore.service import ASK_SECONDS, Service

LEASE_SECONDS, RENEW_SECONDS = 60, 10
KEEP_SECONDS = 4 * 3600
PHASES = {
    "waiting": Text("waiting for the newest WAL", "等待最新的 WAL"),
    "restoring": Text("restoring the base backup", "正在恢复基础备份"),
    "replaying": Text("replaying WAL", "正在重放 WAL"),
}


@dataclass(frozen=True)
class Scratch:
    """A running scratch copy. `socket` is the directory of its PostgreSQL socket."""

    host: str
    socket: str
    backup: str


@contextmanager
def scratch_copy(
    service: Service, host: str, backups: list[Backup] | Unknown, at: datetime, head: Head | None, *, keep: bool = False
) -> Iterator[Scratch]:
    """Yield a scratch copy as of `at`, reusing one left by --keep. Raises OutsideFailed or InputInvalid."""
    backup = chosen_backup(host, backups, at, head)
    order = asdict(backup) | {
        "at": at.isoformat(" "),
        "stanzas": service.stanzas[host],
        "segment": head.segment if head else "",
        "target_timeline": target_timeline(backup, head),
    }
    name = sha256(f"{service.name} {at.isoformat()}".encode()).hexdigest()[:12]
    unit, ended, ready = f"govcloud-scratch@{name}", Event(), False
    renewing = Thread(target=_renew, args=(service, host, name, ended), daemon=True)
    try:
        with interruptions(0):
            socket = service.call(host, "scratch", "prepare", name, json.dumps(order))
            service.call(host, "scratch", "renew", name, str(LEASE_SECONDS))
            service.hosts.run(host, ("systemctl", "start", unit), ASK_SECONDS)
        _await(service, host, name)
        renewing.start()
        ready = True
        yield Scratch(host, socket, backup.label)
    finally:
        ended.set()
        with interruptions(0), suppress(OutsideFailed):  # if unreachable, the host cleans up when the lease expires
            if ready and keep:
                renewing.join()
                service.call(host, "scratch", "renew", name, str(KEEP_SECONDS))
            else:
                service.hosts.run(host, ("systemctl", "stop", unit), ASK_SECONDS)


def target_timeline(backup: Backup, head: Head | None) -> str:
    if head is None:
        return "latest"
    # A numeric timeline needs its history file, which is missing if the repository was added during that timeline.
    return "current" if head.timeline == backup.timeline else str(head.timeline)


def chosen_backup(host: str, backups: list[Backup] | Unknown, at: datetime, head: Head | None) -> Backup:
    if isinstance(backups, Unknown):
        raise NoAnswer(backups.reason, code="backup-list-failed")
    if found := backup_before(backups, at, head):
        return found
    first = shown(datetime.fromtimestamp(min(one.ended for one in backups) + 1, UTC)) if backups else "-"
    raise InputInvalid(
        Text(f"no backup can be restored to {shown(at)}", f"没有可恢复到 {shown(at)} 的备份"),
        code="restore-time-not-covered",
        where=host,
        fix=Text(f"the earliest restorable time is {first}", f"最早可恢复到 {first}"),
    )


def _await(service: Service, host: str, name: str) -> None:
    began, said = time.monotonic(), ("", 0.0)
    while (state := service.call(host, "scratch", "renew", name, str(LEASE_SECONDS)))["phase"] != "ready":
        phase, seconds = state["phase"], time.monotonic() - began
        if phase == "failed":
            why = state["error"]
            raise OutsideFailed(
                Text(f"the restore failed: {why}", f"恢复失败：{why}"),
                code="scratch-restore-failed",
                where=host,
                fix=Text(
                    "if recovery ended early, choose an --at before its last completed transaction",
                    "若重放提前结束，请选择早于其最后一个已完成事务的 --at",
                ),
            )
        if said != (said := (phase, seconds // PROGRESS_SECONDS)):
            service.note(describe_progress(host, PHASES[phase], state.get("progress", ""), seconds))
        time.sleep(1)


def _renew(service: Service, host: str, name: str, ended: Event) -> None:
    while not ended.wait(RENEW_SECONDS):
        with suppress(OutsideFailed):
            service.call(host, "scratch", "renew", name, str(LEASE_SECONDS))
