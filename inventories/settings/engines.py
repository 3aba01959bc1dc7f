"""What other hosts' variables need from each kind of database and cache, and the modules that provide it."""

from collections.abc import Mapping
from typing import Any, Protocol

from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import mysql, postgresql, redis
from inventories.settings.monitoring_targets import Targets
from topology.derived.applications import ResolvedNeed
from topology.model import Cloud


class DatabaseSettings(Protocol):
    """The settings module of a kind of database."""

    def describe_route(self, registry: HostRegistry, service: str, /) -> dict[str, Any]:
        """Return what a database proxy needs to find the primary."""

    def list_monitoring_targets(self, registry: HostRegistry, host: PlannedHost, /) -> Targets:
        """Yield what Prometheus reads on a host, besides its node exporter."""


class CacheSettings(Protocol):
    """The settings module of a kind of cache."""

    def list_cache_servers(self, registry: HostRegistry, need: ResolvedNeed) -> list[dict[str, Any]]: ...

    def derive_cache_passwords(
        self, cloud: Cloud, service: str, passwords: Mapping[str, str], seed: str
    ) -> dict[str, str]: ...


DATABASE_SETTINGS: dict[str, DatabaseSettings] = {"mysql": mysql, "postgresql": postgresql}
CACHE_SETTINGS: dict[str, CacheSettings] = {"redis": redis}
