"""Loads a cloud's inventory from its topology and stack outputs, including the SSH settings of each host."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.home import StateDirectory, get_state_directory
from govcloud.text import Text
from inventories.ansible import SshTarget
from inventories.connections import HostRoute, set_routes
from inventories.derive import Inventory, derive_inventory
from inventories.endpoints import list_instances
from inventories.hosts import HostRegistry, ProgramFolder
from inventories.jumps import JumpChain, require_valid_jump_settings, write_jump_config
from inventories.outputs import DeployedResources, ReadStackOutputs, read_deployed_resources
from inventories.process_dirs import own_process_dir, process_dir_of
from inventories.runtime import create_runtime_dir, write_private
from inventories.ssh_config import require_valid_ssh_config
from inventories.vault import SECRETS_FILE, Vault
from stacks import names
from stacks.encryption import open_secrets
from stacks.engine.values import reveal_secrets
from stacks.rollout.engines import PULUMI
from stacks.rollout.stack_index import known_stacks
from stacks.store.sharing import try_pull_state
from topology.derived.applications import list_applications
from topology.derived.program_files import read_program_files
from topology.model import Cloud

KNOWN_HOSTS = "known_hosts"
PLAIN_PATH = re.compile(r"^[A-Za-z0-9_./+-]+$")

FindBundle = Callable[[Cloud, Path], Path | None]
"""A function that takes a cloud and its topology directory, and returns the offline package directory or None."""


def no_bundle(_: Cloud, __: Path) -> Path | None:
    return None


@dataclass(frozen=True)
class LoadedInventory:
    """A cloud's inventory with its deployed resources and SSH targets; `folder` is the runtime directory."""

    registry: HostRegistry
    inventory: Inventory
    deployed: DeployedResources
    ssh_targets: Mapping[str, SshTarget]
    home: StateDirectory
    folder: Path

    @property
    def cloud(self) -> Cloud:
        return self.registry.cloud


def open_inventory_for_hosts(
    hosts: HostRegistry,
    source: Path,
    environ: Mapping[str, str],
    note: Callable[[Text], None],
    find_bundle: FindBundle = no_bundle,
    *,
    owner: int | None = None,
) -> LoadedInventory:
    """Load the stack outputs of these hosts, and write the departments' private keys to a tmpfs directory.

    The keys are removed when this process exits, or are left for the process `owner` if one is given.

    Raises:
        InputInvalid: a dependency is ambiguous, the passphrase does not decrypt the state, or the SSH config is broken.
        GateRefused: the passphrase is missing, or no tmpfs directory is available.
    """
    require_valid_ssh_config()  # otherwise every host would look unreachable
    topology_dir = source if source.is_dir() else source.parent
    state_dir = get_state_directory(hosts.cloud.name, environ)
    deployed = read_deployed_resources(hosts, stack_output_reader(state_dir, topology_dir, environ, note))
    hosts = replace(hosts, programs=load_program_folders(hosts.cloud, topology_dir))
    inventory = derive_inventory(hosts, find_bundle(hosts.cloud, topology_dir), deployed.volumes)
    folder = create_runtime_dir(runtime_name(state_dir), environ)
    keys = own_process_dir(folder) if owner is None else process_dir_of(folder, owner)
    targets = _build_ssh_targets(hosts, deployed, state_dir, keys, _write_renewed_key(state_dir, keys, environ, note))
    return LoadedInventory(hosts, inventory, deployed, targets, state_dir, folder)


def load_program_folders(cloud: Cloud, topology_dir: Path) -> dict[str, ProgramFolder]:
    """Read the files of every managed application, by application name.

    A folder that cannot be read is no error here, because recovery must work on a machine that lacks it. The
    configuration of that application's hosts fails instead, before it changes the program.
    """
    folders = {}
    for application in list_applications(cloud):
        if application.spec.program:
            try:
                folders[application.name] = ProgramFolder(read_program_files(topology_dir, application.spec.program))
            except InputInvalid as error:
                folders[application.name] = ProgramFolder(error=f"{error.where}: {error.what.en}")
    return folders


