"""Stalls or fails the file system on a disk of a lab host.

A disk is reached through a mount of its own loop device, never through a path inside the host. So a fault cannot hit
a file system of the machine, and a stall can still be ended after the host's mounts have gone.
"""

from __future__ import annotations

import errno
import fcntl
import os
import struct
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.commands import run_command
from lab.hosts.disks import find_loop_device

MOUNT_POINT, FAILED_MARKER = "faulty-disk", "disk-failed"
"""Entries in a host's folder that exist only during a fault."""
LOOP_MAJOR = 7
FIFREEZE, FITHAW, FS_IOC_SHUTDOWN = 0xC0045877, 0xC0045878, 0x8004587D
SHUTDOWN_AFTER_FLUSH, SHUTDOWN_AT_ONCE = 0, 2


def stall_disk(folder: Path, file: Path) -> None:
    """Block every write to the disk stored in `file`, which belongs to the host in `folder`. Raises OutsideFailed."""
    if not has_failed_disk(folder):
        _control_file_system(_mount_disk(folder, file), FIFREEZE, already=errno.EBUSY)


def resume_disk(folder: Path) -> None:
    """Let the blocked writes of the host in `folder` continue, if its disk is stalled."""
    point = folder / MOUNT_POINT
    if not has_failed_disk(folder) and point.is_mount():
        _control_file_system(point, FITHAW, already=errno.EINVAL)
    release_mount(point)


def fail_disk(folder: Path, file: Path, *, has_journal: bool) -> None:
    """Make all access to a disk fail until it is mounted again. Raises OutsideFailed.

    Unflushed writes are lost, unless the file system has no journal and would be left corrupt.
    """
    if has_failed_disk(folder):
        return
    resume_disk(folder)
    point = _mount_disk(folder, file)
    (folder / FAILED_MARKER).touch()
    _control_file_system(point, FS_IOC_SHUTDOWN, SHUTDOWN_AT_ONCE if has_journal else SHUTDOWN_AFTER_FLUSH)
    release_mount(point)


def has_failed_disk(folder: Path) -> bool:
    return (folder / FAILED_MARKER).exists()


def has_disk_fault(folder: Path) -> bool:
    return has_failed_disk(folder) or (folder / MOUNT_POINT).exists()


def release_mount(point: Path) -> None:
    """Unmount and delete a mount point. Only the deletion removes the copies in hosts that have booted since."""
    try:
        point.rmdir()
    except FileNotFoundError:
        pass
    except OSError:
        run_command("umount", "--lazy", "--no-canonicalize", point)
        point.rmdir()


def _mount_disk(folder: Path, file: Path) -> Path:
    point = folder / MOUNT_POINT
    if not point.is_mount():
        if not (device := find_loop_device(str(file))):
            raise _build_error(file, Text("it is not attached", "该磁盘未挂接"))
        point.mkdir(exist_ok=True)
        run_command("mount", device, point)
    return point


def _control_file_system(point: Path, request: int, flags: int = 0, *, already: int = 0) -> None:
    """Send an ioctl to the file system mounted at `point`. The error number `already` counts as success."""
    handle = os.open(point, os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        # Checked on the open handle: after a concurrent unmount, the path leads to the machine's own file system.
        device = os.fstat(handle).st_dev
        if os.major(device) != LOOP_MAJOR or device == point.parent.stat().st_dev:
            raise _build_error(point, Text("it is not a disk of the lab", "它不是实验环境的磁盘"))
        fcntl.ioctl(handle, request, struct.pack("I", flags))
    except OSError as error:
        if error.errno != already:
            raise _build_error(point, Text(str(error), str(error))) from error
    finally:
        os.close(handle)


def _build_error(path: Path, reason: Text) -> OutsideFailed:
    return OutsideFailed(
        Text(f"cannot inject or heal a fault on this disk: {reason.en}", f"无法在该磁盘上注入或撤除故障：{reason.zh}"),
        code="lab-disk-fault-failed",
        where=str(path),
        fix=Text("power the host off and on, then try again", "请将该主机断电后重新上电，然后重试"),
    )
