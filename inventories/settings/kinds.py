"""The settings module of each service kind."""

from typing import Any, Protocol

from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import (
    app,
    application,
    dns,
    etcd,
    monitoring,
    mysql,
    object_store,
    postgresql,
    redis,
    repository,
)
from inventories.settings.disk import DataDirectory


class KindSettings(Protocol):
    """The interface of a service kind's settings module: its hosts' variables, and the Ansible roles that use them."""

    @property
    def ROLES(self) -> tuple[str, ...]: ...  # noqa: N802 - a module's constant

    @property
    def DATA(self) -> DataDirectory | None:  # noqa: N802 - a module's constant
        """Where the volume is mounted. None lets a reimage erase the root disk without looking for data."""

    def variables(self, registry: HostRegistry, host: PlannedHost) -> dict[str, Any]: ...


KIND_SETTINGS: dict[str, KindSettings] = {
    "app": app,
    "application": application,
    "dns": dns,
    "etcd": etcd,
    "monitoring": monitoring,
    "mysql": mysql,
    "object-store": object_store,
    "postgresql": postgresql,
    "redis": redis,
    "repository": repository,
}
