"""Locates PostgreSQL on a host for any major version, and builds commands that run this package's scripts there."""

from functools import cache
from pathlib import Path

POSTGRESQL_PATHS_SCRIPT = (
    "version=$(ls -d /usr/lib/postgresql/*/bin/postgres | head -1 | cut -d/ -f5); "
    "bin=/usr/lib/postgresql/$version/bin; data=/var/lib/postgresql/$version/main; "
)
"""The start of a shell script; it sets $bin and $data."""


@cache
def build_script_command(module: str) -> tuple[str, ...]:
    """Return the command that runs a self-contained module of this package on a host, which need not have it."""
    return ("python3", "-I", "-S", "-c", (Path(__file__).parent / f"{module}.py").read_text(encoding="utf-8"))
