"""Brings an application's servers back from their copies: existing ones as successors, and declared ones in place."""

import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, OutsideFailed, SiteUnreachable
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
from operations.protection.failover_plan import ServerState
from operations.protection.movers import MoverFleet
from playbooks.host.disks.calls import Disk, Lease, RequireLease
from stacks.isolated_network.api import CINDER, NEUTRON, NOVA, SiteApi, connect_to_site, list_collection
from stacks.recovery_points.boot import ServerBuilder, choose_flavor
from stacks.recovery_points.capture import capture_disks
from stacks.recovery_points.description import (
    REPLACED_BY,
    SourceDisk,
    SourcePort,
    describe_server,
    find_server,
    read_image,
)
from stacks.recovery_points.failover_site import RETURNED, RETURNING, RUNNING, FailoverSite
from stacks.recovery_points.fencing import find_port, read_server, release_server, stop_server
from stacks.recovery_points.pause import read_state
from stacks.recovery_points.rebuild import await_idle, rebuild_server, upload_volume
from stacks.recovery_points.storage import (
    TIMEOUT_S,
    OwnStorage,
    Purpose,
    attach_volume,
    await_cinder,
    await_state,
    build_storage_name,
    delete_volume,
    detach_volume,
    format_suffix,
)

MARK_KEY, POSITION, SAVED_FOR = "govcloud_failback", "position", "saved_for"


class ServerReturn(ABC):
    """The failback of one server. Creating it only reads, and raises GovcloudError if the failback is not possible."""

    def __init__(self, fleet: MoverFleet, state: ServerState) -> None:
        assert state.failover
        self.fleet, self.state, self.server, self.failover = fleet, state, state.server, state.failover
        self.original = self.failover.point.manifest.server
        self.source = fleet.connect(self.server.site)
        self.target = FailoverSite(fleet.connect(self.server.target), fleet.cloud.name)
        self.old = self.failover.subject or find_server(self.source, self.server.id, self.server.project)["id"]
        self.has_data = self.failover.phase == RETURNING or bool(state.copy or self.target.list_volumes(self.server.id))
        if self.must_send:
            self._require_copy()
        self._check_source()
        self.subject = self.old

    @property
    def must_send(self) -> bool:
        return self.has_data and self.failover.is_at_target

    def _refuse(self, what: Text, fix: Text) -> GateRefused:
        return GateRefused(what, code="failback-not-possible", where=self.state.name, fix=fix)

    def _require_copy(self) -> None:
        see = "docs/runbooks/recover.md#give-up-a-copy"
        if self.failover.phase != RUNNING or not self.state.copy:
            raise self._refuse(
                Text("its failover is unfinished, or its copy was deleted", "其切换尚未完成，或其副本已被删除"),
                Text(f"run `govcloud recover` first, or see {see}", f"请先执行 `govcloud recover`，或见 {see}"),
            )

    def send_changes(self, lease: Lease, show: ShowProgress, *, is_last: bool) -> int:
        """Make volumes at the source equal to snapshots of the copy's disks, and return the bytes sent."""
        fleet, server, department, sent = self.fleet, self.server, self.server.application.department, 0
        staging = OwnStorage(self.target.api, build_storage_name(fleet.cloud.name, server.id, "failback"))
        staging.remove()
        volumes = self._provide_volumes(disks := self._describe_disks())
        with fleet.use(server.target, department) as reader, fleet.use(server.site, department) as writer:
            for disk, written in zip(disks, volumes, strict=True):
                snapshot = staging.start_snapshot(disk.volume)
                await_cinder(staging.api, "snapshot", snapshot, "available", size_gb=disk.size_gb)
                volume, size = staging.create_volume(disk.size_gb, snapshot_id=snapshot), disk.size_gb * replicate.GIB
                attach_volume(reader.api, volume["id"], reader.server)
                attach_volume(writer.api, written, writer.server)
                ends = (reader, Disk(volume["id"], size)), (writer, Disk(written, size))
                rate = compute_bandwidth(fleet, server)
                sent += replicate.scan_disk(fleet, *ends, lease, rate, partial(show, server)).sent
                detach_volume(writer.api, written)
                staging.remove()
            if is_last:
                self._finish_volumes(volumes)
            writer.hosts.call(writer.name, RequireLease(lease))
        return sent

    def _describe_disks(self) -> Sequence[SourceDisk]:
        api = self.target.api
        return describe_server(api, find_server(api, self.state.copy["id"], api.project_id)).disks

    def commit(self) -> None:
        """Give the data to the source. From now on nothing starts the copy, or fences the source, without approval."""
        server, point = self.server, self.failover.point
        if self.has_data and read_state(self.target.api, self.state.copy["id"]) != "SHUTOFF":
            raise build_stale_error(server.label)
        phase = RETURNING if self.has_data else RETURNED
        self.target.record_phase(server.id, point, phase, self.subject)
        if not self.has_data and self.target.list_volumes(server.id):  # a failover is starting the copy just now
            self.target.record_phase(server.id, point, self.failover.phase)
            raise build_stale_error(server.label)
        self.failover = replace(self.failover, phase=phase, subject=self.subject)

    @abstractmethod
    def _check_source(self) -> None:
        """Raise GovcloudError if the source cannot take the server back. It only reads."""

    @abstractmethod
    def _provide_volumes(self, disks: Sequence[SourceDisk]) -> list[str]:
        """Return a volume at the source for each of the copy's disks."""

    @abstractmethod
    def _finish_volumes(self, volumes: Sequence[str]) -> None:
        """Prepare the start from volumes that have all of the stopped copy's data."""

    @abstractmethod
    def start(self) -> str:
        """Start the server that serves at the source from now on, and return its ID."""


