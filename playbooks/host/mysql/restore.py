"""Backs up, restores and loads databases, on the primary."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

from playbooks.host.mysql import accounts, backup, scratch, swap, tables
from playbooks.host.mysql.dumps import load_dump
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.member import ask_agents
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import Database, Settings, ToolFailed, read_record, write_record

Document = dict[str, Any]
COMPARED = scratch.FOLDER / "compared.json"
"""The checksums that the operator was shown. A restore or load that did not finish has none."""
RESTORED_AT = scratch.FOLDER / "restored-at.json"
"""The time that the temporary server was restored to. A loaded dump has none."""


def is_serving(settings: Settings) -> bool:
    return any(one.is_serving for one in ask_agents({settings.name: settings.members[settings.name]}).values())


def _find_database(settings: Settings, name: str) -> Database:
    for database in settings.databases:
        if database.name == name:
            return database
    raise ToolFailed("unknown", f"the deployed service has no database {name}")


def back_up(settings: Settings, *, only_first: bool = False) -> bool:
    """Back up if this is the primary, and return whether it did."""
    scratch.expire_scratch()
    backup.remove_leftovers()
    if not is_serving(settings):
        return False
    try:
        with Server() as server:  # backups of an empty service would in time expire those of the lost one
            has_data = bool(settings.backup) and not accounts.is_empty(server, settings)
        if is_due := has_data and not (only_first and backup.read_base_time()):
            backup.back_up(settings)
    finally:
        swap.recover_put_back()
    return is_due


def find_lost_history(settings: Settings) -> float | None:
    """Return the end of the newest logs that share no transaction with this server, as after all volumes were lost."""
    with Server() as server:
        executed = server.read_value("SELECT @@gtid_executed")
    logs = (one for one in backup.Repository(settings).list_snapshots() if one.kind == backup.LOGS)
    return max((one.at for one in logs if subtract_gtids(one.until, executed) == one.until), default=None)


def require_no_lost_history(settings: Settings) -> None:
    """Raise ToolFailed unless the object store answers that it has no backups of an earlier group."""
    refusal = "the service has no data, and no empty database was created, because"
    try:
        lost_at = find_lost_history(settings)
    except ToolFailed as error:
        remedy = "Repair the object store and deploy again; if there are backups, run `govcloud restore --rebuild`"
        raise ToolFailed("empty", f"{refusal} its backups cannot be listed ({error.detail}). {remedy}") from error
    if lost_at is not None:
        raise ToolFailed("empty", f"{refusal} it has backups. Run `govcloud restore --rebuild`")


def _compare_servers(live: Server, restored: Server, names: list[str]) -> Document:
    found, present = tables.survey_servers([restored, live], names)
    write_record(COMPARED, found)
    return {"restored": found, "live": present}


def compare(settings: Settings, at: float, databases: list[str], table_to_replace: str = "") -> Document:
    """Restore a time into the temporary server, and return the checksums of its databases and of the live ones."""
    with Server() as live, Server(scratch.SCRATCH_SOCKET) as restored, scratch.fill_scratch():
        snapshots = backup.Repository(settings).list_snapshots()
        if not any(one.kind == backup.LOGS and one.at >= at for one in snapshots):
            snapshots = backup.store_logs(settings)
        others = {one.name for one in settings.databases}.difference(databases)
        label = scratch.restore_time(settings, snapshots, at, others)
        write_record(RESTORED_AT, at)
        for database in databases:
            tables.require_no_foreign_keys(live, restored, database, table_to_replace)
        return {"backup": label, **_compare_servers(live, restored, databases)}


def inspect_dump(settings: Settings, database: str) -> Document:
    """Load the dump on standard input into the temporary server, and return its findings and checksums."""
    with Server() as live, Server(scratch.SCRATCH_SOCKET) as loaded, scratch.fill_scratch():
        findings = load_dump(settings, _find_database(settings, database), _read_input())
        tables.recompute_generated_columns(live, loaded, database)
        return {"findings": findings, **_compare_servers(live, loaded, [database])}


def _read_input() -> Iterator[bytes]:
    while block := sys.stdin.buffer.read(1 << 20):
        backup.require_room(0)
        yield block


def put_back(settings: Settings, database: str, table: str = "") -> list[str]:
    if not is_serving(settings):
        raise ToolFailed("moved", "this server is no longer the primary")
    target = _find_database(settings, database)
    with scratch.claim_scratch(), Server() as live, Server(scratch.SCRATCH_SOCKET) as restored:
        if (survey := read_record(COMPARED, {}).get(database)) is None:
            raise ToolFailed("scratch", f"the temporary server has no complete copy of {database}")
        swap.recover_put_back()
        if accounts.is_empty(live, settings):  # the applications stay out until every database is back
            accounts.reserve_account(live, target)
        else:
            accounts.apply_accounts(live, settings)
        return tables.replace_database(live, restored, target, survey, table, read_record(RESTORED_AT, None))


def clean_up(settings: Settings) -> None:
    """Remove the temporary server. The controller asks for that last, also after a put-back that was killed."""
    with scratch.claim_scratch():
        scratch.remove_scratch()
    if is_serving(settings):
        swap.recover_put_back()
