"""The Nova compute driver that boots servers as lab hosts; servers that need no boot exist only in the database."""

# ruff: noqa: ARG002 - the signatures are nova's

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from govlab import rooms

rooms.make_packages_importable()

from nova import conf, exception, objects
from nova.compute import power_state, task_states, vm_states
from nova.image import glance
from nova.virt import event, hardware

from govcloud.errors import GovcloudError
from govlab.bases import BaseImageCache, BaseImageUnavailable
from govlab.border import EdgeRouterClient
from govlab.hosts import DeclaredCapacityDriver
from govlab.watch import HostStopWatcher
from lab.hosts import cgroups, disks, qemu
from lab.hosts.disk_copies import export_root_disk
from lab.hosts.machine import LabMachine
from lab.hosts.spec import DEFAULT_CDROM_BUS, DEFAULT_DISK_GB, MachineSpec, read_nic, read_volume, read_volumes
from lab.power_state import INTERRUPTED_MARKER

MARK = "govcloud_service"
IMAGE_MARK = "image_govlab_boot"
"""The servers of an image with the property `govlab_boot` boot in every boot mode."""
CONSOLE_BYTES = 100 * 1024
REBOOT_GRACE_S = 20
BASES = BaseImageCache()
EDGE_ROUTER = EdgeRouterClient()


class HostFailed(exception.NovaException):
    """A server's host could not be started, or cannot do what was requested."""

    msg_fmt = "%(reason)s"


