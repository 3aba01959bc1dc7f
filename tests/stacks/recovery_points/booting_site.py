"""A fake site that can also build networks and servers, with the rules of Neutron and Nova that matter for that."""

import re
from datetime import UTC, datetime
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from stacks.recovery_points.catalogue import Manifest, PointDisk, commit_point, open_points, start_point_snapshots
from stacks.recovery_points.description import ServerDescription, SourceDisk, SourcePort
from tests.stacks.isolated_network.fake_site import LIMITS, NEUTRON_QUOTAS, USAGES
from tests.stacks.recovery_points.fake_site import FakeSite, refuse

BUILT = (
    *("servers", "volumes", "ports", "routers", "floatingips"),
    *("security_groups", "security_group_rules", "subnets", "networks"),
)
RULE_DEFAULTS = dict.fromkeys(("protocol", "port_range_min", "port_range_max", "remote_ip_prefix", "remote_group_id"))


def describe_guest(server: str, address: str, disks: int = 2) -> ServerDescription:
    """Return a server with one port, in the /24 of `address`. Its security group admits the group `clients`."""
    prefix, _, host = address.rpartition(".")
    port = SourcePort(
        id=f"port-{address}",
        network=f"network-{prefix}",
        mtu=1450,
        mac=f"fa:16:3e:00:00:{int(host):02x}",
        addresses={address: f"subnet-{prefix}"},
        floating=(),
        port_security=True,
        address_pairs=({"ip_address": "0.0.0.0/0"},),
        groups=("web",),
    )
    subnet = {"cidr": f"{prefix}.0/24", "ip_version": 4, "gateway_ip": f"{prefix}.1", "enable_dhcp": True}
    rules = [
        {"direction": "ingress", "ethertype": "IPv4", "remote_group_id": "clients"},
        {"direction": "egress", "ethertype": "IPv4"},
    ]
    return ServerDescription(
        id=server,
        name=f"guest {address}",
        project="tenant",
        flavor="legacy",
        vcpus=2,
        ram_mb=2048,
        flavor_properties={},
        boot_properties={"hw_firmware_type": "uefi"},
        config_drive=False,
        disks=tuple(SourceDisk(device=f"/dev/vd{letter}", volume=letter, size_gb=1) for letter in "abc"[:disks]),
        ports=(port,),
        subnets={f"subnet-{prefix}": subnet},
        rules={"web": rules},
    )


