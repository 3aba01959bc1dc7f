"""A host's data volume, with real file systems on loop devices and a fake systemd."""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import pytest

from playbooks.host.setup import data_disk, disk_copy
from playbooks.host.setup.data_disk import DataVolume, Refused, attach_volume, move_data

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("mkfs.xfs"), reason="needs root and xfsprogs")
VOLUME = "1c9ee2a5-46c0-4b9e-9d56-0d1a7b3f0f11"


def carry_out(*words: object) -> str:
    return subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=60, check=True).stdout.strip()


@pytest.fixture
def at(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[DataVolume]:
    """Give a host whose volume is empty, 320 MiB large, and attached."""
    (file := tmp_path / "volume").touch()
    os.truncate(file, 320 << 20)
    device = carry_out("losetup", "--find", "--show", file)
    (disks := tmp_path / "by-id").mkdir()
    (disks / f"virtio-{VOLUME[:20]}").symlink_to(device)
    monkeypatch.setattr(data_disk, "DISKS", disks)
    monkeypatch.setattr(data_disk, "UNITS", tmp_path / "units")
    monkeypatch.setattr(data_disk, "STAGING", tmp_path / "staging")
    monkeypatch.setattr(data_disk, "APPEAR_SECONDS", 0)
    where = DataVolume(VOLUME, tmp_path / "data", ("database",))
    run = data_disk.run

    def played(*words: str) -> str:
        if words[:2] == ("systemctl", "start"):
            carry_out("mount", device, where.path)
        return "" if words[0] == "systemctl" else run(*words)

    monkeypatch.setattr(data_disk, "run", played)
    yield where
    for point in (where.path, data_disk.STAGING):
        subprocess.run(["umount", point], capture_output=True, timeout=60, check=False)
    carry_out("losetup", "--detach", device)


def during(swap: Callable[[], None]) -> None:
    """Run the action without stopping any service."""
    swap()


def device_of(at: DataVolume) -> str:
    return str(data_disk.find_disk(at.volume).resolve())


def test_empty_volume_is_prepared_once(at: DataVolume) -> None:
    """The unit names the disk by the volume's id, and the service waits for it."""
    assert f"mounted {at.path}" in attach_volume(at)
    (at.path / "rows").write_text("kept")
    assert attach_volume(at) == []
    assert (at.path / "rows").read_text() == "kept"
    units = {path.name: path.read_text() for path in data_disk.UNITS.rglob("*.*") if path.is_file()}
    assert units["disk.conf"] == f"[Unit]\nRequiresMountsFor={at.path}\n"
    assert any(name.endswith(".mount") and VOLUME[:20] in text for name, text in units.items())


def test_a_file_system_grows_with_its_volume(at: DataVolume, tmp_path: Path) -> None:
    """The next run uses the space that Cinder added."""
    attach_volume(at)
    before = data_disk.count_blocks(at.path)
    os.truncate(tmp_path / "volume", 640 << 20)
    carry_out("losetup", "--set-capacity", device_of(at))
    assert attach_volume(at) == [f"grew {at.path}"]
    assert data_disk.count_blocks(at.path) > 1.5 * before


def test_size_that_the_server_does_not_see_is_refused(at: DataVolume, tmp_path: Path) -> None:
    attach_volume(at)
    os.truncate(tmp_path / "volume", 1 << 30)
    with pytest.raises(Refused, match="should have 1 GiB"):
        attach_volume(replace(at, size_gb=1))
    carry_out("losetup", "--set-capacity", device_of(at))
    assert attach_volume(replace(at, size_gb=1)) == [f"grew {at.path}"]


def test_volume_under_a_new_name_keeps_its_data(at: DataVolume) -> None:
    attach_volume(at)
    (at.path / "rows").write_text("kept")
    carry_out("umount", at.path)
    renamed = data_disk.find_disk(VOLUME).rename(data_disk.DISKS / f"scsi-0QEMU_QEMU_HARDDISK_{VOLUME}")

    attach_volume(at)

    assert data_disk.read_unit_disk(data_disk.get_mount_unit(at)) == renamed
    assert ((at.path / "rows").read_text(), attach_volume(at)) == ("kept", [])


def test_foreign_disk_is_never_written_to(at: DataVolume) -> None:
    """A disk with another file system or with partitions is refused and left unchanged."""
    carry_out("mkfs.ext4", "-q", "-L", "payroll", device_of(at))
    with pytest.raises(Refused, match=r"ext4 .*wipefs --all"):
        attach_volume(at)
    assert carry_out("blkid", "-p", "-o", "value", "-s", "LABEL", device_of(at)) == "payroll"


def test_a_volume_that_is_missing_is_named(at: DataVolume) -> None:
    """Nothing is written anywhere else instead."""
    with pytest.raises(Refused, match="volume 0000 is not attached"):
        attach_volume(DataVolume("0000", at.path, ()))


def test_data_on_the_root_disk_stay_until_they_are_moved(at: DataVolume) -> None:
    """The move keeps owners and links, and omits files that were deleted before the service stopped."""
    (at.path / "base").mkdir(parents=True)
    (at.path / "base" / "rows").write_text("old")
    (at.path / "gone").write_text("soon")
    (at.path / "link").symlink_to("base/rows")
    os.chown(at.path / "base", 1234, 1234)
    assert attach_volume(at) == []
    assert data_disk.find_mounted_device(at.path) is None

    def working(swap: Callable[[], None]) -> None:
        (at.path / "base" / "rows").write_text("new")
        (at.path / "gone").unlink()
        swap()

    assert f"moved {at.path} to its volume" in move_data(at, working)
    assert str(data_disk.find_mounted_device(at.path)) == device_of(at)
    assert (at.path / "link").read_text() == "new"
    assert (at.path / "base").stat().st_uid == 1234
    assert not (at.path / "gone").exists()
    assert not at.former.exists()
    assert move_data(at, during) == []


@pytest.mark.parametrize("step", ["sync", "umount", "systemctl", "xfs_io"])
def test_interrupted_move_can_be_resumed(at: DataVolume, step: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """After a crash at any step, both `place` and `move` end with the same data."""
    at.path.mkdir()
    (at.path / "rows").write_text("kept")
    real = data_disk.run

    def dying(*words: str) -> str:
        if words[0] == step:
            raise KeyboardInterrupt
        return real(*words)

    monkeypatch.setattr(data_disk, "run", dying)
    with pytest.raises(KeyboardInterrupt):
        move_data(at, during)
    monkeypatch.setattr(data_disk, "run", real)
    attach_volume(at)
    assert (at.path / "rows").read_text() == "kept"
    move_data(at, during)
    assert (at.path / "rows").read_text() == "kept"
    assert str(data_disk.find_mounted_device(at.path)) == device_of(at)
    assert not at.former.exists()


@contextmanager
def slow_move(at: DataVolume) -> Iterator[subprocess.Popen[bytes]]:
    """Run a move in a process group of its own, and yield it once a part of the file `table` is on the volume."""
    program = f"""
from playbooks.host.setup import data_disk, disk_copy
from pathlib import Path
data_disk.DISKS, data_disk.UNITS = Path("{data_disk.DISKS}"), Path("{data_disk.UNITS}")
data_disk.STAGING = Path("{data_disk.STAGING}")
disk_copy.RSYNC += ("--bwlimit=200",)
data_disk.move_data(data_disk.DataVolume("{at.volume}", Path("{at.path}"), ()), lambda swap: None)
"""
    argv = [sys.executable, "-B", "-c", program]
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL, start_new_session=True) as process:
        try:
            while not any(path.stat().st_size for path in data_disk.STAGING.glob("*table*")):
                assert process.poll() is None
                time.sleep(0.02)
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    while True:  # rsync's processes release the lock a moment after the signal
        with suppress(Refused), data_disk.hold_lock():
            return
        time.sleep(0.02)


@pytest.fixture
def table(at: DataVolume) -> bytes:
    """Put a file that nobody has written to for long on the root disk, and return its content."""
    at.path.mkdir()
    (at.path / "table").write_bytes(content := os.urandom(8 << 20))
    os.utime(at.path / "table", (1e9, 1e9))
    os.setxattr(at.path / "table", "user.swift.metadata", b"kept")
    return content


def test_move_killed_in_the_middle_of_a_file_resumes_with_all_of_it(at: DataVolume, table: bytes) -> None:
    """The partial file is neither kept nor left behind, and extended attributes arrive."""
    with slow_move(at):
        pass
    (partial,) = data_disk.STAGING.iterdir()
    assert 0 < partial.stat().st_size < len(table)

    move_data(at, during)

    assert str(data_disk.find_mounted_device(at.path)) == device_of(at)
    assert {path.name: path.read_bytes() == table for path in at.path.iterdir()} == {"table": True}
    assert os.getxattr(at.path / "table", "user.swift.metadata") == b"kept"


@pytest.mark.parametrize("damage", ["short and newer", "same size and time"])
def test_move_resumed_replaces_a_damaged_file(at: DataVolume, table: bytes, damage: str) -> None:
    """A killed `cp` leaves the first kind of file, a power cut the second."""
    move_without_switch(at)
    copied = data_disk.STAGING / "table"
    os.truncate(copied, 2 << 20)
    if damage == "same size and time":
        os.truncate(copied, len(table))
        os.utime(copied, (1e9, 1e9))

    move_data(at, during)

    assert str(data_disk.find_mounted_device(at.path)) == device_of(at)
    assert (at.path / "table").read_bytes() == table


def move_without_switch(at: DataVolume) -> None:
    """Run a move that ends before the services stop."""
    move_data(at, lambda _: None)


@pytest.mark.usefixtures("table")
def test_move_beside_a_running_copy_is_refused(at: DataVolume) -> None:
    """The lock also holds when only rsync has survived."""
    with slow_move(at) as process:
        with pytest.raises(Refused):
            attach_volume(at)
        process.kill()
        process.wait(10)
        with pytest.raises(Refused):
            move_data(at, during)
    assert move_data(at, during)


def test_move_whose_copy_differs_keeps_the_original(
    at: DataVolume, table: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A process that was not stopped appends after every copy; the volume is not put in place."""
    run_rsync = disk_copy.run_rsync

    def copy_then_append(phase: str, source: Path, target: Path, lock: int, *options: str) -> str:
        output = run_rsync(phase, source, target, lock, *options)
        with (source / "table").open("ab") as file:
            file.write(b"more")
        return output

    monkeypatch.setattr(disk_copy, "run_rsync", copy_then_append)
    with pytest.raises(disk_copy.CopyFailed, match="table"):
        move_data(at, during)
    assert attach_volume(at) == []
    assert data_disk.find_mounted_device(at.path) is None
    assert (at.path / "table").read_bytes().startswith(table)


@pytest.mark.parametrize("verb", ["daemon-reload", "start"])
@pytest.mark.usefixtures("table")
def test_move_that_fails_to_mount_keeps_later_writes(
    at: DataVolume, verb: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The services start again on the root disk, so the next run must not mount the stale copy."""
    run = data_disk.run

    def fail(*words: str) -> str:
        if words[:2] == ("systemctl", verb):
            raise Refused(verb)
        return run(*words)

    with monkeypatch.context() as patch:
        patch.setattr(data_disk, "run", fail)
        with pytest.raises(Refused):
            move_data(at, during)
    (at.path / "later").write_text("acknowledged")

    attach_volume(at)
    move_data(at, during)

    assert str(data_disk.find_mounted_device(at.path)) == device_of(at)
    assert {path.name for path in at.path.iterdir()} == {"table", "later"}


def test_count_bytes_read_includes_child_processes() -> None:
    """Progress stays visible when only a child of rsync works."""
    argv = ["sh", "-c", "(head -c 9000000 /dev/zero >/dev/null; echo; read -r _); true"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        assert shell.stdout
        shell.stdout.readline()
        assert disk_copy.count_bytes_read(shell.pid) >= 9_000_000


def test_half_filled_volume_is_formatted_again(at: DataVolume) -> None:
    """The server was re-created during the copy, so the data on the volume are worthless."""
    carry_out("mkfs.xfs", "-q", "-L", data_disk.FILLING, device_of(at))
    assert any("made a file system" in change for change in attach_volume(at))


def test_data_on_both_disks_are_left_to_the_operator(at: DataVolume) -> None:
    """Neither set of data is overwritten."""
    carry_out("mkfs.xfs", "-q", "-L", data_disk.LABEL, device_of(at))
    at.path.mkdir()
    (at.path / "rows").write_text("which?")
    with pytest.raises(Refused, match="keep one, empty the other"):
        move_data(at, during)


def test_mount_unit_is_flushed_with_its_link(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """After a power cut, a host without the unit would use the data directory on its root disk."""
    events: list[str] = []
    monkeypatch.setattr(data_disk, "UNITS", tmp_path)
    monkeypatch.setattr(data_disk, "get_mount_unit", lambda _: tmp_path / "data.mount")
    monkeypatch.setattr(data_disk, "run", lambda *argv: events.append(" ".join(argv)))
    monkeypatch.setattr(os, "fsync", lambda fd: events.append(f"fsync {Path(f'/proc/self/fd/{fd}').readlink()}"))

    data_disk.enable_mount_unit(DataVolume(VOLUME, tmp_path / "data", ()), tmp_path / "disk")

    assert events[:2] == [f"fsync {tmp_path}/.data.mount.govcloud", f"fsync {tmp_path}"]
    assert events[-2:] == ["systemctl enable data.mount", f"sync --file-system {tmp_path}"]


@pytest.mark.parametrize("is_mounted", [False, True])
def test_a_replaced_volume_is_prepared_and_mounted(
    at: DataVolume, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_mounted: bool
) -> None:
    """The former volume is released only once it is detached. Every service must then start again."""
    monkeypatch.setattr(data_disk, "RUNS_WITH", records := tmp_path / "runs-with")
    monkeypatch.setattr(data_disk, "VOLUME_REPLACED", marker := tmp_path / "replaced")
    records.mkdir()
    (records / "archiver").write_text("inputs")
    attach_volume(at)
    (at.path / "rows").write_text("old")
    (file := tmp_path / "second").touch()
    os.truncate(file, 320 << 20)
    device, new, run = carry_out("losetup", "--find", "--show", file), DataVolume("2" * 36, at.path, ()), data_disk.run
    (data_disk.DISKS / f"virtio-{'2' * 20}").symlink_to(device)

    def mount_named_disk(*words: str) -> str:
        if words[:2] != ("systemctl", "start"):
            return run(*words)
        return carry_out("mount", data_disk.get_mount_unit(at).read_text().split("What=")[1].split()[0], at.path)

    monkeypatch.setattr(data_disk, "run", mount_named_disk)
    try:
        with pytest.raises(Refused, match="is still mounted"):
            attach_volume(new)
        assert (marker.exists(), (at.path / "rows").read_text()) == (False, "old")
        data_disk.find_disk(at.volume).unlink()
        if not is_mounted:
            carry_out("umount", at.path)

        assert f"mounted {at.path}" in attach_volume(new)

        assert (data_disk.find_mounted_device(at.path), list(at.path.iterdir())) == (Path(device), [])
        assert (marker.exists(), (records / "archiver").read_text()) == (True, "")
        assert attach_volume(new) == []
    finally:
        carry_out("losetup", "--detach", device)
