"""Locates PostgreSQL on a host for any major version, and builds commands that run this package's scripts there."""

from functools import cache
from pathlib import Path

POSTGRESQL_PATHS_SCRIPT = (
    "version=$(ls -d /usr/lib/postgresql/*/bin/postgres | head -1 | cut -d/ -f5); "
    "bin=/usr/lib/postgresql/$version/bin; data=/var/lib/postgresql/$version/main; "
)
"""A shell script prefix that sets $bin and $data to PostgreSQL's binary directory and data directory."""


@cache
def build_script_command(module: str) -> tuple[str, ...]:
    """Return a `python3 -c` command that contains the source of one of this package's scripts, to run on a host."""
    return ("python3", "-I", "-S", "-c", (Path(__file__).parent / f"{module}.py").read_text(encoding="utf-8"))
