"""The daemon that runs a Patroni cluster's data flows on its primary, and exports their state as Prometheus metrics.

A data flow replicates chosen tables from a source database to a target database. In the flow_* modules, "flow" always
means a data flow. See docs/how-to/move-data.md.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event, Thread

import psycopg
from psycopg import sql

from playbooks.host.database.patroni_databases import ensure_login_role
from playbooks.host.database.patroni_limits import CONNINFO, Connection, end_sessions
from playbooks.host.files import replace_text
from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.replicator import open_replicator
from playbooks.host.flows.settings import FlowEndpoint, FlowProblem, FlowSpec, convert_error, fetch_value, load_settings
from playbooks.host.metrics import format_sample

METRICS = Path("/run/govcloud-flows/flows.prom")
STEP_PAUSE_S, RETRY_PAUSE_S, MAX_PAUSE_S, UPKEEP_INTERVAL_S = 1.0, 2.0, 30.0, 30.0
NOT_STARTED_PAUSE_S = 5.0
SLOTS = """SELECT slot_name, database, wal_status = 'lost' FROM pg_replication_slots
WHERE slot_type = 'logical' AND slot_name ~ '^govcloud_[0-9a-f]{24}(_back)?$' AND NOT active"""
ACCOUNTS = "SELECT rolname FROM pg_roles WHERE rolname ~ '^govcloud-flow-' AND rolcanlogin"


@dataclass
class FlowWorker:
    """Runs one data flow in a thread, and keeps its latest status for the metrics.

    The target has every commit that the source made before the Unix time `current_at`, which is 0 if unknown. `phase`
    is set only for a database that a migration wave moves.
    """

    flow: FlowSpec
    current_at: float = 0.0
    problem: FlowProblem | None = field(default_factory=lambda: FlowProblem("busy"))
    phase: str | None = None

    def run_flow(self, is_primary: Event) -> None:
        """Replicate whenever this host is the primary, and reconnect after every error. Never returns."""
        open_flow = open_replicator if self.flow.max_downtime_s is None else open_migration
        while is_primary.wait():
            began = time.time()
            try:
                with open_flow(self.flow) as replicator:
                    while is_primary.is_set():
                        began = time.time()
                        self.phase = replicator.catch_up()
                        self.current_at, self.problem = began, None
                        time.sleep(STEP_PAUSE_S)
            except Exception as error:  # noqa: BLE001 - every failure is reported and retried
                problem = convert_error(error)
                if problem.code == "not-started":
                    self.current_at, self.problem, self.phase = began, None, problem.code
                    time.sleep(NOT_STARTED_PAUSE_S)
                    continue
                if str(problem) != str(self.problem):
                    print(f"{self.flow.name}: {problem}")
                self.problem = problem
                time.sleep(min(MAX_PAUSE_S, max(RETRY_PAUSE_S, (time.time() - began) / 4)))

    def format_metrics(self) -> str:
        flow, problem = self.flow.name, self.problem
        lines = [
            format_sample("govcloud_flow_current_timestamp_seconds", round(self.current_at, 3), flow=flow),
            format_sample("govcloud_flow_differing_rows", problem.rows if problem else 0, flow=flow),
        ]
        if self.phase:
            lines.append(format_sample("govcloud_flow_phase", 1, flow=flow, phase=self.phase))
        if problem:
            detail = re.sub(r"[^\w .,:()=>*/-]", "", problem.detail)[:300]
            code = re.sub(r"[^a-z-]", "", problem.code)
            lines.append(format_sample("govcloud_flow_problem", 1, flow=flow, code=code, detail=detail))
        return "".join(lines)


def ensure_accounts(connection: Connection, accounts: Sequence[Mapping[str, str]]) -> None:
    """Create the login roles that data flows use in this cluster, and disable those of removed flows.

    Each role has the rights of its database's owner. An account with a `slot` is also made a superuser.
    """
    grant = sql.SQL("GRANT {1} TO {0}; ALTER ROLE {0} LOGIN; ALTER ROLE {0} SET session_replication_role = replica")
    enabled = {name for (name,) in connection.execute(ACCOUNTS)}
    for account in accounts:
        user = account["user"]
        try:
            with connection.transaction():
                if ensure_login_role(connection, user, account["password"]) or user not in enabled:
                    connection.execute(grant.format(sql.Identifier(user), sql.Identifier(account["database"])))
                    if "slot" in account:  # a migration's target cluster manages its replication slot as this role
                        connection.execute(sql.SQL("ALTER ROLE {} SUPERUSER").format(sql.Identifier(user)))
        except psycopg.Error as error:  # one database must not hold up the flows of the others
            print(f"cannot create the account for {account['database']}: {convert_error(error)}")
    for user in enabled - {account["user"] for account in accounts}:
        connection.execute(sql.SQL("ALTER ROLE {} NOLOGIN NOSUPERUSER").format(sql.Identifier(user)))
        end_sessions(connection, user)


def drop_unused_slots(connection: Connection, declared: Collection[str], *, is_primary: bool) -> None:
    """Drop the data flows' inactive replication slots that are invalidated or not `declared`; on a standby, all.

    On the primary, the publication of an undeclared slot is dropped too.
    """
    for slot, database, is_lost in connection.execute(SLOTS).fetchall():
        is_removed = slot.removesuffix("_back") not in declared
        if is_removed or is_lost or not is_primary:
            connection.execute("SELECT pg_drop_replication_slot(%s)", [slot])
        if is_removed and is_primary:
            conninfo = FlowEndpoint(connection.info.dsn, "").build_conninfo()
            with psycopg.connect(conninfo, dbname=database) as source:
                source.execute(f"DROP PUBLICATION IF EXISTS {slot}")


def maintain_cluster(slots: Collection[str], accounts: Sequence[Mapping[str, str]], is_primary: Event) -> None:
    """Poll the local PostgreSQL forever: update `is_primary`, create the flows' roles and drop their unused slots."""
    while True:
        # PostgreSQL is stopped on purpose at times, and has its own health checks.
        with suppress(psycopg.Error), psycopg.connect(CONNINFO, autocommit=True) as connection:
            connection.execute("SET lock_timeout = '2s'")
            upkeep_at = 0.0
            while True:
                is_writable = not fetch_value(connection, "SELECT pg_is_in_recovery()")
                if is_writable != is_primary.is_set() or time.monotonic() > upkeep_at:
                    upkeep_at = time.monotonic() + UPKEEP_INTERVAL_S
                    if is_writable:
                        ensure_accounts(connection, accounts)
                        is_primary.set()
                    drop_unused_slots(connection, slots, is_primary=is_writable)
                time.sleep(STEP_PAUSE_S)
        is_primary.clear()
        time.sleep(RETRY_PAUSE_S)


def main() -> None:
    logging.disable()  # psycopg logs whole errors, which quote rows
    flows, accounts = load_settings()
    workers, is_primary = [FlowWorker(flow) for flow in flows], Event()
    threads = [Thread(target=worker.run_flow, args=[is_primary], daemon=True) for worker in workers]
    slots = {flow.slot for flow in flows} | {account["slot"] for account in accounts if "slot" in account}
    threads.append(Thread(target=maintain_cluster, args=[slots, accounts, is_primary], daemon=True))
    for thread in threads:
        thread.start()
    while all(thread.is_alive() for thread in threads):
        replace_text(METRICS, "".join(one.format_metrics() for one in workers if is_primary.is_set()))
        time.sleep(STEP_PAUSE_S)


if __name__ == "__main__":
    main()
