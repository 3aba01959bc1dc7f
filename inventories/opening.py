"""Loads a cloud's inventory from its topology and stack outputs, including the SSH settings of each host."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.home import Home, home_of
from govcloud.text import Text
from inventories.ansible import Door
from inventories.derive import Inventory, derive
from inventories.dialling import Way, follow
from inventories.hosts import Register, register
from inventories.jumps import Jump, write_config
from inventories.outputs import Built, Outputs, built
from inventories.owned import folder_of, own_folder
from inventories.runtime import runtime_folder, write_private
from inventories.vault import SECRETS, Vault
from stacks.rollout.engines import PULUMI
from stacks.rollout.sealing import open_secrets
from stacks.rollout.stack_index import known_stacks
from stacks.store.sharing import look
from topology.addressing.ledger import plan_for
from topology.load import load_cloud
from topology.model import Cloud

KNOWN_HOSTS = "known_hosts"
PLAIN_PATH = re.compile(r"^[A-Za-z0-9_./+-]+$")

FindBundle = Callable[[Cloud, Path], Path | None]
"""Returns the package bundle directory for a cloud and the directory of its topology, or None if there is none."""


def no_bundle(_: Cloud, __: Path) -> Path | None:
    return None


@dataclass(frozen=True)
class Opened:
    """A cloud's inventory with its deployed resources and SSH targets; `folder` is the runtime directory."""

    register: Register
    inventory: Inventory
    built: Built
    doors: Mapping[str, Door]
    home: Home
    folder: Path

    @property
    def cloud(self) -> Cloud:
        return self.register.cloud


def open_inventory(
    source: Path,
    environ: Mapping[str, str],
    note: Callable[[Text], None],
    find_bundle: FindBundle = no_bundle,
    *,
    owner: int | None = None,
) -> Opened:
    """Load the topology and stack outputs, and write the departments' private keys to a tmpfs directory.

    The keys are removed when this process exits, or are left for the process `owner` if one is given.

    Raises:
        TopologyInvalid: the topology has errors.
        InputInvalid: a service dependency is ambiguous, or the passphrase does not decrypt the state.
        GateRefused: the passphrase is missing, or no tmpfs directory is available.
    """
    cloud = load_cloud(source)
    return open_hosts(register(cloud, plan_for(cloud, source)), source, environ, note, find_bundle, owner=owner)


def open_hosts(
    hosts: Register,
    source: Path,
    environ: Mapping[str, str],
    note: Callable[[Text], None],
    find_bundle: FindBundle = no_bundle,
    *,
    owner: int | None = None,
) -> Opened:
    """Like `open_inventory`, for a topology that is already loaded."""
    beside = source if source.is_dir() else source.parent
    home = home_of(hosts.cloud.name, environ)
    found = built(hosts, outputs_of(home, beside, environ, note))
    inventory = derive(hosts, find_bundle(hosts.cloud, beside), found.volumes)
    folder = runtime_folder(runtime_name(home), environ)
    keys = own_folder(folder) if owner is None else folder_of(folder, owner)
    doors = _doors(hosts, found, home, keys, _renewed_key(home, keys, environ, note))
    return Opened(hosts, inventory, found, doors, home, folder)


def _renewed_key(home: Home, folder: Path, environ: Mapping[str, str], note: Callable[[Text], None]) -> Path | None:
    """Write the cloud's rotated SSH key to a tmpfs directory and return its path; None if there is no such key."""
    path = home.folder / SECRETS
    # Decrypt only if there is a rotated key, so that hosts otherwise stay accessible when this file is damaged.
    if not path.exists() or b'"ssh_key"' not in path.read_bytes():
        return None
    kept = Vault(path, open_secrets(home, environ, note)).read(())
    if not kept or not kept.ssh_key:
        return None
    write_private(folder / "renewed.key", kept.ssh_key)
    return folder / "renewed.key"


def use_doors(opened: Opened) -> None:
    """Route this process's connections to host services the same way as SSH connections to those hosts."""
    ways = {host.address: door.way for host in opened.register.hosts if (door := opened.doors[host.name]).way}
    follow(ways, own_folder(opened.folder))


def use_ways(hosts: Register, source: Path, environ: Mapping[str, str], note: Callable[[Text], None]) -> None:
    """Route this process's connections as `sites.*.access` specifies; reads no state unless floating IPs are used."""
    access = [site.access for site in hosts.cloud.sites.values()]
    home, entrances = home_of(hosts.cloud.name, environ), {}
    if any(one.floating for one in access):
        beside = source if source.is_dir() else source.parent
        entrances = dict(built(hosts, outputs_of(home, beside, environ, note)).entrances)
    if not entrances and not any(one.jump for one in access):
        follow({}, Path())
        return
    folder = runtime_folder(runtime_name(home), environ)
    ways = _ways(hosts, entrances, folder.parent)
    follow({hosts.by_name[host].address: way for host, way in ways.items()}, own_folder(folder))


def _ways(hosts: Register, entrances: Mapping[str, str], place: Path) -> dict[str, Way]:
    """Return the routes, by host name, of the hosts that are reached by floating IP or through jump hosts."""
    sites = hosts.cloud.sites
    config = write_config(place) if any(site.access.jump for site in sites.values()) else place
    jumps = {name: Jump(site.access.jump, config) for name, site in sites.items() if site.access.jump}
    return {
        host.name: Way(entrances.get(host.name, host.address), jumps.get(host.site))
        for host in hosts.hosts
        if host.site in jumps or host.name in entrances
    }


def runtime_name(home: Home) -> str:
    """Return the name of a cloud's runtime directory; like the lock, it is unique per state directory."""
    return f"{home.cloud}-{sha256(str(home.folder).encode()).hexdigest()[:8]}"


def outputs_of(home: Home, source: Path, environ: Mapping[str, str], note: Callable[[Text], None]) -> Outputs:
    """Return a function that reads a stack's outputs; it opens and writes nothing for a stack that is not deployed."""
    look(home, note)
    records = known_stacks(home)

    def outputs(stack: str) -> Mapping[str, Any]:
        if stack not in records:
            return {}
        if records[stack].engine == PULUMI:
            from stacks.rollout.automation import pulumi_engine  # noqa: PLC0415 - load the Pulumi SDK only if used

            return pulumi_engine(home, source).outputs(stack)
        from stacks.engine.state import StackState  # noqa: PLC0415 - needed only for a deployed stack

        return StackState.open(home.states, stack, open_secrets(home, environ, note)).outputs()

    return outputs


def _doors(hosts: Register, found: Built, home: Home, folder: Path, renewed_key: Path | None) -> dict[str, Door]:
    """Write each department's private key to a tmpfs directory and return the SSH target of each host."""
    _refuse_odd(folder)
    _refuse_odd(home.folder)
    for (site, department), key in found.keys.items():
        write_private(_key_file(folder, site, department), key if key.endswith("\n") else key + "\n")
    ways = _ways(hosts, found.entrances, folder.parent.parent)
    return {
        host.name: Door(
            key=_key_file(folder, host.site, host.department),
            known_hosts=home.folder / KNOWN_HOSTS,
            server=found.servers.get(host.name),
            user=hosts.cloud.images[hosts.service(host).image].user,
            way=ways.get(host.name),
            renewed_key=renewed_key,
        )
        for host in hosts.hosts
    }


def _key_file(folder: Path, site: str, department: str) -> Path:
    return folder / f"{site}.{department}.key"


def _refuse_odd(folder: Path) -> None:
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
