"""Access to a deployed cloud for maintenance: its inventory, credentials and health."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from health.readings import Readings
from health.status.report import HealthReport, check_health
from inventories.fleet import Fleet
from inventories.loading import LoadedInventory, open_inventory, use_inventory_routes
from inventories.operator_credentials import issue_operator_credentials
from playbooks.controller.configured import CONFIGURED_HOSTS_FILE, ConfiguredHosts
from playbooks.controller.find_bundle import find_bundle
from stacks.budget import SITE_CONNECT_TIMEOUT_S, uniform_budget

HEALTH_TIMEOUT_S, READ_TIMEOUT_S = 3.0, 10.0


@dataclass
class DeployedCloud:
    """The inventory, credentials and health of a deployed cloud, each loaded on first use.

    `credentials` is None until hosts have been configured.
    """

    source: Path
    note: Callable[[Text], None]

    @cached_property
    def inventory(self) -> LoadedInventory:
        inventory = open_inventory(self.source, os.environ, self.note, find_bundle)
        use_inventory_routes(inventory)
        return inventory

    @cached_property
    def credentials(self) -> ProbeCredentials | None:
        operator_keys = issue_operator_credentials(self.inventory.home, os.environ, self.note)
        return ProbeCredentials.from_operator_keys(operator_keys) if operator_keys else None

    @property
    def configured(self) -> ConfiguredHosts:
        return ConfiguredHosts(self.inventory.home.folder / CONFIGURED_HOSTS_FILE)

    @cached_property
    def variables(self) -> dict[str, Any]:
        """The Ansible variables of the configured hosts. New servers are left out, because they run no service yet."""
        known = self.configured.read()
        return {host: host_vars for host, host_vars in self.inventory.inventory.variables.items() if host in known}

    @cached_property
    def fleet(self) -> Fleet:
        return Fleet.from_variables(self.variables)

    def read(self, reader: Callable[..., Any]) -> Readings:
        return probe_fleet(
            self.fleet,
            ProbeClient(self.credentials, READ_TIMEOUT_S, SITE_CONNECT_TIMEOUT_S),
            READ_TIMEOUT_S,
            readers=(reader,),
        )

    def check_health(self) -> HealthReport:
        return check_health(
            self.inventory.cloud,
            self.variables,
            self.credentials,
            uniform_budget(self.inventory.cloud.sites, HEALTH_TIMEOUT_S),
        )
