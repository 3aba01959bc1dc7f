"""The restore test: it restores the present from the backups, compares it, and tries the load into the primary.

Only a global lock would tie a read view to its GTIDs, and that can stall every department. The test instead notes the
few transactions that were committing as the view opened, and compares after each of them.
"""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from typing import Any

from playbooks.host.files import hold_lock
from playbooks.host.mysql import backup, scratch, tables
from playbooks.host.mysql.accounts import read_sizes
from playbooks.host.mysql.gtids import Intervals, count_gtids, parse_gtids, subtract_gtids
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import Settings

MAX_LOAD_BYTES = 256 << 20
"""The trial load is replicated and logged, so above this total it takes only the first rows of each table."""
ATTEMPTS_PER_TRANSACTION = 50
"""After each such number of attempts, one more transaction of unknown visibility is accepted."""


def rehearse(settings: Settings, databases: list[str]) -> dict[str, Any]:
    """Return the checksums of the live and the restored databases, how much was loaded, and predicted times."""
    if not backup.read_base_time():
        backup.back_up(settings)
    with hold_lock(scratch.IN_USE), Server() as live, Server(scratch.SCRATCH_SOCKET) as restored:
        at, (certain, possible) = time.time(), _open_view(live)
        ended, expected = time.time(), tables.survey_servers([live], databases, in_session=True)[0]
        live.run("COMMIT")
        began = time.monotonic()
        # A copy must be from before the view, and the last logs from after it.
        snapshots = [one for one in backup.store_logs(settings) if not at <= one.at < ended]
        try:
            label, stops = _prepare_stops(settings, snapshots, at, parse_gtids(certain), parse_gtids(possible))
            restore_s, began = time.monotonic() - began, time.monotonic()
            found = _replay_until_equal(restored, stops, expected)
            scan_s = time.monotonic() - began
            loads = _try_loads(settings, live, restored, found, restore_s, scan_s) if found == expected else {}
        finally:
            scratch.remove_scratch()
    return {"backup": label, "at": at, "restored": found, "live": expected, "loaded": {}, **loads}


def _open_view(live: Server) -> tuple[str, str]:
    """Start a transaction, and return the GTIDs that it certainly sees and those that it may see."""
    attempts = 0
    while True:
        certain = live.read_value("SELECT @@gtid_executed")
        live.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        # A commit is visible just before its GTID moves from the owned to the executed ones.
        owned = re.sub(r"#\d+", "", live.read_value("SELECT @@GLOBAL.gtid_owned"))
        possible = f"{owned},{live.read_value('SELECT @@gtid_executed')}"
        attempts += 1
        if count_gtids(subtract_gtids(possible, certain)) <= attempts // ATTEMPTS_PER_TRANSACTION:
            return certain, possible
        time.sleep(0.005)


def _prepare_stops(
    settings: Settings, snapshots: Sequence[backup.Snapshot], at: float, certain: Intervals, possible: Intervals
) -> tuple[str, list[str]]:
    """Restore what the view certainly sees. Return the copy's name, and the GTIDs that may be its last, in order."""
    stops = [""]

    def is_wanted(group: str, number: int, _committed: float) -> bool:
        if any(first <= number <= last for first, last in certain.get(group, ())):
            stops.clear()
        elif not any(first <= number <= last for first, last in possible.get(group, ())):
            return False
        stops.append(f"{group}:{number}")
        return True

    label, plan = scratch.prepare_replay(settings, snapshots, at, is_wanted)
    scratch.replay_logs(stops[0], plan.transactions)
    return label, stops


def _replay_until_equal(
    restored: Server, stops: Sequence[str], expected: dict[str, tables.Survey]
) -> dict[str, tables.Survey]:
    """Return each table's checksum at the first stop at which it is as expected, or else at the last one."""
    found: dict[str, tables.Survey] = {}
    for stop in stops:
        scratch.replay_logs(stop, 1)
        equal = {
            name: {table: stats for table, stats in survey.items() if stats == expected[name].get(table)}
            for name, survey in found.items()
        }
        if (found := tables.survey_servers([restored], list(expected), equal)[0]) == expected:
            break
    return found


def _try_loads(
    settings: Settings, live: Server, restored: Server, found: dict[str, tables.Survey], restore_s: float, scan_s: float
) -> dict[str, Any]:
    """Return how much of each database was `loaded`, and the `predictions` for a restore of it alone."""
    databases, sizes = [one for one in settings.databases if found.get(one.name)], read_sizes(restored)
    total = max(1, sum(sizes.get(one.name, 0) for one in databases))
    share, copy_s, load_s, predictions = min(1, MAX_LOAD_BYTES / total), 0.0, {}, {}
    for database in databases:
        began = time.monotonic()
        copy_s += tables.rehearse_replacement(live, restored, database, found[database.name], share)
        load_s[database.name] = time.monotonic() - began
    for name, seconds in load_s.items():
        # The remaining rows go at the rate of all samples, because that of a small database is mostly overhead.
        weight = sizes.get(name, 0) / total
        predictions[name] = {
            "compare_s": round(restore_s + 2 * scan_s * weight, 1),  # both copies share this host
            "put_back_s": round(seconds + copy_s * (1 / share - 1) * weight, 1),
        }
    return {"loaded": dict.fromkeys(load_s, "database" if share == 1 else "sample"), "predictions": predictions}