class BootingSite(FakeSite):
    """`started` has each server that was created, in order."""

    def __init__(self, site: str, folder: Path) -> None:
        (folder / "devices").mkdir()
        super().__init__(site, folder, folder / "devices")
        self.limits = {f"maxTotal{name}": -1 for name in LIMITS} | {f"total{name}Used": 0 for name in USAGES}
        self.quota = {name: {"limit": -1, "used": 0, "reserved": 0} for name in (*NEUTRON_QUOTAS, "router")}
        self.started: list[dict[str, Any]] = []
        self.server_status = "ACTIVE"
        for name, vcpus in (("small", 1), ("medium", 2), ("large", 8)):
            self.add_flavor(name, vcpus)
        self.add("images", name="debian")
        transfer = self.add("networks", name="transfer")["id"]
        self.add("subnets", network_id=transfer, allocation_pools=[{"start": "10.9.0.2", "end": "10.9.0.9"}])

    def add_flavor(self, name: str, vcpus: int, **fields: Any) -> dict[str, Any]:
        plain = {"OS-FLV-DISABLED:disabled": False, "OS-FLV-EXT-DATA:ephemeral": 0, "swap": "", "extra_specs": {}}
        return self.add("flavors", name=name, vcpus=vcpus, ram=vcpus * 1024, **plain | fields)

    def add_point(self, cloud: str, server: ServerDescription, *contents: bytes, **fields: Any) -> Manifest:
        volumes = [self.add_volume(1)["id"] for _ in contents]
        for volume, content in zip(volumes, contents, strict=True):
            self.locate(volume).write_bytes(content)
        snapshots = start_point_snapshots(open_points(self, cloud, server.id), volumes)
        defaults = {"number": len(self.rows["snapshots"]), "taken": datetime.now(UTC), "consistency": "crash"}
        disks = [PointDisk(snapshot=snapshot) for snapshot in snapshots]
        manifest = Manifest(application="-", site="east", server=server, disks=disks, **defaults | fields)
        commit_point(self, manifest)
        return manifest

    def read_disks(self, server: dict[str, Any]) -> list[bytes]:
        return [self.locate(one["volumeId"]).read_bytes().rstrip(b"\0") for one in self._sort_disks(server["id"])]

    def list_ids(self) -> dict[str, set[str]]:
        return {name: set(self.rows[name]) for name in BUILT}

    def send(self, service: str, method: str, path: str, body: Any = None, query: Any = None, **options: Any) -> Any:
        if path.startswith(("/limits", "/quotas")):
            return {"limits": {"absolute": self.limits}, "quota": self.quota}
        if (method, path) == ("POST", "/security-group-rules"):
            self.before(method, path)
            return [self._add_rule(**rule) for rule in body["security_group_rules"]]
        return super().send(service, method, path, body, query, **options)

    def _list(self, name: str, query: Any) -> Any:
        if name != "servers":
            return super()._list(name, query)
        return {name: [row for row in self.rows[name].values() if re.search(query["name"], row["name"])]}

    def create(self, name: str, fields: dict[str, Any]) -> Any:
        if name == "ports":
            fixed = [self._allocate(one) for one in fields.get("fixed_ips") or [self._pick_subnet(fields)]]
            mac = f"fa:16:3e:ff:00:{len(self.rows[name]):02x}"
            plain = {"device_id": "", "device_owner": "", "allowed_address_pairs": [], "mac_address": mac}
            fields = plain | fields | {"fixed_ips": fixed}
        if name == "servers":
            return {"server": self._boot(fields)}
        (row,) = (reply := super().create(name, fields)).values()
        if name == "security_groups":
            row["security_group_rules"] = []
            for kind in ("IPv4", "IPv6"):
                self._add_rule(security_group_id=row["id"], direction="egress", ethertype=kind)
        if name == "subnets" and row["enable_dhcp"]:
            self._add_dhcp_port(row)
        return reply

    def answer(self, method: str, name: str, row: dict[str, Any], rest: list[str], body: Any) -> Any:
        match rest:
            case ["os-interface"]:
                return self._bind(body["interfaceAttachment"]["port_id"], row["id"])
            case ["add_router_interface"]:
                subnet = self.rows["subnets"][body["subnet_id"]]
                fixed = [body | {"ip_address": subnet["gateway_ip"]}]
                owner = {"device_id": row["id"], "device_owner": "network:router_interface"}
                return self.create("ports", {"network_id": subnet["network_id"], "fixed_ips": fixed, **owner})
            case ["remove_router_interface"]:
                return self.rows["ports"].pop(body["port_id"])
            case [] if (method, name) == ("PUT", "subnets"):
                self._add_dhcp_port(row)
        return super().answer(method, name, row, rest, body)

    def act(self, row: dict[str, Any], action: str, arguments: Any) -> Any:
        if action in {"os-set_bootable", "os-set_image_metadata"}:
            return row.update(bootable=True) if "bootable" in arguments else row.update(image=arguments["metadata"])
        return super().act(row, action, arguments)

    def delete(self, name: str, row: dict[str, Any]) -> None:
        own, ports, rules = row["id"], self.rows["ports"], self.rows["security_group_rules"]
        for port in list(ports.values()):
            used = (port["network_id"], *port.get("security_groups", ()), *(f["subnet_id"] for f in port["fixed_ips"]))
            if name == "servers" and port["device_id"] == own:
                port["device_id"] = ""
            elif own in used and port["device_owner"] == "network:dhcp":
                del ports[port["id"]]
            elif own in (*used, port["device_id"]):
                raise refuse(409, "in use")
        if name == "security_group_rules":
            self.rows["security_groups"][row["security_group_id"]]["security_group_rules"].remove(row)
        for rule in row.get("security_group_rules", ()):
            del rules[rule["id"]]
        super().delete(name, row)

    def _add_rule(self, **fields: Any) -> None:
        rules = self.rows["security_groups"][fields["security_group_id"]]["security_group_rules"]
        if any((RULE_DEFAULTS | fields).items() <= rule.items() for rule in rules):
            raise refuse(409, "the rule exists")
        rules.append(self.add("security_group_rules", **RULE_DEFAULTS | fields))

    def _add_dhcp_port(self, subnet: dict[str, Any]) -> None:
        fixed = [{"subnet_id": subnet["id"]}]
        self.create("ports", {"network_id": subnet["network_id"], "fixed_ips": fixed, "device_owner": "network:dhcp"})

    def _pick_subnet(self, port: dict[str, Any]) -> dict[str, str]:
        subnets = self.rows["subnets"].values()
        return {"subnet_id": next(one["id"] for one in subnets if one["network_id"] == port["network_id"])}

    def _allocate(self, fixed: dict[str, str]) -> dict[str, str]:
        listed = (one for port in self.rows["ports"].values() for one in port["fixed_ips"])
        taken = {one["ip_address"] for one in listed if one["subnet_id"] == fixed["subnet_id"]}
        if fixed.get("ip_address") in taken:
            raise refuse(409, "the address is in use")
        pools = self.rows["subnets"][fixed["subnet_id"]]["allocation_pools"]
        ranges = (range(int(ip_address(pool["start"])), int(ip_address(pool["end"])) + 1) for pool in pools)
        free = (str(ip_address(number)) for numbers in ranges for number in numbers)
        return {"ip_address": next(one for one in free if one not in taken)} | fixed

    def _bind(self, port: str, server: str) -> None:
        if self.rows["ports"][port]["device_id"]:
            raise refuse(409, "the port is in use")
        self.rows["ports"][port]["device_id"] = server

    def _boot(self, fields: dict[str, Any]) -> dict[str, Any]:
        disks = fields.get("block_device_mapping_v2", [])
        if disks and (disks[0]["boot_index"] or not self.rows["volumes"][disks[0]["uuid"]].get("bootable")):
            raise refuse(400, "the volume is not bootable")
        state = {"status": self.server_status, "OS-EXT-STS:task_state": None, "tenant_id": self.project_id}
        row = self.add("servers", **state, **fields)
        for port in fields["networks"]:
            self._bind(port["port"], row["id"])
        for disk in disks:
            self.attach(disk["uuid"], row["id"])
        self.started.append(row)
        return row

    def _sort_disks(self, server: str) -> list[dict[str, Any]]:
        return sorted(self.list_attached(server), key=lambda one: one["device"])
