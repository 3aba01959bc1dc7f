"""Brings an application's servers back from their copies. The old servers keep their disks, and never run again.

Cinder cannot write to a stopped server's root volume. So the changes go into clones of the old disks, from which a
successor boots with the old server's ports.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, SiteUnreachable
from govcloud.text import Text, make_printable
from operations.protection import replicate
from operations.protection.failover import (
    MoveResult,
    Route,
    ShowProgress,
    build_stale_error,
    compute_bandwidth,
    make_point,
)
from operations.protection.failover_journal import (
    FailoverJournal,
    build_server_entry,
    fence_returned_source,
    record_run,
)
from operations.protection.failover_plan import ONE_WAY, ServerState
from operations.protection.movers import MoverFleet
from playbooks.host.disks.calls import Disk, Lease, RequireLease
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi, connect_to_site, list_collection
from stacks.recovery_points.boot import ServerBuilder, choose_flavor
from stacks.recovery_points.description import REPLACED_BY, SourceDisk, SourcePort, describe_server, find_server
from stacks.recovery_points.failover_site import RETURNED, RETURNING, RUNNING, FailoverSite
from stacks.recovery_points.fencing import find_port, read_server, release_server, stop_server
from stacks.recovery_points.pause import read_state
from stacks.recovery_points.storage import (
    TIMEOUT_S,
    OwnStorage,
    attach_volume,
    await_cinder,
    await_state,
    build_storage_name,
    delete_volume,
    detach_volume,
)

MARK_KEY, POSITION = "govcloud_failback", "position"


class ServerReturn:
    """The failback of one server. Creating it only reads, and raises GovcloudError if the failback is not possible."""

    def __init__(self, fleet: MoverFleet, state: ServerState) -> None:
        assert state.failover
        self.fleet, self.state, self.server, self.failover = fleet, state, state.server, state.failover
        self.original = self.failover.point.manifest.server
        self.source = fleet.connect(self.server.site)
        self.target = FailoverSite(fleet.connect(self.server.target), fleet.cloud.name)
        self.old = self.failover.subject or find_server(self.source, self.server.id, self.server.project)["id"]
        self.has_data = self.failover.phase == RETURNING or bool(state.copy or self.target.list_volumes(self.server.id))
        if self.has_data and self.failover.phase != RETURNED:
            if self.failover.is_at_target:
                self._require_copy()
            self.tenant = self._connect_to_project()
            self.clones = OwnStorage(self.tenant, f"failback-{self.old}")
            if self.failover.is_at_target:
                self._require_room()

    @property
    def must_send(self) -> bool:
        return self.has_data and self.failover.is_at_target

    def _refuse(self, what: Text, fix: Text) -> GateRefused:
        return GateRefused(what, code="failback-not-possible", where=self.state.name, fix=fix)

    def _require_copy(self) -> None:
        see = "docs/runbooks/recover.md#give-up-a-copy"
        if not self.server.application.spec.servers:
            raise self._refuse(ONE_WAY, Text(f"see {see}", f"见 {see}"))
        if self.failover.phase != RUNNING or not self.state.copy:
            raise self._refuse(
                Text("its failover is unfinished, or its copy was deleted", "其切换尚未完成，或其副本已被删除"),
                Text(f"run `govcloud recover` first, or see {see}", f"请先执行 `govcloud recover`，或见 {see}"),
            )

    def _connect_to_project(self) -> SiteApi:
        project, why = self.server.project, Text("its login is bound to another project", "其登录绑定于其他项目")
        try:
            if (api := connect_to_site(self.fleet.cloud, self.server.site, project)).project_id == project:
                return api
        except SiteUnreachable:
            raise
        except GovcloudError as error:
            why = error.what
        grant = f"openstack role add --user ACCOUNT --project {project} member"
        raise self._refuse(
            Text(
                f"the account of clouds.yaml cannot work in the server's project: {why.en}",
                f"clouds.yaml 中的账户无法在该服务器的项目中操作：{why.zh}",
            ),
            Text(f"log in with a password, and grant a role: {grant}", f"请用口令登录，并授予角色：{grant}"),
        )

    def _require_room(self) -> None:
        """The stopped server still counts against its project's quota."""
        choose_flavor(self.tenant, self.original)
        limits = self.tenant.send(NOVA, "GET", "/limits")["limits"]["absolute"]
        for name, maximum, used, needed in (
            ("instances", "maxTotalInstances", "totalInstancesUsed", 1),
            ("cores", "maxTotalCores", "totalCoresUsed", self.original.vcpus),
            ("ram", "maxTotalRAMSize", "totalRAMUsed", self.original.ram_mb),
        ):
            if 0 <= limits[maximum] < limits[used] + needed:
                command = f"openstack quota set --{name} {limits[used] + needed} {self.server.project}"
                raise self._refuse(
                    Text("the project's quota has no room for a successor", "项目配额不足以创建接替的服务器"),
                    Text(f"raise it: {command}", f"请提高配额：{command}"),
                )
        for port in self.original.ports:
            if (found := find_port(self.source, port)) and found["device_id"] not in {"", self.old}:
                raise self._refuse(
                    Text(f"another server has its port {found['id']}", f"其端口 {found['id']} 已被其他服务器占用"),
                    Text("detach the port from that server", "请从该服务器上卸下此端口"),
                )

    def send_changes(self, lease: Lease, show: ShowProgress) -> int:
        """Make the clones equal to snapshots of the copy's disks, and return the bytes sent."""
        fleet, server, department, sent = self.fleet, self.server, self.server.application.department, 0
        staging = OwnStorage(self.target.api, build_storage_name(fleet.cloud.name, server.id, "failback"))
        staging.remove()
        disks, unused = self._describe_disks(), self.clones.list_volumes()
        with fleet.use(server.target, department) as reader, fleet.use(server.site, department) as writer:
            for position, disk in enumerate(disks):
                snapshot = staging.start_snapshot(disk.volume)
                clone = self._provide_clone(position, disk, unused)
                await_cinder(staging.api, "snapshot", snapshot, "available", size_gb=disk.size_gb)
                volume, size = staging.create_volume(disk.size_gb, snapshot_id=snapshot), disk.size_gb * replicate.GIB
                attach_volume(reader.api, volume["id"], reader.server)
                attach_volume(writer.api, clone, writer.server)
                ends = (reader, Disk(volume["id"], size)), (writer, Disk(clone, size))
                rate = compute_bandwidth(fleet, server)
                sent += replicate.scan_disk(fleet, *ends, lease, rate, partial(show, server)).sent
                detach_volume(writer.api, clone)
                staging.remove()
            for row in unused:
                delete_volume(self.source, row)
            writer.hosts.call(writer.name, RequireLease(lease))
        return sent

    def _describe_disks(self) -> Sequence[SourceDisk]:
        api = self.target.api
        return describe_server(api, find_server(api, self.state.copy["id"], api.project_id)).disks

    def _provide_clone(self, position: int, disk: SourceDisk, unused: list[Any]) -> str:
        """Return the volume for the copy's disk, and take it from `unused`. It is blank if no old volume fits."""
        for row in unused:
            is_fitting = (row["metadata"].get(POSITION), row["size"]) == (str(position), disk.size_gb)
            if is_fitting and not row["status"].startswith(("error", "deleting")):
                unused.remove(row)
                return str(row["id"])
        old = next((one.volume for one in self.original.disks[position : position + 1]), "")
        found = old and self.tenant.find(CINDER, f"/volumes/{old}")
        origin: dict[str, Any] = {"availability_zone": self.fleet.cloud.sites[self.server.site].volume_zone}
        if found and found["volume"]["size"] <= disk.size_gb:
            origin = {"source_volid": old}
        return str(self.clones.create_volume(disk.size_gb, metadata={POSITION: str(position)}, **origin)["id"])

    def commit(self) -> None:
        """Give the data to the source. From now on nothing starts the copy, or fences the source, without approval."""
        server, point = self.server, self.failover.point
        if self.has_data and read_state(self.target.api, self.state.copy["id"]) != "SHUTOFF":
            raise build_stale_error(server.label)
        phase = RETURNING if self.has_data else RETURNED
        self.target.record_phase(server.id, point, phase, self.old)
        if not self.has_data and self.target.list_volumes(server.id):  # a failover is starting the copy just now
            self.target.record_phase(server.id, point, self.failover.phase)
            raise build_stale_error(server.label)
        self.failover = replace(self.failover, phase=phase, subject=self.old)

    def start(self) -> str:
        """Start the server that serves at the source from now on, and return its ID."""
        if self.failover.phase == RETURNED:
            release_server(self.source, self.failover.subject)
            return self.failover.subject
        if not (old := read_server(self.source, self.old)):
            raise build_stale_error(self.server.label)
        clones = sorted(self.clones.list_volumes(), key=lambda row: int(row["metadata"][POSITION]))
        volumes, ports = [row["id"] for row in clones], [self._take_port(port) for port in self.original.ports]
        builder = ServerBuilder(self.tenant, f"govcloud-failback {self.old}", "", MARK_KEY)
        builder.make_bootable(volumes[0], self.original)
        fields = {
            "availability_zone": old["OS-EXT-AZ:availability_zone"] or None,
            "metadata": {key: value for key, value in old["metadata"].items() if key != REPLACED_BY},
        }
        successor = builder.start_server(self.original, make_printable(old["name"]), volumes, ports, **fields)
        self.source.send(NOVA, "POST", f"/servers/{self.old}/metadata", {"metadata": {REPLACED_BY: successor}})
        self.target.record_phase(self.server.id, self.failover.point, RETURNED, successor)
        return successor

    def _take_port(self, port: SourcePort) -> str:
        """Detach and enable a port of the old server. Nova deletes one that it created, so that is made again."""
        api = self.source

        def read_holder() -> str:
            return "attached" if (find_port(api, port) or {}).get("device_id") == self.old else ""

        if read_holder():
            api.send(NOVA, "DELETE", f"/servers/{self.old}/os-interface/{find_port(api, port)['id']}")
            await_state(api, f"port {port.mac}", read_holder, ("",), TIMEOUT_S)
        if not (found := find_port(api, port)):
            same = {key: key for key in (port.network, *port.addresses.values(), *port.groups)}
            owner = {"project_id": self.server.project, "name": "", "description": ""}
            alone = self.original.model_copy(update={"ports": (port,)})
            found = {"id": ServerBuilder(api, MARK_KEY, "").copy_ports(alone, same, **owner)[0]}
        api.send(NEUTRON, "PUT", f"/ports/{found['id']}", {"port": {"admin_state_up": True}})
        for address in port.floating:
            for row in list_collection(api, NEUTRON, "/floatingips", "floatingips", {"floating_ip_address": address}):
                if not row["port_id"] and row["project_id"] == self.server.project:
                    api.send(NEUTRON, "PUT", f"/floatingips/{row['id']}", {"floatingip": {"port_id": found["id"]}})
        return str(found["id"])


