"""Finds the packages that were gathered for a cloud on this machine."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.home import Home, write_durably
from govcloud.text import Text
from playbooks.controller.bundle.recipe import read_recipe
from topology.model import Cloud

INSTALLED = "installed-packages.txt"
DEFAULT_CACHE = "/var/cache/govcloud"


def cache_folder(environ: Mapping[str, str]) -> Path:
    """Return GOVCLOUD_CACHE, else the machine's usual place."""
    return Path(environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE).absolute()


def find_bundle(cloud: Cloud, folder: Path) -> Path | None:
    """Return the bundle that `govcloud bundle` made for a cloud as it is now, whose topology lies in `folder`."""
    found = read_recipe(cloud, folder).folder(cache_folder(os.environ))
    return found if found.is_dir() else None


def note_installed(home: Home, installed: Iterable[tuple[str, str, str]]) -> None:
    """Write down what hosts have, for the next bundle; names that were noted before stay, as a host may be away."""
    rows = set(installed)
    seen = {row[:2] for row in rows}
    rows |= {row for row in read_installed(home) if row[:2] not in seen}
    write_durably(home.folder / INSTALLED, "".join(f"{' '.join(row)}\n" for row in sorted(rows)).encode())


def read_installed(home: Home) -> list[tuple[str, str, str]]:
    """Return release, name and version of the packages that hosts had at the last deployment."""
    path = home.folder / INSTALLED
    text = path.read_text(encoding="utf-8", errors="replace") if path.exists() else ""
    return re.findall(r"^(\S+) (\S+) (\S+)$", text, re.MULTILINE)


def no_bundle(source: Path) -> InputInvalid:
    """Return the failure of a run that has no packages to give to the hosts."""
    return InputInvalid(
        Text(
            "the packages for the hosts are not here: hosts have no way to the internet",
            "本机没有主机所需的软件包：主机不能访问互联网",
        ),
        where=str(source),
        fix=Text(
            f"run `govcloud bundle {source}` on a connected machine, once",
            f"请在联网机器上执行一次 `govcloud bundle {source}`",
        ),
    )
