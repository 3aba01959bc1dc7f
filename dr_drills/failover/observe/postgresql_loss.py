"""Estimates the data lost by promoting the DR site or an outdated standby, from the last WAL that it received."""

from collections.abc import Sequence
from datetime import UTC, datetime
from functools import partial

from dr_drills.failover.hosts.interfaces import CommandRunner
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from dr_drills.failover.observe.loss import DataLossEstimate, combine_estimates
from govcloud.parallel import Unknown, call_parallel
from health.probes.http_client import ProbeClient
from health.probes.patroni import PatroniReading, read_patroni
from inventories.fleet import Host
from playbooks.host.database.patroni_leadership import READ_PARTNER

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
IS_COMPLETE = f"""SELECT count(*) FROM ({READ_PARTNER}) AS partner(record), pg_stat_activity
WHERE record::jsonb @> jsonb_build_object('member', :'member', 'is_complete', true)
AND backend_type = 'startup' AND backend_start < pg_last_xact_replay_timestamp()"""  # noqa: S608 - constants
"""Prints 1 if this standby has the primary's record that every commit waits for it.

A server that was started after its last transaction may have come back from a snapshot, so its record proves nothing.
"""
RUN_QUERY_SCRIPT = 'cd / && printf %s "$1" | runuser -u postgres -- psql -XqAt -v ON_ERROR_STOP=1 -v member="$2"'


def estimate_data_loss(
    servers: Sequence[Host], client: ProbeClient, hosts: CommandRunner | None
) -> DataLossEstimate | None:
    """Estimate the data lost if these standbys are promoted; None if the last commit of any of them is unknown."""
    statuses = _read_statuses(servers, client)
    if not servers or len(statuses) < len(servers):
        return None
    argv = ("sh", "-c", f"{POSTGRESQL_PATHS_SCRIPT}set -- $data/pg_wal $bin/pg_waldump; {COUNT_ROWS_SCRIPT}")
    calls = {server: partial(hosts.run, server.name, argv, QUERY_TIMEOUT_S) for server in servers} if hosts else {}
    counts = {server: one for server, one in call_parallel(calls, QUERY_TIMEOUT_S).items() if isinstance(one, str)}
    complete = _list_complete_standbys(servers, hosts) if hosts else set()
    by_service: dict[str, DataLossEstimate] = {}
    for server in servers:
        counted = counts.get(server, "")
        # A demoted primary has replayed no transaction.
        if (newest := statuses[server].replayed_at or parse_last_commit(counted)) is None:
            return None
        if other := by_service.get(server.service):  # Either standby may be the one that is promoted.
            newest = min(newest, other.newest)
        # Of several servers at the DR site, the promotion takes the standby leader.
        leaders = [one for one in complete if one.service == server.service and statuses[one].role == "standby_leader"]
        by_service[server.service] = DataLossEstimate(
            newest, parse_write_rate(counted), is_lossless=bool(leaders), service=server.service
        )
    return combine_estimates(list(by_service.values()))


def _list_complete_standbys(servers: Sequence[Host], hosts: CommandRunner) -> set[Host]:
    argv = ("sh", "-c", RUN_QUERY_SCRIPT, "partner", IS_COMPLETE)
    calls = {one: partial(hosts.run, one.name, (*argv, one.name), QUERY_TIMEOUT_S) for one in servers}
    answers = call_parallel(calls, QUERY_TIMEOUT_S)
    return {server for server, answer in answers.items() if isinstance(answer, str) and answer.strip() == "1"}


def _read_statuses(servers: Sequence[Host], client: ProbeClient) -> dict[Host, PatroniReading]:
    calls = {server: partial(read_patroni, client, server.address) for server in servers}
    return {
        server: one for server, one in call_parallel(calls, QUERY_TIMEOUT_S).items() if not isinstance(one, Unknown)
    }


def parse_last_commit(counted: str) -> datetime | None:
    """Return the time of the last commit from the output of COUNT_ROWS_SCRIPT; None if it found no commit."""
    try:
        _, _, last = counted.split()
        return datetime.fromisoformat(last).replace(tzinfo=UTC)
    except ValueError:
        return None


def parse_write_rate(counted: str) -> float | None:
    """Return rows per second from the output of COUNT_ROWS_SCRIPT; None if it found fewer than two commits."""
    try:
        rows, first, last = counted.split()
        return int(rows) / (datetime.fromisoformat(last) - datetime.fromisoformat(first)).total_seconds()
    except ValueError, ZeroDivisionError:
        return None
