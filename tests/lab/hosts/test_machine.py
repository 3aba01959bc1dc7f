"""Lab hosts without OpenStack: booting, failing, changing and removing them."""

import contextlib
import errno
import os
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

import topology
from govcloud.errors import OutsideFailed
from lab import clock
from lab.check import check_basics
from lab.commands import run_command
from lab.down import tear_down_lab
from lab.hosts import cgroups
from lab.hosts.base import ensure_base_image
from lab.hosts.machine import LabMachine
from lab.hosts.spec import DEFAULT_DISK_GB, AttachedVolume, MachineSpec, NicSpec
from lab.layout import DEFAULT_CACHE, RUN_DIR, LabLayout
from lab.openstack.install import missing_packages
from tests.lab.conftest import read_city
from tests.lab.login import Operator, host_keys, wait_until
from tests.lab.test_lab import traces

pytestmark = [pytest.mark.lab, pytest.mark.lab_internals, pytest.mark.timeout(900)]

ADDRESS = "10.96.7.10"
CLOUD = "hostyard"
NETWORK = "feedfeed-0000-0000-0000-000000000000"
TELLER = """
[Service]
ExecStart=/bin/sh -c "while sleep 0.1; do date +%%s > /run/telling; mv /run/telling /run/told; done"
Restart=always
RestartSec=0
"""
"""Tells its clock."""


@dataclass(frozen=True)
class Ground:
    """Where hosts are tried: a lab with one site that has no control plane, only an edge."""

    place: LabLayout
    base: Path
    operator: Operator

    def machine(self, number: int) -> LabMachine:
        uuid = f"{number:08x}-0000-0000-0000-000000000000"
        return LabMachine(f"{self.place.name_prefix}solo", self.place.sites / "solo/hosts" / uuid)

    def spec(self, machine: LabMachine, address: str = ADDRESS) -> MachineSpec:
        card = NicSpec(machine.uuid, NETWORK, "eth0", "fa:16:3e:00:00:0a", 1500, (f"{address}/24",), ())
        return MachineSpec(machine.uuid, "tried", str(self.base), 256, self.operator.public_key, None, {}, (card,))


@pytest.fixture(scope="module")
def ground(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ground]:
    """A place for hosts; whatever the tests leave there is taken down at the end."""
    home = tmp_path_factory.mktemp(CLOUD)
    cache = Path(os.environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE)
    place = LabLayout(CLOUD, home / "lab", cache, RUN_DIR / CLOUD, home / "clouds.yaml")
    lacking = [row.what.en for row in check_basics(read_city(), place) if not row.ok] + missing_packages()
    if lacking:
        pytest.skip(f"this machine cannot boot hosts: {lacking}")
    tear_down_lab(CLOUD, place)
    recipe = Path(topology.__path__[0]) / "images/debian-12.yaml"
    try:
        yield Ground(
            place, ensure_base_image(cache, recipe.read_text()), Operator(home, f"{place.name_prefix}solo.edge")
        )
    finally:
        tear_down_lab(CLOUD, place)


@pytest.fixture(scope="module")
def booted(ground: Ground) -> LabMachine:
    """A host that runs and is known by the keys on its console."""
    machine = ground.machine(1)
    machine.save(ground.spec(machine))
    machine.boot()
    run_command("ip", "-n", machine.edge, "address", "add", "10.96.7.1/24", "dev", machine.spec.cards[0].bridge)
    wait_until("the console shows no host keys", lambda: host_keys(machine.read_console().decode()))
    ground.operator.know(ADDRESS, host_keys(machine.read_console().decode()))
    return machine


@pytest.fixture
def host(booted: LabMachine) -> LabMachine:
    """The host, running, whatever the test before did to it."""
    booted.boot()
    return booted


def soon(action: str) -> str:
    """Return the command that lets systemd do it when the operator has left."""
    return f"sudo systemd-run --quiet --no-block sh -c 'sleep 0.3; systemctl {action}'"


