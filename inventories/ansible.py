"""Renders an inventory in Ansible's JSON formats, with all strings marked unsafe so that none is templated."""

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from inventories.applications import APPLICATIONS_VARIABLE
from inventories.connections import HostRoute
from inventories.derive import Inventory
from inventories.ssh_config import SERVER_SETTINGS, list_unattended_settings

USER = "debian"
UNSAFE = "__ansible_unsafe"
"""The JSON key that tells ansible-core not to evaluate an inventory string as a Jinja template."""


@dataclass(frozen=True)
class SshTarget:
    """The SSH connection settings of one host: private key file, known_hosts file, user and route.

    `server` is the Nova server id, once it exists. `route` is None if the host is reached directly at its fixed IP.
    """

    key: Path
    known_hosts: Path
    server: str | None = None
    user: str = USER
    route: HostRoute | None = None
    renewed_key: Path | None = None
    """The SSH private key that `secrets renew ssh-key` generated, if any.

    Configured hosts accept this key. A newly created server accepts only `key` until it is configured.
    """

    def add_sudo(self, *argv: str) -> tuple[str, ...]:
        """Return the arguments with which this login runs a program as root."""
        return argv if self.user == "root" else ("sudo", "-n", *argv)


def render_script_inventory(inventory: Inventory, targets: Mapping[str, SshTarget]) -> dict[str, Any]:
    """Return the output of an inventory script's `--list`: the groups, and all host variables under `_meta`."""
    variables = {name: render_host_variables(inventory, targets, name) for name in inventory.variables}
    groups = {name: {"hosts": list(hosts)} for name, hosts in inventory.groups.items()}
    return {"_meta": {"hostvars": variables}, "all": {"children": ["ungrouped", *groups]}, **groups}


def render_static_inventory(inventory: Inventory, targets: Mapping[str, SshTarget]) -> dict[str, Any]:
    """Return the inventory as a static document for `ansible-playbook -i`, so that no script has to run."""
    hosts = {name: render_host_variables(inventory, targets, name) for name in inventory.variables}
    groups: dict[str, Any] = {
        name: {"hosts": {host: {} for host in members}} for name, members in inventory.groups.items()
    }
    return {"all": {"hosts": hosts, "children": groups}}


def render_host_variables(inventory: Inventory, targets: Mapping[str, SshTarget], host: str) -> dict[str, Any]:
    """Return the output of an inventory script's `--host`: the variables of one host."""
    # No role reads the applications' probes, and Ansible would interpret a key such as `__ansible_vault` in one.
    variables = {name: value for name, value in inventory.variables[host].items() if name != APPLICATIONS_VARIABLE}
    marked: dict[str, Any] = mark_unsafe({**connection_variables(inventory, targets[host], host), **variables})
    return marked


def connection_variables(inventory: Inventory, target: SshTarget, host: str) -> dict[str, str]:
    """Return a host's Ansible SSH variables; they refuse a connection if the host key is unknown."""
    address = str(inventory.variables[host]["govcloud_address"])
    server = {} if target.server is None else {"govcloud_server": target.server}
    return {
        "ansible_host": target.route.address if target.route else address,
        "ansible_user": target.user,
        "ansible_ssh_private_key_file": str(target.key),
        # ssh keeps the first value of an option, and Ansible puts these two settings before the common arguments.
        # As variables, they take precedence over every ansible.cfg and environment.
        "ansible_ssh_args": "-o ControlMaster=auto -o ControlPersist=60s",
        "ansible_ssh_host_key_checking": "true",
        "ansible_ssh_common_args": shlex.join(ssh_options(target, address)),
        **server,
    }


def ssh_options(target: SshTarget, address: str) -> list[str]:
    """Return the ssh options for every unattended connection to the host with this fixed IP address."""
    settings = (*list_login_settings(target, address), *list_unattended_settings())
    jump_options = target.route.jump.options if target.route and target.route.jump else ()
    return [*jump_options, *(arg for setting in settings for arg in ("-o", setting))]


def list_login_settings(target: SshTarget, address: str) -> list[str]:
    """Return the ssh settings, as `Keyword=value`, that both programs and people need to log in to a host."""
    settings = [
        f'UserKnownHostsFile="{target.known_hosts}"',
        "GlobalKnownHostsFile=/dev/null",
        "StrictHostKeyChecking=yes",
        "IdentitiesOnly=yes",
        *SERVER_SETTINGS,
    ]
    if target.renewed_key:
        settings.append(f"IdentityFile={target.renewed_key}")
    if target.route and target.route.address != address:
        settings.append(f"HostKeyAlias={address}")
    return settings


def mark_unsafe(value: Any) -> Any:
    """Return the value with every string marked unsafe, so that Ansible never evaluates it as a template."""
    if isinstance(value, str):
        return {UNSAFE: value}
    if isinstance(value, Mapping):
        return {key: mark_unsafe(item) for key, item in value.items()}
    return [mark_unsafe(item) for item in value] if isinstance(value, list | tuple) else value
