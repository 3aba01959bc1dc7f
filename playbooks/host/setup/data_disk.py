"""Puts a host's data on its Cinder volume: finds the disk by volume id, mounts it and grows its file system."""

from __future__ import annotations

import argparse
import fcntl
import os
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.files import flush_path, replace_file
from playbooks.host.metrics import format_sample
from playbooks.host.paths import METRICS_FOLDER, RUNS_WITH, VOLUME_REPLACED
from playbooks.host.setup.disk_copy import CopyFailed, copy_final, copy_live, remove_tree, report_progress

DISKS = Path("/dev/disk/by-id")
UNITS = Path("/etc/systemd/system")
STAGING = Path("/run/govcloud/disk")
METRICS = METRICS_FOLDER / "govcloud-disk.prom"
# A disk's serial number holds only this many characters of the volume id.
SERIAL_LENGTH = 20
APPEAR_SECONDS = 60
# Only a last resort: the deployment ends a command that makes no progress much sooner.
COMMAND_TIMEOUT_S = 6 * 3600
UNIT = """[Unit]
Description=Data of this host

[Mount]
What={disk}
Where={path}
Type=xfs
Options=noatime

[Install]
WantedBy=local-fs.target
"""
LABEL, FILLING = "govcloud", "gov-filling"
NOTHING_FOUND = 2
"""The exit code of blkid for a blank disk."""


class Refused(Exception):
    """Mounting the data volume or moving data to it was refused or failed; the message says why and what to do."""


@dataclass(frozen=True)
class DataVolume:
    """A data volume, its mount point `path`, the systemd `units` that must not start without it, and its size."""

    volume: str
    path: Path
    units: tuple[str, ...]
    size_gb: int = 0

    @property
    def former(self) -> Path:
        """The directory on the root disk that keeps the old data until the services run on the volume."""
        return self.path.with_name(f"{self.path.name}.before-volume")


def attach_volume(data: DataVolume) -> list[str]:
    """Mount the volume at the data directory and return the changes.

    If the directory already has data on the root disk, nothing is mounted: `move_data` migrates them.
    """
    with hold_lock():
        return prepare_volume(data)


def prepare_volume(data: DataVolume) -> list[str]:
    """Mount the volume as `attach_volume` does, for a caller that already holds this program's lock."""
    disk, changes = find_disk(data.volume), []
    unit = get_mount_unit(data)
    if not unit.exists() and has_files(data.path):
        write_location_metric(data, on_root=True)
        return []
    if not unit.exists() or data.volume[:SERIAL_LENGTH] not in unit.read_text(encoding="utf-8"):
        label = read_label(disk)
        if unit.exists():
            release_former_volume(data)
        if label != LABEL:
            changes = make_file_system(disk, LABEL)
        enable_mount_unit(data, disk)
    elif not read_unit_disk(unit).exists():  # a newer hypervisor can give the same volume a longer name
        enable_mount_unit(data, disk)
        changes = [f"found the volume as {disk}"]
    return [*changes, *mount(data, disk), *grow_file_system(data, disk)]


def read_unit_disk(unit: Path) -> Path:
    return Path(unit.read_text(encoding="utf-8").partition("What=")[2].partition("\n")[0])


def release_former_volume(data: DataVolume) -> None:
    """Stop using a volume that was replaced, and have this deployment restart everything that may have used it.

    Raises Refused if that volume is still attached and mounted, because it may then hold the only current data.
    """
    unit = get_mount_unit(data)
    former = read_unit_disk(unit)
    if former.exists() and find_mounted_device(data.path):
        raise Refused(f"{former} is still mounted at {data.path}, in place of volume {data.volume}: unmount it first")
    replace_file(VOLUME_REPLACED, f"{former}\n")
    for record in RUNS_WITH.glob("*"):
        replace_file(record, "")
    with suppress(Refused):  # this stops the services, even if another process keeps the dead file system busy
        run("systemctl", "stop", unit.name)
    if find_mounted_device(data.path):
        run("umount", "--lazy", str(data.path))


WithServicesStopped = Callable[[Callable[[], None]], None]
"""A wrapper that stops the host's services, calls a function, then starts them and waits until they are healthy."""


def move_data(data: DataVolume, while_stopped: WithServicesStopped) -> list[str]:
    """Move the data from the root disk to the volume and return the changes.

    Most is copied while the services run. A move that was interrupted verifies what it had copied, then continues.
    """
    with hold_lock() as lock:
        if get_mount_unit(data).exists() or not has_files(data.path):
            return [*prepare_volume(data), *remove_old_data(data)]
        disk = find_disk(data.volume)
        if read_label(disk) == LABEL:
            raise Refused(
                f"both volume {data.volume} and {data.path} on the root disk hold data: keep one, empty the other"
            )
        if not read_label(disk):
            make_file_system(disk, FILLING)
        STAGING.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not find_mounted_device(STAGING):
            run("mount", "-o", "noatime", str(disk), str(STAGING))
        copy_live(data.path, STAGING, lock)
        run("sync", "--file-system", str(STAGING))  # now, so that it does not prolong the outage
        while_stopped(lambda: switch_to_volume(data, disk, lock))
        return [f"moved {data.path} to its volume", *remove_old_data(data)]


