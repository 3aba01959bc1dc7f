"""Enforces the connection and size limits of the applications' databases, and exports their sizes as metrics.

The limits and the state of each database are settings of its role. They replicate with the cluster, so a promoted
standby continues where the former primary stopped, and only a superuser can change them.

While another role or a standby blocks vacuum, a database's dead rows are added to its limit. Vacuum does not shrink
files, so this allowance (`govcloud.bloat_allowance`) stays until the size is below 90% of the limit.
"""

from __future__ import annotations

import os
import pwd
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from enum import IntEnum
from pathlib import Path
from typing import Any

import psycopg
from psycopg import sql

from playbooks.host.files import replace_text
from playbooks.host.metrics import format_header, format_sample
from playbooks.host.paths import METRICS_FOLDER
from playbooks.host.systemd import notify_watchdog

Connection = psycopg.Connection[Any]
METRICS = METRICS_FOLDER / "govcloud_databases.prom"
CHECK_SECONDS = 15
CONNINFO = "user=postgres dbname=postgres host=/var/run/postgresql connect_timeout=10"
# Limits must also take effect while commits wait for a missing standby.
OPTIONS = "-c statement_timeout=60s -c lock_timeout=2s -c synchronous_commit=local"
APPLICATION_COMMENT = "application role managed by govcloud"
CONNECTIONS, SIZE_LIMIT, READ_ONLY_SIZE = "govcloud.connections", "govcloud.size_limit", "govcloud.read_only_size"
"""The names of the custom PostgreSQL role settings that store an application's limits.

READ_ONLY_SIZE holds the size in bytes at which the database was made read-only.
"""
READ_ONLY = "default_transaction_read_only"
BLOAT_ALLOWANCE = "govcloud.bloat_allowance"
"""The role setting with the bytes that are added to the size limit, for dead rows that others kept from vacuum.

It outlasts their transaction, because vacuum makes the space reusable but does not shrink the files.
"""
HORIZON_FILE = Path("/run/postgresql/govcloud-vacuum-horizon")
GRACE_PERCENT = 10
"""How much a read-only database may still grow, in percent of its size limit, before its role is locked out."""
ADVISORY_LOCK = 0x676F76
"""The key of the PostgreSQL advisory lock that keeps the limits timer and a deployment from altering a role at once."""
ATTEMPTS = 3
ROLES = """
SELECT rolname, rolcanlogin, rolconnlimit, shobj_description(r.oid, 'pg_authid'), coalesce(rolconfig, '{}')
FROM pg_roles r ORDER BY rolname
"""
OLDEST_TRANSACTION = """
SELECT xid::text, owner, coalesce(began < now() - interval '5s', false) FROM (
    SELECT backend_xid, usename, xact_start FROM pg_stat_activity
    UNION ALL SELECT transaction, owner, prepared FROM pg_prepared_xacts
    UNION ALL SELECT xmin, NULL, NULL FROM pg_replication_slots
) AS holders (xid, owner, began) WHERE age(xid) > 0 ORDER BY age(xid) DESC, owner
"""
DEAD_BYTES = """
SELECT coalesce(sum((pg_relation_size(relid) + pg_indexes_size(relid))::float * n_dead_tup / (n_live_tup + n_dead_tup)),
                0)::bigint
FROM pg_stat_all_tables WHERE n_dead_tup > 0
"""
SIZE_FIX = (
    "raise size_gb in the topology and run 'govcloud deploy', or free space (docs/concepts/postgresql.md, size limits)"
)


class SizeState(IntEnum):
    """The restriction on an application's database for exceeding its size limit.

    The values are exported as the metric govcloud_database_over_limit.
    """

    WITHIN_LIMIT = 0
    READ_ONLY = 1
    """Transactions are read-only by default. A session can override that, which lets the department delete data."""
    LOCKED_OUT = 2
    """The database kept growing while it was read-only, so its role may open no connection."""


@dataclass(frozen=True)
class DatabaseRole:
    """A role of the cluster, with the settings that apply to it in all databases."""

    name: str
    can_log_in: bool
    connection_limit: int
    comment: str | None
    settings: Mapping[str, str]


