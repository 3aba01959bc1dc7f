"""Finds the module that runs the engine of a database or cache in the test network."""

from __future__ import annotations

from typing import Any

from topology.derived.service_kind import import_kind_module
from topology.model import Cloud


def load_engine(cloud: Cloud, service: str) -> Any:
    """Return the module of this package that is named after a service's kind.

    A database's has `DATA`, `list_backup_readers`, `list_packages`, `measure_databases`, `start_server` and
    `copy_databases`. A cache's has `PACKAGES` and `start_cache`.
    """
    return import_kind_module(__package__, cloud.services[service].kind)
