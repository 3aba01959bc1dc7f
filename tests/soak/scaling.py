"""The scaling benchmark: the time of each operation on a whole database must grow no faster than its data."""

import shutil
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import singledispatch
from typing import Any

from tests.soak import cluster, failover
from tests.soak.city import LabCity
from tests.soak.cluster import observe_roles, wait_for, wait_for_roles
from tests.soak.load import Load, LoadOptions, run_load
from tests.soak.pgbench import MB_PER_SCALE
from tests.soak.soak import verify_all_servers

TIMEOUT_S = 3600.0
RATE = 20.0
"""A light load, so that the old primary has diverged and the checker has writes to look for."""
DISK_FACTOR = 6
"""The lab's disk space per byte of data: three servers, their WAL, and a restored copy or a new replica."""
TRIM_VOLUMES = "lsblk -nro MOUNTPOINT /dev/disk/by-id/* | grep . | xargs -rn1 fstrim"
ARCHIVE_BACKLOG = "find /var/lib/postgresql -name '*.ready' -o -path '*/archive-queue/*/0*' | head -1"


@dataclass(frozen=True)
class SizeResult:
    """The measured size of the database and the seconds that each operation took."""

    megabytes: float
    seconds: dict[str, float]


def time_rejoin(load: Load) -> float:
    """Cut the primary's site, and return the time from healing it until its host is the synchronous standby."""
    before = wait_for_roles(load.city, TIMEOUT_S)
    cluster.reset_handover_limit(load.city)
    with failover.lose_primary(load.city, before, "site-cut"):
        failover.wait_for_failover(load, before)
    started_at = time.monotonic()
    wait_for_roles(load.city, TIMEOUT_S)
    return time.monotonic() - started_at


def time_new_replica(load: Load) -> float:
    """Discard the standby's data, and return the time until it is the synchronous standby again."""
    city = load.city
    standby = wait_for_roles(city, TIMEOUT_S).standby.name
    started_at, started_epoch = time.monotonic(), time.time()
    city.run_on(standby, "patronictl", "reinit", city.scope, standby, "--force")

    def probe() -> None:
        created = city.run_on(standby, "sh", "-c", "stat -c %Y /var/lib/postgresql/*/main/PG_VERSION || echo 0")
        cluster.require(int(created) >= int(started_epoch), f"{standby} has no new data yet")
        observe_roles(city)

    wait_for(probe, TIMEOUT_S)
    return time.monotonic() - started_at


def time_full_backup(load: Load) -> float:
    city, started_at = load.city, time.monotonic()
    city.run_on(city.backup_hosts[0], "systemctl", "start", f"govcloud-backup-full@{city.scope}", timeout_s=TIMEOUT_S)
    return time.monotonic() - started_at


def time_restore(load: Load) -> float:
    """Return the time of a rehearsal, which restores the backup and compares every table with the primary's."""
    city = load.city
    options = ("--rehearse", "--service", city.scope, "--from", city.backup_hosts[0])
    ended = city.run_govcloud("restore", *options, timeout_s=TIMEOUT_S)
    assert ended.code == 0, ended.text
    return ended.seconds


OPERATIONS: dict[str, Callable[[Load], float]] = {
    "full backup": time_full_backup,
    "restore": time_restore,
    "rejoin": time_rejoin,
    "new replica": time_new_replica,
}


@singledispatch
def measure_bytes(city: LabCity) -> int:
    return int(str(cluster.query_value(city.proxies[0], "SELECT pg_database_size(current_database())")))


@singledispatch
def wait_until_settled(city: LabCity) -> None:
    """Wait for replication and archiving to catch up, so that no operation is charged for the work before it."""
    primary = wait_for_roles(city, TIMEOUT_S).primary.name
    city.run_sql_on(primary, "CHECKPOINT", timeout_s=TIMEOUT_S)
    cluster.wait_for_replay(city, TIMEOUT_S)
    backlog = ("sh", "-c", ARCHIVE_BACKLOG)
    wait_for(lambda: cluster.require(not city.run_on(primary, *backlog), "WAL awaits archiving"), TIMEOUT_S, 1.0)


def trim_volumes(city: LabCity) -> None:
    """Give the space of deleted data back to the machine. A lab volume is a sparse file that otherwise only grows."""
    for host in {*(one.name for one in city.database_hosts), *city.backup_hosts}:
        city.run_on(host, "sh", "-c", TRIM_VOLUMES, timeout_s=TIMEOUT_S)


def find_superlinear(small: SizeResult, large: SizeResult) -> list[str]:
    growth = large.megabytes / small.megabytes
    return [
        f"{name} took {large.seconds[name] / seconds:.1f} times as long for {growth:.1f} times the data"
        for name, seconds in small.seconds.items()
        if large.seconds[name] / seconds > growth
    ]


def run_scaling(
    city: LabCity, gigabytes: Sequence[float], attempt_timeout_s: float, operations: dict[str, Callable[[Load], float]]
) -> dict[str, Any]:
    if not city.backup_hosts:
        return {"failures": ["the city has no object store, so it makes no backups"]}
    needed, free = DISK_FACTOR * max(gigabytes), shutil.disk_usage(city.place.root).free / 2**30
    if free < needed:
        problem = f"{city.place.root} has {free:.0f} GB free, but the run needs about {needed:.0f} GB"
        return {"failures": [f"{problem}: free some space, or lower --gigabytes"]}
    results, failures = [], []
    for size in sorted(gigabytes):
        options = LoadOptions(max(1, round(size * 1024 / MB_PER_SCALE)), 2, RATE, attempt_timeout_s)
        with run_load(city, options) as load:
            result = SizeResult(round(measure_bytes(city) / 2**20), {})
            for name, measure in operations.items():
                wait_until_settled(city)
                trim_volumes(city)
                result.seconds[name] = round(measure(load), 1)
                print(f"{result.megabytes} MB, {name}: {result.seconds[name]} s")
            failures += verify_all_servers(load)
        results.append(result)
    return {"sizes": [vars(one) for one in results], "failures": failures + find_superlinear(*results)}
