"""One lab host: a systemd-nspawn container on an overlay of its base image, or QEMU if it has a boot disk.

It runs while its cgroup has processes.
"""

from __future__ import annotations

import contextlib
import fcntl
import math
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.polling import poll
from govcloud.text import Text
from lab.commands import COMMAND_TIMEOUT_S, run_command
from lab.hosts import cgroups, disk_faults, disks, image_setup, nics, qemu
from lab.hosts.qemu_image import DISK_NAME
from lab.hosts.seed import seed_host
from lab.hosts.spec import AttachedVolume, MachineSpec, NicSpec, read_spec
from lab.namespaces import NETNS, ensure_namespace, namespace_exists

BOOT_TIMEOUT_S = 10.0
FREEZE_TIMEOUT_S = 5.0
POWER_OFF_RETRY_S = 10.0
CONSOLE_MAX_BYTES = 256 * 1024
POWER_OFF_SIGNAL = signal.SIGRTMIN + 4  # systemd's signal for a clean power-off
# Joins the cgroups and runs the argv stored in a file, again after each reboot (exit code 133).
# Finally it sets the NICs down, because a host that has powered itself off must stop answering.
SUPERVISOR_SCRIPT = """
namespace=$1; words=$2; base=$3; shift 3
for group; do echo $$ > "$group/cgroup.procs"; done
mkdir -p "$base/keeper" && echo $$ > "$base/keeper/cgroup.procs"
run() { echo $BASHPID > "$base/cgroup.procs"; exec "${line[@]}"; }
while mapfile -d "" line < "$words"; (run); [ $? -eq 133 ]; do :; done
ip -n "$namespace" -brief link show type veth |
    while IFS=@ read -r card _; do ip -n "$namespace" link set "$card" down; done
"""
NSPAWN_PROPAGATE_DIR = Path("/run/systemd/nspawn/propagate")
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True)
class LabMachine:
    """A lab host, identified by its site's namespace and by its directory, which is named after the server's UUID."""

    site: str
    folder: Path

    @property
    def uuid(self) -> str:
        return self.folder.name

    @property
    def namespace(self) -> str:
        return f"{self.site}.h-{self.uuid[:13]}"

    @property
    def edge(self) -> str:
        return f"{self.site}.edge"

    @property
    def group(self) -> str:
        return f"{self.site}/{self.uuid}"

    @property
    def root(self) -> Path:
        return self.folder / "root"

    @property
    def root_disk(self) -> Path:
        """The mount point of the host's root disk, which holds all changes to the base image."""
        return self.folder / "own"

    @property
    def root_disk_file(self) -> Path:
        return self.folder / "disk.img"

    @property
    def data_disk_file(self) -> Path:
        """The disk that holds the data of the host's service: its volume, or its root disk if it has none."""
        return next((Path(volume.file) for volume in self.spec.volumes), self.root_disk_file)

    @property
    def console(self) -> Path:
        return self.folder / "console.log"

    @property
    def known(self) -> bool:
        """Whether the host exists, that is, whether its specification (MachineSpec) has been saved."""
        return (self.folder / "spec.json").exists()

    @property
    def spec(self) -> MachineSpec:
        return read_spec(self.folder / "spec.json")

    @property
    def is_virtual(self) -> bool:
        return self.known and (not (base := self.spec.base) or Path(base, DISK_NAME).exists())

    def save(self, spec: MachineSpec) -> None:
        """Save the host's specification to its directory atomically."""
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        draft = self.folder / "spec.new"
        draft.touch(mode=0o600)
        draft.write_text(spec.dump())
        draft.replace(self.folder / "spec.json")

    def running(self) -> bool:
        return cgroups.is_populated(self.group)

    def init_pid(self) -> int | None:
        """Return the PID of the host's init process or of its QEMU, or None if it is not running."""
        return cgroups.find_init_pid(self.group)

    def container_pid(self) -> int | None:
        """Return the PID through which a running container is entered. QEMU's would lead to this machine's files."""
        return None if self.is_virtual else self.init_pid()

    def require_container(self) -> None:
        """Raise WrongUsage for a virtual machine, whose files and processes the lab cannot reach."""
        if self.is_virtual:
            raise WrongUsage(
                Text("the lab can do this only for a container", "实验环境只能对容器执行此操作"),
                code="lab-host-virtual",
                where=self.spec.name,
                fix=Text("log in to this virtual machine over SSH", "请通过 SSH 登录该虚拟机"),
            )

    def boot(self) -> None:
        """Start the host unless it is running, and wait for its init process; raise OutsideFailed if none appears."""
        if self.running():
            return
        spec = self.spec
        if disk_faults.has_disk_fault(self.folder):  # the host died, or was killed with its site
            self.stop()
        if self.is_virtual:
            qemu.create_disks(self.folder, spec)
        else:
            self._mount(Path(spec.base), spec.disk_gb)
        ensure_namespace(self.namespace)
        self._ensure_edge_namespace()
        nics.plug_nics(self.namespace, self.edge, spec.cards, is_virtual=self.is_virtual)
        cgroups.remove(self.group, itself=False)  # child cgroups left by a killed host would block the boot
        cgroups.create(self.group, spec.memory_mb + (qemu.OVERHEAD_MB if self.is_virtual else 0))
        cgroups.freeze(self.group, frozen=False)  # the host may have been killed while it was paused
        self._write_argv(spec)
        self._start()

    def _ensure_edge_namespace(self) -> None:
        try:
            ensure_namespace(self.edge)
        except OutsideFailed:
            if not namespace_exists(self.edge):  # otherwise another host of the site created it concurrently
                raise

    def _mount(self, base: Path, disk_gb: int) -> None:
        disks.mount_root_disk(self.root_disk_file, self.root_disk, disk_gb)
        for folder in (self.root_disk / "upper", self.root_disk / "work", self.root):
            folder.mkdir(exist_ok=True)
        if not self.root.is_mount():
            # A volatile overlay leaves this marker, which blocks a remount. No data is lost unless the machine reboots.
            run_command("rm", "-rf", self.root_disk / "work" / "work" / "incompat")
            layers = f"lowerdir={base}/root,upperdir={self.root_disk}/upper,workdir={self.root_disk}/work,volatile"
            run_command("mount", "-t", "overlay", self.namespace, "-o", layers, self.root)
        seeded = self.folder / "seeded"
        if not seeded.exists():
            seed_host(self.root, self.spec, (base / "user").read_text())
            seeded.touch()

    def _write_argv(self, spec: MachineSpec) -> None:
        disks.write_by_id_links(self.folder / "disk", spec.volumes)
        draft = self.folder / "words.new"
        argv = qemu.build_argv(self.folder, self.namespace, spec) if self.is_virtual else self._nspawn_argv(spec)
        draft.write_bytes(b"\0".join(word.encode() for word in argv))
        draft.replace(self.folder / "words")

    def _nspawn_argv(self, spec: MachineSpec) -> list[str]:
        binds = [f"--bind={disks.ensure_loop_device(volume.file)}:{volume.device}" for volume in spec.volumes]
        binds.append(f"--bind={disks.ensure_fuse_node(self.root_disk)}:/dev/fuse")
        return [
            *("systemd-nspawn", "--quiet", "--boot", "--register=no", "--keep-unit", "--console=pipe"),
            *(f"--directory={self.root}", f"--machine={self.uuid}", f"--hostname={spec.name}"),
            *(f"--network-namespace-path=/run/netns/{self.namespace}", "--resolv-conf=off", "--timezone=off"),
            *("--link-journal=no", "--kill-signal=SIGRTMIN+4", "--capability=CAP_NET_ADMIN"),
            "--system-call-filter=fanotify_init fanotify_mark",  # for replicated folders, as on a virtual machine
            *(f"--bind={self.console}:{image_setup.CONSOLE_LOG}", f"--bind={self.folder}/disk:/dev/disk", *binds),
        ]

    def _start(self) -> None:
        self._trim_console()
        entered = [str(folder) for folder in cgroups.directories(self.group)]
        arguments = (self.namespace, str(self.folder / "words"), entered[0], *entered)
        with self.console.open("ab") as output:
            subprocess.run(
                ["setsid", "--fork", "bash", "-c", SUPERVISOR_SCRIPT, "keeper", *arguments],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                timeout=COMMAND_TIMEOUT_S,
                check=True,
                cwd="/",
                env={
                    "PATH": PATH,
                    "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1",
                    "SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network",
                },
            )
        self._await_init()

    def _await_init(self) -> None:
        end = time.monotonic() + BOOT_TIMEOUT_S
        began = False
        while self.init_pid() is None:
            began = began or self.running()
            if time.monotonic() > end or (began and not self.running()):
                console_tail = self.console.read_text(errors="replace")[-400:].strip()
                raise OutsideFailed(
                    Text(f"the host failed to start: {console_tail}", f"主机启动失败：{console_tail}"),
                    code="lab-host-boot-failed",
                    where=self.uuid,
                    fix=Text(
                        "run `govcloud lab check` to test this machine's prerequisites",
                        "请执行 govcloud lab check 检查本机是否满足前提条件",
                    ),
                )
            time.sleep(0.01)

    def _trim_console(self) -> None:
        if self.console.exists() and self.console.stat().st_size > CONSOLE_MAX_BYTES:
            kept = self.console.read_bytes()[-CONSOLE_MAX_BYTES:]
            self.console.write_bytes(kept)

    def stop(self, grace: float = 0.0) -> None:
        """Stop the host: allow `grace` seconds for a clean shutdown, then kill it. This ends its disk faults."""
        end = time.monotonic() + grace
        # The request is repeated, as by Nova's libvirt driver, because a guest that is still booting misses it.
        while (left := end - time.monotonic()) > 0 and (init := self.init_pid()):
            with contextlib.suppress(OSError, OutsideFailed):  # it has just ended
                if self.is_virtual:
                    qemu.send_command(self.folder, "system_powerdown", {})
                else:
                    os.kill(init, POWER_OFF_SIGNAL)
            cgroups.wait_until_empty(self.group, min(left, POWER_OFF_RETRY_S))
        nics.set_nics_down(self.namespace)  # before the kill: a host that loses power does not close its connections
        # A process that waits for a stalled disk cannot die. It is signalled first, so that it does no further work.
        cgroups.kill(self.group, 0.0)
        disk_faults.resume_disk(self.folder)
        if not cgroups.kill(self.group):
            raise OutsideFailed(
                Text("some processes of the host could not be killed", "该主机的部分进程无法终止"),
                code="lab-host-kill-failed",
                where=self.uuid,
            )
        self._reset_failed_disk()

    def is_paused(self) -> bool:
        with self._lock_freezer():
            return cgroups.is_frozen(self.group)

    def set_paused(self, *, paused: bool) -> None:
        with self._lock_freezer():
            if self.running():
                cgroups.freeze(self.group, frozen=paused)

    @contextlib.contextmanager
    def hold_still(self) -> Iterator[None]:
        """Freeze the host during the block. A paused host stays paused, and Nova never sees this as a pause."""
        with contextlib.ExitStack() as stack:
            if self.running():
                stack.enter_context(self._lock_freezer())
                stack.callback(cgroups.freeze, self.group, frozen=cgroups.is_frozen(self.group))
                cgroups.freeze(self.group, frozen=True)
                cgroups.wait_until_frozen(self.group, FREEZE_TIMEOUT_S)
            yield

    @contextlib.contextmanager
    def _lock_freezer(self) -> Iterator[None]:
        """Exclude other threads and processes. It polls, because a blocking call would stop all of Cinder's threads."""
        descriptor = os.open(self.folder, os.O_RDONLY)
        try:
            for _ in poll(math.inf, 0.02):
                with contextlib.suppress(BlockingIOError):
                    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
            yield
        finally:
            os.close(descriptor)

    def _reset_failed_disk(self) -> None:
        """Make the next boot mount a failed root disk again. A volume is unmounted when its host stops."""
        if disk_faults.has_failed_disk(self.folder):
            if self.data_disk_file == self.root_disk_file:
                disk_faults.release_mount(self.root)
                disk_faults.release_mount(self.root_disk)
            (self.folder / disk_faults.FAILED_MARKER).unlink(missing_ok=True)

    def remove(self) -> None:
        """Stop the host and delete its namespace, mounts, loop devices, cgroup and files."""
        self.stop()
        volumes = self.spec.volumes if self.known else ()
        nics.delete_namespace(self.namespace)
        for point in (self.root, self.root_disk):
            if point.is_mount():
                run_command("umount", "--lazy", point)
        for volume in volumes:
            disks.detach_loop_device(volume.file)
        cgroups.remove(self.group)
        self.remove_nspawn_state()
        run_command("rm", "-rf", "--one-file-system", self.folder, seconds=120)

    def remove_nspawn_state(self) -> None:
        """Remove the state that systemd-nspawn keeps for the host outside its directory."""
        shutil.rmtree(NSPAWN_PROPAGATE_DIR / self.uuid, ignore_errors=True)

    def attach_volume(self, volume: AttachedVolume) -> None:
        """Attach a volume, both to the running host and for later boots."""
        spec = self.spec
        others = [other for other in spec.volumes if other.device != volume.device]
        self._update_spec(replace(spec, volumes=(*others, volume)))
        if self.is_virtual and self.running():
            qemu.plug_volume(self.folder, volume)
        elif init := self.init_pid():
            disks.add_device_node(init, volume)

    def detach_volume(self, device: str) -> None:
        """Detach the volume at this device path."""
        spec = self.spec
        init = self.container_pid()
        for volume in [volume for volume in spec.volumes if volume.device == device]:
            disk_faults.resume_disk(self.folder)
            if init:
                disks.remove_device_node(init, volume)
            self._update_spec(replace(spec, volumes=tuple(other for other in spec.volumes if other != volume)))
            disks.detach_loop_device(volume.file)

    def attach_nic(self, nic: NicSpec) -> None:
        """Attach a NIC, both to the running host and for later boots."""
        spec = self.spec
        self._update_spec(replace(spec, cards=(*spec.cards, nic)))
        if self.running():
            nics.plug_nics(self.namespace, self.edge, [nic], is_virtual=self.is_virtual)

    def detach_nic(self, port: str) -> None:
        """Detach the NIC of this Neutron port."""
        spec = self.spec
        for nic in [nic for nic in spec.cards if nic.port == port]:
            if (NETNS / self.namespace).exists():
                nics.unplug_nic(self.namespace, nic)
            self._update_spec(replace(spec, cards=tuple(other for other in spec.cards if other != nic)))

    def resize(self, memory_mb: int) -> None:
        """Set the host's memory limit from its next boot on."""
        spec = self.spec
        if spec.memory_mb != memory_mb:
            self.save(replace(spec, memory_mb=memory_mb))

    def next_nic_index(self) -> int:
        """Return the number N for the name ethN of the next NIC that is attached to the host."""
        return 1 + max((int(nic.device.removeprefix("eth")) for nic in self.spec.cards), default=-1)

    def read_console(self) -> bytes:
        """Return the host's console output."""
        return self.console.read_bytes() if self.console.exists() else b""

    def _update_spec(self, spec: MachineSpec) -> None:
        self.save(spec)
        if self.running():
            self._write_argv(spec)

    def journal(self, lines: int = 300) -> str:
        """Return the host's systemd journal for this boot; empty if the host is off or the journal cannot be read."""
        init = self.container_pid()
        if init is None:
            return ""
        show = ("journalctl", "--boot", "--no-pager", f"--lines={lines}", "--output=short-monotonic")
        try:
            return run_command("nsenter", f"--target={init}", "--mount", "--pid", "--root", "--", *show, seconds=10)
        except OutsideFailed:
            return ""
