"""Copies disks for snapshots and images. Every copy is sparse, and shows its disk at one instant."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.commands import run_command
from lab.hosts.machine import LabMachine
from lab.hosts.qemu import ROOT_DISK

COPY_TIMEOUT_S = 900.0
COPY_ATTEMPTS = 5


def copy_volume(source: Path, target: Path, machines: Iterable[LabMachine]) -> None:
    """Copy a volume's file while those of the `machines` that use it are frozen. Raises OutsideFailed."""
    with contextlib.ExitStack() as stack:
        for machine in machines:
            with contextlib.suppress(FileNotFoundError):  # the host has just been deleted
                if any(volume.file == str(source) for volume in machine.spec.volumes):
                    stack.enter_context(machine.hold_still())
        # The kernel still writes back the caches of a frozen container, so the copy counts only if nothing changed.
        for _ in range(COPY_ATTEMPTS):
            before = source.stat().st_mtime_ns
            run_command("cp", "--sparse=always", source, target, seconds=COPY_TIMEOUT_S)
            if source.stat().st_mtime_ns == before:
                return
    what = Text("the volume kept changing while it was copied", "复制期间卷的内容持续变化")
    raise OutsideFailed(what, code="lab-command-failed", where=source.name)


def export_root_disk(machine: LabMachine, target: Path) -> None:
    """Write the root disk of a virtual machine that boots from an image as a qcow2 file without a backing file."""
    with machine.hold_still():
        convert = ("qemu-img", "convert", "--force-share", "-f", "qcow2", "-O", "qcow2")
        run_command(*convert, machine.folder / ROOT_DISK, target, seconds=COPY_TIMEOUT_S)


def unpack_image(chunks: Iterable[bytes], disk_format: str, target: Path) -> None:
    """Write the data of a Glance image as a raw disk. Only the format qcow2 is converted."""
    download = target.with_suffix(".download")
    try:
        with download.open("wb") as file:
            file.writelines(chunks)
        convert = ("qemu-img", "convert", "-f", "qcow2", "-O", "raw")
        command = convert if disk_format == "qcow2" else ("cp", "--sparse=always")
        run_command(*command, download, target, seconds=COPY_TIMEOUT_S)
    finally:
        download.unlink(missing_ok=True)
