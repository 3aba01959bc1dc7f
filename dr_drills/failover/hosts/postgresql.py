"""Locates PostgreSQL on a host for any major version."""

POSTGRESQL_PATHS_SCRIPT = (
    "version=$(ls -d /usr/lib/postgresql/*/bin/postgres | head -1 | cut -d/ -f5); "
    "bin=/usr/lib/postgresql/$version/bin; data=/var/lib/postgresql/$version/main; "
)
"""A shell script prefix that sets $bin and $data to PostgreSQL's binary directory and data directory."""
