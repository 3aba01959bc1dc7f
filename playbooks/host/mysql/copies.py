"""Copies databases from the DR member to a server of a test failover."""

from __future__ import annotations

import os
import sys
import time
from dataclasses import dataclass

from playbooks.host.mysql import backup, scratch
from playbooks.host.mysql.accounts import read_sizes
from playbooks.host.mysql.group import ONLINE
from playbooks.host.mysql.member import ask_agents
from playbooks.host.mysql.server import Server, build_command, feed_client
from playbooks.host.mysql.settings import SOCKET, Settings, ToolFailed
from playbooks.host.mysql.tables import list_tables

DUMP_OPTIONS = (
    "--user=root", "--default-character-set=utf8mb4", "--hex-blob", "--skip-triggers", "--skip-comments",
    "--skip-lock-tables", "--skip-add-locks", "--no-tablespaces", "--set-gtid-purged=OFF", "--max-allowed-packet=1G",
    "--complete-insert",
)  # fmt: skip


@dataclass(frozen=True)
class ServerContents:
    """The `tables` and `bytes` of each database, and the member's lag. Outside the group, that is unknown."""

    databases: dict[str, dict[str, int]]
    lag_s: float | None
    is_serving: bool


def describe(settings: Settings, *, restored: bool) -> ServerContents:
    own = ask_agents({settings.name: settings.members[settings.name]}).get(settings.name)
    with Server(scratch.SCRATCH_SOCKET if restored else SOCKET) as server:
        sizes = read_sizes(server)
        databases = {
            name: {"tables": len(list_tables(server, name)), "bytes": sizes.get(name, 0)}
            for (name,) in server.run("SHOW DATABASES")
        }
    lag_s = own.lag_s if own and own.state == ONLINE and own.has_majority else None
    return ServerContents(databases, lag_s, bool(own and own.is_serving))


def restore_newest(settings: Settings) -> float:
    """Restore all that the backups have into the temporary server, and return its age in seconds."""
    began, snapshots = time.time(), backup.Repository(settings).list_snapshots()
    at = max((one.at for one in snapshots if one.kind == backup.LOGS), default=began)
    with scratch.fill_scratch():
        scratch.restore_time(settings, snapshots, at)
    return round(max(0.0, began - at), 1)


def dump(_settings: Settings, database: str, *, restored: bool) -> None:
    """Replace this process with mysqldump, so that nothing else reaches standard output."""
    options = (f"--socket={scratch.SCRATCH_SOCKET if restored else SOCKET}", "--single-transaction", "--routines")
    argv = build_command("mysqldump", *DUMP_OPTIONS, *options, "--triggers", "--", database)
    os.nice(10)
    os.execv(argv[0], argv)  # noqa: S606 - a fixed program


def load(settings: Settings, database: str) -> None:
    """Load the dump on standard input as the application's account, because a department wrote its definitions."""
    user = next(one.user for one in settings.databases if one.name == database)
    try:
        feed_client(SOCKET, user, database, sys.stdin.buffer, "load", settings.passwords[database])
    except ToolFailed as error:
        raise ToolFailed(error.code, error.detail.partition(":")[0]) from None  # the rest can quote rows
