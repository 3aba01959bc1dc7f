"""Keeps the DR standby of a strict database attached through a failover, because the new primary waits for it.

By itself it would wait 12 s for a lost primary, and need a rewind if it was ahead of the successor.
patroni_guard.py installs this in Patroni. It decides only how soon commits resume, never whether they are safe.
"""

from __future__ import annotations

import logging
import math
import threading
import time
from collections.abc import Mapping
from concurrent.futures import wait
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
from patroni import global_config, thread_pool
from patroni.postgresql.sync import parse_sync_standby_names

from playbooks.host.database.patroni_wal import WalHistory
from playbooks.host.files import flush_path
from playbooks.host.wal_names import SEGMENT_BYTES

ROLE_QUERY = """SELECT CASE WHEN pg_is_in_recovery() THEN '0' ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END,
current_setting('synchronous_standby_names')"""
POLL_SECONDS, RETRY_SECONDS = 0.1, 0.5
LATE_SECONDS = 0.4
"""A false alarm only makes the DR standby stream through the other active site for CALM_SECONDS."""
CALM_SECONDS = 3.0
STANDBY_END = """SELECT system_identifier,
(greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')::bigint
FROM pg_control_system() WHERE pg_is_in_recovery()"""
LOGIN_SECONDS, READ_SECONDS = 1.0, 4.0
"""How long a promotion waits for a DR standby's login, and then for its WAL. Without that, the standby is rewound."""
logger = logging.getLogger("patroni.guard")


@dataclass
class UpstreamServer:
    """What the DR standby last heard from a server at an active site. `timeline` is 0 unless it was a primary."""

    is_up: bool = False
    timeline: int = 0
    waits_for_us: bool = False
    asked_at: float = math.inf
    late_at: float = -math.inf

    def is_prompt(self, now: float) -> bool:
        return self.is_up and now - self.asked_at < LATE_SECONDS and now - self.late_at > CALM_SECONDS


def choose_upstream(servers: Mapping[str, UpstreamServer], current: str, now: float) -> str:
    """Return the address to stream from, or an empty string to leave the choice to PostgreSQL.

    The newest primary comes first. While it does not answer, its standby has its last writes and may succeed it.
    """
    newest = max(servers, key=lambda address: servers[address].timeline)
    primary = servers[newest]
    if not primary.timeline:
        return current if current and servers[current].is_up else ""
    standbys = [address for address, one in servers.items() if not one.timeline and one.is_prompt(now)]
    if standbys and not (primary.is_prompt(now) or primary.waits_for_us):
        return current if current in standbys else standbys[0]
    return newest if primary.is_up else ""


class UpstreamWatch:
    """Polls the servers that the standby cluster of `ha` may stream from, and tells Patroni which one to follow."""

    def __init__(self, ha: Any) -> None:
        self._ha, self._rewind = ha, ha._rewind  # noqa: SLF001 - no public access
        self._servers: dict[str, UpstreamServer] = {}
        self._chosen = ""
        self._get_remote, ha.get_remote_member = ha.get_remote_member, self.get_remote_member
        self._is_primary = self._rewind.check_leader_is_not_in_recovery
        self._rewind.check_leader_is_not_in_recovery = self.is_upstream_primary
        self._is_lagging, ha.is_lagging = ha.is_lagging, self.is_lagging

    def get_remote_member(self, member: Any = None) -> Any:
        remote = self._get_remote(member)
        addresses = self._list_addresses()
        if addresses != list(self._servers):
            self._servers, self._chosen = {address: UpstreamServer() for address in addresses}, ""
            for address in addresses:
                threading.Thread(target=self._poll, args=(address, self._servers), daemon=True).start()
        if (chosen := self._chosen) and not member:
            host, _, port = chosen.partition(":")
            remote.data["conn_kwargs"] = {"host": host, "port": port}
        return remote

    def is_upstream_primary(self, login: dict[str, Any]) -> Any:
        """Skip the check for a rewind while no primary answers. Its timeouts would delay a promotion of this node."""
        now, servers = time.monotonic(), self._servers.values()
        if servers and not any(one.is_up and one.timeline and now - one.asked_at < CALM_SECONDS for one in servers):
            return False
        return self._is_primary(login)

    def is_lagging(self, position: int) -> bool:
        """Let a standby that streams from its upstream lead a standby cluster, whatever position the last leader had.

        After a rewind or a re-seed, that position is on an abandoned timeline, and can be far ahead of the primary.
        """
        ha = self._ha
        if ha.is_standby_cluster() and ha.cluster.is_unlocked() and ha.state_handler.replication_state() == "streaming":
            return False
        return bool(self._is_lagging(position))

    def _list_addresses(self) -> list[str]:
        source = global_config.get_standby_cluster_config() if global_config.is_synchronous_mode_strict else None
        hosts = source["host"].split(",") if source else []
        ports = str(source.get("port", 5432)).split(",") if source else []
        return [f"{host}:{ports[number % len(ports)]}" for number, host in enumerate(hosts) if len(hosts) > 1]

    def _poll(self, address: str, servers: dict[str, UpstreamServer]) -> None:
        """Query one server until this cluster is promoted or its sources change. A hung one blocks only this thread."""
        server, connection = servers[address], None
        while self._servers is servers and list(servers) == self._list_addresses():
            try:
                connection = connection or connect(self._ha, address)
                server.asked_at = time.monotonic()
                timeline, names = connection.execute(ROLE_QUERY).fetchone()
                server.timeline = int(timeline, 16)
                server.waits_for_us = self._ha.state_handler.name in parse_sync_standby_names(names).members
            except (psycopg.Error, ValueError):
                connection = connection and connection.close()
            now = time.monotonic()
            if now - server.asked_at > LATE_SECONDS:
                server.late_at = now
            server.is_up, server.asked_at = bool(connection), math.inf
            if (chosen := choose_upstream(servers, self._chosen, now)) != self._chosen:
                self._chosen = chosen
                self._ha.wakeup()
            time.sleep(POLL_SECONDS if connection else RETRY_SECONDS)
        if connection:
            connection.close()
        if self._servers is servers:
            self._servers, self._chosen = {}, ""


