"""Provides the movers: disposable servers that read and write the disks of one department at one site.

A guest controls what is on its disks, so a mover serves only one department, has no OpenStack credentials, and can
connect only to the department's other movers. It keeps no state, and is replaced whenever it is not as it should be.
"""

import base64
import json
import os
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from hashlib import sha256
from pathlib import Path
from secrets import token_hex
from threading import Event, Lock
from typing import Any, Self

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.ansible import SshTarget
from inventories.connections import HostRoute
from inventories.consoles import ConsoleTarget, collect_host_keys
from inventories.hostkeys import HostKeys, KnownHosts
from inventories.jumps import JumpChain, write_jump_config
from inventories.loading import runtime_name
from inventories.process_dirs import own_process_dir
from inventories.runtime import create_runtime_dir, write_private
from inventories.ssh_keys import derive_public_key
from playbooks.controller.calls import CallFailed
from playbooks.controller.connections import HostConnections
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.readiness import KEY_REFUSED, check_readiness
from playbooks.host.disks.calls import BUSY, PORTS, HoldLease, Lease
from stacks.encryption import open_secrets
from stacks.isolated_network.api import NEUTRON, NOVA, SiteApi, connect_to_site, list_collection
from stacks.isolated_network.build import BUILD_TIMEOUT_S
from stacks.isolated_network.spec import SSH_PORT
from stacks.recovery_points.movers import (
    delete_server,
    list_named_servers,
    list_own_objects,
    name_mover,
    resolve_reference,
)
from stacks.recovery_points.pause import read_state
from stacks.recovery_points.storage import await_state
from stacks.sites import QueryRejected
from topology.model.whole_servers import Movers

MADE_OF, HOST_KEY = "govcloud_made_of", "govcloud_host_key"
"""Metadata of a mover: a hash of its settings and login key, and its SSH host key, which its console log soon loses."""
KEY_NONCE = b"mover login."
_KEY_REFUSED_FIX = Text(
    "check `movers.user`, and that the movers' image reads a config drive; it cannot reach the metadata service",
    "请检查 `movers.user`，并确认 movers 所用镜像能读取配置盘（config drive）；它无法访问元数据服务",
)
Rule = tuple[str, str, int, int]
"""A TCP rule of a security group: its direction, the peer's CIDR, and the first and last port."""


@dataclass(frozen=True)
class Mover:
    """A running mover. `hosts` reaches it under `name`."""

    name: str
    api: SiteApi
    server: str
    address: str
    group: str
    hosts: HostConnections

    @contextmanager
    def hold_lease(self, purpose: str, server: str) -> Iterator[Lease]:
        """Exclude other controllers from this work on a server. The lease ends by itself if this process dies."""
        lease = Lease(f"{purpose}-{server}", token_hex(16))
        with self.hosts.start(self.name, HoldLease(lease)) as holder:
            try:
                holder.wait_for_pause()
            except CallFailed as error:
                if error.cause != BUSY:
                    raise
                raise GateRefused(
                    Text("another command is working on this server's copy", "另一个命令正在处理该服务器的副本"),
                    code="server-copy-busy",
                    where=server,
                    fix=Text(
                        "wait for it; a killed command is given up after a minute", "请等待；被终止的命令一分钟后即失效"
                    ),
                ) from None
            yield lease


