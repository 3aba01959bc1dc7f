"""Provides the disks of lab hosts: a root disk, and Cinder volume files attached as loop devices."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from govcloud.errors import OutsideFailed
from lab.commands import run_command
from lab.hosts.spec import AttachedVolume

DISK_GID = 6
FUSE_DEVICE = os.makedev(10, 229)


def ensure_loop_device(file: str) -> str:
    """Return the file's loop device, attaching one if needed."""
    return find_loop_device(file) or run_command("losetup", "--find", "--show", file).strip()


def find_loop_device(file: str) -> str:
    """Return the file's loop device, or an empty string if it has none."""
    return run_command("losetup", "--associated", file, "--output", "NAME", "--noheadings").strip()


def detach_loop_device(file: str) -> None:
    """Detach the file's loop device; the kernel defers this while the device is in use."""
    if device := find_loop_device(file):
        run_command("losetup", "--detach", device)


def resize_loop_device(file: str) -> None:
    """Resize the file's loop device to the file's current size."""
    if device := find_loop_device(file):
        run_command("losetup", "--set-capacity", device)


def mount_root_disk(file: Path, point: Path, gigabytes: int) -> None:
    """Mount a lab host's root disk, an ext4 filesystem in a sparse file, creating the file if needed.

    The filesystem needs no journal: it stays mounted when the host crashes, and a lab does not survive a reboot of the
    lab machine.
    """
    if point.is_mount():
        return
    point.mkdir(exist_ok=True)
    if not file.exists():
        draft = file.with_suffix(".new")
        draft.unlink(missing_ok=True)
        run_command("truncate", "--size", f"{gigabytes}G", draft)
        run_command(
            "mkfs.ext4", "-q", "-F", "-m0", "-i65536", "-O^has_journal", "-Elazy_itable_init=1,nodiscard", draft
        )
        draft.replace(file)
    run_command("mount", "-o", "loop,noatime,discard", file, point)


def detach_loop_devices_under(folder: Path) -> None:
    """Detach the loop devices of all files under the directory."""
    rows = run_command("losetup", "--list", "--noheadings", "--raw", "--output", "NAME,BACK-FILE").splitlines()
    named = [row.split(" ", 1) for row in rows]
    for name in [name for name, *file in named if file and file[0].startswith(f"{folder.resolve()}/")]:
        with contextlib.suppress(OutsideFailed):  # already detached by its last unmount
            run_command("losetup", "--detach", name)


def ensure_fuse_node(root_disk: Path) -> Path:
    """Return a FUSE device node for a host, which every user may open, as on a Debian server.

    The machine's own /dev/fuse may be missing or restricted to root, and a host could change its mode.
    """
    node = root_disk / "fuse"
    if not node.is_char_device():
        os.mknod(node, stat.S_IFCHR, FUSE_DEVICE)
    node.chmod(0o666)
    return node


def add_device_node(init: int, volume: AttachedVolume) -> None:
    """Create the volume's device node in a running host; `init` is the PID of the host's init process."""
    number = Path(ensure_loop_device(volume.file)).stat().st_rdev
    with _open_dev_directory(init) as folder:
        _unlink(folder, volume.name)
        os.mknod(volume.name, stat.S_IFBLK | 0o660, number, dir_fd=folder)
        os.chown(volume.name, 0, DISK_GID, dir_fd=folder)


def remove_device_node(init: int, volume: AttachedVolume) -> None:
    """Remove the volume's device node from a running host."""
    with _open_dev_directory(init) as folder:
        _unlink(folder, volume.name)


@contextlib.contextmanager
def _open_dev_directory(init: int) -> Iterator[int]:
    """Open the host's /dev without following a symlink, so that the host cannot redirect our writes."""
    folder = os.open(f"/proc/{init}/root/dev", os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        yield folder
    finally:
        os.close(folder)


def _unlink(folder: int, name: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(name, dir_fd=folder)


def write_by_id_links(folder: Path, volumes: Iterable[AttachedVolume]) -> None:
    """Update the by-id symlinks in the directory that the host sees as /dev/disk. Those that stay are not touched."""
    names = folder / "by-id"
    names.mkdir(parents=True, exist_ok=True)
    wanted = {volume.serial: f"../../{volume.name}" for volume in volumes}
    for link in names.iterdir():
        if link.is_symlink() and wanted.get(link.name) == str(link.readlink()):
            del wanted[link.name]
        else:
            link.unlink()
    for name, target in wanted.items():
        (names / name).symlink_to(target)