def kill_all(machine: LabMachine) -> None:
    """Kill each of the host's processes by its number; some end with others."""
    for pid in list(cgroups.list_pids(machine.group)):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def responds(machine: LabMachine) -> bool:
    """Return whether the host's kernel refuses a connection to a closed port."""
    connect = f"import socket; s = socket.socket(); s.settimeout(2); print(s.connect_ex(({ADDRESS!r}, 9)))"
    return int(run_command("ip", "netns", "exec", machine.edge, sys.executable, "-c", connect)) == errno.ECONNREFUSED


def boot_id(machine: LabMachine) -> int:
    """Return the process that the host began with."""
    return machine.init_pid() or 0


def test_booted_host_accepts_login_and_is_healthy(ground: Ground, host: LabMachine) -> None:
    """The operator's key is accepted, sudo needs no password, and no unit has failed."""
    said = ground.operator.run(ADDRESS, "hostname; sudo id -u; systemctl is-system-running --wait; cat /etc/machine-id")

    assert said.splitlines() == ["tried", "0", "running", host.uuid.replace("-", "")]
    assert cgroups.memory_mib(host.group) > 1


def test_host_can_mount_a_fuse_file_system(ground: Ground, host: LabMachine) -> None:
    """Replicated folders need FUSE. An ordinary user can open the device, whatever its mode is on the machine."""
    mount = "mount -ic -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other tried /mnt 3<>/dev/fuse"
    script = f'true <>/dev/fuse && sudo sh -ec "{mount}; grep -c ^tried /proc/mounts; umount -icl /mnt"'

    assert ground.operator.run(ADDRESS, script).strip() == "1"


def test_boot_of_a_running_host_changes_nothing(host: LabMachine) -> None:
    """Booting is idempotent."""
    before = boot_id(host)
    host.boot()

    assert boot_id(host) == before


def test_new_host_has_no_package_sources(ground: Ground, host: LabMachine) -> None:
    """Hosts install from the cloud's own repository, so the image lists no other."""
    assert ground.operator.run(ADDRESS, "cat /etc/apt/sources.list /etc/apt/sources.list.d/* 2>/dev/null || true") == ""


def test_reboot_from_inside_keeps_keys_and_files(ground: Ground, host: LabMachine) -> None:
    """The host restarts by itself and keeps its SSH host keys."""
    before, keys = boot_id(host), host_keys(host.read_console().decode())
    ground.operator.run(ADDRESS, "echo kept > kept; sync; " + soon("reboot"))
    wait_until("the host has not rebooted", lambda: host.init_pid() not in {before, None})

    assert ground.operator.run(ADDRESS, "cat kept") == "kept"
    wait_until("no keys", lambda: host.read_console().decode().count("BEGIN SSH HOST KEY KEYS") > 1)
    assert host_keys(host.read_console().decode()) == keys


def test_poweroff_from_inside_stops_the_host(ground: Ground, host: LabMachine) -> None:
    """The host stays off until it is started."""
    ground.operator.run(ADDRESS, soon("poweroff"))
    wait_until("the host has not ended", lambda: not host.running())

    assert host.init_pid() is None
    assert not responds(host)


def test_powered_off_host_is_unreachable_until_booted(ground: Ground, host: LabMachine) -> None:
    """The shared kernel would otherwise keep refusing connections and answering pings."""
    assert responds(host)
    host.stop()
    assert not responds(host)
    host.boot()

    assert ground.operator.run(ADDRESS, "hostname") == "tried"


def test_graceful_stop_shuts_services_down(ground: Ground, host: LabMachine) -> None:
    """What services write while stopping is present at the next boot."""
    unit = "[Service]\\nExecStart=sleep inf\\nExecStopPost=touch /var/ended\\n"
    ground.operator.run(
        ADDRESS, f"printf '{unit}' | sudo tee /etc/systemd/system/last.service && sudo systemctl start last"
    )
    host.stop(grace=30)
    host.boot()

    assert ground.operator.run(ADDRESS, "ls /var/ended") == "/var/ended"