class MoverFleet:
    """A command's connections to the sites and their movers. Threads may share it."""

    def __init__(self, deployed: DeployedCloud) -> None:
        self.deployed, self.cloud = deployed, deployed.cloud
        self._locks: dict[object, Lock] = defaultdict(Lock)
        self._apis: dict[str, SiteApi] = {}
        self._movers: dict[tuple[str, str], Mover] = {}
        self._checked: set[tuple[str, str]] = set()
        self._paths: set[tuple[str, str]] = set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for mover in list(self._movers.values()):
            mover.hosts.close()

    def connect(self, site: str) -> SiteApi:
        with self._locks[site]:
            api = self._apis[site] = self._apis.get(site) or connect_to_site(self.cloud, site)
            return api

    @contextmanager
    def use(self, site: str, department: str) -> Iterator[Mover]:
        """Yield a department's mover, which is created if needed. After a failure, the next use checks it again."""
        key = site, department
        try:
            with self._locks[key]:
                if key not in self._checked:
                    known, current = self._movers.get(key), self._provide(site, department)
                    is_same = known and known.server == current.server
                    if known:  # other threads may still use the connection to a mover that has not changed
                        (current if is_same else known).hosts.close()
                    self._movers[key] = known if known and is_same else current
                    self._checked.add(key)
            yield self._movers[key]
        except GovcloudError as error:
            if isinstance(error, NoAnswer | QueryRejected):
                self._checked.discard(key)
            if isinstance(error, SiteUnreachable):  # a new connection fails in seconds, and the old one in a minute
                self._apis.pop(error.where, None)
            raise

    def open_path(self, sender: Mover, receiver: Mover) -> None:
        with self._locks["paths"]:
            if (sender.server, receiver.server) not in self._paths:
                for mover, direction, peer in ((sender, "egress", receiver), (receiver, "ingress", sender)):
                    _add_rules(mover.api, mover.group, [(direction, f"{peer.address}/32", PORTS[0], PORTS[-1])])
                self._paths.add((sender.server, receiver.server))

    def log_in(
        self, site: str, name: str, server: str, address: str, host_key: str = ""
    ) -> tuple[HostConnections, str]:
        """Wait until a server that was created with `user_data` accepts SSH. Return the connection and its host key."""
        settings = self.cloud.sites[site]
        if not host_key:
            console = {settings.openstack: [ConsoleTarget(name, address, server)]}
            collected = collect_host_keys(console, {settings.openstack: settings.limits.boot}, Event())
            for failure in collected.failures.values():
                raise failure
            host_key = min(collected.keys[0].keys, key=len)  # an RSA key would not fit into Nova's metadata
        known_hosts = self._folder / f"{server}.known_hosts"
        KnownHosts(known_hosts).store([HostKeys(name, address, server, (host_key,))])
        jump = settings.access.jump and JumpChain(settings.access.jump, write_jump_config(self._folder.parent.parent))
        route, user = HostRoute(address, jump) if jump else None, self.get_settings(site).user
        targets = {name: (address, SshTarget(self._key_file, known_hosts, user=user, route=route))}
        for failure in check_readiness(targets, {name: settings.limits.boot}, Event()).values():
            if KEY_REFUSED in failure.what.en:
                raise OutsideFailed(failure.what, code="host-login-failed", where=name, fix=_KEY_REFUSED_FIX)
            raise failure
        return HostConnections(targets), host_key

    def get_settings(self, site: str) -> Movers:
        settings = self.cloud.sites[site].movers
        assert settings  # validation requires them at each source and target
        return settings

    @cached_property
    def user_data(self) -> str:
        """The cloud-init settings of a mover, in the form that Nova takes."""
        settings = {"ssh_authorized_keys": [derive_public_key(self._key_file.read_text(encoding="ascii"))]}
        return base64.b64encode(f"#cloud-config\n{json.dumps(settings)}\n".encode()).decode()

    @cached_property
    def _folder(self) -> Path:
        return own_process_dir(create_runtime_dir(runtime_name(self.deployed.home), os.environ))

    @cached_property
    def _key_file(self) -> Path:
        """The login key is derived from the state's key, so every controller has it and nothing more is stored."""
        cipher = open_secrets(self.deployed.home, os.environ, self.deployed.note).verify_passphrase()
        key = Ed25519PrivateKey.from_private_bytes(sha256(cipher.encrypt(KEY_NONCE, bytes(32), None)).digest())
        text = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
        )
        write_private(self._folder / "mover.key", text.decode())
        return self._folder / "mover.key"

    def _provide(self, site: str, department: str) -> Mover:
        api, name, label = self.connect(site), name_mover(self.cloud.name, department), f"mover-{department}-{site}"
        made_of = sha256(f"{self.get_settings(site)!r}{self.user_data}".encode()).hexdigest()[:16]
        group, port, address = self._provide_port(api, name)
        found = None
        for row in list_named_servers(api, name):
            # A mover is never started again, because it might boot from one of the guests' disks that it holds.
            if not found and row["status"] in {"ACTIVE", "BUILD"} and row["metadata"].get(MADE_OF) == made_of:
                found = row
            else:
                delete_server(api, row["id"])
        if not found:
            self.deployed.note(Text(f"creating {label}", f"正在创建 {label}"))
        server = found["id"] if found else self._create_server(api, name, port["id"], made_of)
        known_key = found["metadata"].get(HOST_KEY, "") if found else ""
        try:
            if not found or found["status"] == "BUILD":
                await_state(api, f"server {server}", lambda: read_state(api, server), ("ACTIVE",), BUILD_TIMEOUT_S)
            hosts, host_key = self.log_in(site, label, server, address, known_key)
        except GovcloudError:
            with suppress(GovcloudError):
                delete_server(api, server)
            raise
        if not known_key:
            api.send(NOVA, "POST", f"/servers/{server}/metadata", {"metadata": {HOST_KEY: host_key}})
        return Mover(label, api, server, _get_address(port), group, hosts)

    def _provide_port(self, api: SiteApi, name: str) -> tuple[str, Any, str]:
        """Return the mover's security group, its port, and the address for SSH. They outlive the server."""
        network = resolve_reference(api, "network", self.get_settings(api.site).network)
        group = _ensure(api, "security_group", {"name": name})
        for rule in group["security_group_rules"]:
            if not rule["protocol"]:  # Neutron's defaults allow all outgoing traffic
                api.send(NEUTRON, "DELETE", f"/security-group-rules/{rule['id']}")
        operators = self.cloud.management_at(api.site)
        _add_rules(api, group["id"], [("ingress", str(source), SSH_PORT, SSH_PORT) for source in operators])
        port = _ensure(api, "port", {"name": name, "network_id": network}, security_groups=[group["id"]])
        if not self.cloud.sites[api.site].access.floating:
            return group["id"], port, _get_address(port)
        edge = find_external_network(api, network)
        floating = _ensure(api, "floatingip", {"port_id": port["id"]}, floating_network_id=edge, description=name)
        return group["id"], port, floating["floating_ip_address"]

    def _create_server(self, api: SiteApi, name: str, port: str, made_of: str) -> str:
        settings, zone = self.get_settings(api.site), self.cloud.sites[api.site].availability_zone
        fields = {
            "name": name,
            "imageRef": resolve_reference(api, "image", settings.image),
            "flavorRef": resolve_reference(api, "flavor", settings.flavor),
            # Nova refuses a port that is in use, so two controllers cannot both create this mover.
            "networks": [{"port": port}],
            "metadata": {MADE_OF: made_of, "govcloud_service": "mover"},
            "config_drive": True,
            "user_data": self.user_data,
            **({"availability_zone": zone} if zone else {}),
        }
        return str(api.send(NOVA, "POST", "/servers", {"server": fields})["server"]["id"])


