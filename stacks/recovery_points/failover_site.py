"""What a failover keeps at the target site: its phase, in a point's note, and the copies with their routed networks.

All of it is in the project of the clouds.yaml account, like the points, so any machine can resume a failover.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from govcloud.errors import GateRefused
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi, list_collection
from stacks.recovery_points.boot import ServerBuilder
from stacks.recovery_points.catalogue import Manifest, RecoveryPoint, list_points, open_points, write_note
from stacks.recovery_points.description import ServerDescription
from stacks.recovery_points.movers import delete_server
from stacks.recovery_points.storage import delete_volume

MARK_KEY = "govcloud_failover"
STARTING, RUNNING, RETURNING, RETURNED = "starting", "running", "returning", "returned"


@dataclass(frozen=True)
class Failover:
    """The note `failed_over`. It is on the point from which the copy was made.

    STARTING: the failover was approved, and the source is fenced. RUNNING: Nova has started the copy.
    RETURNING: the copy is off, and its data is at the source, where `subject` is the server to replace.
    RETURNED: `subject` serves at the source and is copied again. The stopped copy stays until it has a point.
    If a server returns in place, `subject` is instead the image with its new root disk.
    """

    point: RecoveryPoint
    phase: str
    subject: str
    since: datetime

    @property
    def is_at_target(self) -> bool:
        return self.phase not in {RETURNING, RETURNED}


def find_failover(points: Sequence[RecoveryPoint]) -> Failover | None:
    """Return a server's failover. A command that was killed while it changed the point leaves two notes."""
    noted = [(point.notes["failed_over"], point) for point in reversed(points) if "failed_over" in point.notes]
    if not noted:
        return None
    note, point = max(noted, key=lambda pair: pair[0].at)
    phase, _, subject = note.result.partition(" ")
    return Failover(point, phase, subject, note.at)


