"""Renders an inventory in Ansible's JSON formats, with all strings marked unsafe so that none is templated."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from inventories.derive import Inventory
from inventories.dialling import Way

USER = "debian"
UNSAFE = "__ansible_unsafe"
"""The only marker that ansible-core's inventory decoder honors; it treats unmarked strings as templates."""


@dataclass(frozen=True)
class Door:
    """The SSH connection settings of one host: private key file, known_hosts file, user and route.

    `server` is the Nova server id, once it exists. `route` is None if the host is reached directly at its fixed IP.
    """

    key: Path
    known_hosts: Path
    server: str | None = None
    user: str = USER
    way: Way | None = None
    renewed_key: Path | None = None
    """The key for configured hosts after `secrets renew ssh-key`; new servers still accept only `key`."""


def document(inventory: Inventory, doors: Mapping[str, Door]) -> dict[str, Any]:
    """Return the output of an inventory script's `--list`: the groups, and all host variables under `_meta`."""
    variables = {name: host_document(inventory, doors, name) for name in inventory.variables}
    groups = {name: {"hosts": list(hosts)} for name, hosts in inventory.groups.items()}
    return {"_meta": {"hostvars": variables}, "all": {"children": ["ungrouped", *groups]}, **groups}


def playbook_document(inventory: Inventory, doors: Mapping[str, Door]) -> dict[str, Any]:
    """Return the inventory as a static document for `ansible-playbook -i`, so that no script has to run."""
    hosts = {name: host_document(inventory, doors, name) for name in inventory.variables}
    groups: dict[str, Any] = {
        name: {"hosts": {host: {} for host in members}} for name, members in inventory.groups.items()
    }
    return {"all": {"hosts": hosts, "children": groups}}


def host_document(inventory: Inventory, doors: Mapping[str, Door], host: str) -> dict[str, Any]:
    """Return the output of an inventory script's `--host`: the variables of one host."""
    found: dict[str, Any] = unsafe({**connection(inventory, doors[host], host), **inventory.variables[host]})
    return found


def connection(inventory: Inventory, door: Door, host: str) -> dict[str, str]:
    """Return a host's Ansible SSH variables; they refuse a connection if the host key is unknown."""
    address = str(inventory.variables[host]["govcloud_address"])
    server = {} if door.server is None else {"govcloud_server": door.server}
    return {
        "ansible_host": door.way.address if door.way else address,
        "ansible_user": door.user,
        "ansible_ssh_private_key_file": str(door.key),
        "ansible_ssh_common_args": shlex.join(ssh_options(door, address)),
        **server,
    }


def ssh_options(door: Door, address: str) -> list[str]:
    """Return the ssh options for every connection to the host with this fixed IP address."""
    settings = [
        f'UserKnownHostsFile="{door.known_hosts}"',
        "GlobalKnownHostsFile=/dev/null",
        "StrictHostKeyChecking=yes",
        "IdentitiesOnly=yes",
    ]
    if door.renewed_key:
        settings.append(f"IdentityFile={door.renewed_key}")
    if door.way and door.way.address != address:
        settings.append(f"HostKeyAlias={address}")
    through = door.way.jump.options if door.way and door.way.jump else ()
    return [*through, *(word for setting in settings for word in ("-o", setting))]


def unsafe(value: Any) -> Any:
    """Return the value with every string marked unsafe, so that Ansible never evaluates it as a template."""
    if isinstance(value, str):
        return {UNSAFE: value}
    if isinstance(value, Mapping):
        return {key: unsafe(item) for key, item in value.items()}
    return [unsafe(item) for item in value] if isinstance(value, list | tuple) else value
