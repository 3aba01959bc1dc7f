"""Notices that the data volume runs out of space, and frees it of the binary logs that the backups have."""

from __future__ import annotations

import shutil
import sys

from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.member import ask_agents
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import DATA, HOME, Settings

FULL_BYTES, FREED_BYTES = 16 << 20, 256 << 20
"""A volume is full below the first of these free sizes, until it is above the second again."""
WANTED_FREE_SHARE = 0.2


def is_volume_full(*, was_full: bool) -> bool:
    return shutil.disk_usage(HOME).free < (FREED_BYTES if was_full else FULL_BYTES)


def has_room() -> bool:
    return not is_volume_full(was_full=True)


def read_previous_gtids(server: Server, log: str) -> str:
    """Return the transactions that were logged before a binary log, which its second event lists."""
    return str(server.run("SHOW BINLOG EVENTS IN %s LIMIT 1, 1", log)[0][-1])


def purge_stored_logs(server: Server, settings: Settings, needed_bytes: int = 0) -> None:
    """Delete the oldest binary logs that the backups have, until a fifth of the volume and `needed_bytes` are free.

    Nothing is deleted if the logs are too small to be the cause, because an absent member would then need a full copy.
    """
    size, _, free = shutil.disk_usage(HOME)
    wanted = max(size * WANTED_FREE_SHARE, needed_bytes)
    if free > wanted or sum(one.stat().st_size for one in DATA.glob("binlog.*")) < size / 20:
        return
    stored = ",".join(one.backup.get("gtids", "") for one in ask_agents(settings.members).values())
    for name, *_ in server.run("SHOW BINARY LOGS")[1:]:
        earlier = read_previous_gtids(server, name)
        is_needed = settings.backup and subtract_gtids(earlier, stored)
        if is_needed or shutil.disk_usage(HOME).free > wanted:
            return
        print(f"purging the binary logs before {name}, because the volume lacks space", file=sys.stderr)
        server.run("PURGE BINARY LOGS TO %s", name)