@dataclass(frozen=True)
class DatabaseUsage:
    """The size of an application's database in bytes, and its limit, with any bloat allowance, if it has one."""

    role: DatabaseRole
    size: int
    limit: int | None

    @property
    def state(self) -> SizeState:
        if self.limit is None or self.size <= self.limit:
            return SizeState.WITHIN_LIMIT
        # Growth counts from the size at which the excess was noticed, so one large import does not lock a role out.
        growth = self.size - int(self.role.settings.get(READ_ONLY_SIZE, self.size))
        return SizeState.LOCKED_OUT if growth > self.limit * GRACE_PERCENT // 100 else SizeState.READ_ONLY


def read_roles(connection: Connection) -> dict[str, DatabaseRole]:
    return {
        name: DatabaseRole(name, can_log_in, limit, comment, dict(setting.split("=", 1) for setting in settings))
        for name, can_log_in, limit, comment, settings in connection.execute(ROLES).fetchall()
    }


def measure_databases(connection: Connection) -> list[DatabaseUsage]:
    """Return the usage of each application's database, except retired ones."""
    usages = []
    query = "SELECT pg_database_size(oid) FROM pg_database WHERE datname = %s"
    for role in read_roles(connection).values():
        if role.comment != APPLICATION_COMMENT or not role.can_log_in:
            continue
        size, *_ = connection.execute(query, [role.name]).fetchone() or (None,)
        if size is not None:
            limit = role.settings.get(SIZE_LIMIT)
            allowance = int(role.settings.get(BLOAT_ALLOWANCE, 0))
            usages.append(DatabaseUsage(role, size, int(limit) + allowance if limit else None))
    return usages


def find_vacuum_blocker(connection: Connection, horizon_file: Path) -> str | None:
    """Return the role whose transaction holds back vacuum in all databases, "" for a reader on a standby, or None.

    A slot does not say how old its transaction is, so `horizon_file` keeps the oldest id from one check to the next.
    """
    holders = connection.execute(OLDEST_TRANSACTION).fetchall()
    previous = horizon_file.read_text(encoding="ascii") if horizon_file.exists() else ""
    horizon_file.write_text(holders[0][0] if holders else "", encoding="ascii")
    return next((owner or "" for xid, owner, is_old in holders if is_old or xid == previous), None)


def adjust_bloat_allowance(connection: Connection, usage: DatabaseUsage, blocker: str | None) -> DatabaseUsage:
    """Raise a database's limit by its dead rows while another role holds back vacuum, until the database shrinks."""
    role = usage.role
    if usage.limit is None or READ_ONLY_SIZE in role.settings:
        return usage
    declared = int(role.settings[SIZE_LIMIT])
    allowance = usage.limit - declared
    if blocker not in {None, role.name} and usage.size > declared / 2:
        # The owner's settings for its database must not apply to a superuser.
        options = f"{OPTIONS} -c search_path=pg_catalog -c role=none"
        with psycopg.connect(connection.info.dsn, dbname=role.name, options=options) as database:
            allowance = max(allowance, database.execute(DEAD_BYTES).fetchall()[0][0] >> 20 << 20)
    elif usage.size < declared * (100 - GRACE_PERCENT) / 100:
        allowance = 0
    if declared + allowance != usage.limit:
        setting = {BLOAT_ALLOWANCE: str(allowance) if allowance else None}
        connection.execute(build_setting_changes(role.name, setting)[0])
        print(f"database {role.name} may exceed its limit by {allowance >> 20} MB of rows that others kept from vacuum")
    return replace(usage, limit=declared + allowance)


def build_setting_changes(role: str, settings: Mapping[str, str | None]) -> list[sql.Composed]:
    """Return the statements that set a role's settings, and reset those whose value is None."""
    return [
        sql.SQL("ALTER ROLE {} RESET {}" if value is None else "ALTER ROLE {} SET {} = {}").format(
            sql.Identifier(role), sql.Identifier(name), value
        )
        for name, value in settings.items()
    ]


def end_sessions(connection: Connection, role: str) -> None:
    connection.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = %s", [role])


def alter_role(connection: Connection, role: str, statements: Iterable[sql.Composed]) -> None:
    """Run ALTER ROLE statements in one transaction; on a lock timeout, terminate the role's sessions and retry.

    A session that changes its own password or settings locks the same catalog rows until it commits.
    """
    script = sql.SQL("; ").join(statements)
    for attempt in range(1, ATTEMPTS + 1):
        try:
            connection.execute(script)
        except psycopg.errors.LockNotAvailable:
            end_sessions(connection, role)
            if attempt == ATTEMPTS:
                raise
        else:
            return


