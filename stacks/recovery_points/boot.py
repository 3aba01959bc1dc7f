"""Builds servers from recovery points, with copies of their networks, security groups, ports and disks.

Every step first looks for what it creates, by name and owner label, so a killed command can simply repeat it.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from itertools import pairwise
from typing import Any

from govcloud.errors import GateRefused
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi, list_collection
from stacks.isolated_network.build import BUILD_TIMEOUT_S
from stacks.isolated_network.spec import MARK_KEY
from stacks.recovery_points.catalogue import Manifest
from stacks.recovery_points.description import ServerDescription, SourcePort
from stacks.recovery_points.storage import TIMEOUT_S, OwnStorage, await_cinder, await_state, delete_volume

COPY_OF = "govcloud_copy_of"
"""The metadata key with the ID of the server that a server was built from."""
WITH_EXTRA_SPECS = "2.61"
_DEVICE_SPECS = ("pci_passthrough:", "resources", "accel:")
_AUTOMATIC_MODES = {"slaac", "dhcpv6-stateless"}
_RULE_KEY = (
    *("direction", "ethertype", "protocol", "port_range_min", "port_range_max"),
    *("remote_ip_prefix", "remote_group_id"),
)


def choose_flavor(api: SiteApi, server: ServerDescription) -> Any:
    """Return the flavor of the server's own name if it is large enough, or else the smallest. Raises GateRefused."""
    fitting = [
        flavor
        for flavor in api.send(NOVA, "GET", "/flavors/detail", version=WITH_EXTRA_SPECS)["flavors"]
        if flavor["vcpus"] >= server.vcpus
        and flavor["ram"] >= server.ram_mb
        # An additional disk would change the names of the guest's own, and a GPU is too scarce to take by chance.
        and not (flavor["OS-FLV-DISABLED:disabled"] or flavor["OS-FLV-EXT-DATA:ephemeral"] or flavor["swap"])
        and all(key in server.flavor_properties for key in flavor["extra_specs"] if key.startswith(_DEVICE_SPECS))
    ]
    if not fitting:
        command = f"openstack flavor create --vcpus {server.vcpus} --ram {server.ram_mb} NAME"
        raise GateRefused(
            Text(f"{api.site} has no flavor that fits this server", f"{api.site} 没有适合该服务器的规格"),
            code="server-copy-no-flavor",
            where=server.name,
            fix=Text(f"create one there: {command}", f"请在该中心创建：{command}"),
        )
    return min(fitting, key=lambda one: (one["name"] != server.flavor, one["vcpus"], one["ram"], one["id"]))


def list_free_pools(subnet: Mapping[str, Any], taken: Iterable[str]) -> list[dict[str, str]]:
    """Return the ranges of a subnet that contain neither its gateway nor a `taken` address."""
    cidr = ip_network(subnet["cidr"])
    inside = {one for one in map(ip_address, filter(None, (*taken, subnet["gateway_ip"]))) if one in cidr}
    bounds = sorted({cidr[0], cidr[-1], *inside}, key=int)
    return [{"start": str(low + 1), "end": str(high - 1)} for low, high in pairwise(bounds) if low + 1 != high]


def await_server(api: SiteApi, server: str, name: str) -> None:
    """Wait until Nova has built a server. Raises OutsideFailed, with Nova's reason if it gives one."""

    def read() -> str:
        row = (api.find(NOVA, f"/servers/{server}") or {}).get("server") or {"status": "gone"}
        status = str(row["status"])
        return f"ERROR ({row['fault']['message']})" if status == "ERROR" and "fault" in row else status

    await_state(api, f"server {name}", read, ("ACTIVE", "SHUTOFF"), BUILD_TIMEOUT_S)


