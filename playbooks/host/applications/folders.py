"""Mounts an application's replicated folders with s3fs, and write-protects their mount points."""

from __future__ import annotations

import os
import pwd
import re
import shutil
import subprocess
import time
from pathlib import Path

from playbooks.host.applications.bucket import Bucket
from playbooks.host.applications.file_import import import_entries, read_directory
from playbooks.host.applications.open_guard import OpenGuard
from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.relay import Relay
from playbooks.host.applications.reporting import InstallFailed, report_progress
from playbooks.host.applications.settings import LOOPBACK, REGION, Need, Settings
from playbooks.host.folder_protocol import BUCKET, WRITER_HEADER
from playbooks.host.systemd import notify_ready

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
    *("connect_timeout=5", "retries=4"),
    # The store is silent while it copies a large file for a rename or for the history. HAProxy allows it 30 minutes.
    "readwrite_timeout=1780",
    # Open files are buffered in tmpdir, and /tmp is in memory on Debian 13. Swift checks each upload against its MD5.
    *("tmpdir=/var/tmp", "enable_content_md5", "complement_stat"),
    # The parts of an upload that a lost host leaves unfinished would count against the quota until it is aborted.
    *("nomultipart", "nomixupload"),
)


def folder_unit_name(need: Need) -> str:
    return f"govcloud-folder-{need.key}.service"


def build_store_url(need: Need) -> str:
    return f"https://{LOOPBACK}:{need.port}"


def open_bucket(settings: Settings, need: Need) -> Bucket:
    return Bucket(build_store_url(need), need.name, settings.secrets[need.key])


def build_mount_command(path: Path, url: str, owner: tuple[int, int], s3fs_version: tuple[int, ...]) -> list[str]:
    options = [f"url={url}", f"uid={owner[0]}", f"gid={owner[1]}", "ahbe_conf=/dev/stdin", *MOUNT_OPTIONS]
    if s3fs_version >= FIRST_NEGATIVE_CACHE_VERSION:
        options.append("disable_noobj_cache")
    else:
        options.append("notsup_compat_dir")  # halves the requests for a missing name; later versions do so by default
    return ["s3fs", BUCKET, str(path), "-f", "-o", ",".join(options)]


def run_mount(path: Path, url: str, keys: tuple[str, str], user: str, host: str, uid: int | None = None) -> int:
    """Mount a folder, guard its opens, and return s3fs's exit code. systemd is notified when the folder can be used.

    The files belong to `user`. With `uid`, a container's user owns them, and `user` can only read them.
    """
    (relay := Relay(url)).start()
    account = pwd.getpwnam(user)
    owner = (account.pw_uid if uid is None else uid, account.pw_gid)
    command = build_mount_command(path, relay.url, owner, read_s3fs_version())
    # The access key contains a colon, which s3fs's password file cannot express.
    environment = {"AWS_ACCESS_KEY_ID": keys[0], "AWS_SECRET_ACCESS_KEY": keys[1]}
    s3fs = subprocess.Popen(command, stdin=subprocess.PIPE, env=environment | {"PATH": os.environ["PATH"]})
    try:
        assert s3fs.stdin
        with s3fs.stdin as headers:
            headers.write(f" {WRITER_HEADER} {host}\n".encode())
        while s3fs.poll() is None and not is_folder_mounted(path):  # the unit's TimeoutStartSec bounds this
            time.sleep(0.1)
        # s3fs mounts first, and exits afterwards if it cannot use the bucket.
        if s3fs.poll() is not None or not os.access(path, os.F_OK):
            return 1
        guard = OpenGuard(path, Bucket(url, *keys), host)
        relay.build_headers = guard.build_transfer_headers
        guard.start()
        notify_ready()
        return s3fs.wait()
    finally:
        s3fs.terminate()


def read_s3fs_version() -> tuple[int, ...]:
    found = re.search(r"V(\d+)\.(\d+)", run_tool("s3fs", "--version"))
    return tuple(map(int, found.groups())) if found else FIRST_NEGATIVE_CACHE_VERSION


def is_folder_mounted(path: Path) -> bool:
    """Return whether s3fs is mounted at a path, without touching the mount, which could block."""
    place = str(path.parent.resolve() / path.name)
    return any(line.split()[4] == place and " - fuse.s3fs " in line for line in MOUNTS.read_text().splitlines())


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


def import_local_files(path: Path, bucket: Bucket) -> None:
    """Move the local files that were in a mount point before it was mounted into the replicated folder.

    Raises InstallFailed, and keeps those files, if the folder has other content under a name or cannot hold a file.
    """
    aside = locate_local_files(path)
    if not aside.exists():
        return
    result = import_entries(
        bucket, read_directory(aside), lambda so_far: report_progress(f"copied {so_far.loaded} files to {path}")
    )
    if result.examples:
        raise InstallFailed(
            "folder",
            f"{result.conflicts} local file(s) differ from those in the replicated folder {path}, and it cannot hold"
            f" {result.unsupported}. All are kept in {aside}; merge or delete there: {', '.join(result.examples)}",
        )
    shutil.rmtree(aside)
