"""The one way into a deployed cloud: a command opens it once, and passes it to everything that it calls."""

import os
from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Self

from govcloud.home import StateDirectory, get_state_directory
from govcloud.text import Text
from inventories.fleet import Fleet
from inventories.hosts import HostRegistry, build_host_registry
from inventories.loading import (
    FindBundle,
    LoadedInventory,
    no_bundle,
    open_inventory_for_hosts,
    stack_output_reader,
    use_inventory_routes,
)
from inventories.operator_credentials import OperatorCredentials, issue_operator_credentials
from inventories.protected_servers import ProtectedServer, list_protected_servers
from playbooks.controller.configured import CONFIGURED_HOSTS_FILE, ConfiguredHosts
from playbooks.controller.connections import HostConnections, connect_hosts
from stacks.rollout.workspace import Workspace, build_workspace
from topology.addressing.ledger import load_address_plan
from topology.load import cloud_of, read
from topology.model import Cloud

NoteCallback = Callable[[Text], None]


@dataclass(frozen=True)
class DeployedCloud:
    """A topology as it was read once, and its hosts, which are loaded on first use.

    The file at `path` is never read again, so an edit cannot change what a running command has shown or confirmed.
    `digest` is the hash of what was read. `note` shows progress to the operator.
    """

    path: Path
    cloud: Cloud
    digest: str
    note: NoteCallback
    find_bundle: FindBundle = no_bundle

    @cached_property
    def home(self) -> StateDirectory:
        return get_state_directory(self.cloud.name, os.environ)

    @cached_property
    def registry(self) -> HostRegistry:
        """The hosts that the topology describes. They need neither the state nor the passphrase."""
        return build_host_registry(self.cloud, load_address_plan(self.cloud, self.path))

    @cached_property
    def inventory(self) -> LoadedInventory:
        """The hosts as they are deployed. Loading them also routes this process's connections as SSH is routed."""
        inventory = open_inventory_for_hosts(self.registry, self.path, os.environ, self.note, self.find_bundle)
        use_inventory_routes(inventory)
        return inventory

    @cached_property
    def fleet(self) -> Fleet:
        return Fleet.from_variables(self.inventory.inventory.variables)

    @cached_property
    def hosts(self) -> HostConnections:
        return connect_hosts(self.inventory)

    @cached_property
    def operator(self) -> OperatorCredentials | None:
        """This command's client certificate and the cloud's passwords; None until a deployment has generated them."""
        return issue_operator_credentials(self.home, os.environ, self.note)

    @property
    def configured(self) -> ConfiguredHosts:
        return ConfiguredHosts(self.home.folder / CONFIGURED_HOSTS_FILE)

    @cached_property
    def configured_variables(self) -> dict[str, Any]:
        """The Ansible variables of the configured hosts. New servers are left out, because they run no service yet."""
        variables = self.inventory.inventory.variables  # loading them first downloads the record from the backend
        known = self.configured.read()
        return {host: host_vars for host, host_vars in variables.items() if host in known}

    @cached_property
    def configured_fleet(self) -> Fleet:
        return Fleet.from_variables(self.configured_variables)

    def list_protected_servers(self, applications: Collection[str] = ()) -> list[ProtectedServer]:
        """Return the servers that are copied whole, of these applications or of all."""
        folder = self.path if self.path.is_dir() else self.path.parent
        read_outputs = cache(stack_output_reader(self.home, folder, os.environ, self.note))
        return list_protected_servers(self.cloud, read_outputs, applications)

    def build_workspace(self, sites: tuple[str, ...] = (), departments: tuple[str, ...] = ()) -> Workspace:
        """Return the stacks of these sites and departments, or of all. Raises WrongUsage for an unknown name."""
        return build_workspace(self.cloud, self.path, self.digest, self.home, sites, departments)

    def refresh(self) -> None:
        """Forget the hosts, after servers or keys have changed. The topology stays as it was read."""
        self.close()
        for name in ("registry", "inventory", "fleet", "hosts", "operator", "configured_variables", "configured_fleet"):
            vars(self).pop(name, None)

    def close(self) -> None:
        if "hosts" in vars(self):
            self.hosts.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def open_cloud(
    path: Path, note: NoteCallback, find_bundle: FindBundle = no_bundle, *, with_programs: bool = False
) -> DeployedCloud:
    """Read a topology. `with_programs` also checks the files of its managed applications. Raises TopologyInvalid."""
    reading = read(path, with_programs=with_programs)
    return DeployedCloud(path, cloud_of(reading), reading.digest, note, find_bundle)