class BootingHost(DeclaredCapacityDriver):
    """A compute driver that boots containers; they survive a Nova restart and are found again by server UUID."""

    def init_host(self, host: str) -> None:
        self._watch = HostStopWatcher(self._on_host_stopped)
        self._interrupted: list[str] = []
        super().init_host(host)

    def _adopt(self, server: objects.Instance) -> None:
        super()._adopt(server)
        machine = self._machine(server)
        if machine.running():
            self._watch_host(server.uuid)
        elif server.vm_state == vm_states.ACTIVE and not server.task_state and self._should_boot(server):
            machine.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            (machine.folder / INTERRUPTED_MARKER).touch()
            self._interrupted.append(server.uuid)

    def report_interrupted_hosts(self) -> None:
        """Have Nova mark the servers that it found dead as SHUTOFF, as its periodic power state check would."""
        while self._interrupted:
            self._on_host_stopped(self._interrupted.pop())

    def _machine(self, server: objects.Instance) -> LabMachine:
        return LabMachine(conf.CONF.govlab.namespace, Path(conf.CONF.govlab.folder) / server.uuid)

    def _should_boot(self, server: objects.Instance) -> bool:
        """Return whether the server has a host or should get one. A server without an image boots from a volume."""
        if self._machine(server).known or not server.image_ref:
            return True
        return conf.CONF.govlab.boot == "all" or MARK in server.metadata

    def _watch_host(self, uuid: str) -> None:
        name = f"{conf.CONF.govlab.namespace}/{uuid}"
        self._watch.add(uuid, cgroups.events_file(name))
        if not cgroups.is_populated(name):
            self._on_host_stopped(uuid)

    def _on_host_stopped(self, uuid: str) -> None:
        """Notify Nova that a server's container has powered itself off or was killed."""
        self.emit_event(event.LifecycleEvent(uuid, event.EVENT_LIFECYCLE_STOPPED))

    def default_root_device_name(self, *_: Any) -> str:
        return "/dev/vda"

    def spawn(self, context: Any, instance: objects.Instance, *args: Any, power_on: bool = True, **kwargs: Any) -> None:
        super().spawn(context, instance, *args, power_on=power_on, **kwargs)
        if power_on and (self._should_boot(instance) or IMAGE_MARK in instance.system_metadata):
            try:
                self._start(instance, kwargs.get("network_info"), kwargs.get("block_device_info"))
            except HostFailed as failed:
                raise exception.BuildAbortException(instance_uuid=instance.uuid, reason=str(failed)) from failed

    def _start(self, server: objects.Instance, network_info: Any, block_device_info: Any) -> None:
        machine = self._machine(server)
        try:
            if not machine.known:
                machine.save(self._build_spec(server, network_info, block_device_info))
            machine.resize(server.flavor.memory_mb)
            machine.boot()
        except (GovcloudError, BaseImageUnavailable, OSError) as error:
            raise HostFailed(reason=str(error)) from error
        (machine.folder / INTERRUPTED_MARKER).unlink(missing_ok=True)
        self._watch_host(server.uuid)
        EDGE_ROUTER.request_resync()

    def _build_spec(self, server: objects.Instance, network_info: Any, block_device_info: Any) -> MachineSpec:
        return MachineSpec(
            uuid=server.uuid,
            name=server.hostname,
            base=str(BASES.find(server.image_ref)) if server.image_ref else "",
            memory_mb=server.flavor.memory_mb,
            vcpus=server.flavor.vcpus,
            key=server.key_data,
            user_data=server.user_data,
            metadata=dict(server.metadata),
            cards=tuple(read_nic(index, vif) for index, vif in enumerate(network_info or ())),
            volumes=read_volumes(block_device_info),
            disk_gb=server.flavor.root_gb or DEFAULT_DISK_GB,
            cdrom_bus=server.system_metadata.get("image_hw_cdrom_bus", DEFAULT_CDROM_BUS),
            has_guest_agent=server.image_meta.properties.get("hw_qemu_guest_agent", False),
        )

    def power_on(self, context: Any, instance: objects.Instance, network_info: Any, *args: Any, **kwargs: Any) -> None:
        super().power_on(context, instance, network_info, *args, **kwargs)
        if self._should_boot(instance):
            self._start(instance, network_info, args[0] if args else kwargs.get("block_device_info"))

    def power_off(self, instance: objects.Instance, timeout: int = 0, retry_interval: int = 0) -> None:
        super().power_off(instance, timeout, retry_interval)
        self._stop(instance, timeout)

    def _stop(self, server: objects.Instance, grace: float) -> None:
        self._watch.drop(server.uuid)
        self._machine(server).stop(grace)

    def reboot(
        self,
        context: Any,
        instance: objects.Instance,
        network_info: Any,
        reboot_type: str,
        block_device_info: Any = None,
        **kwargs: Any,
    ) -> None:
        self._stop(instance, REBOOT_GRACE_S if reboot_type == "SOFT" else 0)
        self.power_on(context, instance, network_info, block_device_info)

    def destroy(self, context: Any, instance: objects.Instance, *args: Any, **kwargs: Any) -> None:
        super().destroy(context, instance, *args, **kwargs)
        self._watch.drop(instance.uuid)
        self._machine(instance).remove()

    def get_info(self, instance: objects.Instance, use_cache: bool = True) -> hardware.InstanceInfo:  # noqa: FBT001, FBT002 - nova's signature
        found = super().get_info(instance, use_cache)
        machine = self._machine(instance)
        if not self._should_boot(instance):
            return found
        if not machine.running():
            return hardware.InstanceInfo(state=power_state.SHUTDOWN)
        return hardware.InstanceInfo(state=power_state.PAUSED if machine.is_paused() else power_state.RUNNING)

    def get_instance_diagnostics(self, instance: objects.Instance) -> objects.Diagnostics:
        """Report the container's real CPU time. A server that is not booted has no CPU counters."""
        found, machine = super().get_instance_diagnostics(instance), self._machine(instance)
        found.cpu_details, found.num_cpus = [], 0
        if machine.running():
            share = cgroups.read_cpu_nanoseconds(machine.group) // instance.flavor.vcpus
            for number in range(instance.flavor.vcpus):
                found.add_cpu(id=number, time=share)
        return found

    def pause(self, instance: objects.Instance) -> None:
        self._freeze(instance, frozen=True)

    def unpause(self, instance: objects.Instance) -> None:
        self._freeze(instance, frozen=False)

    def suspend(self, context: Any, instance: objects.Instance) -> None:
        self._freeze(instance, frozen=True)

    def resume(self, context: Any, instance: objects.Instance, *args: Any, **kwargs: Any) -> None:
        self._freeze(instance, frozen=False)

    def _freeze(self, server: objects.Instance, *, frozen: bool) -> None:
        machine = self._machine(server)
        if machine.known:
            machine.set_paused(paused=frozen)

    def quiesce(self, context: Any, instance: objects.Instance, image_meta: Any) -> None:
        self._freeze_file_systems(instance, frozen=True)

    def unquiesce(self, context: Any, instance: objects.Instance, image_meta: Any) -> None:
        self._freeze_file_systems(instance, frozen=False)

    def _freeze_file_systems(self, server: objects.Instance, *, frozen: bool) -> None:
        machine = self._machine(server)
        if not machine.is_virtual:
            raise exception.InstanceQuiesceNotSupported(instance_id=server.uuid)
        if not machine.spec.has_guest_agent:
            raise exception.QemuGuestAgentNotEnabled
        try:
            qemu.freeze_file_systems(machine.folder, frozen=frozen)
        except (GovcloudError, OSError) as error:
            raise exception.InternalError(f"the guest agent failed: {error}") from error

    def snapshot(self, context: Any, instance: objects.Instance, image_id: str, update_task_state: Any) -> None:
        """Upload a virtual machine's root disk. For any other server, Nova deletes the image that it has prepared."""
        machine = self._machine(instance)
        if not machine.is_virtual:
            if instance.task_state == task_states.SHELVING:  # such a server returns with a new disk
                super().snapshot(context, instance, image_id, update_task_state)
                return
            raise HostFailed(reason="the lab can make an image only of a server that runs as a virtual machine")
        update_task_state(task_state=task_states.IMAGE_PENDING_UPLOAD)
        with tempfile.TemporaryDirectory(dir=machine.folder) as folder:
            export_root_disk(machine, file := Path(folder, "image.qcow2"))
            update_task_state(task_state=task_states.IMAGE_UPLOADING, expected_state=task_states.IMAGE_PENDING_UPLOAD)
            with file.open("rb") as data:
                glance.API().update(context, image_id, {"disk_format": "qcow2", "container_format": "bare"}, data)

    def attach_volume(
        self,
        context: Any,
        connection_info: dict[str, Any],
        instance: objects.Instance,
        mountpoint: str,
        *args: Any,
        **kwargs: Any,
    ) -> None:
        super().attach_volume(context, connection_info, instance, mountpoint, *args, **kwargs)
        machine = self._machine(instance)
        if machine.known:
            machine.attach_volume(read_volume(connection_info, mountpoint))

    def detach_volume(
        self,
        context: Any,
        connection_info: dict[str, Any],
        instance: objects.Instance,
        mountpoint: str,
        encryption: Any = None,
    ) -> None:
        super().detach_volume(context, connection_info, instance, mountpoint, encryption)
        machine = self._machine(instance)
        if machine.known:
            machine.detach_volume(mountpoint)

    def extend_volume(self, context: Any, connection_info: dict[str, Any], *args: Any) -> None:
        disks.resize_loop_device(connection_info["data"]["device_path"])

    def attach_interface(self, context: Any, instance: objects.Instance, image_meta: Any, vif: Any) -> None:
        super().attach_interface(context, instance, image_meta, vif)
        machine = self._machine(instance)
        if machine.known:
            machine.attach_nic(read_nic(machine.next_nic_index(), vif))
            EDGE_ROUTER.request_resync()

    def detach_interface(self, context: Any, instance: objects.Instance, vif: Any) -> None:
        super().detach_interface(context, instance, vif)
        machine = self._machine(instance)
        if machine.known:
            machine.detach_nic(vif["id"])
            EDGE_ROUTER.request_resync()

    def get_console_output(self, context: Any, instance: objects.Instance) -> bytes:
        machine = self._machine(instance)
        if not machine.known:
            return super().get_console_output(context, instance).encode()
        # The journal comes first, so that a caller who requests only the last lines still gets the SSH host keys.
        return (machine.journal().encode() + machine.read_console())[-CONSOLE_BYTES:]

    def migrate_disk_and_power_off(
        self,
        context: Any,
        instance: objects.Instance,
        dest: str,
        flavor: Any,
        network_info: Any,
        block_device_info: Any = None,
        timeout: int = 0,
        retry_interval: int = 0,
    ) -> None:
        self._stop(instance, timeout)

    def finish_revert_migration(
        self,
        context: Any,
        instance: objects.Instance,
        network_info: Any,
        migration: Any,
        block_device_info: Any = None,
        power_on: bool = True,  # noqa: FBT001, FBT002 - nova's signature
    ) -> None:
        super().finish_revert_migration(context, instance, network_info, migration, block_device_info, power_on)
        if power_on and self._should_boot(instance):
            self._start(instance, network_info, block_device_info)

    def confirm_migration(self, context: Any, migration: Any, instance: objects.Instance, network_info: Any) -> None:
        if migration.source_compute != migration.dest_compute:
            self.instances.pop(instance.uuid, None)  # the container now belongs to the destination compute host

    def check_can_live_migrate_destination(self, context: Any, instance: objects.Instance, *args: Any) -> Any:
        if self._should_boot(instance):
            raise exception.MigrationPreCheckError(
                reason="the lab cannot live-migrate a server that runs as a container"
            )
        return super().check_can_live_migrate_destination(context, instance, *args)
