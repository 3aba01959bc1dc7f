"""Locates PostgreSQL on a host for any major version, and builds commands that run this package's scripts there."""

from functools import cache
from pathlib import Path

import playbooks

ROLE_SCRIPTS = {"diverged": Path(playbooks.__file__).parent / "host/database/patroni_diverged.py"}
POSTGRESQL_PATHS_SCRIPT = (
    "version=$(ls -d /usr/lib/postgresql/*/bin/postgres | head -1 | cut -d/ -f5); "
    "bin=/usr/lib/postgresql/$version/bin; data=/var/lib/postgresql/$version/main; "
)
"""A shell script prefix that sets $bin and $data to PostgreSQL's binary directory and data directory."""


@cache
def build_script_command(module: str) -> tuple[str, ...]:
    """Return a `python3 -c` command that contains the source of a script, so that it runs on a host of any version."""
    path = ROLE_SCRIPTS.get(module) or Path(__file__).parent / f"{module}.py"
    return ("python3", "-I", "-S", "-c", path.read_text(encoding="utf-8"))


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)
