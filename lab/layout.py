"""The directories and the name prefix of one lab on this machine."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

DEFAULT_LAB_ROOT = Path("/var/lib/govcloud/lab")
DEFAULT_CACHE = Path("/var/cache/govcloud")
RUN_DIR = Path("/run/govcloud")


@dataclass(frozen=True)
class LabLayout:
    """The directories and the name prefix of one lab.

    Everything that the lab creates either has a name that starts with `name_prefix`, or is stored under the directory
    `root` or `run`.
    """

    cloud: str
    root: Path
    cache: Path
    run: Path
    clouds_yaml: Path
    prefix: str = "gc"

    @property
    def name_prefix(self) -> str:
        """Prefix of the lab's namespace names. Cloud names have no dots, so it never matches another lab's names."""
        return f"{self.prefix}.{self.cloud}."

    @property
    def sites(self) -> Path:
        return self.root / "sites"


def resolve_layout(cloud: str, environ: Mapping[str, str] = os.environ) -> LabLayout:
    """Return the layout of the lab for `cloud`, from the environment variables or the defaults."""
    home = Path(environ.get("HOME") or "/root")
    return LabLayout(
        cloud=cloud,
        root=Path(environ.get("GOVCLOUD_LAB_ROOT") or DEFAULT_LAB_ROOT).absolute() / cloud,
        cache=Path(environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE).absolute(),
        run=RUN_DIR / cloud,
        clouds_yaml=Path(
            environ.get("OS_CLIENT_CONFIG_FILE") or home / ".config" / "openstack" / "clouds.yaml",
        ).absolute(),
    )
