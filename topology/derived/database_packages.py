"""The Debian packages that a server needs to open the applications' PostgreSQL databases, or a backup of them."""

from collections.abc import Collection

from topology.model.applications import Need
from topology.model.extensions import list_extension_packages

LOCALES_PACKAGE = "locales-all"
"""It has every locale compiled. Unlike a generated locale, it is upgraded with the C library that reads it."""


def needs_locales(need: Need) -> bool:
    return need.collation is not None and not need.collation.startswith(("C", "icu:"))


def list_database_packages(needs: Collection[Need], postgresql: int) -> list[str]:
    """Return the packages of the needs' extensions and collations, for a major version of PostgreSQL."""
    packages = list_extension_packages((name for need in needs for name in need.extensions), postgresql)
    return [*packages, LOCALES_PACKAGE] if any(map(needs_locales, needs)) else packages
