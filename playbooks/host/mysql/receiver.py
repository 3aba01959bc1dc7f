"""Fetches the primary's binary log, and confirms each commit once it is on this member's disk.

This is the replica's side of MySQL's semi-synchronous protocol, which a member of a group may not run itself.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from contextlib import closing
from typing import IO, Any
from uuid import UUID

import pymysql

from playbooks.host.mysql.group import ONLINE, STOPPED, MemberStatus
from playbooks.host.mysql.gtids import parse_gtids, subtract_gtids
from playbooks.host.mysql.member import ask_agents
from playbooks.host.mysql.received_logs import HEADER, ReceivedLogs
from playbooks.host.mysql.settings import PORT, RECOVERY_USER, Settings, ToolFailed
from playbooks.host.tls import get_shared_tls_context

HEARTBEAT_S, TIMEOUT_S = 0.2, 4.0
"""The timeout is shorter than an election, so a lost primary does not delay the connection to its successor."""
START_SESSION = f"""SET @source_binlog_checksum = 'CRC32', @rpl_semi_sync_replica = 1,
    @source_heartbeat_period = {HEARTBEAT_S * 1e9:.0f}"""
DUMP_COMMAND, BY_GTID, FIRST_SERVER_ID = 0x1E, 4, 101
EVENT_PREFIX, CONFIRMATION, MAX_PACKET_BYTES = b"\x00\xef", b"\xef", 0xFFFFFF
ROTATE_EVENT_TYPE, HEARTBEAT_EVENT_TYPE = 4, 27


def encode_request(server_id: int, gtids: str) -> bytes:
    """Return the arguments of the command that asks for all transactions except these."""
    groups = parse_gtids(subtract_gtids(gtids, ""))
    known = struct.pack("<Q", len(groups))
    for source, ranges in groups.items():
        known += UUID(source).bytes + struct.pack("<Q", len(ranges))
        known += b"".join(struct.pack("<QQ", first, last + 1) for first, last in ranges)
    return struct.pack("<HIIQI", BY_GTID, server_id, 0, 4, len(known)) + known


def _read_exactly(stream: IO[bytes], size: int) -> bytes:
    if len(data := stream.read(size)) < size:
        raise ToolFailed("receive", "the primary closed the connection")
    return data


def read_event(stream: IO[bytes]) -> tuple[bytes, bool]:
    """Return the next event, and whether a commit waits for its confirmation. Raises ToolFailed."""
    parts: list[bytes] = []
    while not parts or len(parts[-1]) == MAX_PACKET_BYTES:
        parts.append(_read_exactly(stream, int.from_bytes(_read_exactly(stream, 4)[:3], "little")))
    if not (packet := b"".join(parts)).startswith(EVENT_PREFIX):
        raise ToolFailed("receive", f"the primary ended its log: {packet[9:300].decode(errors='replace')}")
    return packet[3:], bool(packet[2] & 1)


class Receiver:
    """Receives while this member is an online replica. `error` says why its last attempt failed."""

    def __init__(self, settings: Settings, logs: ReceivedLogs, get_status: Callable[[], MemberStatus]) -> None:
        self._settings, self._logs, self._get_status = settings, logs, get_status
        self.error = ""

    def run_round(self) -> float:
        own = self._get_status()
        with self._logs.lock:
            try:
                if own.state == STOPPED:  # its data may be deleted or reverted meanwhile
                    self._logs.repair()
                self._logs.remove_applied(own.executed)
                if own.needs_second_site and own.state == ONLINE and own.primary not in {"", own.name}:
                    with closing(self._logs):
                        self._receive(own.primary)
                self.error = ""
            except (pymysql.Error, OSError, ToolFailed) as error:
                if (text := f"{own.primary}: {error}") != self.error:
                    print(f"cannot receive the binary log of {text}", flush=True)
                self.error = text
        return 0.5 if self.error.startswith(f"{self._get_status().primary}:") else 0.1

    def _receive(self, primary: str) -> None:
        name, address = self._settings.name, self._settings.members[primary]
        timeouts = dict.fromkeys(("connect_timeout", "read_timeout", "write_timeout"), TIMEOUT_S)
        login: dict[str, Any] = {"host": address, "port": PORT, "user": RECOVERY_USER, "ssl": get_shared_tls_context()}
        connection: Any = pymysql.connect(**login, **timeouts, init_command=START_SESSION)
        with closing(connection):
            # A member that was expelled does not know it at once, and the others rely on its silence.
            source = ask_agents({primary: address}).get(primary)
            if not source or source.members.get(name) != ONLINE:
                return
            # The primary counts these transactions as confirmed, so they must all be on disk.
            known = f"{self._get_status().executed},{self._logs.gtids}"
            request = encode_request(FIRST_SERVER_ID + list(self._settings.members).index(name), known)
            connection._execute_command(DUMP_COMMAND, request)  # noqa: SLF001 - PyMySQL has no replication client
            self._store_events(primary, connection._rfile, connection._sock.sendall)  # noqa: SLF001 - as above

    def _store_events(self, primary: str, stream: IO[bytes], send: Callable[[bytes], None]) -> None:
        log_name, confirmed, executed = b"", b"", ""
        while True:
            event, is_awaited = read_event(stream)
            kind, _, position = HEADER.unpack_from(event)
            if kind == ROTATE_EVENT_TYPE:
                log_name = event[HEADER.size + 8 : -4]
            elif kind == HEARTBEAT_EVENT_TYPE:
                log_name = event[HEADER.size : -4]
            else:
                self._logs.append(event)
            # The group may have delivered a waiting commit before this connection began. The primary then skips it
            # without asking for a confirmation, and only its next heartbeat gives the position that releases it.
            if is_awaited or kind == HEARTBEAT_EVENT_TYPE:
                self._logs.flush()
                if (reply := CONFIRMATION + struct.pack("<Q", position) + log_name) != confirmed:
                    send(struct.pack("<I", len(reply)) + reply)
                    confirmed = reply
            own, self.error = self._get_status(), ""
            if own.state != ONLINE or own.primary not in {"", primary}:
                return
            if own.executed != executed:
                self._logs.remove_applied(executed := own.executed)