def test_killed_host_keeps_its_files(ground: Ground, host: LabMachine) -> None:
    """A host that loses power keeps what it had written."""
    ground.operator.run(ADDRESS, "echo written > written")
    kill_all(host)
    wait_until("still there", lambda: not host.running())
    host.boot()

    assert ground.operator.run(ADDRESS, "cat written") == "written"


def test_volume_can_be_attached_and_detached_while_running(ground: Ground, host: LabMachine) -> None:
    """It appears under its device name and ID, survives a power cut, and disappears when detached."""
    file = ground.place.root / "volume"
    file.touch()
    os.truncate(file, 64 << 20)
    volume = AttachedVolume("7ab9cf2c-f3eb-46fc-b486-7a1c2750db80", "/dev/vdb", str(file))
    host.attach_volume(volume)
    ground.operator.run(
        ADDRESS, "sudo mkfs.ext4 -q /dev/vdb && sudo mount /dev/vdb /mnt && sudo touch /mnt/kept && sync"
    )
    host.stop()
    host.boot()

    assert "kept" in ground.operator.run(ADDRESS, f"sudo mount /dev/disk/by-id/{volume.serial} /mnt && ls /mnt")
    ground.operator.run(ADDRESS, "sudo umount /mnt")
    host.detach_volume("/dev/vdb")
    assert ground.operator.run(ADDRESS, "ls /dev/vdb /dev/disk/by-id 2>/dev/null || true") == "/dev/disk/by-id:"
    assert run_command("losetup", "--associated", file) == ""


def test_nic_can_be_attached_and_detached_while_running(ground: Ground, host: LabMachine) -> None:
    """An additional port appears as an interface with its address."""
    assert host.next_nic_index() == 1
    card = NicSpec("beefbeef-0000", NETWORK, "eth1", "fa:16:3e:00:00:0b", 1400, ("10.96.8.2/24",), ())
    host.attach_nic(card)

    assert "10.96.8.2/24" in ground.operator.run(ADDRESS, "ip -br address show eth1")
    host.detach_nic(card.port)
    assert "eth1" not in ground.operator.run(ADDRESS, "ip -br link")


def test_failed_boot_reports_the_console_output(ground: Ground) -> None:
    """A base image without an OS gives an error and leaves nothing running."""
    broken = ground.machine(2)
    base = ground.place.root / "no-base"
    for folder in ("root/etc", "root/home/debian"):
        (base / folder).mkdir(parents=True)
    (base / "user").write_text("debian")
    broken.save(replace(ground.spec(broken, "10.96.7.11"), base=str(base)))
    with pytest.raises(OutsideFailed) as caught:
        broken.boot()
    assert caught.value.code == "lab-host-boot-failed"

    assert not broken.running()
    broken.remove()


def test_remove_leaves_nothing_of_the_host(ground: Ground) -> None:
    """No process, namespace, interface, mount, cgroup or file remains, even if something still uses the namespace."""
    gone = ground.machine(3)
    gone.save(ground.spec(gone, "10.96.7.12"))
    gone.boot()
    with Path("/run/netns", gone.namespace).open("rb"):  # An unclosed TCP connection has the same effect.
        gone.remove()
        devices = run_command("ip", "-n", gone.edge, "link")

    mounts = Path("/proc/self/mounts").read_text()
    assert not gone.running()
    assert not gone.folder.exists()
    assert gone.namespace not in {path.name for path in Path("/run/netns").iterdir()}
    assert gone.uuid not in mounts
    assert not any(folder.exists() for folder in cgroups.directories(gone.group))
    assert f"tap{gone.uuid[:11]}" not in devices