def plan_failback(fleet: MoverFleet, application: str) -> list[ServerReturn]:
    """Return the failback of an application's servers that have failed over. Raises GovcloudError."""
    returns = []
    for server in fleet.deployed.list_protected_servers([application]):
        target = FailoverSite(fleet.connect(server.target), fleet.cloud.name)
        state = ServerState(server, target.read_points(server.id), target.list_copies().get(server.id))
        returns += [ServerReturn(fleet, state)] if state.failover else []
    if not returns:
        what = Text("no server of this application has failed over", "该应用没有已切换的服务器")
        raise GateRefused(what, code="nothing-to-recover", where=application)
    return returns


def fail_back(fleet: MoverFleet, returns: Sequence[ServerReturn], show: ShowProgress, result: MoveResult) -> None:
    """Run a failback. Raises GovcloudError; `result` has what was done. It can be killed, and planned again."""
    servers = [
        build_server_entry(one.server, one.state.name, "failback" if one.has_data else "give-up") for one in returns
    ]
    with record_run(fleet.deployed, "failback", servers) as run, ExitStack() as stack:
        result.journal, leases = run.path, {}
        for one in returns:
            mover = stack.enter_context(fleet.use(one.server.site, one.server.application.department))
            leases[one] = stack.enter_context(mover.hold_lease("failback", one.server.id))
            now = one.target.read_failover(one.server.id)
            if not now or (now.point.id, now.phase) != (one.failover.point.id, one.failover.phase):
                raise build_stale_error(one.server.label)
            fence_returned_source(fleet, one.server, one.failover.point)
        stopped_at = _send_all(run, {one: lease for one, lease in leases.items() if one.must_send}, show)
        for one in (one for one in returns if one.failover.is_at_target):
            with run.step("commit", one.server):
                one.commit()
        for one in returns:
            with run.step("return", one.server, replaces=one.old) as facts:
                facts |= {"id": one.start(), "seconds": round(time.monotonic() - stopped_at, 1)}
            result.servers[one.server.id] = facts
        routed = ((one.server.site, subnet) for one in returns for subnet in one.original.subnets.values())
        result.add_routes(run, (Route(subnet["cidr"], site) for site, subnet in routed if subnet["gateway_ip"]))
        for one in returns:
            make_point(fleet, run, one.server, show)  # until then, the copy is the only other place with the data
            with run.step("remove", one.server):
                one.target.remove_copy(one.server.id)
                one.target.remove_notes(one.server.id)


def _send_all(run: FailoverJournal, leases: dict[ServerReturn, Lease], show: ShowProgress) -> float:
    """Send the changes while the copies run, stop them, and send the rest. Return the time of the stop."""

    def send(one: ServerReturn) -> None:
        with run.step("send", one.server) as facts:
            facts["sent_bytes"] = one.send_changes(leases[one], show)

    for one in leases:
        if one.state.copy["status"] != "SHUTOFF":
            send(one)
    stopped_at = time.monotonic()
    for one in reversed(leases):
        with run.step("stop-copy", one.server):
            stop_server(one.target.api, one.state.copy["id"])
    for one in leases:
        send(one)
    return stopped_at