class SuccessorReturn(ServerReturn):
    """The failback of an existing server, which keeps its disks and never runs again.

    govcloud may not overwrite a server that it did not build, and Cinder cannot write to a stopped server's root
    volume. So the changes go into clones of the old disks, from which a successor boots with the old server's ports.
    """

    def _check_source(self) -> None:
        if self.has_data and self.failover.phase != RETURNED:
            self.tenant = self._connect_to_project()
            self.clones = OwnStorage(self.tenant, f"failback-{self.old}")
            if self.failover.is_at_target:
                self._require_room()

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

    def _provide_volumes(self, disks: Sequence[SourceDisk]) -> list[str]:
        unused = self.clones.list_volumes()
        volumes = [self._provide_clone(position, disk, unused) for position, disk in enumerate(disks)]
        for row in unused:
            delete_volume(self.source, row)
        return volumes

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

    def _finish_volumes(self, volumes: Sequence[str]) -> None:
        ServerBuilder(self.tenant, "", "").make_bootable(volumes[0], self.original)

    def start(self) -> str:
        if self.failover.phase == RETURNED:
            release_server(self.source, self.failover.subject)
            return self.failover.subject
        if not (old := read_server(self.source, self.old)):
            raise build_stale_error(self.server.label)
        clones = sorted(self.clones.list_volumes(), key=lambda row: int(row["metadata"][POSITION]))
        volumes, ports = [row["id"] for row in clones], [self._take_port(port) for port in self.original.ports]
        builder = ServerBuilder(self.tenant, f"govcloud-failback {self.old}", "", MARK_KEY)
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


