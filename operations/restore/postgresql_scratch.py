"""Restores a backup into a temporary PostgreSQL instance (scratch copy) on the backup repository host.

govcloud keeps renewing a lease on the instance; the host removes the instance when the lease expires.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from hashlib import sha256
from threading import Event, Thread

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.interrupts import allow_interrupts
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from operations.restore.plan import find_backup_before
from operations.restore.postgresql_hosts import (
    list_stanzas,
)
from operations.restore.progress import ProgressPrinter
from operations.restore.service import RestoreService
from operations.restore.target_time import format_utc
from playbooks.controller.connections import CALL_TIMEOUT_S
from playbooks.host.backup.restore_scratch import AdvanceScratch, PrepareScratch, RenewScratch
from playbooks.host.backup.restore_types import (
    BaseBackup,
    ReplayOrder,
    WalHead,
)

LEASE_SECONDS, RENEW_SECONDS = 60, 10
KEEP_SECONDS = 4 * 3600
REMOVAL_SECONDS = 300
"""How long to wait for a large copy to be deleted. A repeated command would use the same directory."""
PHASE_LABELS = {
    "waiting": Text("waiting for the newest WAL", "等待最新的 WAL"),
    "restoring": Text("restoring the base backup", "正在恢复基础备份"),
    "replaying": Text("replaying WAL", "正在重放 WAL"),
}


@dataclass(frozen=True)
class ScratchCopy:
    """A running temporary PostgreSQL instance restored from a backup. `socket` is the directory of its Unix socket."""

    host: str
    socket: str
    backup: str
    name: str = ""


@contextmanager
def open_scratch_copy(
    service: RestoreService,
    host: str,
    backups: list[BaseBackup] | Unknown,
    at: datetime | None,
    head: WalHead | None,
    *,
    keep: bool = False,
    pauses: bool = False,
    database: str = "",
) -> Iterator[ScratchCopy]:
    """Yield a temporary PostgreSQL instance restored to the time `at`, reusing one that --keep left running.

    Without `at`, all archived WAL is replayed. With `pauses`, the instance stays in recovery for
    `advance_scratch_copy`. With `database`, no other one is usable. Raises OutsideFailed or InputInvalid.
    """
    latest = at or datetime.now(UTC)
    backup = choose_backup(host, backups, latest, head)
    order = ReplayOrder(
        **vars(backup),
        stanzas=list_stanzas(service)[host],
        at=at.isoformat(" ") if at else "",
        segment=head.segment if head else "",
        target_timeline=choose_target_timeline(backup, head),
        pauses=pauses,
        database=database,
    )
    name = sha256(f"{service.name} {latest.isoformat()}{database}".encode()).hexdigest()[:12]
    unit, ended, ready = f"govcloud-scratch@{name}", Event(), False
    renewing = Thread(target=_keep_renewing_lease, args=(service, host, name, ended), daemon=True)
    try:
        with allow_interrupts(0):
            socket = service.hosts.call(host, PrepareScratch(name, order))
            service.hosts.call(host, RenewScratch(name, LEASE_SECONDS))
            service.hosts.run(host, ("systemctl", "start", unit), CALL_TIMEOUT_S)
        _wait_until_ready(service, host, name)
        renewing.start()
        ready = True
        yield ScratchCopy(host, socket, backup.label, name)
    finally:
        ended.set()
        with allow_interrupts(0), suppress(OutsideFailed):  # if unreachable, the host cleans up when the lease expires
            if ready and keep:
                renewing.join()
                service.hosts.call(host, RenewScratch(name, KEEP_SECONDS))
            else:
                service.hosts.run(host, ("systemctl", "stop", unit), REMOVAL_SECONDS)


def advance_scratch_copy(service: RestoreService, scratch: ScratchCopy, at: datetime) -> None:
    """Replay the WAL of a paused temporary instance up to a later time. Raises OutsideFailed."""
    service.hosts.call(scratch.host, AdvanceScratch(scratch.name, at.isoformat(" ")))
    _wait_until_ready(service, scratch.host, scratch.name)


def choose_target_timeline(backup: BaseBackup, head: WalHead | None) -> str:
    if head is None:
        return "latest"
    # A numeric timeline needs its history file, which is missing if the repository was added during that timeline.
    return "current" if head.timeline == backup.timeline else str(head.timeline)


def choose_backup(host: str, backups: list[BaseBackup] | Unknown, at: datetime, head: WalHead | None) -> BaseBackup:
    if isinstance(backups, Unknown):
        raise NoAnswer(backups.reason, code="backup-list-failed")
    if chosen := find_backup_before(backups, at, head):
        return chosen
    first = format_utc(datetime.fromtimestamp(min(backup.ended for backup in backups) + 1, UTC)) if backups else "-"
    raise InputInvalid(
        Text(f"no backup can be restored to {format_utc(at)}", f"没有可恢复到 {format_utc(at)} 的备份"),
        code="restore-time-not-covered",
        where=host,
        fix=Text(f"the earliest restorable time is {first}", f"最早可恢复到 {first}"),
    )


def _wait_until_ready(service: RestoreService, host: str, name: str) -> None:
    show, began = ProgressPrinter(service.note, host, PHASE_LABELS), time.monotonic()
    while (state := service.hosts.call(host, RenewScratch(name, LEASE_SECONDS))).phase != "ready":
        if state.phase == "failed":
            why = state.detail
            raise OutsideFailed(
                Text(f"the restore failed: {why}", f"恢复失败：{why}"),
                code="scratch-restore-failed",
                where=host,
                fix=Text(
                    "if recovery ended early, choose an --at before its last completed transaction",
                    "若重放提前结束，请选择早于其最后一个已完成事务的 --at",
                ),
            )
        show(state)
        time.sleep(min(5, 0.5 + (time.monotonic() - began) / 30))


def _keep_renewing_lease(service: RestoreService, host: str, name: str, ended: Event) -> None:
    while not ended.wait(RENEW_SECONDS):
        with suppress(OutsideFailed):
            service.hosts.call(host, RenewScratch(name, LEASE_SECONDS))
