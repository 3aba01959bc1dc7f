"""`govcloud-redis prepare|wait|flush CACHE`: the steps before and after a server's start, and emptying a cache."""

from __future__ import annotations

import sys
import time
from contextlib import suppress

import redis

from playbooks.host.redis.caches import (
    HOME,
    SETTINGS,
    Settings,
    find_elected,
    is_candidate,
    load_settings,
    read_opinion,
)

FAILOVER_WAIT_S = 60
"""A Sentinel whose process was stalled takes no action for the next 30 s."""
SYNC_WAIT_S, INTERVAL_S = 45, 0.2
MAX_LINK_DOWN_S = 15
"""A replica that lost its primary longer ago may be missing many writes, so the primary does not hand over to it."""


def _ask_sentinels(settings: Settings, cache: str) -> str:
    return find_elected((read_opinion(settings.connect(member)) for member in settings.members), cache)


def _has_replica_keys(settings: Settings, cache: str) -> bool:
    for member in settings.peers:
        with suppress(redis.RedisError):
            if settings.connect(member, cache).info("keyspace"):
                return True
    return False


def _start_handover(settings: Settings, cache: str) -> bool:
    """Have Sentinel promote a replica that followed this host's stopped primary. Return whether there is one."""
    for member in settings.peers:
        with suppress(redis.RedisError):
            server, sentinel = settings.connect(member, cache), settings.connect(member)
            # The value is -1 if the link was never up, as after a cold start. A promoted replica has none.
            down_s = server.info("replication").get("master_link_down_since_seconds", 0)
            if is_candidate(server) and 0 <= down_s <= MAX_LINK_DOWN_S:
                if (read_opinion(sentinel) or {}).get(cache) == settings.address:
                    with suppress(redis.RedisError):  # a failover may be in progress already
                        sentinel.execute_command("SENTINEL", "FAILOVER", cache)
                return True
    return False


def prepare(settings: Settings, cache: str) -> None:
    """Write the configuration with which a server starts: as a replica, unless the Sentinels still name it.

    A primary that restarts stays down until a replica has been elected. If it returned at once, it could accept writes
    while Sentinel is already replacing it. A primary without its files also waits, as it would empty its replicas.
    """
    folder, until, is_handing_over = HOME / cache, time.monotonic() + FAILOVER_WAIT_S, False
    while (primary := _ask_sentinels(settings, cache)) == settings.address and time.monotonic() < until:
        is_handing_over = _start_handover(settings, cache) or is_handing_over
        if not is_handing_over and ((folder / "appendonlydir").exists() or not _has_replica_keys(settings, cache)):
            break
        time.sleep(INTERVAL_S)
    primary = primary or settings.peers[0]
    role = "" if primary == settings.address else f"replicaof {primary} {settings.ports[cache]}\n"
    folder.mkdir(mode=0o700, exist_ok=True)
    declared = (SETTINGS.parent / "caches" / f"{cache}.conf").read_text(encoding="utf-8")
    (folder / "redis.conf").write_text(declared + role, encoding="utf-8")


def _is_stopped(settings: Settings, member: str, cache: str) -> bool:
    try:
        return not settings.connect(member, cache).ping()
    except redis.ConnectionError:
        return True


def wait_for_sync(settings: Settings, cache: str) -> None:
    """Return when a new replica has the primary's keys, because the primary's host may be the next to restart."""
    until = time.monotonic() + SYNC_WAIT_S
    while (primary := _ask_sentinels(settings, cache)) not in {"", settings.address} and time.monotonic() < until:
        with suppress(redis.RedisError):
            if _is_stopped(settings, primary, cache):  # it may be waiting for its turn to start
                return
            if settings.connect(settings.address, cache).info("replication").get("master_link_status") != "down":
                return
        time.sleep(INTERVAL_S)


def flush(settings: Settings, cache: str) -> None:
    """Empty this host's server of a cache if it is the primary."""
    with suppress(redis.ReadOnlyError):
        settings.connect(settings.address, cache).flushall()


if __name__ == "__main__":
    {"prepare": prepare, "wait": wait_for_sync, "flush": flush}[sys.argv[1]](load_settings(), sys.argv[2])