def find_external_network(api: SiteApi, network: str) -> str:
    """Return the external network of the router to which a network is connected."""
    query = {"network_id": network, "fields": ["device_id", "device_owner"]}
    for port in list_collection(api, NEUTRON, "/ports", "ports", query):
        router = "router" in port["device_owner"] and api.find(NEUTRON, f"/routers/{port['device_id']}")
        if router and (gateway := router["router"]["external_gateway_info"]):
            return str(gateway["network_id"])
    raise InputInvalid(
        Text("no router connects this network to floating IP addresses", "没有路由器把该网络连到浮动 IP"),
        code="mover-reference-unresolved",
        where=f"sites.{api.site}.movers.network",
    )


def _get_address(port: Any) -> str:
    return str(next(one["ip_address"] for one in port["fixed_ips"] if ":" not in one["ip_address"]))


def _ensure(api: SiteApi, kind: str, identity: dict[str, str], **fields: Any) -> Any:
    """Return the oldest Neutron object with this identity, so that two controllers that both create one agree."""
    if not (rows := list_own_objects(api, kind, identity)):
        api.send(NEUTRON, "POST", f"/{kind.replace('_', '-')}s", {kind: identity | fields})
        rows = list_own_objects(api, kind, identity)
    return rows[0]


def _add_rules(api: SiteApi, group: str, wanted: Iterable[Rule]) -> None:
    fields = ("direction", "remote_ip_prefix", "port_range_min", "port_range_max")
    rules = api.send(NEUTRON, "GET", f"/security-groups/{group}")["security_group"]["security_group_rules"]
    for rule in set(wanted) - {tuple(rule[field] for field in fields) for rule in rules}:
        body = {
            "security_group_id": group,
            "ethertype": "IPv4",
            "protocol": "tcp",
            **dict(zip(fields, rule, strict=True)),
        }
        api.send(NEUTRON, "POST", "/security-group-rules", {"security_group_rule": body})
