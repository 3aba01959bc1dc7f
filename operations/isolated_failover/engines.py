"""What a test failover needs from each kind of database and cache, and the modules that provide it."""

from collections.abc import Iterable, Iterator
from typing import Protocol

from dr_drills.evidence.isolated_failovers import CopiedData
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings.disk import DataDirectory
from operations.isolated_failover import mysql, postgresql, redis
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from operations.isolated_failover.roles import RoleRunner
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.applications import ResolvedNeed
from topology.model import Cloud


class IsolatedDatabase(Protocol):
    """The module that runs one kind of database in the test network, and fills it from production."""

    DATA: DataDirectory
    DRIVER: str
    """The package with which an application's agent connects."""

    def list_backup_readers(self, registry: HostRegistry, service: str) -> list[PlannedHost]: ...

    def list_packages(self, cloud: Cloud, service: str, needs: Iterable[ResolvedNeed], /) -> tuple[str, ...]: ...

    def measure_databases(self, deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer) -> int:
        """Return the bytes to copy. Raises GateRefused if the DR site has no usable replica or backup."""

    def start_server(self, copy: PlannedTestServer, roles: RoleRunner) -> None: ...

    def copy_databases(
        self, deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer, hosts: IsolatedHosts
    ) -> Iterator[CopiedData]: ...


class IsolatedCache(Protocol):
    """The module that starts one kind of cache, empty, on an application's test server."""

    PACKAGES: tuple[str, ...]

    def start_cache(self, need: ResolvedNeed, copy: PlannedTestServer, roles: RoleRunner) -> None: ...


ISOLATED_DATABASES: dict[str, IsolatedDatabase] = {"mysql": mysql, "postgresql": postgresql}
ISOLATED_CACHES: dict[str, IsolatedCache] = {"redis": redis}


def get_database_engine(cloud: Cloud, service: str) -> IsolatedDatabase:
    return ISOLATED_DATABASES[cloud.services[service].kind]


def get_cache_engine(cloud: Cloud, need: ResolvedNeed) -> IsolatedCache:
    return ISOLATED_CACHES[cloud.services[str(need.spec.cache)].kind]
