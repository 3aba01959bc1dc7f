#!/usr/bin/env python3
"""Puts a host's data on its volume: finds the disk by the volume's id, mounts it, lets its file system grow with it."""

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
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from disk_copy import CopyFailed, copy_final, copy_live, remove_tree, report_progress

DISKS = Path("/dev/disk/by-id")
UNITS = Path("/etc/systemd/system")
STAGING = Path("/run/govcloud/disk")
METRICS = Path("/var/lib/prometheus/node-exporter/govcloud-disk.prom")
# A disk's serial number has room for so much of a volume's id.
SERIAL = 20
APPEAR_SECONDS = 60
# A deployment ends a command that makes no progress much sooner.
MOST_SECONDS = 6 * 3600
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
"""What blkid ends with on a disk that has no file system, no partitions, nothing."""


class Refused(Exception):
    """The volume is left as it is; the text says why and what to do."""


@dataclass(frozen=True)
class Place:
    """`path` is where the data are wanted, `units` the services that must not start without them."""

    volume: str
    path: Path
    units: tuple[str, ...]

    @property
    def former(self) -> Path:
        """Where the data on the root disk wait until those on the volume have proven themselves."""
        return self.path.with_name(f"{self.path.name}.before-volume")


def place(at: Place) -> list[str]:
    """Mount the volume where the data are wanted and return what changed.

    Data that lie there on the root disk already stay: `move` takes them over.
    """
    with hold_lock():
        return prepare_volume(at)


def prepare_volume(at: Place) -> list[str]:
    """Do the work of `place` for a caller that holds the lock."""
    disk, changes = find(at.volume), []
    if not unit_of(at).exists():
        if occupied(at.path):
            tell(at, on_root=True)
            return []
        if label(disk) != LABEL:
            changes = make(disk, LABEL)
        declare(at, disk)
    return [*changes, *mount(at, disk), *grow(at)]


During = Callable[[Callable[[], None]], None]
"""Stops services, calls what it is given, starts them, and returns once they are well."""


def move(at: Place, during: During) -> list[str]:
    """Take data from the root disk to the volume and return what changed.

    Most is copied while the services run. A move that was interrupted verifies what it had copied, then continues.
    """
    with hold_lock() as lock:
        if unit_of(at).exists() or not occupied(at.path):
            return [*prepare_volume(at), *clear(at)]
        disk = find(at.volume)
        if label(disk) == LABEL:
            raise Refused(f"there are data on volume {at.volume} and in {at.path}: keep one of them, empty the other")
        if not label(disk):
            make(disk, FILLING)
        STAGING.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not mounted(STAGING):
            run("mount", "-o", "noatime", str(disk), str(STAGING))
        copy_live(at.path, STAGING, lock)
        run("sync", "--file-system", str(STAGING))  # now, so that it does not prolong the outage
        during(lambda: switch_to_volume(at, disk, lock))
        return [f"moved {at.path} to its volume", *clear(at)]


def switch_to_volume(at: Place, disk: Path, lock: int) -> None:
    """Complete the copy and mount it in place of the data; the services are stopped."""
    copy_final(at.path, STAGING, lock)
    run("sync", "--file-system", str(STAGING))  # umount would not report a failed write
    run("umount", str(STAGING))
    try:
        declare(at, disk)  # from here on the data on the volume count
        mount(at, disk)
    except BaseException:
        # The services are about to start on the root disk again, which makes the copy stale: it must not count.
        if not mounted(at.path):
            if at.former.exists() and not occupied(at.path):
                at.former.rename(at.path)
            unit_of(at).unlink(missing_ok=True)
            flush(at.path.parent, UNITS)
            run("systemctl", "daemon-reload")
        raise


@contextmanager
def hold_lock() -> Iterator[int]:
    """Keep every other run of this program out, and yield the lock's descriptor. Raises Refused while it is held."""
    path = STAGING.with_suffix(".lock")
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Refused(f"an earlier data move is still running and holds {path}: repeat when it has ended") from None
        yield file.fileno()


def find(volume: str) -> Path:
    """Return the disk of a volume, which may have been attached a moment ago. Raises Refused."""
    until = time.monotonic() + APPEAR_SECONDS
    while True:
        names = sorted(DISKS.iterdir()) if DISKS.is_dir() else []
        for name in names:
            if volume[:SERIAL] in name.name and "-part" not in name.name:
                return name
        if time.monotonic() > until:
            raise Refused(
                f"volume {volume} is not attached to this server: `govcloud deploy PATH --refresh` attaches it"
            )
        time.sleep(1)


def label(disk: Path) -> str:
    """Return the label of our file system on a disk, empty for a disk without anything. Raises Refused for others'."""
    told = subprocess.run(
        ["blkid", "-p", "-o", "export", str(disk)], capture_output=True, text=True, timeout=60, check=False
    )
    if told.returncode == NOTHING_FOUND:
        return ""
    words = dict(line.split("=", 1) for line in told.stdout.splitlines() if "=" in line)
    if told.returncode or words.get("LABEL") not in {LABEL, FILLING}:
        held = words.get("TYPE") or words.get("PTTYPE") or told.stderr.strip() or "something unknown"
        raise Refused(f"{disk} holds {held} that is not ours, nothing was written: save it, then `wipefs --all {disk}`")
    return words["LABEL"]


