"""The production cloud, as a test failover reads from it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from dr_drills.failover.hosts.ssh import SshCommandRunner
from govcloud.text import Text
from inventories.loading import LoadedInventory
from operations.isolated_failover.plan import IsolatedFailoverPlan
from topology.model import Cloud


@dataclass(frozen=True)
class ProductionCloud:
    """A deployed cloud with SSH access to its hosts, and the plan of the test. `digest` is that of the topology."""

    path: Path
    digest: str
    inventory: LoadedInventory
    hosts: SshCommandRunner
    plan: IsolatedFailoverPlan
    note: Callable[[Text], None]

    @property
    def cloud(self) -> Cloud:
        return self.inventory.cloud