@dataclass(frozen=True)
class FailoverSite:
    """A cloud's failovers at one target site. `server` is always the ID under which a server's points are filed."""

    api: SiteApi
    cloud: str

    def read_points(self, server: str) -> list[RecoveryPoint]:
        return list_points(open_points(self.api, self.cloud, server))

    def read_failover(self, server: str) -> Failover | None:
        return find_failover(self.read_points(server))

    def record_phase(self, server: str, point: RecoveryPoint, phase: str, subject: str = "") -> None:
        write_note(self.api, point, "failed_over", f"{phase} {subject}".strip())
        self.remove_notes(server, keep=point.id)

    def remove_notes(self, server: str, keep: str = "") -> None:
        for point in self.read_points(server):
            if "failed_over" in point.notes and point.id != keep:
                write_note(self.api, point, "failed_over", "")

    def list_copies(self) -> dict[str, Any]:
        """Return Nova's record of each copy, by `server`."""
        prefix = f"{self._open_builder().mark} "
        rows = list_collection(self.api, NOVA, "/servers/detail", "servers")
        marks = ((row["metadata"].get(MARK_KEY, ""), row) for row in rows)
        return {mark.removeprefix(prefix): row for mark, row in marks if mark.startswith(prefix)}

    def list_volumes(self, server: str) -> list[str]:
        prefix = self._open_builder(server).prefix
        rows = list_collection(self.api, CINDER, "/volumes", "volumes")
        return [row["id"] for row in rows if (row["name"] or "").startswith(prefix)]

    def build_networks(
        self, servers: Sequence[ServerDescription], reserved: Collection[str], edge: str
    ) -> tuple[dict[str, str], dict[str, list[str]]]:
        """Copy and route the servers' networks. Return the copies' IDs, and each subnet's next hops on `edge`.

        Each network has a router of its own, because two projects may use the same addresses.
        """
        builder, hops = self._open_builder(), dict[str, list[str]]()
        copies = builder.copy_networks(servers, reserved) | builder.copy_groups(servers)
        for server, port in ((one, port) for one in servers for port in one.ports):
            for subnet in {*port.addresses.values()} - {*hops}:
                # A firewall appliance is its subnet's gateway itself.
                if (gateway := server.subnets[subnet]["gateway_ip"]) and gateway not in reserved:
                    uplink = {"network_id": edge, "enable_snat": False}
                    router = builder.ensure("router", port.network, external_gateway_info=uplink)
                    builder.route_subnets(router["id"], [copies[subnet]])
                    hops[subnet] = [one["ip_address"] for one in router["external_gateway_info"]["external_fixed_ips"]]
        return copies, hops

    def restore_volumes(self, server: str, manifest: Manifest) -> list[str]:
        """Return the copy's volumes, which may exist already. Raises GateRefused if the server has others too.

        This is why two controllers never start two copies, even without any lock. Each lists the volumes after it has
        made its own, so only one set of them can pass, and Cinder gives a volume to only one server.
        """
        volumes = self._open_builder(server).restore_volumes(manifest)
        if others := " ".join(sorted({*self.list_volumes(server)} - {*volumes})):
            raise GateRefused(
                Text(
                    "an earlier failover, or another command, has made other volumes for this server",
                    "先前的切换或另一个命令已为该服务器创建了其他云硬盘",
                ),
                code="server-copy-duplicate",
                where=f"{self.api.site}: {manifest.server.name}",
                fix=Text(
                    f"if no other command runs and you do not need their data, run: openstack volume delete {others}",
                    f"若没有其他命令在运行，且不需要其中的数据，请执行：openstack volume delete {others}",
                ),
            )
        return volumes

    def start_copy(
        self, server: str, described: ServerDescription, volumes: list[str], copies: dict[str, str], zone: str | None
    ) -> str:
        builder = self._open_builder(server)
        ports = builder.copy_ports(described, copies)
        return builder.start_server(described, described.name, volumes, ports, availability_zone=zone)

    def provide_floating(self, server: str, described: ServerDescription, edge: str) -> dict[str, str]:
        """Give each port of a copy a floating address if the original has one. Return them by the original's."""
        mark, changed = self._open_builder(server).mark, dict[str, str]()
        for port in (port for port in described.ports if port.floating):
            own = {"port_id": self._list("port", mark, mac_address=port.mac)[0]["id"]}
            body = {"floatingip": own | {"floating_network_id": edge, "description": mark}}
            rows = self._list("floatingip", mark, **own)
            row = rows[0] if rows else self.api.send(NEUTRON, "POST", "/floatingips", body)["floatingip"]
            changed |= dict.fromkeys(port.floating, row["floating_ip_address"])
        return changed

    def remove_copy(self, server: str) -> None:
        """Delete a copy with its volumes, and the networks that no copy uses any more."""
        api, mark = self.api, self._open_builder(server).mark
        if copy := self.list_copies().get(server):
            delete_server(api, copy["id"])
        for volume in self.list_volumes(server):
            if found := api.find(CINDER, f"/volumes/{volume}"):
                delete_volume(api, found["volume"])
        for kind in ("floatingip", "port"):
            self._delete(kind, self._list(kind, mark))
        self._remove_unused_networks()

    def _remove_unused_networks(self) -> None:
        mark = self._open_builder().mark
        networks = self._list("network", mark)
        for network in networks[:]:
            ports = list_collection(self.api, NEUTRON, "/ports", "ports", {"network_id": network["id"]})
            if all(port["device_owner"].startswith("network:") for port in ports):
                routers = self._list("router", mark, name=network["name"])
                for port in ports:
                    if port["device_id"] in {router["id"] for router in routers}:
                        path = f"/routers/{port['device_id']}/remove_router_interface"
                        self.api.send(NEUTRON, "PUT", path, {"port_id": port["id"]})
                self._delete("router", routers)
                self._delete("network", [network])
                networks.remove(network)
        if not networks:  # until then, the rules of a group in use may refer to any of them
            self._delete("security_group", self._list("security_group", mark))

    def _open_builder(self, server: str = "") -> ServerBuilder:
        """Return the builder of a server's own resources or, without one, of those that the copies share."""
        words = ("govcloud-failover", self.cloud, *filter(None, [server]))
        return ServerBuilder(self.api, " ".join(words), ".".join(words), MARK_KEY)

    def _list(self, kind: str, mark: str, **fields: str) -> list[Any]:
        query = {"description": mark, "project_id": self.api.project_id, **fields}
        rows = list_collection(self.api, NEUTRON, f"/{kind.replace('_', '-')}s", f"{kind}s", query)
        return [row for row in rows if row["description"] == mark]  # Neutron can ignore a filter

    def _delete(self, kind: str, rows: Sequence[Any]) -> None:
        for row in rows:
            self.api.send(NEUTRON, "DELETE", f"/{kind.replace('_', '-')}s/{row['id']}")
