"""Provides the disks of lab hosts: a root disk, and Cinder volume files attached as loop devices."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from govcloud.errors import OutsideFailed
from lab.commands import run
from lab.hosts.spec import Volume

DISK_GROUP = 6


def loop(file: str) -> str:
    """Return the file's loop device, attaching one if needed."""
    return attached(file) or run("losetup", "--find", "--show", file).strip()


def attached(file: str) -> str:
    """Return the file's loop device, or an empty string if it has none."""
    return run("losetup", "--associated", file, "--output", "NAME", "--noheadings").strip()


def release(file: str) -> None:
    """Detach the file's loop device; the kernel defers this while the device is in use."""
    if device := attached(file):
        run("losetup", "--detach", device)


def grow(file: str) -> None:
    """Resize the file's loop device to the file's current size."""
    if device := attached(file):
        run("losetup", "--set-capacity", device)


def mount_own(file: Path, point: Path, gigabytes: int) -> None:
    """Mount the ext4 filesystem in a sparse file, creating it if needed.

    It needs no journal: a lab does not survive a reboot of its machine, and it stays mounted when a host crashes.
    """
    if point.is_mount():
        return
    point.mkdir(exist_ok=True)
    if not file.exists():
        draft = file.with_suffix(".new")
        draft.unlink(missing_ok=True)
        run("truncate", "--size", f"{gigabytes}G", draft)
        run("mkfs.ext4", "-q", "-F", "-m0", "-i65536", "-O^has_journal", "-Elazy_itable_init=1,nodiscard", draft)
        draft.replace(file)
    run("mount", "-o", "loop,noatime,discard", file, point)


def release_below(folder: Path) -> None:
    """Detach the loop devices of all files under the directory."""
    rows = run("losetup", "--list", "--noheadings", "--raw", "--output", "NAME,BACK-FILE").splitlines()
    named = [row.split(" ", 1) for row in rows]
    for name in [name for name, *file in named if file and file[0].startswith(f"{folder}/")]:
        with contextlib.suppress(OutsideFailed):  # already detached by its last unmount
            run("losetup", "--detach", name)


def show(init: int, volume: Volume) -> None:
    """Create the volume's device node in a running host; `init` is the PID of the host's init process."""
    number = Path(loop(volume.file)).stat().st_rdev
    with _devices(init) as folder:
        _unlink(folder, volume.name)
        os.mknod(volume.name, stat.S_IFBLK | 0o660, number, dir_fd=folder)
        os.chown(volume.name, 0, DISK_GROUP, dir_fd=folder)


def hide(init: int, volume: Volume) -> None:
    """Remove the volume's device node from a running host."""
    with _devices(init) as folder:
        _unlink(folder, volume.name)


@contextlib.contextmanager
def _devices(init: int) -> Iterator[int]:
    """Open the host's /dev without following a symlink, so that the host cannot redirect our writes."""
    folder = os.open(f"/proc/{init}/root/dev", os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        yield folder
    finally:
        os.close(folder)


def _unlink(folder: int, name: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(name, dir_fd=folder)


def name_all(folder: Path, volumes: Iterable[Volume]) -> None:
    """Rewrite the by-id symlinks for these volumes in the directory that the host sees as /dev/disk."""
    names = folder / "by-id"
    names.mkdir(parents=True, exist_ok=True)
    wanted = {volume.serial: f"../../{volume.name}" for volume in volumes}
    for link in names.iterdir():
        link.unlink()
    for name, target in wanted.items():
        (names / name).symlink_to(target)
