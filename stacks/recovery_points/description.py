"""Describes a server as fully as another site needs to rebuild it. It only reads."""

import re
from collections.abc import Mapping
from typing import Any

from pydantic import BaseModel

from govcloud.errors import AnswerNo
from govcloud.text import Text, make_printable
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi, list_collection

REPLACED_BY = "govcloud_replaced_by"
"""The metadata key with which a failback points from the old, stopped server to the one that it created."""
MAX_REPLACEMENTS = 100
WITH_FLAVOR = "2.47"
_BOOT_PROPERTY = re.compile(r"(?!os_(glance|hash|hidden)|img_signature)(hw_|os_|img_|architecture$)")
_RULE_FIELDS = ("direction", "ethertype", "protocol", "port_range_min", "port_range_max", "remote_ip_prefix")
_SUBNET_FIELDS = ("cidr", "ip_version", "gateway_ip", "enable_dhcp", "dns_nameservers", "host_routes")
_IPV6_FIELDS = ("ipv6_address_mode", "ipv6_ra_mode")


class SourceDisk(BaseModel, frozen=True):
    """A disk, such as `/dev/vda`. `volume` is empty for a root disk outside Cinder."""

    device: str
    volume: str
    size_gb: int


class SourcePort(BaseModel, frozen=True):
    """A network interface. `addresses` maps each of its addresses to the ID of its subnet."""

    id: str
    network: str
    mtu: int
    mac: str
    addresses: dict[str, str]
    floating: tuple[str, ...]
    port_security: bool
    address_pairs: tuple[dict[str, str], ...]
    groups: tuple[str, ...]


class ServerDescription(BaseModel, frozen=True):
    """A server with its disks (the root disk first) and its ports (in the guest's order).

    `subnets` and `rules` have Neutron's own fields, by the ID of the subnet or security group. User data and metadata
    are left out, because they can hold passwords.
    """

    id: str
    name: str
    project: str
    image: str = ""
    flavor: str
    vcpus: int
    ram_mb: int
    flavor_properties: dict[str, str]
    boot_properties: dict[str, str]
    config_drive: bool
    disks: tuple[SourceDisk, ...]
    ports: tuple[SourcePort, ...]
    subnets: dict[str, dict[str, Any]]
    rules: dict[str, list[dict[str, Any]]]


def find_server(api: SiteApi, server: str, project: str) -> Any:
    """Return Nova's record of a server, or of the one that replaced it in a failback. Raises AnswerNo if it is gone."""
    current = server
    for _ in range(MAX_REPLACEMENTS):
        row = (api.find(NOVA, f"/servers/{current}", version=WITH_FLAVOR) or {}).get("server")
        # The project's members can write the metadata, so it must never lead to another project's server.
        if not row or row["tenant_id"] != project:
            break
        current = row["metadata"].get(REPLACED_BY, "")
        if not re.fullmatch(r"[0-9a-f-]{36}", current):
            return row
    raise AnswerNo(
        Text(f"the project {project} at {api.site} has no such server", f"{api.site} 的项目 {project} 中没有该服务器"),
        code="server-not-found",
        where=server,
        fix=Text("run `govcloud discover`, and correct `servers`", "请执行 `govcloud discover` 并更正 `servers`"),
    )


def read_image(row: Any) -> str:
    """Return the ID of the image that a server was built from, or "" if it boots from a volume or is gone."""
    return str(row["image"]["id"]) if row and row.get("image") else ""


def select_boot_properties(properties: Mapping[str, Any]) -> dict[str, str]:
    """Return the image properties that decide how Nova boots a disk, such as its firmware and disk bus."""
    return {key: str(value) for key, value in properties.items() if _BOOT_PROPERTY.match(key)}


def describe_server(api: SiteApi, row: Any) -> ServerDescription:
    """Describe the server that `find_server` returned. Raises AnswerNo if a copy of its disks would be useless."""
    flavor, root = row["flavor"], row["OS-EXT-SRV-ATTR:root_device_name"] or "/dev/vda"
    attached = api.send(NOVA, "GET", f"/servers/{row['id']}/os-volume_attachments")["volumeAttachments"]
    attached.sort(key=lambda one: (one["device"] != root, len(one["device"] or ""), one["device"] or ""))
    volumes = [api.send(CINDER, "GET", f"/volumes/{one['volumeId']}")["volume"] for one in attached]
    disks = [
        SourceDisk(device=one["device"] or one["volumeId"], volume=volume["id"], size_gb=volume["size"])
        for one, volume in zip(attached, volumes, strict=True)
    ]
    if not disks or disks[0].device != root:
        disks.insert(0, SourceDisk(device=root, volume="", size_gb=flavor["disk"]))
    _require_copyable(row, volumes, disks[0])
    ports, subnets, rules = _describe_ports(api, row)
    properties = volumes[0].get("volume_image_metadata") if disks[0].volume else None
    return ServerDescription(
        id=row["id"],
        name=make_printable(row["name"]),
        project=row["tenant_id"],
        image=read_image(row),
        flavor=flavor["original_name"],
        vcpus=flavor["vcpus"],
        ram_mb=flavor["ram"],
        flavor_properties=flavor.get("extra_specs") or {},
        boot_properties=select_boot_properties(properties or {}),
        config_drive=bool(row["config_drive"]),
        disks=tuple(disks),
        ports=ports,
        subnets=subnets,
        rules=rules,
    )


