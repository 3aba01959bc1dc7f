"""The failover driver of each kind of database."""

from collections.abc import Callable, Mapping
from typing import Protocol

from dr_drills.failover.drivers import DatabaseDriver
from dr_drills.failover.hosts.interfaces import PowerControl, SiteFencer
from dr_drills.failover.mysql import MysqlDriver
from dr_drills.failover.observe.evidence import OffProof
from dr_drills.failover.observe.observer import ClusterObserver
from dr_drills.failover.postgresql import PatroniDriver
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from inventories.fleet import Fleet
from playbooks.controller.connections import HostConnections


class DriverClass(Protocol):
    """The constructor of a `DatabaseDriver`."""

    def __call__(
        self,
        fleet: Fleet,
        credentials: ProbeCredentials,
        observer: ClusterObserver,
        *,
        fencer: SiteFencer | None = ...,
        hosts: HostConnections | None = ...,
        power: PowerControl | None = ...,
        attestations: Mapping[str, OffProof] = ...,
        show_progress: Callable[[Text], None] = ...,
    ) -> DatabaseDriver: ...


DRIVER_CLASSES: dict[str, DriverClass] = {"mysql": MysqlDriver, "postgresql": PatroniDriver}
