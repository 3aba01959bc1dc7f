"""Builds a role's pinned Python packages beside its virtual environment, and later switches to them in one step.

FOLDER is in use. FOLDER.new is a complete build that waits for the service's restart. FOLDER.tmp is an unfinished
build or a replaced environment, and the next run removes it. A host therefore has at most two environments of a role.
"""

from __future__ import annotations

import argparse
import errno
import fcntl
import hashlib
import json
import os
import shutil
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from playbooks.host.files import exchange_paths, flush_path
from playbooks.host.paths import TLS

SETTINGS = Path("/etc/govcloud/repositories.json")
SUMS = Path("/etc/govcloud/requirements.sums")
CA = str(TLS / "ca.crt")
SECONDS = 5
MARK = "requirements.sha256"
WHEELS = Path("/usr/share/python-wheels")
"""Where python3-venv keeps the pip wheel. Running pip from there avoids installing it, which would double the time."""


def main() -> int:
    """Print `changed` after an installation, with `pending` if it awaits the switch. Return 1 on a failure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the virtual environment, such as /opt/govcloud/app")
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("role", nargs="?", help="the role whose packages to install")
    action.add_argument("--switch", action="store_true", help="use the pending build, if there is one")
    parser.add_argument("--imports", default="sys", help="comma-separated modules that a build must be able to import")
    args = parser.parse_args()
    os.umask(0o022)
    try:
        if args.switch:
            switch_environment(args.folder)
        elif prepare_environment(args.folder, args.role, args.imports):
            if read_mark(args.folder):
                print("changed, pending")
            else:  # There is no usable version to protect.
                switch_environment(args.folder)
                print("changed")
    except OSError as error:
        print(f"{args.folder} was not updated: {error}", file=sys.stderr)
        return 1
    return 0


def prepare_environment(folder: Path, role: str, imports: str) -> bool:
    """Build from the first repository that has the packages, and return whether a build is pending. Raises OSError."""
    failures, scratch, pending = [], folder.with_suffix(".tmp"), folder.with_suffix(".new")
    with lock_environments(folder) as lock:
        shutil.rmtree(scratch, ignore_errors=True)
        for url in json.loads(SETTINGS.read_text(encoding="utf-8")):
            try:
                pinned = download_requirements(url, role)
                digest = hashlib.sha256(pinned).hexdigest()
                if pending.exists() and read_mark(pending) != digest:
                    shutil.rmtree(pending.rename(scratch))
                if not pending.exists():
                    if read_mark(folder) == digest:
                        return False
                    build_environment(folder, pinned, url, imports, lock)
                # A role restores this file in the host's turn to restart, and the file's handler runs --switch.
                folder.with_suffix(".switched").unlink(missing_ok=True)
            except (OSError, subprocess.SubprocessError) as error:
                shutil.rmtree(scratch, ignore_errors=True)
                reason = str(getattr(error, "stderr", "") or error).strip()
                if os.strerror(errno.ENOSPC) in reason:
                    raise OSError(f"the disk is full. Free some space in {folder.parent}, then deploy again") from error
                failures.append(f"{url}: {reason}")
            else:
                return True
    raise OSError("\n".join(["no repository provided working packages:", *failures]))


def switch_environment(folder: Path) -> None:
    """Put the pending build in use, if there is one. The caller restarts the service. Raises OSError."""
    if not find_pending_environment(folder):
        return
    with lock_environments(folder):
        # Renamed first, so that the replaced environment can never be taken for a pending one.
        build = folder.with_suffix(".new").rename(folder.with_suffix(".tmp"))
        (build / MARK).touch()  # Patroni is restarted by this time, also if the caller is killed.
        folder.mkdir(exist_ok=True)
        exchange_paths(build, folder)
        flush_path(folder.parent)


def find_pending_environment(folder: Path) -> Path | None:
    return pending if read_mark(pending := folder.with_suffix(".new")) else None


def read_mark(folder: Path) -> str:
    """Return the digest of the installed requirements; empty if they are incomplete or for another Python version."""
    packages = folder / "lib" / f"python{sys.version_info.major}.{sys.version_info.minor}"
    return (folder / MARK).read_text(encoding="ascii") if packages.is_dir() and (folder / MARK).exists() else ""


@contextmanager
def lock_environments(folder: Path) -> Iterator[int]:
    """Yield a lock for child processes to inherit, so that the next run waits for the pip of a killed one."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder.parent, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield descriptor
    finally:
        os.close(descriptor)


def download_requirements(url: str, role: str) -> bytes:
    """Download the role's requirements file from the repository at `url` and verify its checksum."""
    context = ssl.create_default_context(cafile=CA)
    page = f"{url}/requirements/{role}.txt"
    with urllib.request.urlopen(page, timeout=SECONDS, context=context) as response:  # noqa: S310 - a configured URL
        pinned = bytes(response.read())
    if hashlib.sha256(pinned).hexdigest() not in SUMS.read_text(encoding="ascii").split():
        raise OSError(f"{page} does not match the checksum in the controller's bundle")
    return pinned


def build_environment(folder: Path, pinned: bytes, url: str, imports: str, lock: int) -> None:
    """Install, check and flush the packages, and make them the pending build. Raises OSError or SubprocessError."""
    build = folder.with_suffix(".tmp")
    python, requirements, downloads = build / "bin" / "python", build / "requirements.txt", build / "downloads"
    environ = {**os.environ, "LC_ALL": "C.UTF-8", "TMPDIR": str(downloads)}

    def run(*argv: str | Path) -> None:
        subprocess.run(argv, check=True, capture_output=True, text=True, timeout=600, env=environ, pass_fds=[lock])

    run(sys.executable, "-m", "venv", "--clear", "--without-pip", build)
    downloads.mkdir()
    requirements.write_bytes(pinned)
    source = ["--no-index", "--find-links", f"{url}/wheels/", "--cert", CA, "--timeout", str(SECONDS), "--retries", "1"]
    options = ["--quiet", "--no-input", "--disable-pip-version-check", "--require-hashes", "--no-deps"]
    run(python, find_pip(), "install", "--no-cache-dir", *options, *source, "-r", requirements)
    run(python, "-I", "-c", f"import {imports}")
    shutil.rmtree(downloads)
    # Scripts such as patronictl name their interpreter by its absolute path.
    for script in (build / "bin").iterdir():
        if script.is_file() and not script.is_symlink():
            script.write_bytes(script.read_bytes().replace(bytes(build), bytes(folder)))
    (build / MARK).write_text(hashlib.sha256(pinned).hexdigest(), encoding="ascii")
    run("sync", "--file-system", build)  # One flush instead of one for each of thousands of files.
    build.rename(folder.with_suffix(".new"))


def find_pip() -> Path:
    """Return the path from which Python can run pip. Raises OSError if python3-venv is not installed."""
    found = sorted(WHEELS.glob("pip-*.whl"))
    if not found:
        raise FileNotFoundError(f"{WHEELS}: no pip: install python3-venv")
    return found[-1] / "pip"


if __name__ == "__main__":
    sys.exit(main())