def test_down_after_kill_of_everything_leaves_no_trace_of_hosts(ground: Ground, tmp_path: Path) -> None:
    """Running hosts, killed hosts and their volumes are all found by name and removed."""
    place = replace(ground.place, cloud="hostbarn", root=tmp_path / "lab", run=RUN_DIR / "hostbarn")
    barn = replace(ground, place=place)
    file = place.root / "volume"
    for number in (1, 2):
        machine = barn.machine(number)
        machine.save(barn.spec(machine, f"10.96.7.{20 + number}"))
    file.touch()
    os.truncate(file, 16 << 20)
    for number in (1, 2):
        barn.machine(number).boot()
    barn.machine(1).attach_volume(AttachedVolume("abc", "/dev/vdb", str(file)))
    kill_all(barn.machine(2))
    assert len(traces(place)) > 5  # the search finds what there is

    tear_down_lab("hostbarn", place)

    assert traces(place) == []
    assert cgroups.list_with_prefix(place.name_prefix) == []
    assert str(tmp_path) not in run_command("losetup", "--list")
    left = Path("/run/systemd/nspawn/propagate")
    assert not any((left / barn.machine(number).uuid).exists() for number in (1, 2))


def test_root_disk_has_the_flavors_size_and_can_fill_up(ground: Ground, host: LabMachine) -> None:
    """Filling it uses no space on the lab machine, and the host recovers when the file is deleted."""
    before = shutil.disk_usage(ground.place.root).free
    size = int(ground.operator.run(ADDRESS, "df --output=size -B1M / | tail -1"))
    fill = "free=$(df --output=avail -B1 / | tail -1); sudo fallocate --length $free /ballast; sudo cp /bin/bash /more"
    said = ground.operator.run(ADDRESS, f"({fill}) 2>&1 || true")
    taken = before - shutil.disk_usage(ground.place.root).free
    ground.operator.run(ADDRESS, "sudo rm -f /ballast /more")

    assert DEFAULT_DISK_GB * 1000 < size <= DEFAULT_DISK_GB * 1024
    assert "No space left on device" in said
    assert taken < 1 << 30
    assert ground.operator.run(ADDRESS, "echo well | sudo tee /well") == "well"


def test_clock_of_one_unit_can_be_shifted_and_restored(ground: Ground, host: LabMachine) -> None:
    """Other units keep the real time, both operations are idempotent, and nothing is left behind."""

    def inside(*words: str) -> str:
        return run_command("nsenter", f"--target={host.init_pid()}", "--all", "--root", "--wdns=/", "--", *words)

    def ahead(told: str) -> float:
        return float(told) - time.time()

    ground.operator.run(ADDRESS, "systemctl is-system-running --wait || true")  # the test before may have stopped it
    host.root.joinpath("etc/systemd/system/teller.service").write_text(TELLER)
    inside("systemctl", "daemon-reload")
    inside("systemctl", "start", "teller")
    for _ in range(2):
        clock.skew_clock(host.root, inside, "teller")
    assert host.root.joinpath(clock.PRELOAD_PATH).exists()
    inside("systemctl", "kill", "--kill-who=all", "--signal=SIGKILL", "teller")
    wait_until("the unit's clock has not stepped", lambda: ahead(inside("cat", "/run/told")) > clock.CLOCK_SKEW_S - 60)
    assert abs(ahead(inside("date", "+%s"))) < 60
    for _ in range(2):
        clock.restore_clock(host.root, inside, "teller")
    inside("systemctl", "kill", "--kill-who=all", "--signal=SIGKILL", "teller")
    wait_until("the unit's clock is not right", lambda: abs(ahead(inside("cat", "/run/told"))) < 60)
    inside("systemctl", "stop", "teller")
    host.root.joinpath("etc/systemd/system/teller.service").unlink()

    assert inside("find", "/run/systemd", "-name", "govcloud-drill*") == ""
    assert not host.root.joinpath(clock.PRELOAD_PATH).exists()
