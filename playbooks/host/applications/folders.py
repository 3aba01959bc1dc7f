"""Mounts an application's replicated folders with s3fs, and write-protects their mount points."""

from __future__ import annotations

import filecmp
import os
import pwd
import re
import shutil
import time
from pathlib import Path

from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.reporting import InstallFailed, report_progress
from playbooks.host.applications.settings import BUCKET, LOOPBACK, REGION, HostPaths, Need

MOUNTS = Path("/proc/self/mountinfo")
FIRST_NEGATIVE_CACHE_VERSION = (1, 92)
"""The first s3fs version that caches "file not found" results by default."""
MOUNT_OPTIONS = (
    *("use_path_request_style", "sigv4", f"endpoint={REGION}", "allow_other", "umask=0027", "mp_umask=0027"),
    # s3fs reads a file's size again when it is opened, so the kernel must ask s3fs every time.
    *("attr_timeout=0", "entry_timeout=0", "negative_timeout=0"),
    # s3fs checks every parent folder for each operation, which takes two requests each unless it remembers them.
    "stat_cache_expire=60",
    # HAProxy cuts the connections to a lost site, and s3fs sends the request again after 2 to 4 s.
    *("connect_timeout=5", "readwrite_timeout=20", "retries=4"),
    # Open files are buffered in tmpdir, and /tmp is in memory on Debian 13. Swift checks each upload against its MD5.
    *("tmpdir=/var/tmp", "enable_content_md5", "complement_stat"),
    # Swift keeps the parts of a multipart object that is overwritten, and they would count against the quota for ever.
    *("nomultipart", "nomixupload"),
)


def folder_unit_name(need: Need) -> str:
    return f"govcloud-folder-{need.key}.service"


def locate_credentials(paths: HostPaths, need: Need) -> Path:
    return paths.configuration / f"folder-{need.key}.env"


def build_mount_command(need: Need, account: pwd.struct_passwd, s3fs_version: tuple[int, ...]) -> list[str]:
    options = [f"url=https://{LOOPBACK}:{need.port}", f"uid={account.pw_uid}", f"gid={account.pw_gid}", *MOUNT_OPTIONS]
    if s3fs_version >= FIRST_NEGATIVE_CACHE_VERSION:
        options.append("disable_noobj_cache")
    else:
        options.append("notsup_compat_dir")  # halves the requests for a missing name; later versions do so by default
    return ["/usr/bin/s3fs", BUCKET, need.path, "-f", "-o", ",".join(options)]


def read_s3fs_version() -> tuple[int, ...]:
    found = re.search(r"V(\d+)\.(\d+)", run_tool("s3fs", "--version"))
    return tuple(map(int, found.groups())) if found else FIRST_NEGATIVE_CACHE_VERSION


def is_folder_mounted(path: Path) -> bool:
    """Return whether s3fs is mounted at a path, without touching the mount, which could block."""
    place = str(path.parent.resolve() / path.name)
    return any(line.split()[4] == place and " - fuse.s3fs " in line for line in MOUNTS.read_text().splitlines())


def await_mount(path: Path) -> bool:
    """Wait until s3fs is mounted at `path`, and return whether the mount is accessible.

    s3fs mounts first, and exits afterwards if it cannot use the bucket.
    """
    while not is_folder_mounted(path):  # the unit's TimeoutStartSec bounds this
        time.sleep(0.1)
    return os.access(path, os.F_OK)


def locate_local_files(path: Path) -> Path:
    """Return the directory that keeps a mount point's earlier local files until they are copied to the object store."""
    return path.with_name(f"{path.name}.before-mount")


def seal_mount_point(path: Path) -> None:
    """Move any files out of an s3fs mount point and make it immutable, so that no write lands on the local disk."""
    if path.is_symlink():
        raise InstallFailed("folder", f"The folder {path} is a symbolic link. Declare {path.resolve()} instead.")
    path.mkdir(parents=True, exist_ok=True)
    if entries := list(path.iterdir()):
        aside = locate_local_files(path)
        aside.mkdir(mode=0o700, exist_ok=True)
        for entry in entries:
            if os.path.lexists(aside / entry.name):
                raise InstallFailed("folder", f"Both {path} and {aside} hold {entry.name}. Remove one of the two.")
            shutil.move(entry, aside / entry.name)
    unseal_mount_point(path)
    os.chown(path, os.geteuid(), os.getegid())
    path.chmod(0o555)
    # The flag also stops root, and the owner of the parent folder. Without it, the mode still stops the program.
    run_tool("chattr", "+i", str(path), check=False)


def unseal_mount_point(path: Path) -> None:
    """Remove the immutable flag from an s3fs mount point, so that packages and artifacts can be installed there."""
    run_tool("chattr", "-i", str(path), check=False)


def import_local_files(path: Path) -> None:
    """Move the local files that were in a mount point before it was mounted into the replicated (s3fs) folder.

    Raises InstallFailed, and keeps those files, if the folder already has other content under the same names.
    """
    aside = locate_local_files(path)
    if not aside.exists():
        return
    conflicts = []
    for source in sorted(aside.rglob("*")):
        target = path / source.relative_to(aside)
        report_progress(f"copying {target} to the object store")
        if not _import_entry(source, target):
            conflicts.append(str(source.relative_to(aside)))
    if conflicts:
        raise InstallFailed(
            "folder",
            f"{len(conflicts)} local file(s), such as {conflicts[0]}, differ from those in the replicated folder {path}"
            f" and were kept in {aside}. Merge or delete them there.",
        )
    shutil.rmtree(aside)


def _import_entry(source: Path, target: Path) -> bool:
    """Copy a file, link or directory to `target` unless that exists; return whether `target` then matches `source`."""
    if not target.parent.is_dir():
        return False
    if source.is_symlink():
        if not os.path.lexists(target):
            target.symlink_to(source.readlink())
        return target.is_symlink() and target.readlink() == source.readlink()
    if source.is_dir():
        if not os.path.lexists(target):
            target.mkdir(exist_ok=True)
        return target.is_dir()
    if source.is_file() and not os.path.lexists(target):
        # s3fs also uploads what a killed process has written so far.
        draft = target.with_name(f".{target.name}.{os.uname().nodename}")
        shutil.copyfile(source, draft)
        draft.rename(target)
        return True
    return target.is_file() and filecmp.cmp(source, target, shallow=False)