class InPlaceReturn(ServerReturn):
    """The failback of a declared server. It keeps its ID, port and volume, so that its stack sees no change.

    Its old disks are saved first. The changes go into its data volume, and into a temporary volume with its root disk,
    from whose image Nova rebuilds it. That image is the failover's subject.
    """

    def _open_storage(self, purpose: Purpose, suffix: str = "") -> OwnStorage:
        return OwnStorage(self.source, build_storage_name(self.fleet.cloud.name, self.server.id, purpose) + suffix)

    def _check_source(self) -> None:
        self.old, self.roots = self.server.id, self._open_storage("failback")
        if self.must_send:
            self._require_fitting(self._describe_disks())
        elif self.failover.is_at_target and self.roots.list_volumes():
            raise self._refuse(
                Text("an interrupted failback has begun to overwrite its disks", "中断的回切已开始覆盖其磁盘"),
                Text(
                    "start a copy with `govcloud recover --at`, and fail that back",
                    "请用 `govcloud recover --at` 启动副本，再将其回切",
                ),
            )

    def _require_fitting(self, disks: Sequence[SourceDisk]) -> int:
        """Return the size of the server's root disk. Raises GateRefused unless its own disks can hold `disks`."""
        row = find_server(self.source, self.old, self.server.project)
        sizes = [row["flavor"]["disk"]]
        for disk in self.original.disks[1:]:
            volume = (self.source.find(CINDER, f"/volumes/{disk.volume}") or {}).get("volume", {})
            holders = {one["server_id"] for one in volume.get("attachments", ())} - {self.old}
            # A killed failback leaves the volume on a mover, and only the account's own project has those.
            is_free = all(
                (read_server(self.source, one) or {}).get("tenant_id") == self.source.project_id for one in holders
            )
            sizes.append(volume.get("size", 0) if is_free else 0)
        is_same = {row["id"], self.original.id} == {self.old} and len(disks) == len(sizes)
        if not is_same or any(disk.size_gb > size for disk, size in zip(disks, sizes, strict=True)):
            raise self._refuse(
                Text("the copy's disks do not fit into the server's own", "该服务器自己的磁盘无法容纳副本的磁盘"),
                Text(
                    "detach any volume that was added to the copy, raise `volume_gb` if its volume has grown, and keep"
                    " the server's volume from other servers",
                    "请卸下副本上新增的云硬盘；若已扩容，请加大 `volume_gb`；该服务器的云硬盘不得挂给其他服务器",
                ),
            )
        return int(sizes[0])

    def _provide_volumes(self, disks: Sequence[SourceDisk]) -> list[str]:
        size_gb, data = self._require_fitting(disks), [disk.volume for disk in self.original.disks[1:]]
        # The root volume is made after the old disks are saved, and before one is written. So it proves the saving, but
        # only for this failover, because the server may have run since an earlier one.
        mark = {SAVED_FOR: f"{self.failover.point.id} {self.failover.since.isoformat()}"}
        for row in self.roots.list_volumes():
            if mark.items() <= row["metadata"].items() and not row["status"].startswith(("error", "deleting")):
                await_cinder(self.source, "volume", row["id"], "available", "in-use", size_gb=size_gb)
                return [row["id"], *data]
        site, saved = self.fleet.cloud.sites[self.server.site], self._open_storage("diverged", format_suffix())
        label = self.server.label
        self.fleet.deployed.note(
            Text(f"{label}: saving its disks as {saved.name}", f"{label}：正在把其磁盘保存为 {saved.name}")
        )
        await_idle(self.source, self.old, size_gb)
        capture = capture_disks(saved, site.openstack, self.original, self.server.application.protect, lambda: None)
        if not capture.was_stopped:
            raise build_stale_error(label)
        origin = {"imageRef": capture.sources[0], "availability_zone": site.volume_zone}
        return [self.roots.create_volume(size_gb, metadata=mark, **origin)["id"], *data]

    def _finish_volumes(self, volumes: Sequence[str]) -> None:
        for volume in volumes[1:]:  # a rebuild boots the guest for a moment, so it must have all its disks by then
            attach_volume(self.source, volume, self.old)
        self.subject = upload_volume(self._open_storage("root"), volumes[0], self.server.project)

    def start(self) -> str:
        if self.failover.phase == RETURNING:
            rebuild_server(self.source, self.old, self.failover.subject)
            # This comes before the guest can be reached, so no later rebuild erases a write that it has acknowledged.
            self.target.record_phase(self.server.id, self.failover.point, RETURNED, self.failover.subject)
        release_server(self.source, self.old)
        self.roots.remove()
        with suppress(OutsideFailed):  # Ceph keeps an image from which someone has made another server
            self._open_storage("root").remove_images(keep=read_image(read_server(self.source, self.old)))
        return self.old


def plan_failback(fleet: MoverFleet, application: str) -> list[ServerReturn]:
    """Return the failback of an application's servers that have failed over. Raises GovcloudError."""
    returns: list[ServerReturn] = []
    for server in fleet.deployed.list_protected_servers([application]):
        target = FailoverSite(fleet.connect(server.target), fleet.cloud.name)
        state = ServerState(server, target.read_points(server.id), target.list_copies().get(server.id))
        kind = SuccessorReturn if server.application.spec.servers else InPlaceReturn
        returns += [kind(fleet, state)] if state.failover else []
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

    def send(one: ServerReturn, *, is_last: bool) -> None:
        with run.step("send", one.server) as facts:
            facts["sent_bytes"] = one.send_changes(leases[one], show, is_last=is_last)

    for one in leases:
        if one.state.copy["status"] != "SHUTOFF":
            send(one, is_last=False)
    stopped_at = time.monotonic()
    for one in reversed(leases):
        with run.step("stop-copy", one.server):
            stop_server(one.target.api, one.state.copy["id"])
    for one in leases:
        send(one, is_last=True)
    return stopped_at
