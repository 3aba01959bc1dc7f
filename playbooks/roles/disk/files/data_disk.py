#!/usr/bin/env python3
"""Puts a host's data on its volume: finds the disk by the volume's id, mounts it, lets its file system grow with it."""

from __future__ import annotations

import argparse
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

DISKS = Path("/dev/disk/by-id")
UNITS = Path("/etc/systemd/system")
STAGING = Path("/run/govcloud/disk")
METRICS = Path("/var/lib/prometheus/node-exporter/govcloud-disk.prom")
# A disk's serial number has room for so much of a volume's id.
SERIAL = 20
APPEAR_SECONDS = 60
# To copy a full root disk.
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

    Most is copied while the services run. Who died in between begins again with what is there.
    """
    if unit_of(at).exists() or not occupied(at.path):
        return [*place(at), *clear(at)]
    disk = find(at.volume)
    if label(disk) == LABEL:
        raise Refused(f"there are data on volume {at.volume} and in {at.path}: keep one of them, empty the other")
    if not label(disk):
        make(disk, FILLING)
    STAGING.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not mounted(STAGING):
        run("mount", "-o", "noatime", str(disk), str(STAGING))
    began = time.time()
    try:
        copy(at.path, STAGING)
    except Refused as why:
        # Running services remove files under the first copy; the second one, without them, must succeed.
        if not all("No such file or directory" in line for line in str(why).splitlines()):
            raise
    doubt(STAGING, began)

    def swap() -> None:
        copy(at.path, STAGING)
        run("umount", str(STAGING))
        declare(at, disk)  # from here on the data on the volume count
        mount(at, disk)

    during(swap)
    return [f"moved {at.path} to its volume", *clear(at)]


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


def mount(at: Place, disk: Path) -> list[str]:
    """Mount the disk now. Raises Refused where something else is mounted."""
    changes = []
    if not mounted(at.path):
        if occupied(at.path):
            at.path.rename(at.former)
        at.path.mkdir(parents=True, exist_ok=True)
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
    shutil.rmtree(at.former)
    return [f"removed {at.former}"]


def copy(source: Path, target: Path) -> None:
    """Make `target` like `source`: what is newer is copied, what is gone there goes here too."""
    run("cp", "-a", "--update", "--no-target-directory", str(source), str(target))
    for folder, folders, files in os.walk(target):
        there = source / Path(folder).relative_to(target)
        for name in files:
            if not os.path.lexists(there / name):
                (Path(folder) / name).unlink()
        for name in [name for name in folders if not (there / name).is_dir()]:
            shutil.rmtree(Path(folder) / name)
            folders.remove(name)
    run("sync", "--file-system", str(target))


def doubt(target: Path, since: float) -> None:
    """Let the next copy take again what was written while this one ran: a clock's tick hides a late change."""
    for folder, _, files in os.walk(target):
        for name in files:
            if (Path(folder) / name).lstat().st_mtime > since - 1:
                os.utime(Path(folder) / name, (0, 0), follow_symlinks=False)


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
    new.replace(path)


def run(*words: str) -> str:
    """Return what a command says. Raises Refused with its reason when it fails."""
    done = subprocess.run(words, capture_output=True, text=True, timeout=MOST_SECONDS, check=False)
    if done.returncode:
        raise Refused(f"{' '.join(words)}: {(done.stderr or done.stdout).strip()} (exit code {done.returncode})")
    return done.stdout


def between(stop: str, start: str) -> During:
    """Return what runs one command before and another one after, however it ends."""

    def during(swap: Callable[[], None]) -> None:
        try:
            run(*shlex.split(stop))
            swap()
        finally:
            run(*shlex.split(start))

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
    except Refused as why:
        print(why, file=sys.stderr)
        return 2
    print(f"changed: {'; '.join(changes)}" if changes else "as declared")
    return 0


if __name__ == "__main__":
    sys.exit(main())
