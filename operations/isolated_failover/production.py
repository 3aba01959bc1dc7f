"""Access to the production cloud from which a test failover copies its data."""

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
    """The production cloud's inventory and SSH access, with the test failover's plan. `digest` is the topology hash."""

    path: Path
    digest: str
    inventory: LoadedInventory
    hosts: SshCommandRunner
    plan: IsolatedFailoverPlan
    note: Callable[[Text], None]

    @property
    def cloud(self) -> Cloud:
        return self.inventory.cloud
