"""The commands of the host's package manager. Callers run them, because each has its own timeouts and progress."""

import os
import subprocess
from collections.abc import Sequence

KEEP_SETTINGS = ("--force-confdef", "--force-confold")
APT = ("apt-get", "-y", "-q", "-o", "DPkg::Lock::Timeout=120", *(f"-oDpkg::Options::={one}" for one in KEEP_SETTINGS))
INSTALL = (*APT, "install", "--no-install-recommends")
FINISH_INTERRUPTED = ("dpkg", "--configure", "-a", *KEEP_SETTINGS)
REPAIR_STEPS = (FINISH_INTERRUPTED, (*APT, "update"))
"""What to run before an installation that has failed is tried once more."""
INSTALL_ENVIRONMENT = {"DEBIAN_FRONTEND": "noninteractive", "SYSTEMD_OFFLINE": "1"}
"""SYSTEMD_OFFLINE avoids a daemon-reload for each package, so the caller must reload systemd when it needs to."""
FLUSH = ("sync", "--file-system", "/etc", "/usr", "/var")
"""dpkg flushes only a package's own files, and not what its scripts write, such as settings, users and certificates."""
QUERY_TIMEOUT_S = 600


def read_installed_versions(packages: Sequence[str]) -> dict[str, str]:
    """Return the version of each of these packages that is installed."""
    if not packages:
        return {}
    argv = ["dpkg-query", "-W", "-f=${Package} ${db:Status-Status} ${Version}\n", *packages]
    environ = {**os.environ, "LC_ALL": "C.UTF-8"}
    done = subprocess.run(argv, capture_output=True, text=True, timeout=QUERY_TIMEOUT_S, check=False, env=environ)
    rows = (line.split() for line in done.stdout.splitlines())
    return {row[0]: row[-1] for row in rows if row[1:2] == ["installed"]}


def list_missing_packages(packages: Sequence[str]) -> list[str]:
    installed = read_installed_versions(packages)
    return [name for name in packages if name not in installed]
