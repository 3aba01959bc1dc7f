"""The actions of `govcloud-mysql` that back up, restore and load databases. They run on the primary."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Callable, Iterator
from dataclasses import asdict
from typing import Any

from playbooks.host.mysql import accounts, backup, scratch, tables
from playbooks.host.mysql.dumps import load_dump
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.member import ask_agents
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import HOME, Database, Settings, ToolFailed

Document = dict[str, Any]


def describe_progress(action: str) -> str:
    return f"{action}, {shutil.disk_usage(HOME).used >> 20:,} MiB on the volume"


def _is_serving(settings: Settings) -> bool:
    return any(one.is_serving for one in ask_agents({settings.name: settings.members[settings.name]}).values())


def _find_database(settings: Settings, name: str) -> Database:
    for database in settings.databases:
        if database.name == name:
            return database
    raise ToolFailed("unknown", f"the deployed service has no database {name}")


def back_up(settings: Settings, *, only_first: bool = False) -> bool:
    """Back up if this is the primary, and return whether it did."""
    scratch.expire_scratch()
    if not (settings.backup and _is_serving(settings)) or (only_first and backup.BACKUP_RECORD.exists()):
        return False
    with Server() as server:
        backup.back_up(server, settings)
    return True


def list_backups(settings: Settings) -> list[Document]:
    return [asdict(one) for one in backup.Repository(settings).list_snapshots() if one.kind == backup.BASE]


def find_lost_history(settings: Settings) -> float | None:
    """Return the end of the newest logs that share no transaction with this server, as after all volumes were lost."""
    with Server() as server:
        executed = server.read_value("SELECT @@gtid_executed")
    logs = (one for one in backup.Repository(settings).list_snapshots() if one.kind == backup.LOGS)
    return max((one.at for one in logs if subtract_gtids(one.until, executed) == one.until), default=None)


def _survey(server: Server, names: list[str]) -> Document:
    present = {name for (name,) in server.run("SHOW DATABASES")}
    return {name: tables.survey_database(server, name) for name in names if name in present}


def compare(settings: Settings, at: float, databases: list[str], table_to_replace: str = "") -> Document:
    """Restore a time into the temporary server, and return the checksums of its databases and of the live ones."""
    with Server() as live, Server(scratch.SCRATCH_SOCKET) as restored, scratch.remove_on_failure():
        snapshots = backup.Repository(settings).list_snapshots()
        if not any(one.kind == backup.LOGS and one.at >= at for one in snapshots):
            snapshots = backup.back_up(live, settings)
        label = scratch.restore_time(settings, snapshots, at)
        for database in databases:
            tables.require_no_foreign_keys(live, restored, database, table_to_replace)
        return {"backup": label, "restored": _survey(restored, databases), "live": _survey(live, databases)}


def rehearse(settings: Settings, databases: list[str]) -> Document:
    """Checksum the live databases at one transaction, restore exactly that state, and checksum it too."""
    with Server() as live, Server() as lock, Server(scratch.SCRATCH_SOCKET) as restored:
        if not backup.BACKUP_RECORD.exists():
            backup.back_up(live, settings)
        # Only a global lock ties a snapshot to its GTIDs. It pauses writes, so it waits briefly and is held briefly.
        lock.run("SET lock_wait_timeout = 2")
        lock.run("FLUSH TABLES WITH READ LOCK")
        live.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        gtids, at = lock.run("SELECT @@gtid_executed, UNIX_TIMESTAMP(NOW(6))")[0]
        lock.run("UNLOCK TABLES")
        before = _survey(live, databases)
        live.run("COMMIT")
        try:
            label = scratch.restore_time(settings, backup.back_up(live, settings), float(at), subtract_gtids(gtids, ""))
            return {"backup": label, "at": float(at), "restored": _survey(restored, databases), "live": before}
        finally:
            scratch.remove_scratch()


def inspect_dump(settings: Settings, database: str) -> Document:
    """Load the dump on standard input into the temporary server, and return its findings and checksums."""
    with Server() as live, Server(scratch.SCRATCH_SOCKET) as loaded, scratch.remove_on_failure():
        findings = load_dump(settings, _find_database(settings, database), _read_input())
        return {"findings": findings, "restored": _survey(loaded, [database]), "live": _survey(live, [database])}


def _read_input() -> Iterator[bytes]:
    unchecked = 0
    for line in sys.stdin.buffer:
        if (unchecked := unchecked + len(line)) > 64 << 20:
            unchecked = 0
            backup.require_room(0)
        yield line


def put_back(settings: Settings, database: str, table: str = "") -> list[str]:
    if not _is_serving(settings):
        raise ToolFailed("moved", "this server is no longer the primary")
    with Server() as live, Server(scratch.SCRATCH_SOCKET) as restored:
        accounts.apply_accounts(live, settings)  # members that lost their volumes have none
        return tables.replace_database(live, restored, _find_database(settings, database), table)


ACTIONS: dict[str, Callable[..., Any]] = {
    "backup": back_up,
    "backups": list_backups,
    "lost-history": find_lost_history,
    "compare": compare,
    "rehearse": rehearse,
    "inspect-dump": inspect_dump,
    "put-back": put_back,
    "remove-scratch": lambda _settings: scratch.remove_scratch(),
}