def _write_renewed_key(
    state_dir: StateDirectory, folder: Path, environ: Mapping[str, str], note: Callable[[Text], None]
) -> Path | None:
    """Write the SSH private key from the last key rotation to `folder` and return its path; None if never rotated."""
    path = state_dir.folder / SECRETS_FILE
    # Decrypt only if there is a rotated key, so that hosts otherwise stay accessible when this file is damaged.
    if not path.exists() or b'"ssh_key"' not in path.read_bytes():
        return None
    stored = Vault(path, open_secrets(state_dir, environ, note)).read(())
    if not stored or not stored.ssh_key:
        return None
    write_private(folder / "renewed.key", stored.ssh_key)
    return folder / "renewed.key"


def use_inventory_routes(inventory: LoadedInventory) -> None:
    """Make this process reach the hosts' service ports as SSH does: through the same jump hosts or floating IPs."""
    routes = {
        host.address: target.route
        for host in inventory.registry.hosts
        if (target := inventory.ssh_targets[host.name]).route
    }
    routes |= _self_managed_routes(inventory.registry, inventory.folder.parent)
    set_routes(routes, own_process_dir(inventory.folder))


def use_topology_routes(
    hosts: HostRegistry, source: Path, environ: Mapping[str, str], note: Callable[[Text], None]
) -> None:
    """Make this process reach hosts through the jump hosts or floating IPs that `sites.*.access` specifies.

    The stack state is read only if floating IPs must be looked up.
    """
    access = [site.access for site in hosts.cloud.sites.values()]
    state_dir, floating_ips = get_state_directory(hosts.cloud.name, environ), {}
    if any(site_access.floating for site_access in access):
        topology_dir = source if source.is_dir() else source.parent
        floating_ips = dict(
            read_deployed_resources(hosts, stack_output_reader(state_dir, topology_dir, environ, note)).floating_ips
        )
    if not floating_ips and not any(site_access.jump for site_access in access):
        set_routes({}, Path())
        return
    folder = create_runtime_dir(runtime_name(state_dir), environ)
    routes = _host_routes(hosts, floating_ips, folder.parent)
    by_address = {hosts.by_name[host].address: route for host, route in routes.items()}
    set_routes(by_address | _self_managed_routes(hosts, folder.parent), own_process_dir(folder))


def _self_managed_routes(hosts: HostRegistry, config_dir: Path) -> dict[str, HostRoute]:
    """Return the routes, by address, of the self-managed applications' servers that are behind jump hosts."""
    jumps = _build_jump_chains(hosts.cloud, config_dir)
    return {
        instance["address"]: HostRoute(instance["address"], jumps[instance["site"]])
        for application in list_applications(hosts.cloud)
        if jumps and not application.is_managed
        for instance in list_instances(hosts, application)
        if instance["site"] in jumps
    }


def _build_jump_chains(cloud: Cloud, config_dir: Path) -> dict[str, JumpChain]:
    """Return the jump hosts of each site that has any."""
    config = write_jump_config(config_dir) if any(site.access.jump for site in cloud.sites.values()) else config_dir
    chains = {name: JumpChain(site.access.jump, config) for name, site in cloud.sites.items() if site.access.jump}
    for chain in dict.fromkeys(chains.values()):
        require_valid_jump_settings(chain)
    return chains


def _host_routes(hosts: HostRegistry, floating_ips: Mapping[str, str], config_dir: Path) -> dict[str, HostRoute]:
    """Return the routes, by host name, of the hosts that are reached by floating IP or through jump hosts."""
    jumps = _build_jump_chains(hosts.cloud, config_dir)
    return {
        host.name: HostRoute(floating_ips.get(host.name, host.address), jumps.get(host.site))
        for host in hosts.hosts
        if host.site in jumps or host.name in floating_ips
    }


