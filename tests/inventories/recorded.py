"""Writes encrypted stack outputs to a state directory, as if a cloud had been deployed."""

import hashlib
from collections.abc import Callable, Mapping
from pathlib import Path

from govcloud.home import StateDirectory
from govcloud.text import Text
from inventories.hosts import HostRegistry, PlannedHost, build_host_registry
from inventories.loading import FindBundle, LoadedInventory, no_bundle, open_inventory_for_hosts
from stacks import names
from stacks.encryption import open_secrets
from stacks.engine.secrets import SecretsCipher
from stacks.engine.state import StackState
from stacks.engine.urns import STACK_TYPE
from stacks.engine.values import mark_secret
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud

ROOT = Path(__file__).parents[2]
QUANZHOU = ROOT / "topology" / "quanzhou.yaml"


def quanzhou() -> HostRegistry:
    """Return the hosts of the Quanzhou topology."""
    cloud = load_cloud(QUANZHOU)
    return build_host_registry(cloud, load_address_plan(cloud, QUANZHOU))


def open_inventory(
    path: Path, environ: Mapping[str, str], note: Callable[[Text], None], find_bundle: FindBundle = no_bundle
) -> LoadedInventory:
    """Load a cloud's inventory with another environment than this process's, which a DeployedCloud would use."""
    cloud = load_cloud(path)
    hosts = build_host_registry(cloud, load_address_plan(cloud, path))
    return open_inventory_for_hosts(hosts, path, environ, note, find_bundle)


def server_of(host: PlannedHost) -> str:
    """Return the id that the host's server has in recorded outputs."""
    digits = hashlib.sha256(host.name.encode()).hexdigest()
    return f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:32]}"


def record(home: StateDirectory, hosts: HostRegistry, key: str, *, only: tuple[str, ...] = ()) -> None:
    """Write the stack outputs of the sites in `only`, or of all sites; `key` is the SSH key of every host."""
    secrets = open_secrets(home, {"PULUMI_CONFIG_PASSPHRASE": "for tests"}, lambda _: None)
    for site, department in dict.fromkeys((host.site, host.department) for host in hosts.hosts):
        if not only or site in only:
            stack_hosts = [host for host in hosts.hosts if (host.site, host.department) == (site, department)]
            _write(home, secrets, names.stack_name(hosts.cloud.name, site, department), stack_hosts, key)


def _write(home: StateDirectory, secrets: SecretsCipher, stack: str, hosts: list[PlannedHost], key: str) -> None:
    state = StackState.open(home.states, stack, secrets)
    outputs = {
        "project": "0123",
        "servers": [{"name": host.name, "id": server_of(host), "address": host.address} for host in hosts],
        "private_key": mark_secret(key),
    }
    urn = f"urn:pulumi:{stack}::govcloud::{STACK_TYPE}::govcloud-{stack}"
    state.put({"urn": urn, "type": STACK_TYPE, "custom": False, "outputs": outputs})
    state.compact()
    state.close()
