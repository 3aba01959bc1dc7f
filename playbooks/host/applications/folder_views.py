"""Finds a folder's files by device, because a container or a unit may have mounted the folder at any other path."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

OWN_PROCESS = Path("/proc/self")


class FolderViews:
    """The mounts of the file system at `path`, in every mount namespace. No method asks that file system."""

    def __init__(self, path: Path) -> None:
        place = str(path.parent.resolve() / path.name)
        self._device = [device for _, device, _, point in _list_mounts(OWN_PROCESS) if point == place][-1]
        self._own = self._read_views(OWN_PROCESS)

    def find_name(self, link: Path, thread: int) -> str:
        """Return the name in the folder of the file that `thread` opens, and that the descriptor `link` refers to.

        Raises FileNotFoundError if the thread uses a mount that is not listed.
        """
        mount, path = read_details(link)[2], str(link.readlink())
        views = self._own if mount in self._own else self._read_views(Path(f"/proc/{thread}"))
        if mount not in views:
            raise FileNotFoundError("it was reached through an unknown mount")
        return _translate(path, *views[mount])

    def list_open_files(self) -> Iterator[tuple[int, str, bool]]:
        """Yield the inode, name and write access of each open or mapped file."""
        mapped_device = ":".join(f"{int(number):02x}" for number in self._device.split(":"))
        known: dict[tuple[Path, Path], dict[int, tuple[str, str]]] = {}
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if (key := ((process / "ns/mnt").readlink(), (process / "root").readlink())) not in known:
                    known[key] = self._own | self._read_views(process)
                views, points = known[key], tuple(point for point, _ in known[key].values())
                for link in (process / "fd").iterdir():
                    with suppress(OSError):
                        if (path := str(link.readlink())).startswith(points):
                            inode, flags, mount = read_details(link)
                            if mount in views and not flags & os.O_PATH:
                                yield inode, _translate(path, *views[mount]), bool(flags & os.O_ACCMODE)
                for line in (process / "maps").read_text(errors="replace").splitlines():
                    if mapped_device in line and (fields := line.split(maxsplit=5))[3] == mapped_device:
                        view = max((one for one in views.values() if fields[5].startswith(one[0])), default=("", ""))
                        yield int(fields[4]), _translate(fields[5], *view), fields[1] == "rw-s"

    def _read_views(self, process: Path) -> dict[int, tuple[str, str]]:
        """Return the mount point, and the part of the folder that it shows, of each mount that a process sees."""
        root = str((process / "root").readlink()).rstrip("/")
        mounts = _list_mounts(process)
        return {mount: (root + point, part) for mount, device, part, point in mounts if device == self._device}


def _translate(path: str, point: str, part: str) -> str:
    return (part.rstrip("/") + path.removeprefix(point)).lstrip("/")


def _list_mounts(process: Path) -> Iterator[tuple[int, str, str, str]]:
    for line in os.fsdecode((process / "mountinfo").read_bytes()).split("\n")[:-1]:
        mount, _, device, *paths = line.split(" ")[:5]
        part, point = (re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), path) for path in paths)
        yield int(mount), device, part, point


def read_details(link: Path) -> tuple[int, int, int]:
    """Return the inode, the flags and the mount's ID of a descriptor in /proc."""
    details = (link.parent.with_name("fdinfo") / link.name).read_text()
    inode, flags, mount = (details.partition(f"\n{key}:")[2].split()[0] for key in ("ino", "flags", "mnt_id"))
    return int(inode), int(flags, 8), int(mount)
