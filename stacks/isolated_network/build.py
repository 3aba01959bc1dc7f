"""Creates the isolated network and the servers of a test failover, labelling each resource with its owner."""

import base64
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.polling import poll
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi
from stacks.isolated_network.resources import NetworkLease
from stacks.isolated_network.spec import (
    MARK_KEY,
    AllowedTraffic,
    IsolatedNetworkSpec,
    IsolatedRunSpec,
    IsolatedServerSpec,
)

WITH_VOLUME_TYPE = "2.67"
POLL_INTERVAL_S = 1.0
BUILD_TIMEOUT_S = 1800.0
"""The timeout for a test server or volume to become ready.

It is long because Nova and Cinder report no progress, and a hypervisor may have to download the image first.
"""
DEADLINE_UNIT = "govcloud-test-deadline"
# The timer also fires at each boot, so that a server that is started again after the deadline does not stay on.
DEADLINE_UNIT_FILES = {
    "timer": "[Timer]\nOnCalendar=@{deadline}\nOnBootSec=1\nAccuracySec=1\n[Install]\nWantedBy=timers.target\n",
    "service": "[Service]\nExecStart=/bin/sh -c '[ $$(date +%%s) -lt {deadline} ] || systemctl --no-block poweroff'\n",
}


@dataclass(frozen=True)
class BuiltNetwork:
    """The ids and addresses of the resources created for a test failover. Server and volume ids are by server name.

    `outer_address` is the access server's address in the routed network. Operators connect to `login_address`.
    """

    network_id: str
    outer_port_id: str
    outer_address: str
    login_address: str
    server_ids: Mapping[str, str]
    volume_ids: Mapping[str, str]


def create_network(api: SiteApi, spec: IsolatedRunSpec, lease: NetworkLease) -> str:
    """Create a test failover's empty network and return its id. Its description shows that a test is running."""
    fields = {"name": spec.run, "description": lease.format(spec.mark), "port_security_enabled": True}
    return str(api.send(NEUTRON, "POST", "/networks", {"network": fields})["network"]["id"])


def write_lease(api: SiteApi, spec: IsolatedRunSpec, network_id: str, lease: NetworkLease) -> None:
    api.send(NEUTRON, "PUT", f"/networks/{network_id}", {"network": {"description": lease.format(spec.mark)}})


def build_user_data(spec: IsolatedNetworkSpec) -> str:
    """Return the cloud-init settings: the test's SSH key, no IP forwarding, and the power-off at the deadline."""
    deadline = int(spec.deadline.timestamp())
    settings = {
        "ssh_authorized_keys": [spec.public_key],
        "bootcmd": [["sh", "-c", "echo 0 > /proc/sys/net/ipv4/ip_forward"]],
        "write_files": [
            {"path": f"/etc/systemd/system/{DEADLINE_UNIT}.{kind}", "content": text.format(deadline=deadline)}
            for kind, text in DEADLINE_UNIT_FILES.items()
        ],
        "runcmd": [["systemctl", "enable", "--now", f"{DEADLINE_UNIT}.timer"]],
    }
    return f"#cloud-config\n{json.dumps(settings)}\n"