def enforce_limits(connection: Connection, usage: DatabaseUsage) -> list[str]:
    """Make a database read-only, lock out its role, or lift these restrictions, by its size; return the changes."""
    role, state = usage.role, usage.state
    connections = 0 if state is SizeState.LOCKED_OUT else int(role.settings.get(CONNECTIONS, role.connection_limit))
    is_over, statements, changes = state is not SizeState.WITHIN_LIMIT, [], []
    is_crossing = is_over != (READ_ONLY_SIZE in role.settings)
    if is_crossing:
        settings = {READ_ONLY_SIZE: str(usage.size), READ_ONLY: "on"}
        statements += build_setting_changes(role.name, settings if is_over else dict.fromkeys(settings))
        changes.append(
            f"database {role.name} has {usage.size >> 20} MB, more than its limit, and is now read-only: {SIZE_FIX}"
            if is_over
            else f"database {role.name} is within its size limit and accepts writes again"
        )
    if connections != role.connection_limit:
        statements.append(sql.SQL("ALTER ROLE {} CONNECTION LIMIT {}").format(sql.Identifier(role.name), connections))
        changes.append(
            f"alter role {role.name} connection limit {connections}"
            if connections
            else f"database {role.name} grew further although it was read-only, so its role cannot log in: {SIZE_FIX}"
        )
    if statements:
        alter_role(connection, role.name, statements)
    if is_crossing or state is SizeState.LOCKED_OUT:
        end_sessions(connection, role.name)  # a session reads its role's settings only when it logs in
    return changes


def format_metrics(usages: list[DatabaseUsage]) -> str:
    """Return the sizes, limits and states in the text format of Prometheus."""
    metrics: dict[tuple[str, str], list[int | None]] = {
        ("size_bytes", "Size of an application's database."): [usage.size for usage in usages],
        ("limit_bytes", "Its size_gb, plus any bloat allowance."): [usage.limit for usage in usages],
        ("over_limit", "0 within the limit, 1 read-only, 2 locked out."): [usage.state.value for usage in usages],
    }
    lines = []
    for (suffix, description), values in metrics.items():
        name = f"govcloud_database_{suffix}"
        samples = [(usage.role.name, value) for usage, value in zip(usages, values, strict=True) if value is not None]
        lines += [format_header(name, description)] if samples else []
        lines += [format_sample(name, value, database=database) for database, value in samples]
    return "".join(lines)


def check_databases(connection: Connection, horizon_file: Path) -> str:
    """Enforce the limits of all databases and return their metrics. A standby does nothing and has no metrics."""
    if connection.execute("SELECT pg_is_in_recovery()").fetchone() == (True,):
        return ""
    is_free = connection.execute("SELECT pg_try_advisory_lock(%s)", [ADVISORY_LOCK]).fetchone() == (True,)
    usages = measure_databases(connection)
    blocker = find_vacuum_blocker(connection, horizon_file)
    for index, usage in enumerate(usages if is_free else ()):
        try:
            usages[index] = adjust_bloat_allowance(connection, usage, blocker)
            for change in enforce_limits(connection, usages[index]):
                print(change)
        except psycopg.Error as error:  # one database must not keep the others unchecked
            print(f"cannot enforce the limits of database {usage.role.name}: {error}")
    return format_metrics(usages)


@contextmanager
def act_as_postgres() -> Iterator[None]:
    """Switch the effective user to postgres during the block, for peer authentication, and then back to root."""
    os.seteuid(pwd.getpwnam("postgres").pw_uid)
    try:
        yield
    finally:
        os.seteuid(0)


def check_once(conninfo: str, metrics_file: Path, horizon_file: Path) -> None:
    """Check the databases once and replace the metrics file. Old metrics never outlive a failed check."""
    try:
        with act_as_postgres(), psycopg.connect(conninfo, autocommit=True, options=OPTIONS) as connection:
            metrics = check_databases(connection, horizon_file)
    except psycopg.OperationalError as error:
        # No failure of this unit: PostgreSQL is stopped on purpose at times, and has its own health checks.
        print(f"the sizes of the databases were not checked: {' '.join(str(error).split())}")
        metrics = ""
    replace_text(metrics_file, metrics, 0o644)


def main() -> None:
    while True:
        check_once(CONNINFO, METRICS, HORIZON_FILE)
        notify_watchdog()
        time.sleep(CHECK_SECONDS)


if __name__ == "__main__":
    main()
