"""Estimates the data lost in a failover to the DR site, from the last WAL that its servers received."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from math import ceil

from dr_drills.failover.hosts.interfaces import CommandRunner
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from govcloud.parallel import Unknown, call_parallel
from health.probes.http_client import ProbeClient
from health.probes.patroni import read_patroni
from inventories.fleet import Host

QUERY_TIMEOUT_S = 3.0
COUNT_ROWS_SCRIPT = r"""
cd "$1" || exit 1
for file in $(ls -t | grep -E '^[0-9A-F]{24}$' | head -2 | sort); do TZ=UTC "$2" "$file" 2>/dev/null; done |
awk -F 'desc: ' '
  { split($2, word, " ") }
  /^rmgr: Heap / && word[1] ~ /^(INSERT|UPDATE|HOT_UPDATE|DELETE)/ { rows++ }
  /^rmgr: Heap2 / && word[1] ~ /^MULTI_INSERT/ { rows += word[2] }
  /^rmgr: Transaction/ && word[1] == "COMMIT" { last = word[2] "T" word[3]; if (!first) { first = last; rows = 0 } }
  END { print rows + 0, first, last }'
"""
"""Prints how many rows changed in the two newest WAL files, and the times of the first and the last commit there."""


@dataclass(frozen=True)
class DataLossEstimate:
    """An estimate of the data that a failover to the DR site would lose.

    `newest` is the time of the last transaction replayed there, so only later writes can be lost. `rows_per_s` is the
    write rate, if known.
    """

    newest: datetime
    rows_per_s: float | None = None

    def seconds(self, now: datetime) -> float:
        """Return the most seconds of writes that can be lost, assuming the old primary kept writing until `now`."""
        return max(0.0, (now - self.newest).total_seconds())

    def rows(self, now: datetime) -> int | None:
        """Return the estimated number of lost rows, assuming that the write rate stayed the same."""
        return None if self.rows_per_s is None else ceil(self.rows_per_s * self.seconds(now))


def estimate_data_loss(
    servers: Sequence[Host], client: ProbeClient, hosts: CommandRunner | None
) -> DataLossEstimate | None:
    """Estimate the data lost if these standbys are promoted; None if any does not report its last replay time."""
    statuses = call_parallel(
        {server: partial(read_patroni, client, server.address) for server in servers}, QUERY_TIMEOUT_S
    )
    times = [
        result.replayed_at for result in statuses.values() if not isinstance(result, Unknown) and result.replayed_at
    ]
    if not times or len(times) < len(servers):
        return None
    if hosts is None:
        return DataLossEstimate(min(times))
    argv = ("sh", "-c", f"{POSTGRESQL_PATHS_SCRIPT}set -- $data/pg_wal $bin/pg_waldump; {COUNT_ROWS_SCRIPT}")
    counts = call_parallel(
        {server.service: partial(hosts.run, server.name, argv, QUERY_TIMEOUT_S) for server in servers}, QUERY_TIMEOUT_S
    )
    rates = [None if isinstance(result, Unknown) else parse_write_rate(result) for result in counts.values()]
    return DataLossEstimate(min(times), None if None in rates else sum(filter(None, rates)))


def parse_write_rate(counted: str) -> float | None:
    """Return rows per second from the output of COUNT_ROWS_SCRIPT; None if it found fewer than two commits."""
    try:
        rows, first, last = counted.split()
        return int(rows) / (datetime.fromisoformat(last) - datetime.fromisoformat(first)).total_seconds()
    except (ValueError, ZeroDivisionError):
        return None
