"""Reads a PostgreSQL host's last commits and saved copies for an incident report. The server may be stopped."""

import json
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from dr_drills.evidence.report.incident_runs import ReturnedData
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from dr_drills.failover.observe.postgresql_loss import IS_COMPLETE, QUERY_TIMEOUT_S, RUN_QUERY_SCRIPT
from dr_drills.incidents.database_hosts import CREATED_AT_SCRIPT, TIMEOUT_S, DatabaseHosts
from inventories.fleet import Host

FIND_COMMITS_SCRIPT = r"""
cd "$1" || exit 0
for file in $(ls -t | grep -E '^[0-9A-F]{24}$' | head -"$3"); do
  TZ=UTC "$2" -r Transaction "$file" 2>/dev/null | awk -F 'desc: ' -v since="$4" '
    { split($2, word, " ") }
    word[1] == "COMMIT" {
      at = word[2] "T" word[3]
      if (at > last) last = at
      if (at <= since) reached = 1; else if (!first) first = at
    }
    END { if (last) print last, first; exit !reached }' && break
done
exit 0
"""
"""Prints the last commit of each WAL file and its first after a time, newest file first, until that time is reached."""
MAX_WAL_FILES = 16
LIST_COPIES_SCRIPT = (
    'for file in /var/lib/postgresql/diverged/*/diverged.json; do [ ! -f "$file" ] || '
    'echo "$(date -r "$file" +%s.%N) $(cat "$file")"; done'
)
INSPECT_DATA_SCRIPT = (
    f"{POSTGRESQL_PATHS_SCRIPT}set -- $data/PG_VERSION /var/lib/postgresql/diverged/.count; {CREATED_AT_SCRIPT}; "
    '[ ! -f "$2" ] || { date -r "$2" +%s.%N; cat "$2"; }'
)


def read_commits(access: DatabaseHosts, server: Host, since: float | None) -> list[float]:
    """Return the Unix times of the newest commit in the server's WAL, and of the oldest found after `since`."""
    script = f'{POSTGRESQL_PATHS_SCRIPT}set -- $data/pg_wal $bin/pg_waldump {MAX_WAL_FILES} "$1"; {FIND_COMMITS_SCRIPT}'
    argv = ("sh", "-c", script, "commits", format_wal_time(since))
    return parse_commits(access.hosts.run(server.name, argv, TIMEOUT_S), since)


def format_wal_time(at: float | None) -> str:
    """Return a Unix time as the script compares it. None is later than every commit."""
    return f"{datetime.fromtimestamp(at, UTC):%Y-%m-%dT%H:%M:%S.%f}" if at else "9999-12-31"


def parse_commits(output: str, since: float | None) -> list[float]:
    times = sorted(datetime.fromisoformat(word).replace(tzinfo=UTC).timestamp() for word in output.split())
    return sorted({*times[-1:], *[at for at in times if since and at > since][:1]})


def has_every_write(access: DatabaseHosts, server: Host) -> bool:
    """Return whether this is a standby with the primary's record that every commit waits for it."""
    argv = ("sh", "-c", RUN_QUERY_SCRIPT, "partner", IS_COMPLETE, server.name)
    return access.hosts.run(server.name, argv, QUERY_TIMEOUT_S).strip() == "1"


def inspect_data(access: DatabaseHosts, server: Host, since: float) -> ReturnedData:
    """Return what has become of the server's data, from its age and from the count that precedes a rewind.

    That count outlasts a saved copy which an operator has deleted. Only WAL beyond the fork shows that the server came
    back with its newest data, and not from a snapshot.
    """
    created, *count = access.hosts.run(server.name, ("sh", "-c", INSPECT_DATA_SCRIPT), TIMEOUT_S).split(maxsplit=2)
    if not 0 < float(created) <= since:
        return ReturnedData.CHANGED
    counted = json.loads(count[1]) if count and float(count[0]) >= since else None
    if counted is None or counted["history"] == json.loads(counted["remote"]):
        return ReturnedData.KEPT
    if counted["transactions"] or not counted["exact"]:
        return ReturnedData.CHANGED
    return ReturnedData.COMPARED if counted["wal_bytes"] else ReturnedData.KEPT


def list_saved_copies(access: DatabaseHosts, server: Host) -> list[dict[str, Any]]:
    copies = []
    for line in access.hosts.run(server.name, ("sh", "-c", LIST_COPIES_SCRIPT), TIMEOUT_S).splitlines():
        saved_at, _, text = line.partition(" ")
        manifest = json.loads(text)
        facts = {key: manifest[key] for key in ("path", "transactions", "exact", "history")}
        copies.append({**facts, "saved_at": float(saved_at), "command": f"sudo -u postgres {manifest['path']}/query"})
    return copies


def count_transactions(copies: Sequence[Mapping[str, Any]]) -> tuple[int, bool]:
    """Return how many different transactions the copies hold, and whether that number is exact.

    Of several copies with one timeline history, the largest contains the others. Other copies may overlap in part.
    """
    histories = {json.dumps(one["history"]) for one in copies}
    is_exact = len(histories) <= 1 and all(one["exact"] for one in copies)
    return max((one["transactions"] for one in copies), default=0), is_exact
