"""The specification of a lab host: its image, SSH key, NICs and volumes, as given by Nova and Neutron."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from ipaddress import IPv4Interface
from pathlib import Path
from typing import Any

DEFAULT_MTU = 1500
DEFAULT_DISK_GB = 10
DEFAULT_CDROM_BUS = "sata"
"""Nova's choice for a q35 machine whose image does not have the property hw_cdrom_bus."""


@dataclass(frozen=True)
class NicSpec:
    """The NIC for one Neutron port; `addresses` are in CIDR notation, `routes` are `ip route replace` arguments."""

    port: str
    network: str
    device: str
    mac: str
    mtu: int
    addresses: tuple[str, ...]
    routes: tuple[str, ...]
    nameservers: tuple[str, ...] = ()
    has_dhcp: bool = False

    @property
    def tap(self) -> str:
        """The name of the NIC's veth peer on the edge router."""
        return f"tap{self.port[:11]}"

    @property
    def bridge(self) -> str:
        return f"br-{self.network[:11]}"

    @property
    def gateway(self) -> str:
        return next((route.split()[-1] for route in self.routes if route.startswith("default ")), "")


@dataclass(frozen=True)
class AttachedVolume:
    """A Cinder volume: its backing file and its device path in the host, such as /dev/vdb."""

    id: str
    device: str
    file: str

    @property
    def name(self) -> str:
        return self.device.removeprefix("/dev/")

    @property
    def serial(self) -> str:
        """The disk's name under /dev/disk/by-id, the same as in a virtual machine."""
        return f"virtio-{self.id[:20]}"


@dataclass(frozen=True)
class MachineSpec:
    """Everything needed to boot a lab host; `user_data` is base64-encoded, as Nova stores it.

    `base` is the directory of its image. Without one, the host boots from its first volume.
    """

    uuid: str
    name: str
    base: str
    memory_mb: int
    key: str | None
    user_data: str | None
    metadata: Mapping[str, str]
    cards: tuple[NicSpec, ...]
    volumes: tuple[AttachedVolume, ...] = ()
    disk_gb: int = DEFAULT_DISK_GB
    cdrom_bus: str = DEFAULT_CDROM_BUS
    vcpus: int = 1
    has_guest_agent: bool = False

    @property
    def address(self) -> str:
        """The host's first address, empty when it has none."""
        addresses = [address for card in self.cards for address in card.addresses]
        return addresses[0].partition("/")[0] if addresses else ""

    def dump(self) -> str:
        return json.dumps(asdict(self), indent=1)


def read_spec(path: Path) -> MachineSpec:
    """Load a lab host's specification from its JSON file; raise FileNotFoundError if the file is missing."""
    fields: dict[str, Any] = json.loads(path.read_text())
    cards = tuple(_nic_from_json(row) for row in fields.pop("cards"))
    volumes = tuple(AttachedVolume(**row) for row in fields.pop("volumes"))
    return MachineSpec(**fields, cards=cards, volumes=volumes)


def _nic_from_json(row: dict[str, Any]) -> NicSpec:
    lists: dict[str, Any] = {key: tuple(row[key]) for key in ("addresses", "routes", "nameservers")}
    return NicSpec(**{**row, **lists})


def read_nic(index: int, vif: Mapping[str, Any]) -> NicSpec:
    """Return the NIC for one entry of Nova's network_info; the first NIC gets the default route."""
    network = vif["network"]
    addresses: list[str] = []
    routes: list[str] = []
    nameservers: list[str] = []
    for subnet in network["subnets"]:
        length = subnet["cidr"].rpartition("/")[2]
        addresses += [f"{ip['address']}/{length}" for ip in subnet["ips"] if ip["type"] == "fixed"]
        gateway = (subnet.get("gateway") or {}).get("address")
        routes += [f"default via {gateway}"] if gateway and index == 0 else []
        routes += [f"{route['cidr']} via {route['gateway']['address']}" for route in subnet.get("routes") or ()]
        nameservers += [server["address"] for server in subnet.get("dns") or ()]
    return NicSpec(
        port=vif["id"],
        network=network["id"],
        device=f"eth{index}",
        mac=vif["address"],
        mtu=(network.get("meta") or {}).get("mtu") or DEFAULT_MTU,
        addresses=tuple(str(IPv4Interface(address)) for address in addresses),
        routes=tuple(routes),
        nameservers=tuple(nameservers),
        has_dhcp=any((subnet.get("meta") or {}).get("enable_dhcp") for subnet in network["subnets"][:1]),
    )


def read_volumes(mappings: Mapping[str, Any] | None) -> tuple[AttachedVolume, ...]:
    """Return the volumes in Nova's block device information."""
    rows = (mappings or {}).get("block_device_mapping") or ()
    connected = [row for row in rows if row.get("mount_device") and row.get("connection_info")]
    return tuple(read_volume(row["connection_info"], row["mount_device"]) for row in connected)


def read_volume(connection: Mapping[str, Any], device: str) -> AttachedVolume:
    """Return the volume described by Cinder's connection_info."""
    file = connection["data"]["device_path"]
    return AttachedVolume(id=connection.get("serial") or Path(file).name, device=device, file=file)
