"""`govcloud-redis prepare CACHE` decides a server's role before it starts. `flush CACHE` empties a cache."""

from __future__ import annotations

import sys
import time
from contextlib import suppress

import redis

from playbooks.host.redis.caches import HOME, SETTINGS, Settings, find_elected, load_settings, read_opinion

FAILOVER_WAIT_S = 30


def _ask_sentinels(settings: Settings, cache: str) -> str:
    return find_elected((read_opinion(settings.connect(member)) for member in settings.members), cache)


def _has_replica_keys(settings: Settings, cache: str) -> bool:
    for member in (one for one in settings.members if one != settings.address):
        with suppress(redis.RedisError):
            if settings.connect(member, cache).info("keyspace"):
                return True
    return False


def prepare(settings: Settings, cache: str) -> None:
    """Write the configuration with which a server starts: as a replica, unless the Sentinels name it.

    A primary without its files would empty its replicas, so it stays down until one of them has been elected.
    """
    folder, until = HOME / cache, time.monotonic() + FAILOVER_WAIT_S
    while (primary := _ask_sentinels(settings, cache)) == settings.address and time.monotonic() < until:
        if (folder / "appendonlydir").exists() or not _has_replica_keys(settings, cache):
            break
        time.sleep(0.5)
    primary = primary or next(one for one in settings.members if one != settings.address)
    role = "" if primary == settings.address else f"replicaof {primary} {settings.ports[cache]}\n"
    folder.mkdir(mode=0o700, exist_ok=True)
    declared = (SETTINGS.parent / "caches" / f"{cache}.conf").read_text(encoding="utf-8")
    (folder / "redis.conf").write_text(declared + role, encoding="utf-8")


def flush(settings: Settings, cache: str) -> None:
    """Empty this host's server of a cache if it is the primary."""
    with suppress(redis.ReadOnlyError):
        settings.connect(settings.address, cache).flushall()


if __name__ == "__main__":
    {"prepare": prepare, "flush": flush}[sys.argv[1]](load_settings(), sys.argv[2])