def connect(ha: Any, address: str) -> Any:
    """Log in to a server of the service's other cluster, as the account that may read its WAL files.

    The address may end in a port.
    """
    host, _, port = address.partition(":")
    login = {key: value for key, value in ha.state_handler.config.rewind_credentials.items() if value is not None}
    login["user"] = login.pop("username")
    limits: dict[str, Any] = {"connect_timeout": 3, "keepalives_idle": 5, "keepalives_interval": 1}
    return psycopg.connect(**login | limits, host=host, port=port, dbname="postgres", autocommit=True)


def fetch_wal_tail(ha: Any) -> None:
    """Before a promotion, append the WAL that a DR standby received from the old primary and this standby did not.

    The new timeline then begins after all that the DR standby has, so it can follow without a rewind.
    """
    postgresql = ha.state_handler
    addresses = ha.patroni.config.get("govcloud", {}).get("other_cluster", {}).values()
    if not (global_config.is_synchronous_mode and global_config.is_synchronous_mode_strict and addresses):
        return
    if postgresql.role != "replica" or not (timeline := postgresql.get_replica_timeline()):
        return
    system, end = postgresql.query(STANDBY_END)[0]
    own = WalHistory(str(system), timeline, end, {})
    pool = thread_pool.get_executor()
    logins, _ = wait([pool.submit(connect, ha, address) for address in addresses], LOGIN_SECONDS)
    reads, _ = wait([pool.submit(_read_tail, one.result(), own) for one in logins if not one.exception()], READ_SECONDS)
    tail = max((read.result() for read in reads if not read.exception()), key=len, default=b"")
    try:
        _append_wal(Path(postgresql.data_dir, "pg_wal"), own, tail)
    except OSError as error:  # A full volume must not prevent a failover.
        logger.warning("Cannot append the DR standby's WAL: %s", error)


def _split_by_segment(own: WalHistory, length: int) -> list[tuple[str, int, int]]:
    """Return the file, offset and size of each part of the `length` bytes that follow this server's WAL."""
    parts, position, end = [], own.end, own.end + length
    while position < end:
        segment, offset = divmod(position, SEGMENT_BYTES)
        parts.append((own.file(segment), offset, size := min(end - position, SEGMENT_BYTES - offset)))
        position += size
    return parts


def _read_tail(connection: Any, own: WalHistory) -> bytes:
    """Return what a standby has after the end of `own`, from its files of the same timeline. Raises psycopg.Error."""
    with connection:
        system, end = connection.execute(STANDBY_END).fetchone() or ("", 0)
        if str(system) != own.system or end - own.end > 2 * SEGMENT_BYTES:
            return b""
        read = "SELECT pg_read_binary_file(%s::text, %s::bigint, %s::bigint, false)"
        parts = _split_by_segment(own, end - own.end)
        rows = (connection.execute(read, (f"pg_wal/{file}", *span), binary=True).fetchone() for file, *span in parts)
        return b"".join(row[0] for row in rows)


def _append_wal(folder: Path, own: WalHistory, tail: bytes) -> None:
    """Write in place, because the WAL receiver may still have the file open. It can only write the same bytes."""
    for name, offset, size in _split_by_segment(own, len(tail)):
        (file := folder / name).touch(0o600)
        with file.open("r+b") as wal:
            wal.truncate(SEGMENT_BYTES)
            wal.seek(offset)
            wal.write(tail[:size])
        tail = tail[size:]
        flush_path(file)
        flush_path(folder)
        logger.info("Appended %d bytes of the DR standby's WAL to %s.", size, name)