def switch_to_volume(data: DataVolume, disk: Path, lock: int) -> None:
    """Finish copying the data to the volume and mount it at the data directory. The services must be stopped."""
    copy_final(data.path, STAGING, lock)
    run("sync", "--file-system", str(STAGING))  # umount would not report a failed write
    run("umount", str(STAGING))
    try:
        enable_mount_unit(data, disk)  # from here on, the data on the volume are authoritative
        mount(data, disk)
    except BaseException:
        # The services will restart on the root disk, which makes the copy stale, so it must never be mounted.
        if not find_mounted_device(data.path):
            if data.former.exists() and not has_files(data.path):
                data.former.rename(data.path)
            get_mount_unit(data).unlink(missing_ok=True)
            flush_path(data.path.parent)
            flush_path(UNITS)
            run("systemctl", "daemon-reload")
        raise


@contextmanager
def hold_lock() -> Iterator[int]:
    """Lock out other runs of this program and yield the lock's descriptor. Raises Refused if another run holds it."""
    path = STAGING.with_suffix(".lock")
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Refused(f"an earlier data move is still running and holds {path}: repeat when it has ended") from None
        yield file.fileno()


def find_disk(volume: str) -> Path:
    """Wait for the block device of a Cinder volume to appear, and return its path. Raises Refused on timeout."""
    until = time.monotonic() + APPEAR_SECONDS
    while True:
        names = sorted(DISKS.iterdir()) if DISKS.is_dir() else []
        for name in names:
            if volume[:SERIAL_LENGTH] in name.name and "-part" not in name.name:
                return name
        if time.monotonic() > until:
            raise Refused(
                f"volume {volume} is not attached to this server: `govcloud deploy PATH --refresh` attaches it"
            )
        time.sleep(1)


def read_label(disk: Path) -> str:
    """Return the label of the file system that govcloud created on a disk, or "" if the disk is blank.

    Raises Refused if the disk has any other content.
    """
    result = subprocess.run(
        ["blkid", "-p", "-o", "export", str(disk)], capture_output=True, text=True, timeout=60, check=False
    )
    if result.returncode == NOTHING_FOUND:
        return ""
    fields = dict(line.split("=", 1) for line in result.stdout.splitlines() if "=" in line)
    if result.returncode or fields.get("LABEL") not in {LABEL, FILLING}:
        content = fields.get("TYPE") or fields.get("PTTYPE") or result.stderr.strip() or "something unknown"
        raise Refused(
            f"{disk} holds {content} not made by govcloud; nothing was written. "
            f"Back it up, then run `wipefs --all {disk}`"
        )
    return fields["LABEL"]


def make_file_system(disk: Path, name: str) -> list[str]:
    run("mkfs.xfs", "-q", "-f", "-L", name, str(disk))
    return [f"made a file system on {disk}"]


def get_mount_unit(data: DataVolume) -> Path:
    """Return the path of the volume's mount unit. The file exists once the data on the volume are authoritative."""
    return UNITS / run("systemd-escape", "--path", "--suffix=mount", str(data.path)).strip()


def enable_mount_unit(data: DataVolume, disk: Path) -> None:
    """Mount the disk at every boot, and make the services require it so that they never start on an empty folder."""
    for service in data.units:
        replace_file(UNITS / f"{service}.service.d" / "disk.conf", f"[Unit]\nRequiresMountsFor={data.path}\n")
    replace_file(get_mount_unit(data), UNIT.format(disk=disk, path=data.path))
    run("systemctl", "daemon-reload")
    run("systemctl", "enable", get_mount_unit(data).name)
    run("sync", "--file-system", str(UNITS))  # systemctl does not flush the link that it makes


def mount(data: DataVolume, disk: Path) -> list[str]:
    """Mount the volume's disk at the data directory. Raises Refused if something else is mounted there."""
    changes = []
    if not find_mounted_device(data.path):
        # Files that were written to the bare mount point are no data, and must not displace those of an earlier move.
        if has_files(data.path) and not data.former.exists():
            data.path.rename(data.former)
        data.path.mkdir(parents=True, exist_ok=True)
        flush_path(data.path.parent)
        run("systemctl", "start", get_mount_unit(data).name)
        changes = [f"mounted {data.path}"]
    if find_mounted_device(data.path) != disk.resolve():
        raise Refused(
            f"{find_mounted_device(data.path)} is mounted at {data.path}, not volume {data.volume} ({disk}): "
            "unmount it first"
        )
    if read_label(disk) == FILLING:
        run("xfs_io", "-c", f"label -s {LABEL}", str(data.path))
    write_location_metric(data, on_root=False)
    return changes


