"""Finds the module that does a restore's work for one kind of service."""

from __future__ import annotations

from typing import Any

from topology.derived.service_kind import import_kind_module
from topology.model import Cloud


def load_engine(cloud: Cloud, service: str) -> Any:
    """Return the module of this package that is named after a service's kind.

    A database's module has `list_backups`, `rehearse_databases` and `compare_databases`, which gets several names at
    once only with `SHARES_SCRATCH`. With `REBUILDS_BY_RESTORE` it has `find_rebuild_time`, and otherwise
    `rebuild_cluster`. With `LOADS_DUMPS` it has `compare_dump` and `DUMP_FINDINGS`. A cache's module has `flush_cache`.
    """
    return import_kind_module(__package__, cloud.services[service].kind)
