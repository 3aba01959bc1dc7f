"""Derives PostgreSQL's memory, WAL, checkpoint and autovacuum settings from the size of a host."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

LARGE_WAL_MB = 4096
LARGE_DISK_MB = 100 << 10
# A container sees the memory of the whole machine, which it shares with others.
CONTAINER_SHARE = 16


@dataclass(frozen=True)
class HostSize:
    """The CPUs, memory and disk space of a database host; `disk_mb` is the size of its data volume."""

    memory_mb: int
    disk_mb: int
    vcpus: int

    def cap(self, other: HostSize) -> HostSize:
        """Return the per-resource minimum of two host sizes; a host may have less than its flavor declares."""
        return HostSize(
            min(self.memory_mb, other.memory_mb), min(self.disk_mb, other.disk_mb), min(self.vcpus, other.vcpus)
        )


def measure_memory_mb() -> int:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20
    return memory // CONTAINER_SHARE if Path("/run/systemd/container").exists() else memory


def clamp(value: int, least: int, most: int) -> int:
    return min(max(value, least), most)


def size_parameters(host: HostSize, max_connections: int) -> dict[str, str | int | float]:
    """Return the PostgreSQL parameters for a host's size. Only shared_buffers needs a restart when it changes."""
    # WAL of twice the buffers spreads checkpoints out; more would only lengthen crash recovery and pg_rewind.
    wal_mb = clamp(min(host.memory_mb // 2, host.disk_mb // 10), 1024, 16384)
    large = host.disk_mb >= LARGE_DISK_MB
    return {
        "shared_buffers": f"{clamp(host.memory_mb // 4, 128, 8192)}MB",
        "effective_cache_size": f"{host.memory_mb * 6 // 10}MB",
        "maintenance_work_mem": f"{clamp(host.memory_mb // 20, 32, 1024)}MB",
        "work_mem": f"{clamp(host.memory_mb // 4 // max_connections, 4, 64)}MB",
        "max_wal_size": f"{wal_mb}MB",
        "min_wal_size": f"{clamp(wal_mb // 16, 80, 1024)}MB",
        "checkpoint_timeout": "15min" if wal_mb >= LARGE_WAL_MB else "5min",
        "autovacuum_vacuum_cost_limit": clamp(200 * host.vcpus, 200, 2000),
        # PostgreSQL's defaults let a table of 100 GB gather 20 GB of dead rows.
        "autovacuum_vacuum_scale_factor": 0.05 if large else 0.2,
        "autovacuum_analyze_scale_factor": 0.02 if large else 0.1,
    }