@dataclass(frozen=True)
class ServerBuilder:
    """Creates resources in the project of `api`. Their names begin with `prefix`, and their description is `mark`.

    A server has the mark in its metadata, under `mark_key`. The methods raise GovcloudError.
    """

    api: SiteApi
    mark: str
    prefix: str
    mark_key: str = MARK_KEY

    def ensure(self, kind: str, label: str, **fields: Any) -> Any:
        """Return the Neutron object of a kind, such as `security_group`, and create it with `fields` if it is new."""
        path, own = f"/{kind.replace('_', '-')}s", {"name": f"{self.prefix}-{label}", "description": self.mark}
        rows = list_collection(self.api, NEUTRON, path, f"{kind}s", own | {"project_id": self.api.project_id})
        return rows[0] if rows else self.api.send(NEUTRON, "POST", path, {kind: own | fields})[kind]

    def copy_networks(
        self, servers: Sequence[ServerDescription], reserved: Collection[str] = (), **overrides: Any
    ) -> dict[str, str]:
        """Copy the servers' networks and subnets, unrouted. Return the copies' IDs by the IDs of the originals.

        Neutron gives its DHCP ports none of the servers' addresses, nor one in `reserved`, which is for servers that
        may follow later. `overrides` replace fields of each subnet.
        """
        taken = {*reserved, *(address for server in servers for port in server.ports for address in port.addresses)}
        copies: dict[str, str] = {}
        subnets = {key: subnet for server in servers for key, subnet in server.subnets.items()}
        for port in (one for server in servers for one in server.ports):
            if port.network not in copies:
                copies[port.network] = self.ensure("network", port.network)["id"]
            for source in sorted({*port.addresses.values()} - {*copies}):
                fields = subnets[source] | {"allocation_pools": list_free_pools(subnets[source], taken)} | overrides
                copies[source] = self.ensure("subnet", source, network_id=copies[port.network], **fields)["id"]
        return copies

    def route_subnets(self, router: str, subnets: Iterable[str]) -> None:
        """Connect subnets to a router, at their gateway addresses."""
        ports = list_collection(self.api, NEUTRON, "/ports", "ports", {"device_id": router})
        for subnet in sorted({*subnets} - {fixed["subnet_id"] for port in ports for fixed in port["fixed_ips"]}):
            self.api.send(NEUTRON, "PUT", f"/routers/{router}/add_router_interface", {"subnet_id": subnet})

    def ensure_group(self, label: str, rules: Iterable[Mapping[str, Any]]) -> str:
        """Return a security group with `rules`, and without the default rules that allow all outgoing traffic."""
        group = self.ensure("security_group", label)
        missing = {tuple(map(rule.get, _RULE_KEY)): {**rule, "security_group_id": group["id"]} for rule in rules}
        for rule in group["security_group_rules"]:
            is_default = rule["direction"] == "egress" and not any(map(rule.get, _RULE_KEY[2:]))
            if not missing.pop(tuple(map(rule.get, _RULE_KEY)), None) and is_default:
                self.api.send(NEUTRON, "DELETE", f"/security-group-rules/{rule['id']}")
        if missing:
            self.api.send(NEUTRON, "POST", "/security-group-rules", {"security_group_rules": [*missing.values()]})
        return str(group["id"])

    def copy_groups(self, servers: Sequence[ServerDescription]) -> dict[str, str]:
        """Copy the servers' security groups. Return the copies' IDs by the IDs of the originals.

        A group that rules only refer to is created too, and gets its own rules when its first server is copied.
        """
        groups = {group: rules for server in servers for group, rules in server.rules.items()}
        peers = {rule.get("remote_group_id") for rules in groups.values() for rule in rules}
        copies = {group: self.ensure("security_group", group)["id"] for group in filter(None, {*groups, *peers})}
        for group, rules in groups.items():
            self.ensure_group(
                group,
                (
                    rule | {"remote_group_id": copies[peer]} if (peer := rule.get("remote_group_id")) else rule
                    for rule in rules
                ),
            )
        return copies

    def copy_ports(self, server: ServerDescription, copies: Mapping[str, str], **overrides: Any) -> list[str]:
        """Return ports with a server's MAC and IP addresses, in its order. `overrides` replace fields of each port.

        `copies` has the results of `copy_networks` and, unless `security_groups` is overridden, of `copy_groups`.
        """

        def describe(port: SourcePort) -> dict[str, Any]:
            # Neutron refuses a given address in an automatic subnet. It derives the same one from the MAC address.
            fixed = [
                {"subnet_id": copies[subnet]}
                | ({} if server.subnets[subnet].get("ipv6_address_mode") in _AUTOMATIC_MODES else {"ip_address": one})
                for one, subnet in port.addresses.items()
            ]
            return {
                "network_id": copies[port.network],
                "mac_address": port.mac,
                "fixed_ips": fixed,
                "port_security_enabled": port.port_security,
                "allowed_address_pairs": list(port.address_pairs),
                "security_groups": [] if "security_groups" in overrides else [copies[one] for one in port.groups],
            }

        return [self.ensure("port", port.id, **describe(port) | overrides)["id"] for port in server.ports]

    def restore_volumes(self, manifest: Manifest) -> list[str]:
        """Return new volumes with a point's content, the root disk first. The point and the warm volumes stay as is."""
        volumes = []
        for original, disk in zip(manifest.server.disks, manifest.disks, strict=True):
            storage = OwnStorage(self.api, f"{self.prefix}-{disk.snapshot}")
            found = None
            for row in (row for row in storage.list_volumes() if row["description"] == self.mark):
                if row["status"] == "error":
                    delete_volume(self.api, row)
                elif row["status"] != "deleting":
                    found = row
            if not found:
                found = storage.create_volume(original.size_gb, snapshot_id=disk.snapshot, description=self.mark)
            elif found["status"] == "creating":
                await_cinder(self.api, "volume", found["id"], "available", size_gb=original.size_gb)
            volumes.append(found["id"])
        self.make_bootable(volumes[0], manifest.server)
        return volumes

    def make_bootable(self, volume: str, server: ServerDescription) -> None:
        """Let Nova boot a volume with the firmware, machine type and buses of the server that it was copied from."""
        path = f"/volumes/{volume}/action"
        self.api.send(CINDER, "POST", path, {"os-set_bootable": {"bootable": True}})
        if server.boot_properties:
            self.api.send(CINDER, "POST", path, {"os-set_image_metadata": {"metadata": server.boot_properties}})

    def start_server(
        self, server: ServerDescription, name: str, volumes: Sequence[str], ports: Sequence[str], **overrides: Any
    ) -> str:
        """Return a server that boots from the first of `volumes`, once Nova has built it.

        `overrides` replace fields of the request, unless they are None. Deleting the server keeps its volumes.
        """
        own = {self.mark_key: self.mark, COPY_OF: server.id}
        found = None
        query = {"name": re.sub(r"[^A-Za-z0-9-]+", ".*", name)}  # Nova takes the name as a regular expression
        for row in list_collection(self.api, NOVA, "/servers/detail", "servers", query):
            if own.items() <= row["metadata"].items():
                if row["status"] == "ERROR" or row["OS-EXT-STS:task_state"] == "deleting":
                    self._discard_server(row["id"], volumes)
                else:
                    found = row
        if not found:
            fields = {
                "name": name,
                "flavorRef": choose_flavor(self.api, server)["id"],
                "networks": [{"port": port} for port in ports] or "none",
                "block_device_mapping_v2": [
                    {"uuid": one, "source_type": "volume", "destination_type": "volume", "boot_index": -1 if at else 0}
                    for at, one in enumerate(volumes)
                ],
                "config_drive": server.config_drive,
                **{key: value for key, value in overrides.items() if value is not None},
                "metadata": overrides.get("metadata", {}) | own,
            }
            found = self.api.send(NOVA, "POST", "/servers", {"server": fields}, version=WITH_EXTRA_SPECS)["server"]
        await_server(self.api, found["id"], server.name)
        return str(found["id"])

    def _discard_server(self, server: str, volumes: Sequence[str]) -> None:
        api, path = self.api, f"/servers/{server}"
        api.send(NOVA, "DELETE", path)
        await_state(api, f"server {server}", lambda: "left" if api.find(NOVA, path) else "", ("",), TIMEOUT_S)
        for volume in volumes:
            await_cinder(api, "volume", volume, "available")
