"""Where PostgreSQL lies on a host, whichever major version it has."""

PATHS = (
    "version=$(ls -d /usr/lib/postgresql/*/bin/postgres | head -1 | cut -d/ -f5); "
    "bin=/usr/lib/postgresql/$version/bin; data=/var/lib/postgresql/$version/main; "
)
"""The start of a shell script; it sets $bin and $data."""
