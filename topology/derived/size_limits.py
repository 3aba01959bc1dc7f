"""Derives the size limit of each database, bucket and folder, so that no single one can fill a shared service."""

from topology.derived.applications import ResolvedNeed
from topology.derived.history import compute_store_capacity_gb
from topology.model import Cloud, Service

DATABASE_PERCENT, STORE_PERCENT = 50, 25
"""The share of its service that an account without `size_gb` may use. A store also holds history and backups.

It does not depend on the other accounts, so that adding an application cannot make an existing one read-only.
"""


def compute_default_size_gb(service: Service) -> int:
    """Return the limit in GiB of an account that declares none."""
    if service.kind == "object-store":
        return max(1, compute_store_capacity_gb(service) * STORE_PERCENT // 100)
    return max(1, (service.volume_gb or service.flavor.disk_gb) * DATABASE_PERCENT // 100)


def compute_size_limit_gb(cloud: Cloud, need: ResolvedNeed) -> int:
    """Return the limit in GiB of a database, bucket or folder."""
    return need.spec.size_gb or compute_default_size_gb(cloud.services[need.service or ""])
