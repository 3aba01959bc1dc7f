"""Disk faults on a real loop device, without a host."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from lab.commands import run_command
from lab.down import tear_down_lab
from lab.hosts import cgroups, disk_faults, disks
from lab.hosts.machine import LabMachine
from lab.injector import FILL_DISK_SCRIPT
from lab.layout import LabLayout

pytestmark = pytest.mark.slow


@contextmanager
def mount_scratch_disk(file: Path, point: Path) -> Iterator[Path]:
    if not os.access("/dev/loop-control", os.W_OK):
        pytest.skip("loop devices need root")
    disks.mount_root_disk(file, point, 1)
    try:
        yield point
    finally:
        with suppress(OutsideFailed, OSError):  # not frozen, or failed
            if point.is_mount():
                run_command("fsfreeze", "--unfreeze", point)
        disk_faults.release_mount(point)


@pytest.fixture(params=["volume", "root"])
def disk(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Path]:
    """The file of a data volume or a root disk, which is mounted at `data` beside it."""
    file = tmp_path / request.param
    if request.param == "volume":
        run_command("truncate", "--size=300M", file)
        run_command("mkfs.xfs", "-q", file)
    with mount_scratch_disk(file, tmp_path / "data"):
        yield file
        disk_faults.resume_disk(tmp_path)


def test_stall_blocks_writes_to_that_disk_until_it_is_resumed(disk: Path, tmp_path: Path) -> None:
    """Both calls are idempotent, and the file system around the disk keeps working."""
    for _ in range(2):
        disk_faults.stall_disk(tmp_path, disk)
    writer = subprocess.Popen(["touch", tmp_path / "data/row"])
    with pytest.raises(subprocess.TimeoutExpired):
        writer.wait(0.5)
    run_command("touch", tmp_path / "outside")

    for _ in range(2):
        disk_faults.resume_disk(tmp_path)

    assert writer.wait(10) == 0
    assert not disk_faults.has_disk_fault(tmp_path)


@pytest.mark.parametrize("ending", ["power-off", "lab-down"])
def test_process_that_waits_for_a_stalled_disk_can_be_killed(disk: Path, tmp_path: Path, ending: str) -> None:
    """SIGKILL alone would not end it."""
    name = f"stall{os.getpid()}"
    layout = LabLayout(name, tmp_path / "lab", tmp_path / "cache", tmp_path / "run", tmp_path / "clouds.yaml")
    machine = LabMachine(f"{layout.name_prefix}solo", layout.sites / "solo/hosts" / name)
    machine.folder.mkdir(parents=True)
    try:
        cgroups.create(machine.group, 64)
        disk_faults.stall_disk(machine.folder, disk)
        writer = subprocess.Popen(["sh", "-c", ": > data/row; exec sleep 30"], cwd=tmp_path)
        (cgroups.UNIFIED / machine.group / "cgroup.procs").write_text(str(writer.pid))
        assert not cgroups.wait_until_empty(machine.group, 0.3)

        machine.stop() if ending == "power-off" else tear_down_lab(name, layout)

        assert writer.wait(5) == -9
        assert not disk_faults.has_disk_fault(machine.folder)
    finally:
        tear_down_lab(name, layout)


def test_failed_disk_returns_errors_and_keeps_flushed_data(disk: Path, tmp_path: Path) -> None:
    """A stalled disk can fail too."""
    (tmp_path / "data/kept").write_text("flushed")
    disk_faults.stall_disk(tmp_path, disk)
    for _ in range(2):
        disk_faults.fail_disk(tmp_path, disk, has_journal=disk.name == "volume")

    with pytest.raises(OSError, match="Input/output error"):
        (tmp_path / "data/row").write_text("refused")
    disk_faults.release_mount(tmp_path / "data")
    disks.mount_root_disk(disk, tmp_path / "data", 1)
    assert (tmp_path / "data/kept").read_text() == "flushed"


@pytest.mark.parametrize("error_mib", [-8, 0, 8])
def test_disk_is_filled_without_being_written_out(disk: Path, tmp_path: Path, error_mib: int) -> None:
    """The free space that `df` reports may be outdated, because services write and delete in the meantime."""
    folder, stored = tmp_path / "data", disk.stat().st_blocks
    outdated = f"df() {{ echo {shutil.disk_usage(folder).free + (error_mib << 20)}; }}"

    run_command("bash", "-c", outdated + FILL_DISK_SCRIPT, "fill", folder / "ballast")
    run_command("sync", "--file-system", folder)

    with pytest.raises(OSError, match="No space left"):
        (folder / "row").write_bytes(bytes(1 << 20))
    assert (disk.stat().st_blocks - stored) * 512 < 100 << 20


def test_fault_never_hits_the_file_system_of_the_hosts_folder(
    disk: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The test's own disk stands in for the machine's, and the mount has gone when the fault is applied."""
    monkeypatch.setattr(disk_faults, "run_command", lambda *_: "")

    with pytest.raises(OutsideFailed, match="not a disk of the lab"):
        disk_faults.fail_disk(tmp_path / "data", disk, has_journal=True)

    (tmp_path / "data/row").write_text("still works")