def make(disk: Path, name: str) -> list[str]:
    run("mkfs.xfs", "-q", "-f", "-L", name, str(disk))
    return [f"made a file system on {disk}"]


def unit_of(at: Place) -> Path:
    """Return the file of the unit that mounts the volume: it is there once the data on the volume count."""
    return UNITS / run("systemd-escape", "--path", "--suffix=mount", str(at.path)).strip()


def declare(at: Place, disk: Path) -> None:
    """Have the disk mounted at every start, and the services wait for it: they do not start on an empty folder."""
    for service in at.units:
        write(UNITS / f"{service}.service.d" / "disk.conf", f"[Unit]\nRequiresMountsFor={at.path}\n")
    write(unit_of(at), UNIT.format(disk=disk, path=at.path))
    run("systemctl", "daemon-reload")
    run("systemctl", "enable", unit_of(at).name)
    run("sync", "--file-system", str(UNITS))  # systemctl does not flush the link that it makes


def mount(at: Place, disk: Path) -> list[str]:
    """Mount the disk now. Raises Refused where something else is mounted."""
    changes = []
    if not mounted(at.path):
        if occupied(at.path):
            at.path.rename(at.former)
        at.path.mkdir(parents=True, exist_ok=True)
        flush(at.path.parent)
        run("systemctl", "start", unit_of(at).name)
        changes = [f"mounted {at.path}"]
    if mounted(at.path) != disk.resolve():
        raise Refused(f"{mounted(at.path)} is mounted at {at.path}, not volume {at.volume} ({disk}): unmount it first")
    if label(disk) == FILLING:
        run("xfs_io", "-c", f"label -s {LABEL}", str(at.path))
    tell(at, on_root=False)
    return changes


def grow(at: Place) -> list[str]:
    """Let the file system have all of its disk."""
    before = size(at.path)
    run("xfs_growfs", str(at.path))
    return [f"grew {at.path}"] if size(at.path) != before else []


def clear(at: Place) -> list[str]:
    """Remove what lay on the root disk before; the services run on the volume by now."""
    if not at.former.exists():
        return []
    remove_tree(at.former)
    return [f"removed {at.former}"]


def mounted(path: Path) -> Path | None:
    """Return the device that is mounted at exactly this path."""
    found = None
    for line in Path("/proc/self/mountinfo").read_text(encoding="utf-8").splitlines():
        head, _, tail = line.partition(" - ")
        if head.split()[4] == str(path):
            found = Path(tail.split()[1]).resolve()
    return found


def occupied(path: Path) -> bool:
    return any(files for _, _, files in os.walk(path))


def size(path: Path) -> int:
    return os.statvfs(path).f_blocks


def tell(at: Place, *, on_root: bool) -> None:
    """Let the metrics say whether data lie on the root disk although they have a volume."""
    if METRICS.parent.is_dir():
        write(METRICS, f'govcloud_data_on_root_disk{{path="{at.path}"}} {int(on_root)}\n')


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(f".{path.name}.new")
    new.write_text(text, encoding="utf-8")
    flush(new)
    new.replace(path)
    flush(path.parent)


def flush(*paths: Path) -> None:
    """Write files and directories to disk, so that a power cut does not undo them."""
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def run(*words: str) -> str:
    """Return what a command says. Raises Refused with its reason when it fails."""
    done = subprocess.run(words, capture_output=True, text=True, timeout=MOST_SECONDS, check=False)
    if done.returncode:
        raise Refused(f"{' '.join(words)}: {(done.stderr or done.stdout).strip()} (exit code {done.returncode})")
    return done.stdout


def control_services(phase: str, command: str) -> None:
    """Run a command that stops or starts services; its progress lines pass through. Raises Refused."""
    report_progress(phase)
    done = subprocess.run(shlex.split(command), stderr=subprocess.PIPE, text=True, timeout=MOST_SECONDS, check=False)
    if done.returncode:
        raise Refused(f"{command}: {done.stderr.strip()} (exit code {done.returncode})")


def between(stop: str, start: str) -> During:
    """Return what runs one command before and another one after, however it ends."""

    def during(swap: Callable[[], None]) -> None:
        try:
            control_services("stopping the services", stop)
            swap()
        finally:
            control_services("starting the services", start)

    return during


def main(words: list[str] | None = None) -> int:
    """Place or move; prints 'changed: ...' when something was; 0 done, 2 refused."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=("place", "move"))
    parser.add_argument("--volume", required=True)
    parser.add_argument("--path", type=Path, required=True)
    parser.add_argument("--units", default="", help="services that need the data, by comma")
    parser.add_argument("--stop", default="", help="command that stops them, in order")
    parser.add_argument("--start", default="", help="command that starts them and ends once they are well")
    told = parser.parse_args(words)
    at = Place(told.volume, told.path, tuple(filter(None, told.units.split(","))))
    try:
        changes = place(at) if told.verb == "place" else move(at, between(told.stop, told.start))
    except (Refused, CopyFailed) as why:
        print(why, file=sys.stderr)
        return 2
    print(f"changed: {'; '.join(changes)}" if changes else "as declared")
    return 0


if __name__ == "__main__":
    # As an exception, so that services which were stopped are started again.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    sys.exit(main())
