"""The PostgreSQL extensions that an application may ask for. None of them reaches files, programs or the network."""

from collections.abc import Iterable
from typing import Literal

Extension = Literal[
    "bloom",
    "btree_gin",
    "btree_gist",
    "citext",
    "cube",
    "earthdistance",
    "fuzzystrmatch",
    "hstore",
    "intarray",
    "ltree",
    "pg_trgm",
    "pgcrypto",
    "pgrouting",
    "postgis",
    "tablefunc",
    "unaccent",
    "uuid-ossp",
]
_PACKAGES = {"postgis": ("postgis-3",), "pgrouting": ("postgis-3", "pgrouting")}
"""The ends of the names of Debian's packages. The other extensions come with PostgreSQL."""


def list_extension_packages(extensions: Iterable[Extension], postgresql: int) -> list[str]:
    """Return the Debian packages that provide the extensions for a major version of PostgreSQL."""
    return sorted({f"postgresql-{postgresql}-{end}" for name in extensions for end in _PACKAGES.get(name, ())})
