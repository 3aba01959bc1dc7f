"""The settings of a Redis host, and its connections to the caches' servers and to the Sentinels."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import redis

from playbooks.host.paths import TLS

SETTINGS = Path("/etc/govcloud/redis/settings.json")
HOME = Path("/var/lib/redis")
SENTINEL_PORT, STATUS_PORT, CHECK_PORT = 26379, 8008, 8009
PLATFORM_USER = "govcloud"
TIMEOUT_S = 0.8


@dataclass(frozen=True)
class Settings:
    """`members` are the addresses of all hosts, those at active sites first, and `ports` the port of each cache.

    `databases` are the addresses of the database servers at this site.
    """

    address: str
    members: list[str]
    ports: dict[str, int]
    databases: list[str]
    passwords: dict[str, str] = field(repr=False)

    @property
    def peers(self) -> list[str]:
        return [one for one in self.members if one != self.address]

    def get_password(self, cache: str) -> str:
        return self.passwords[f"{PLATFORM_USER}/{cache}"]

    def connect(self, address: str, cache: str = "", password: str = "") -> redis.Redis:
        """Return a client of a cache's server or, without `cache`, of a Sentinel, which trusts the certificate."""
        login = {"username": PLATFORM_USER, "password": password or self.get_password(cache)} if cache else {}
        return redis.Redis(
            address,
            self.ports[cache] if cache else SENTINEL_PORT,
            **login,
            socket_timeout=TIMEOUT_S,
            decode_responses=True,
            ssl=True,
            ssl_ca_certs=str(TLS / "ca.crt"),
            ssl_certfile=str(TLS / "host.crt"),
            ssl_keyfile=str(TLS / "host.key"),
        )


def load_settings() -> Settings:
    return Settings(**json.loads(SETTINGS.read_text(encoding="utf-8")))


def read_opinion(sentinel: redis.Redis) -> dict[str, str] | None:
    """Return the address that a Sentinel gives for each cache's primary, or None if it does not answer."""
    with suppress(redis.RedisError, OSError):
        return {name: entry["ip"] for name, entry in sentinel.sentinel_masters().items()}
    return None


def is_candidate(server: redis.Redis) -> bool:
    """Return whether Sentinel may elect this server, which is so at the active sites."""
    return bool(server.config_get("replica-priority")["replica-priority"] != "0")


def find_elected(opinions: Iterable[Mapping[str, str] | None], cache: str) -> str:
    """Return the primary that two Sentinels name, or "". A server's own claim does not count."""
    votes = Counter(opinion[cache] for opinion in opinions if opinion and cache in opinion)
    return next((address for address, count in votes.items() if count > 1), "")
