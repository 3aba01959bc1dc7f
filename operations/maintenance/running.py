"""Access to a deployed cloud for maintenance: its inventory, credentials and health."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from govcloud.text import Text
from health.probes.fleet import Fleet
from health.probes.trust import Keys
from health.probes.web import Web
from health.status.readings import Readings, read_all
from health.status.report import HealthReport, health_of
from inventories.keys import operator_keys
from inventories.opening import Opened, open_inventory, use_doors
from playbooks.controller.configured import CONFIGURED, ConfiguredHosts
from playbooks.controller.find_bundle import find_bundle
from stacks.budget import REACH_SECONDS, alike

LOOK_S, READ_S = 3.0, 10.0


@dataclass
class Running:
    """A deployed cloud, with each part loaded on first use. `keys` is None until hosts have been configured."""

    source: Path
    note: Callable[[Text], None]

    @cached_property
    def opened(self) -> Opened:
        opened = open_inventory(self.source, os.environ, self.note, find_bundle)
        use_doors(opened)
        return opened

    @cached_property
    def keys(self) -> Keys | None:
        found = operator_keys(self.opened.home, os.environ, self.note)
        return Keys.of(found) if found else None

    @property
    def configured(self) -> ConfiguredHosts:
        return ConfiguredHosts(self.opened.home.folder / CONFIGURED)

    @cached_property
    def variables(self) -> dict[str, Any]:
        """The Ansible variables of the hosts that have been configured. A new server runs no service to wait for."""
        known = self.configured.read()
        return {host: own for host, own in self.opened.inventory.variables.items() if host in known}

    @cached_property
    def fleet(self) -> Fleet:
        return Fleet.of(self.variables)

    def read(self, reader: Callable[..., Any]) -> Readings:
        return read_all(self.fleet, Web(self.keys, READ_S, REACH_SECONDS), READ_S, readers=(reader,))

    def health(self) -> HealthReport:
        return health_of(self.opened.cloud, self.variables, self.keys, alike(self.opened.cloud.sites, LOOK_S))
