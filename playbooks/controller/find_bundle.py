"""Locates a cloud's offline package bundle on this machine, and records the packages installed on its hosts."""

import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.text import Text
from playbooks.controller.bundle.recipe import read_bundle_recipe
from topology.model import Cloud

INSTALLED_PACKAGES_FILE = "installed-packages.txt"
DEFAULT_CACHE = "/var/cache/govcloud"


def cache_folder(environ: Mapping[str, str]) -> Path:
    """Return the cache folder: GOVCLOUD_CACHE, or /var/cache/govcloud by default."""
    return Path(environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE).absolute()


def find_bundle(cloud: Cloud, folder: Path) -> Path | None:
    """Return the bundle that matches the cloud's current topology in `folder`, or None if it has not been built."""
    found = read_bundle_recipe(cloud, folder).folder(cache_folder(os.environ))
    return found if found.is_dir() else None


def record_installed_packages(state_dir: StateDirectory, installed: Iterable[tuple[str, str, str]]) -> None:
    """Save the list of packages installed on the hosts, so that the next offline package bundle includes them.

    Packages recorded earlier stay in the list, because a host that has them may have been unreachable this time.
    """
    rows = set(installed)
    seen = {entry[:2] for entry in rows}
    rows |= {entry for entry in read_installed_packages(state_dir) if entry[:2] not in seen}
    write_atomically(
        state_dir.folder / INSTALLED_PACKAGES_FILE, "".join(f"{' '.join(entry)}\n" for entry in sorted(rows)).encode()
    )


def read_installed_packages(state_dir: StateDirectory) -> list[tuple[str, str, str]]:
    """Return release, name and version of the packages that hosts had at the last deployment."""
    path = state_dir.folder / INSTALLED_PACKAGES_FILE
    text = path.read_text(encoding="utf-8", errors="replace") if path.exists() else ""
    return re.findall(r"^(\S+) (\S+) (\S+)$", text, re.MULTILINE)


def bundle_missing_error(source: Path) -> InputInvalid:
    """Return the error for a run that has no package bundle."""
    return InputInvalid(
        Text(
            "the package bundle is not on this machine, and the hosts cannot download packages from the internet",
            "本机没有离线软件包，而主机不能访问互联网",
        ),
        code="bundle-missing",
        where=str(source),
        fix=Text(
            f"run `govcloud bundle {source}` once on a machine with internet access",
            f"请在联网机器上执行一次 `govcloud bundle {source}`",
        ),
    )