def _require_copyable(row: Any, volumes: list[Any], root: SourceDisk) -> None:
    def refuse(what: Text) -> AnswerNo:
        fix = Text("move the data to a plain volume of this server", "请把数据迁到该服务器独用的未加密云硬盘")
        return AnswerNo(what, code="server-disk-unsupported", where=row["id"], fix=fix)

    for volume in volumes:
        name = volume["id"]
        if volume["encrypted"]:
            raise refuse(
                Text(f"the volume {name} is encrypted, with a key of this site", f"云硬盘 {name} 以本中心的密钥加密")
            )
        if {one["server_id"] for one in volume["attachments"]} - {row["id"]}:
            raise refuse(Text(f"another server also writes to the volume {name}", f"其他服务器也在写入云硬盘 {name}"))
    if row["flavor"]["ephemeral"]:
        raise refuse(Text("Nova cannot snapshot the server's ephemeral disk", "Nova 无法为该服务器的临时盘创建快照"))
    if not root.size_gb:
        raise refuse(Text("the server's flavor does not state its root disk's size", "该服务器的规格未给出系统盘大小"))


def _describe_ports(api: SiteApi, row: Any) -> tuple[tuple[SourcePort, ...], dict[str, Any], dict[str, Any]]:
    def read(collection: str, key: str, wanted: set[str]) -> list[Any]:
        path, query = f"/{collection}", {key: sorted(wanted)}
        return list_collection(api, NEUTRON, path, collection.replace("-", "_"), query) if wanted else []

    # Anyone can give a port this server's ID as its device, so Nova's list decides. It is also in the guest's order.
    macs = [one["OS-EXT-IPS-MAC:mac_addr"] for addresses in row["addresses"].values() for one in addresses]
    ports = [port for port in read("ports", "device_id", {row["id"]}) if port["mac_address"] in macs]
    ports.sort(key=lambda port: macs.index(port["mac_address"]))
    networks = {one["id"]: one for one in read("networks", "id", {port["network_id"] for port in ports})}
    subnets = read("subnets", "id", {fixed["subnet_id"] for port in ports for fixed in port["fixed_ips"]})
    groups = read("security-groups", "id", {group for port in ports for group in port.get("security_groups") or ()})
    floating = [one for listed in row["addresses"].values() for one in listed if one["OS-EXT-IPS:type"] == "floating"]
    described = tuple(
        SourcePort(
            id=port["id"],
            network=port["network_id"],
            mtu=networks[port["network_id"]].get("mtu") or 1500,
            mac=port["mac_address"],
            addresses={fixed["ip_address"]: fixed["subnet_id"] for fixed in port["fixed_ips"]},
            floating=tuple(one["addr"] for one in floating if one["OS-EXT-IPS-MAC:mac_addr"] == port["mac_address"]),
            port_security=port.get("port_security_enabled", True),
            address_pairs=tuple(port.get("allowed_address_pairs") or ()),
            groups=tuple(port.get("security_groups") or ()),
        )
        for port in ports
    )
    return (
        described,
        {one["id"]: _pick(one, *_SUBNET_FIELDS, *_IPV6_FIELDS) | _pick(one, "allocation_pools") for one in subnets},
        {group["id"]: _describe_rules(api, group) for group in groups},
    )


def _describe_rules(api: SiteApi, group: Any) -> list[dict[str, Any]]:
    """Return a group's rules. One for an address group becomes one for each address, or it would admit everyone."""
    rules = []
    for rule in group["security_group_rules"]:
        fields = _pick(rule, *_RULE_FIELDS, "remote_group_id")
        if peers := rule.get("remote_address_group_id"):
            addresses = api.send(NEUTRON, "GET", f"/address-groups/{peers}")["address_group"]["addresses"]
            matching = (one for one in addresses if (":" in one) == (rule["ethertype"] == "IPv6"))
            rules += [fields | {"remote_ip_prefix": one} for one in matching]
        else:
            rules.append(fields)
    return rules


def _pick(row: Mapping[str, Any], *fields: str) -> dict[str, Any]:
    """Return the fields that have a value. A gateway of None is kept, because Neutron would otherwise choose one."""
    return {field: row[field] for field in fields if row.get(field) is not None or field == "gateway_ip"}
