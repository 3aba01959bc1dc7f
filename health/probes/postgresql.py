"""Reads a PostgreSQL server's durability settings, WAL archiving status and replication slots."""

import re
import socket
from dataclasses import dataclass
from typing import Any, LiteralString, NamedTuple

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.database import DatabaseLogin, query_row
from health.probes.endpoints import resolve_probe_endpoint
from health.probes.http_client import CA_MISSING, ProbeClient

# If the probing account overrides synchronous_commit, pg_settings hides the server-wide value; only overrides show.
STATUS_SQL = """
WITH here AS (
    SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END AS lsn
), commits AS (
    SELECT 'SYSTEM' AS owner, setting AS value FROM pg_settings
    WHERE name = 'synchronous_commit' AND source !~ 'global|database|user'
    UNION ALL
    SELECT
        coalesce(nullif(concat_ws(' IN ', 'ROLE ' || quote_ident(rolname), 'DATABASE ' || quote_ident(datname)), ''),
                 'ROLE ALL'), split_part(own, '=', 2)
    FROM pg_db_role_setting CROSS JOIN unnest(setconfig) AS own
    LEFT JOIN pg_database ON pg_database.oid = setdatabase LEFT JOIN pg_roles ON pg_roles.oid = setrole
    WHERE split_part(own, '=', 1) = 'synchronous_commit'
)
SELECT
    (SELECT coalesce(json_agg(json_build_array(owner, value)), '[]') FROM commits),
    current_setting('synchronous_standby_names'),
    current_setting('archive_mode') <> 'off',
    extract(epoch FROM now() - last_archived_time)::float,
    CASE WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN failed_count ELSE 0 END,
    CASE WHEN last_archived_wal ~ '^[0-9A-F]{24}' THEN pg_wal_lsn_diff(
        lsn, (substr(last_archived_wal, 9, 8) || '/' || substr(last_archived_wal, 23, 2) || '000000')::pg_lsn
    )::bigint END,
    (SELECT coalesce(json_agg(json_build_array(slot_name, wal_status, pg_wal_lsn_diff(lsn, restart_lsn))), '[]')
     FROM pg_replication_slots WHERE restart_lsn IS NOT NULL OR wal_status = 'lost'),
    current_setting('fsync')::bool,
    current_setting('archive_command'),
    (SELECT max(greatest(age(datfrozenxid), mxid_age(datminmxid))) FROM pg_database)
FROM here, pg_stat_archiver
"""
CONNECTION_LIMIT_PATTERN = re.compile("too many clients|connection slots are reserved|too many connections for")
"""Matches the login errors for an exhausted connection limit of the server, the role or the database."""


class CommitSetting(NamedTuple):
    """A synchronous_commit setting. `owner` is its scope: SYSTEM, `ROLE a`, `DATABASE b` or `ROLE a IN DATABASE b`."""

    owner: str
    value: str


class ReplicationSlot(NamedTuple):
    """A replication slot. `status` is reserved, extended, unreserved or lost; `held` is the retained WAL in bytes."""

    name: str
    status: str
    held: int | None


@dataclass(frozen=True)
class PostgresReading:
    """The durability settings and WAL status of one PostgreSQL server. `standbys` is synchronous_standby_names.

    `archived` is the seconds since a WAL segment was last archived and `unarchived` the bytes of WAL from that segment
    on; both are None if unknown. `failures` is the total of failed archive attempts, or 0 if the last one succeeded.
    `xid_age` is the age of the oldest unfrozen transaction or multixact id in any database.
    """

    commits: tuple[CommitSetting, ...]
    standbys: str
    archives: bool
    archived: float | None
    failures: int
    unarchived: int | None
    slots: tuple[ReplicationSlot, ...]
    fsync: bool
    archive_command: str
    xid_age: int | None = None


def read_postgres(web: ProbeClient, login: DatabaseLogin) -> PostgresReading:
    """Query a server's durability settings and WAL status with an application's account. Raises NoAnswer."""
    commits, *log, slots, fsync, command, xid_age = _query(web, login, STATUS_SQL)
    standbys, archives, archived, failures, unarchived = log
    settings, replication_slots = (
        tuple(CommitSetting(*row) for row in commits),
        tuple(ReplicationSlot(*row) for row in slots),
    )
    return PostgresReading(
        settings, standbys, archives, archived, failures, unarchived, replication_slots, fsync, command, xid_age
    )


def probe_pooler(web: ProbeClient, login: DatabaseLogin) -> bool:
    """Run a query through the connection pooler of a database host. Raises NoAnswer."""
    return _query(web, login, "SELECT true") == (True,)


def _query(web: ProbeClient, login: DatabaseLogin, statement: LiteralString) -> tuple[Any, ...]:
    if web.keys is None:
        raise NoAnswer(CA_MISSING, code="probe-ca-missing")
    endpoint = resolve_probe_endpoint(login.address, login.port)
    try:  # test the TCP connection first, because libpq would wait longer for an unreachable host
        socket.create_connection((endpoint.host, endpoint.port), web.connect_timeout).close()
    except OSError as error:
        reason = error.strerror or str(error)
        refused = isinstance(error, ConnectionRefusedError)
        raise NotReached(
            Text(f"no answer: {reason}", f"没有应答：{reason}"), code="database-connect-failed", is_refused=refused
        ) from error
    return query_row(login, web.keys, statement, (), web.seconds)