class NetworkBuilder:
    """Creates the subnet, ports, volumes and servers in a test failover's network.

    The methods raise GovcloudError. After a failure, the caller must remove the resources that were created.
    """

    def __init__(self, api: SiteApi, spec: IsolatedNetworkSpec, network_id: str) -> None:
        self._api, self._spec, self._network_id = api, spec, network_id

    def build(self) -> BuiltNetwork:
        """Create the subnet, ports, volumes and servers, and wait until Nova reports all servers as active."""
        spec = self._spec
        # Without DHCP the network has no agent that would relay DNS queries or requests for metadata.
        closed = {"cidr": str(spec.cidr), "ip_version": 4, "gateway_ip": None, "enable_dhcp": False}
        subnet = self._create("subnet", "subnet", network_id=self._network_id, **closed)["id"]
        outer = self._create_port("routed", spec.access_port.network_id, spec.outer_traffic)
        volumes = {server.name: self._create_volume(server) for server in spec.servers if server.volume_gb}
        servers = {}
        for server in spec.servers:
            fixed = [{"subnet_id": subnet, "ip_address": server.address}]
            port = self._create_port(server.name, self._network_id, server.traffic, fixed_ips=fixed)
            ports = [outer["id"], port["id"]] if server is spec.access else [port["id"]]
            servers[server.name] = self._create_server(server, ports, volumes.get(server.name))
        address = next(one["ip_address"] for one in outer["fixed_ips"] if ":" not in one["ip_address"])
        login_address = self._create_floating_ip(outer["id"]) if spec.access_port.router_id else address
        for name, server_id in servers.items():
            self._await_status(name, "ACTIVE", NOVA, "server", server_id)
        return BuiltNetwork(self._network_id, outer["id"], address, login_address, servers, volumes)

    def _create(self, kind: str, label: str, **fields: Any) -> Any:
        body = {kind: {"name": f"{self._spec.run}-{label}", "description": self._spec.mark, **fields}}
        return self._api.send(NEUTRON, "POST", f"/{kind.replace('_', '-')}s", body)[kind]

    def _read(self, service: str, path: str, key: str) -> Any:
        return self._api.send(service, "GET", path)[key]

    def _create_port(self, label: str, network_id: str, traffic: Sequence[AllowedTraffic], **fields: Any) -> Any:
        """Create a port with a security group of its own, which allows only `traffic`."""
        group = self._create("security_group", label)
        for default in group["security_group_rules"]:
            self._api.send(NEUTRON, "DELETE", f"/security-group-rules/{default['id']}")
        rules = [
            {
                "security_group_id": group["id"],
                "direction": allowed.direction,
                "ethertype": "IPv4",
                "protocol": "tcp",
                "port_range_min": allowed.port,
                "port_range_max": allowed.port,
                "remote_ip_prefix": allowed.peer,
            }
            for allowed in traffic
        ]
        self._api.send(NEUTRON, "POST", "/security-group-rules", {"security_group_rules": rules})
        secured = {"security_groups": [group["id"]], "port_security_enabled": True}
        return self._create("port", label, network_id=network_id, **secured, **fields)

    def _create_floating_ip(self, port_id: str) -> str:
        router = self._read(NEUTRON, f"/routers/{self._spec.access_port.router_id}", "router")
        network = router["external_gateway_info"]["network_id"]
        fields = {"floating_network_id": network, "port_id": port_id, "description": self._spec.mark}
        created = self._api.send(NEUTRON, "POST", "/floatingips", {"floatingip": fields})
        return str(created["floatingip"]["floating_ip_address"])

    def _create_volume(self, server: IsolatedServerSpec) -> str:
        fields = {"name": server.name, "description": self._spec.mark, "size": server.volume_gb}
        placement = {"availability_zone": self._spec.volume_zone, "volume_type": server.volume_type}
        fields |= {key: value for key, value in placement.items() if value}
        return str(self._api.send(CINDER, "POST", "/volumes", {"volume": fields})["volume"]["id"])

    def _create_server(self, server: IsolatedServerSpec, ports: Sequence[str], volume: str | None) -> str:
        fields: dict[str, Any] = {
            "name": server.name,
            "imageRef": server.image_id,
            "flavorRef": server.flavor_id,
            "networks": [{"port": port} for port in ports],
            "metadata": {MARK_KEY: self._spec.mark, "govcloud_service": server.service},
            # The network has no DHCP and no metadata service, so the address and the user data come on a disk.
            "config_drive": True,
            "user_data": base64.b64encode(build_user_data(self._spec).encode()).decode(),
        }
        if self._spec.availability_zone:
            fields["availability_zone"] = self._spec.availability_zone
        root = {"uuid": server.image_id, "source_type": "image", "destination_type": "local", "boot_index": 0}
        disks = [root | {"delete_on_termination": True}]
        if server.root_volume_gb:
            del fields["imageRef"]
            disks[0] |= {"destination_type": "volume", "volume_size": server.root_volume_gb}
            disks[0] |= {"volume_type": server.volume_type} if server.volume_type else {}
        if volume:
            self._await_status(server.name, "available", CINDER, "volume", volume)
            disks.append({"uuid": volume, "source_type": "volume", "destination_type": "volume", "boot_index": -1})
        if volume or server.root_volume_gb:
            fields["block_device_mapping_v2"] = disks
        version = WITH_VOLUME_TYPE if "volume_type" in disks[0] else ""
        return str(self._api.send(NOVA, "POST", "/servers", {"server": fields}, version=version)["server"]["id"])

    def _await_status(self, name: str, wanted: str, service: str, kind: str, resource_id: str) -> None:
        for _ in poll(BUILD_TIMEOUT_S, POLL_INTERVAL_S):
            resource = self._read(service, f"/{kind}s/{resource_id}", kind)
            if resource["status"] == wanted:
                return
            if resource["status"].lower().startswith("error"):
                break
        state = f"{resource['status']} {(resource.get('fault') or {}).get('message', '')}".strip()
        raise OutsideFailed(
            Text(f"the test server or its volume was not created: {state}", f"测试服务器或其云硬盘未能创建：{state}"),
            code="test-failover-server-failed",
            where=name,
            fix=Text(
                "check the site's free capacity with `govcloud preflight`, or test fewer applications",
                "请用 `govcloud preflight` 检查该中心的剩余容量，或减少测试的应用",
            ),
        )
