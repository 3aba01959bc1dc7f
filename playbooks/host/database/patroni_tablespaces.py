"""Keeps the tablespaces of a new base backup apart from those of the data directory that it will replace."""

from __future__ import annotations

import time
from collections.abc import Mapping
from pathlib import Path

from playbooks.host.paths import DATA, PROGRAMS

NEW_TABLESPACES = DATA.with_name("catchup-tablespaces")
"""A link to the new tablespaces' folder. An interrupted base backup has no links of its own to find them by."""
LOCATIONS_QUERY = "SELECT json_object_agg(oid, pg_tablespace_location(oid)) FROM pg_tablespace"


def map_tablespaces(locations: Mapping[str, str]) -> list[str]:
    """Choose a new folder for the upstream's tablespaces, given by OID, and return the options for pg_basebackup."""
    folder = DATA.with_name(f"tablespaces-{time.time_ns()}")
    external = {oid: path.replace("=", r"\=") for oid, path in locations.items() if path.startswith("/")}
    if external:
        NEW_TABLESPACES.symlink_to(folder)
    return [f"--tablespace-mapping={path}={folder / oid}" for oid, path in external.items()]


def list_tablespace_leftovers(spare: Path) -> list[Path]:
    """Return what to delete with the spare data directory: the new tablespaces before the swap, the old ones after."""
    pattern = f"pg_tblspc/*/PG_{PROGRAMS.parent.name}_*"
    live = [folder.resolve() for folder in DATA.glob(pattern)]
    links = [NEW_TABLESPACES] if NEW_TABLESPACES.is_symlink() else []
    folders = (path.resolve() for path in (*spare.glob(pattern), *links))
    return [*(folder for folder in folders if not any(used.is_relative_to(folder) for used in live)), *links]
