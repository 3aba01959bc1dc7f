"""Reads what has been deployed from the stack outputs: server ids, SSH private keys, floating IPs and volumes."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from inventories.hosts import HostRegistry
from stacks import names
from stacks.engine.values import reveal_secrets

ReadStackOutputs = Callable[[str], Mapping[str, Any]]
"""Returns a stack's outputs by stack name, with secrets marked; empty if the stack was never deployed."""


@dataclass(frozen=True)
class DeployedResources:
    """The deployed resources of a cloud's hosts.

    `servers` (Nova ids), `floating_ips` and `volumes` (data volume ids) are by host name. `keys` has the OpenSSH
    private keys by (site, department).
    """

    servers: Mapping[str, str]
    keys: Mapping[tuple[str, str], str]
    floating_ips: Mapping[str, str] = field(default_factory=dict)
    volumes: Mapping[str, str] = field(default_factory=dict)


def read_deployed_resources(registry: HostRegistry, outputs: ReadStackOutputs) -> DeployedResources:
    """Return the hosts' deployed resources, ignoring servers whose address differs from the planned one."""
    servers: dict[str, str] = {}
    keys: dict[tuple[str, str], str] = {}
    floating_ips: dict[str, str] = {}
    volumes: dict[str, str] = {}
    for site, department in dict.fromkeys((host.site, host.department) for host in registry.hosts):
        stack_outputs = outputs(names.stack_name(registry.cloud.name, site, names.department_shard(department)))
        key = reveal_secrets(stack_outputs.get("private_key"))
        if key:
            keys[site, department] = key
        for server in stack_outputs.get("servers") or ():
            host = registry.by_name.get(server["name"])
            if (
                host
                and (host.site, host.department, host.address) == (site, department, server["address"])
                and server["id"]
            ):
                servers[host.name] = server["id"]
                if server.get("entrance"):
                    floating_ips[host.name] = str(server["entrance"])
                if server.get("volumes"):
                    volumes[host.name] = str(server["volumes"][0])
    return DeployedResources(servers, keys, floating_ips, volumes)