def grow_file_system(data: DataVolume, disk: Path) -> list[str]:
    """Grow the file system to the volume's size. Raises Refused if the disk does not get that size.

    Cinder reports a new size before it tells Nova, so a guest can see it late or never.
    """
    until = time.monotonic() + APPEAR_SECONDS
    while (size := int(run("blockdev", "--getsize64", str(disk)))) < data.size_gb << 30:
        if time.monotonic() > until:
            raise Refused(
                f"volume {data.volume} should have {data.size_gb} GiB, but this server sees {size / (1 << 30):.1f}. "
                "Look for `extend_volume` in `openstack server event list`; a hard reboot makes the server see the size"
            )
        time.sleep(1)
    before = count_blocks(data.path)
    run("xfs_growfs", str(data.path))
    return [f"grew {data.path}"] if count_blocks(data.path) != before else []


def remove_old_data(data: DataVolume) -> list[str]:
    """Delete the old copy of the data from the root disk, after the services have moved to the volume."""
    if not data.former.exists():
        return []
    remove_tree(data.former)
    return [f"removed {data.former}"]


def find_mounted_device(path: Path) -> Path | None:
    """Return the device that is mounted at exactly this path."""
    device = None
    for line in Path("/proc/self/mountinfo").read_text(encoding="utf-8").splitlines():
        head, _, tail = line.partition(" - ")
        if head.split()[4] == str(path):
            device = Path(tail.split()[1]).resolve()
    return device


def has_files(path: Path) -> bool:
    return any(files for _, _, files in os.walk(path))


def count_blocks(path: Path) -> int:
    return os.statvfs(path).f_blocks


def write_location_metric(data: DataVolume, *, on_root: bool) -> None:
    """Write the metric that shows whether the data are still on the root disk although the host has a data volume."""
    if METRICS.parent.is_dir():
        replace_file(METRICS, format_sample("govcloud_data_on_root_disk", int(on_root), path=data.path))


def run(*argv: str) -> str:
    """Return the output of a command. Raises Refused with its error if it fails."""
    result = subprocess.run(argv, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False)
    if result.returncode:
        raise Refused(f"{' '.join(argv)}: {(result.stderr or result.stdout).strip()} (exit code {result.returncode})")
    return result.stdout


def control_services(phase: str, command: str) -> None:
    """Run a command that stops or starts services, passing its output through. Raises Refused if it fails."""
    report_progress(phase)
    result = subprocess.run(
        shlex.split(command), stderr=subprocess.PIPE, text=True, timeout=COMMAND_TIMEOUT_S, check=False
    )
    if result.returncode:
        raise Refused(f"{command}: {result.stderr.strip()} (exit code {result.returncode})")


def stop_and_start(stop: str, start: str) -> WithServicesStopped:
    """Return a wrapper that runs `stop` before an action and `start` after it, even if the action fails."""

    def while_stopped(swap: Callable[[], None]) -> None:
        try:
            control_services("stopping the services", stop)
            swap()
        finally:
            control_services("starting the services", start)

    return while_stopped


def main(argv: list[str] | None = None) -> int:
    """Run the subcommand `place` (mount the volume) or `move` (migrate the data to it).

    Prints 'changed: ...' if anything changed. Returns the exit code: 0, or 2 if the operation was refused.
    """
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=("place", "move"))
    parser.add_argument("--volume", required=True)
    parser.add_argument("--path", type=Path, required=True)
    parser.add_argument("--size-gb", type=int, default=0, help="wait until the disk has this size")
    parser.add_argument("--units", default="", help="comma-separated services that need the data")
    parser.add_argument("--stop", default="", help="command that stops them cleanly")
    parser.add_argument("--start", default="", help="command that starts them and waits until they are healthy")
    args = parser.parse_args(argv)
    data = DataVolume(args.volume, args.path, tuple(filter(None, args.units.split(","))), args.size_gb)
    try:
        changes = (
            attach_volume(data) if args.verb == "place" else move_data(data, stop_and_start(args.stop, args.start))
        )
    except (Refused, CopyFailed) as why:
        print(why, file=sys.stderr)
        return 2
    print(f"changed: {'; '.join(changes)}" if changes else "as declared")
    return 0


if __name__ == "__main__":
    # Turn SIGTERM into an exception, so that stopped services are started again.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    sys.exit(main())
