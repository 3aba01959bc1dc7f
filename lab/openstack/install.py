"""Installs the software that lab sites need: MariaDB and tools from Debian, OpenStack from PyPI."""

import contextlib
import hashlib
import importlib.util
import os
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.clock import FAKETIME
from lab.commands import run_command
from lab.indexes import uv_settings
from lab.locks import file_lock

HERE = Path(__file__).parent
REQUIREMENTS = HERE / "requirements.txt"
PYTHON = Path("/usr/bin/python3")  # Debian's, for which Debian's MySQLdb is built: half the CPU of pymysql
MYSQLDB = Path("/usr/lib/python3/dist-packages/MySQLdb")
POLICY_RC = Path("/usr/sbin/policy-rc.d")
LINE_CONTINUATION = " \\"
"""In a pip requirements file, the backslash after a pinned version whose hashes follow on the next lines."""
APT_TIMEOUT_S, PIP_TIMEOUT_S = 600.0, 900.0


class RequiredPackage(NamedTuple):
    """A required Debian package, and a file whose presence shows that it is installed."""

    path: Path
    package: str


REQUIRED_PACKAGES = (
    RequiredPackage(Path("/usr/sbin/mariadbd"), "mariadb-server"),
    RequiredPackage(Path("/usr/bin/mariadb"), "mariadb-client"),
    RequiredPackage(Path("/usr/bin/eatmydata"), "eatmydata"),
    RequiredPackage(MYSQLDB, "python3-mysqldb"),
    RequiredPackage(Path("/usr/sbin/nft"), "nftables"),
    RequiredPackage(Path("/bin/ip"), "iproute2"),
    RequiredPackage(Path("/sbin/sysctl"), "procps"),
    RequiredPackage(Path("/usr/bin/nsenter"), "util-linux"),
    RequiredPackage(Path("/usr/bin/systemd-nspawn"), "systemd-container"),
    RequiredPackage(Path("/usr/sbin/mkfs.ext4"), "e2fsprogs"),
    RequiredPackage(Path("/usr/bin/mmdebstrap"), "mmdebstrap"),
    RequiredPackage(FAKETIME, "libfaketime"),
)
VIRTUAL_MACHINE_PACKAGES = (
    RequiredPackage(Path("/usr/bin/qemu-system-x86_64"), "qemu-system-x86"),
    RequiredPackage(Path("/usr/bin/qemu-img"), "qemu-utils"),
    RequiredPackage(Path("/usr/bin/genisoimage"), "genisoimage"),
    RequiredPackage(Path("/usr/sbin/dnsmasq"), "dnsmasq-base"),
    RequiredPackage(Path("/sbin/sfdisk"), "fdisk"),
)


def missing_packages(needs: Iterable[RequiredPackage] = REQUIRED_PACKAGES) -> list[str]:
    """Return the Debian packages that are still to be installed."""
    return [need.package for need in needs if not need.path.exists()]


@contextlib.contextmanager
def _no_daemons() -> Iterator[None]:
    """Prevent packages from starting their daemons during installation, using Debian's policy-rc.d."""
    if POLICY_RC.exists():
        yield
        return
    POLICY_RC.write_text("#!/bin/sh\nexit 101\n")
    POLICY_RC.chmod(0o755)
    try:
        yield
    finally:
        POLICY_RC.unlink(missing_ok=True)


def install_packages(needs: Iterable[RequiredPackage] = REQUIRED_PACKAGES) -> list[str]:
    """Install the missing Debian packages and return their names; touches nothing when none is missing."""
    missing = missing_packages(needs)
    if missing:
        quiet = {"DEBIAN_FRONTEND": "noninteractive"}
        with _no_daemons():
            run_command("apt-get", "update", "-qq", seconds=APT_TIMEOUT_S, environ=quiet)
            run_command(
                *("apt-get", "install", "-y", "-qq", "--no-install-recommends", "-o", "DPkg::Lock::Timeout=300"),
                *missing,
                seconds=APT_TIMEOUT_S,
                environ=quiet,
            )
    return missing


def venv_path(cache: Path) -> Path:
    """Return the path of the OpenStack virtualenv, which is derived from the pinned versions."""
    lines = REQUIREMENTS.read_text(encoding="utf-8").splitlines()
    pins = "".join(f"{line.removesuffix(LINE_CONTINUATION)}\n" for line in lines if not line.startswith(" "))
    return cache / f"openstack-{hashlib.sha256(pins.encode()).hexdigest()[:12]}"


def install_openstack(cache: Path) -> Path:
    """Return the path of the OpenStack virtualenv, installing it first if it is missing or incomplete."""
    venv = venv_path(cache)
    done = venv / ".complete"
    if done.exists():
        return venv
    cache.mkdir(parents=True, exist_ok=True)
    with file_lock(cache / f"{venv.name}.lock", seconds=PIP_TIMEOUT_S):
        if not done.exists():
            _make_venv(venv)
            done.touch()
    return venv


def _make_venv(venv: Path) -> None:
    uv, index = find_uv(), uv_settings(os.environ)
    run_command(uv, "venv", "-q", "--clear", "--python", PYTHON, venv)
    run_command(
        *(uv, "pip", "install", "-q", "--no-deps", "--require-hashes", "--python", venv / "bin/python"),
        *("-r", REQUIREMENTS),
        seconds=PIP_TIMEOUT_S,
        environ=index,
    )
    packages = next((venv / "lib").glob("python3*/site-packages"))
    (packages / "MySQLdb").symlink_to(MYSQLDB)


def find_uv() -> Path:
    """Return the path of uv, from our own environment or from PATH."""
    if importlib.util.find_spec("uv"):
        from uv import find_uv_bin  # noqa: PLC0415 - optional

        return Path(os.fspath(find_uv_bin()))
    found = shutil.which("uv")
    if found is None:
        raise OutsideFailed(
            Text("uv is not installed", "没有安装 uv"),
            code="uv-missing",
            fix=Text("install it with: pip install uv", "请执行：pip install uv"),
        )
    return Path(found)