def runtime_name(state_dir: StateDirectory) -> str:
    """Return the name of a cloud's tmpfs directory for decrypted keys: the cloud name and a hash of its state path."""
    return f"{state_dir.cloud}-{sha256(str(state_dir.folder).encode()).hexdigest()[:8]}"


def stack_output_reader(
    state_dir: StateDirectory, source: Path, environ: Mapping[str, str], note: Callable[[Text], None]
) -> ReadStackOutputs:
    """Return a function that reads a stack's outputs by stack name.

    For a stack that is not deployed, the function returns {} without opening or creating any state.
    """
    try_pull_state(state_dir, note)
    records = known_stacks(state_dir)

    def outputs(stack: str) -> Mapping[str, Any]:
        if stack not in records:
            return {}
        if records[stack].engine == PULUMI:
            from stacks.rollout.pulumi_cli import create_pulumi_engine  # noqa: PLC0415 - load the Pulumi SDK only if used

            return create_pulumi_engine(state_dir, source).outputs(stack)
        from stacks.engine.state import StackState  # noqa: PLC0415 - needed only for a deployed stack

        return StackState.open(state_dir.states, stack, open_secrets(state_dir, environ, note)).outputs()

    return outputs


def _build_ssh_targets(
    hosts: HostRegistry, deployed: DeployedResources, state_dir: StateDirectory, folder: Path, renewed_key: Path | None
) -> dict[str, SshTarget]:
    """Write each department's private key to a tmpfs directory and return the SSH target of each host."""
    _require_plain_path(folder)
    _require_plain_path(state_dir.folder)
    for (site, department), key in deployed.keys.items():
        write_private(_key_file(folder, site, department), key if key.endswith("\n") else key + "\n")
    routes = _host_routes(hosts, deployed.floating_ips, folder.parent.parent)
    return {
        host.name: SshTarget(
            key=_key_file(folder, host.site, host.department),
            known_hosts=state_dir.folder / KNOWN_HOSTS,
            server=deployed.servers.get(host.name),
            user=hosts.cloud.images[hosts.service(host).image].user,
            route=routes.get(host.name),
            renewed_key=renewed_key,
        )
        for host in hosts.hosts
    }


def build_self_managed_target(
    inventory: LoadedInventory, outputs: ReadStackOutputs, server: tuple[str, str, str], user: str, known_hosts: Path
) -> SshTarget:
    """Return the SSH settings of a self-managed server, given as (site, department, address).

    The login uses the department's key pair, with which the server was created.
    """
    site, department, address = server
    stack = names.stack_name(inventory.cloud.name, site, names.department_shard(department))
    key = _key_file(own_process_dir(inventory.folder), site, department)
    write_private(key, (reveal_secrets(outputs(stack).get("private_key")) or "").rstrip("\n") + "\n")
    jump = _build_jump_chains(inventory.cloud, inventory.folder.parent).get(site)
    return SshTarget(key, known_hosts, user=user, route=HostRoute(address, jump) if jump else None)


def _key_file(folder: Path, site: str, department: str) -> Path:
    return folder / f"{site}.{department}.key"


def _require_plain_path(folder: Path) -> None:
    """Raise InputInvalid for a path that ssh or Ansible would split or expand."""
    if not PLAIN_PATH.match(str(folder)):
        raise InputInvalid(
            Text(
                "ssh cannot use this path: only letters, digits and . _ + - are allowed",
                "ssh 无法使用该路径：仅限字母、数字及 . _ + -",
            ),
            code="ssh-path-unsupported",
            where=str(folder),
            fix=Text(
                "set GOVCLOUD_HOME or XDG_RUNTIME_DIR to a path without special characters",
                "请把 GOVCLOUD_HOME 或 XDG_RUNTIME_DIR 设为普通路径",
            ),
        )
