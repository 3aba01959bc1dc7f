"""Reads and changes this server's membership of its group, and asks the agents for their members' statuses."""

from __future__ import annotations

import json
import socket
import subprocess
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from threading import Timer
from typing import Any

import pymysql

from playbooks.host.mysql import applier
from playbooks.host.mysql.commit_time import record_commit_time
from playbooks.host.mysql.diverged import save_transactions
from playbooks.host.mysql.group import OFFLINE, MemberStatus, Peers
from playbooks.host.mysql.gtids import create_group_name, subtract_gtids
from playbooks.host.mysql.received_logs import ReceivedLogs, remove_channel, replay_missing
from playbooks.host.mysql.records import ONCE_EXECUTED, WAS_RUNNING
from playbooks.host.mysql.server import Server, run_program
from playbooks.host.mysql.settings import GROUP_PORT, PORT, RECOVERY_USER, RUNTIME, STATUS_PORT, UNIT, Settings
from playbooks.host.status_http import fetch_status
from playbooks.host.systemd import systemctl

LOCK = RUNTIME / "membership.lock"
"""Keeps the agent and the command from changing the membership at the same time."""
PEER_TIMEOUT_S = 1.5
HANDOVER_WAIT_S = 5
"""How long a switchover waits for open transactions before it ends their sessions."""
START_TIMEOUT_S = 600
"""MySQL gives up entering a group after a minute, but can then hang while it stops its group communication."""
RESTART_FAILED, CONNECTION_LOST = 3707, 2013
READ_MEMBERS = "SELECT member_host, member_state, member_role FROM performance_schema.replication_group_members"
READ_ADMITTED = "SELECT host FROM mysql.user WHERE user = %s AND repl_slave_priv = 'Y'"
READ_SERVER = """SELECT @@super_read_only, @@offline_mode, @@gtid_executed, @@gtid_purged, @@version, group_name,
    received_transaction_set,
    (SELECT MAX(TIMESTAMPDIFF(SECOND, applying_transaction_original_commit_timestamp, NOW(6)))
        FROM performance_schema.replication_applier_status_by_worker WHERE applying_transaction <> '')
    FROM (SELECT 1) AS one LEFT JOIN performance_schema.replication_connection_status
    ON channel_name = 'group_replication_applier'"""


def read_server(server: Server, settings: Settings, received: str = "") -> tuple[dict[str, Any], bool]:
    """Return the fields of MemberStatus that MySQL reports, and whether it admits clients.

    `received` are the transactions in the logs that the agent keeps.
    """
    names = {address: name for name, address in settings.members.items()}
    rows = [(names.get(host, host), state, role) for host, state, role in server.run(READ_MEMBERS)]
    is_read_only, is_closed, executed, purged, version, group, relayed, lag = server.run(READ_SERVER)[0]
    members = {name: state for name, state, _ in rows if name}
    return {
        "state": members.get(settings.name, OFFLINE),
        "members": members,
        "primary": next((name for name, _, role in rows if role == "PRIMARY"), ""),
        "group": group or "",
        "is_writable": not is_read_only,
        "executed": subtract_gtids(executed, ""),
        "transactions": subtract_gtids(f"{executed},{relayed or ''},{received}", ""),
        "received": subtract_gtids(received, ""),
        "purged": subtract_gtids(purged, ""),
        "version": version,
        "lag_s": max(0, lag or 0),
    }, not is_closed


def ask_agents(addresses: Mapping[str, str]) -> dict[str, MemberStatus]:
    """Return the status of each of these members whose agent answers."""

    def ask(address: str) -> MemberStatus | None:
        body = fetch_status(f"{address}:{STATUS_PORT}", "/status", PEER_TIMEOUT_S)
        try:
            return MemberStatus.from_document(json.loads(body)) if body else None
        except ValueError:
            return None

    with ThreadPoolExecutor() as pool:
        return {status.name: status for status in pool.map(ask, addresses.values()) if status}


def set_group_route(address: str, *, is_blocked: bool) -> None:
    """Make MySQL's group connections to an address fail at once, or let them through again. Raises ToolFailed.

    MySQL calls an expelled member every 10 s. If the packets are dropped, each call holds up all commits for a second.
    A firewall rule would not do, because a fence drops the reset that it sends.
    """
    rule = ["to", address, "ipproto", str(socket.IPPROTO_TCP), "dport", str(GROUP_PORT)]
    listed = run_program(["ip", "rule", "list", "to", address], "route")
    if (f"dport {GROUP_PORT}".encode() in listed) != is_blocked:
        run_program(["ip", "rule", "add" if is_blocked else "delete", *rule, "prohibit"], "route")


def start_group(server: Server, own: MemberStatus, peers: Peers, logs: ReceivedLogs) -> None:
    """Start a group whose epoch is later than any that a member knows, even if this host's clock is behind."""
    applier.begin_attempt()
    replay_missing(server, logs)
    remove_channel(server)
    server.run("SET GLOBAL group_replication_bootstrap_group = ON")
    try:
        _start_replication(server, create_group_name(",".join(one.transactions for one in (own, *peers.values()))))
    finally:
        server.run("SET GLOBAL group_replication_bootstrap_group = OFF")


def join_group(server: Server, primary: MemberStatus) -> None:
    server.run("SET GLOBAL group_replication_bootstrap_group = OFF")  # an agent that was killed may have left it on
    remove_channel(server)
    _start_replication(server, primary.group)


def _start_replication(server: Server, group: str) -> None:
    applier.begin_attempt()
    limit = Timer(START_TIMEOUT_S, kill_server, ["which hangs while entering its group"])
    limit.start()
    try:
        server.run("SET GLOBAL group_replication_group_name = %s", group)
        server.run("START GROUP_REPLICATION USER = %s", RECOVERY_USER)
    finally:
        limit.cancel()


def kill_server(why: str = "") -> None:
    if why:
        print(f"killing the server, {why}", flush=True)
    with suppress(subprocess.SubprocessError):
        systemctl("kill", "--signal=KILL", UNIT)


def open_epoch(server: Server, settings: Settings) -> None:
    """Write a new group's first transactions: the accounts with which the other members fetch its data.

    They have no password, because each needs a member's address and a client certificate of the cloud.
    """
    accounts = ", ".join(f"'{RECOVERY_USER}'@'{address}'" for address in settings.members.values())
    server.run(f"CREATE USER IF NOT EXISTS {accounts} REQUIRE X509")
    server.run(f"GRANT REPLICATION SLAVE, BACKUP_ADMIN, CONNECTION_ADMIN ON *.* TO {accounts}")


def update_allowlist(server: Server, settings: Settings) -> None:
    """Let a new site's member in, and a former one no longer. A restart for that could end the group's majority."""
    addresses = settings.members.values()
    if server.read_value("SELECT @@group_replication_ip_allowlist") != ",".join(addresses):
        server.run(
            "SET GLOBAL group_replication_group_seeds = %s", ",".join(f"{one}:{GROUP_PORT}" for one in addresses)
        )
        server.run("SET GLOBAL group_replication_ip_allowlist = %s", ",".join(addresses))


def update_recovery_accounts(server: Server, settings: Settings) -> bool:
    """Give a new site's member its account, and drop that of a former one. Return whether any changed."""
    addresses = settings.members.values()
    admitted = {host for (host,) in server.run(READ_ADMITTED, RECOVERY_USER)}
    if not admitted.issuperset(addresses):
        open_epoch(server, settings)
    for address in admitted.difference(addresses):
        server.run("DROP USER %s@%s", RECOVERY_USER, address)
    return admitted != set(addresses)


def hand_over(server: Server, address: str) -> None:
    member = server.read_value(
        "SELECT member_id FROM performance_schema.replication_group_members WHERE member_host = %s", address
    )
    server.run("SELECT group_replication_set_as_primary(%s, %s)", member, HANDOVER_WAIT_S)


def copy_from(server: Server, settings: Settings, own: MemberStatus, primary: MemberStatus, logs: ReceivedLogs) -> None:
    """Save the transactions that the primary lacks, and replace this server's data with a copy. The server restarts."""
    server.run("SET GLOBAL offline_mode = ON")
    with logs.lock:
        logs.repair()
        transactions = subtract_gtids(f"{own.transactions},{logs.gtids}", "")  # more may have arrived since `own`
        save_transactions(server, replace(own, transactions=transactions, received=logs.gtids), primary)
        logs.remove_applied(logs.gtids)
    record_commit_time(primary)
    for record in (WAS_RUNNING, ONCE_EXECUTED):
        record.unlink(missing_ok=True)
    address = settings.members[primary.name]
    server.run("SET GLOBAL clone_valid_donor_list = %s", f"{address}:{PORT}")
    server.run("SET GLOBAL super_read_only = OFF")
    try:
        server.run("CLONE INSTANCE FROM %s@%s:%s IDENTIFIED BY '' REQUIRE SSL", RECOVERY_USER, address, PORT)
    except pymysql.Error as error:
        if error.args[0] not in {RESTART_FAILED, CONNECTION_LOST}:
            server.run("SET GLOBAL super_read_only = ON")
            raise
    applier.forget_failures()
