"""Makes the primary's commits wait for a second site's disk, and records when one replica alone confirms them."""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from math import inf
from typing import Any

import pymysql

from playbooks.host.mysql.group import ALONE, ONLINE, MemberStatus
from playbooks.host.mysql.member import START_TIMEOUT_S, read_server
from playbooks.host.mysql.records import SOLE_PARTNER
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import RECOVERY_USER, Settings, read_record, write_record

UNKNOWN_VARIABLE = 1193
READ_RECEIVERS = "SELECT id, SUBSTRING_INDEX(host, ':', 1), command FROM performance_schema.processlist WHERE user = %s"
READ_WAITING_SESSION = "SELECT id FROM performance_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'"
READ_BLOCKED_LOGINS = """SELECT COUNT(*) FROM performance_schema.metadata_locks
    WHERE object_type = 'ACL CACHE' AND lock_type = 'EXCLUSIVE' AND lock_status = 'GRANTED'"""
LOCKED_OUT_S = 5


class ConfirmationWatch:
    """Times the commit that waits for a second site. All later commits queue behind it."""

    def __init__(self) -> None:
        self._commit: object = None
        self._since = 0.0

    def measure_wait(self, server: Server, own: MemberStatus) -> float:
        session = server.read_value(READ_WAITING_SESSION) if own.needs_second_site and own.is_primary else None
        if session is None or (session, own.executed) != self._commit:
            self._commit, self._since = (session, own.executed), time.monotonic()
        return round(time.monotonic() - self._since, 1)


def is_receiver_locked_out(server: Server, own: MemberStatus) -> bool:
    """Return whether a change of accounts waits for a confirmation that cannot come.

    It blocks all logins meanwhile, also a receiver's. It blocks SET GLOBAL too, so only the server's end releases it.
    """
    return own.unconfirmed_s >= LOCKED_OUT_S and bool(server.read_value(READ_BLOCKED_LOGINS))


def _read_waiting(server: Server) -> bool | None:
    """Return whether commits wait for a confirmation; None if the server was started without the plugin for that."""
    try:
        return bool(server.read_value("SELECT @@rpl_semi_sync_source_enabled"))
    except pymysql.Error as error:
        if error.args[0] != UNKNOWN_VARIABLE:
            raise
        return None


def require_second_site(server: Server, settings: Settings, own: MemberStatus, *, is_serving: bool) -> dict[str, Any]:
    """Start or stop the waiting before a server opens or closes, and return the fields of MemberStatus for it.

    It must stop on a closed server, whose applier and whose exit from the group would otherwise hang.
    """
    is_wanted = settings.needs_second_site and is_serving and ALONE not in own.permits
    if (is_waiting := _read_waiting(server)) is None:
        return {}
    if is_waiting != is_wanted:
        if not is_serving:  # this ends the clients' connections, so that none hears of a commit that is released next
            server.run("SET GLOBAL offline_mode = ON")
        server.run("SET GLOBAL rpl_semi_sync_source_enabled = %s", int(is_wanted))
        print(f"commits {'wait' if is_wanted else 'do not wait'} for a second site", flush=True)
    if not is_wanted:
        return {}
    receivers = _list_receivers(server, settings, own)
    # Read last, `transactions` has all that was acknowledged without a confirmation, or with a former receiver's.
    return {"is_waiting": True, "receivers": receivers, **read_server(server, settings, own.received)[0]}


def _list_receivers(server: Server, settings: Settings, own: MemberStatus) -> list[str]:
    """Return the members that can confirm a commit, and disconnect those that have left the group."""
    names, found = {address: name for name, address in settings.members.items()}, set()
    for session, address, command in server.run(READ_RECEIVERS, RECOVERY_USER):
        found.add(name := names.get(address, address))
        if name not in own.members and command.startswith("Binlog Dump"):
            with suppress(pymysql.Error):  # it has just ended
                server.run("KILL %s", session)
    return sorted(found)


class PartnerRecord:
    """A replica's evidence that no commit can be acknowledged without its confirmation.

    It holds while the group is only the primary and this member, because neither can expel the other. The third member
    asks this agent before it joins, and so does the primary before it restarts the group. Such a request therefore
    deletes the record before it is answered.
    """

    def __init__(self, settings: Settings) -> None:
        self._names = {address: name for name, address in settings.members.items() if name != settings.name}
        self._asked_at = dict.fromkeys(self._names.values(), time.monotonic())
        self._online_at = dict.fromkeys(self._names.values(), -inf)
        self._lock = threading.Lock()

    def note_request(self, address: str, own: MemberStatus) -> None:
        if name := self._names.get(address):
            with self._lock:
                self._asked_at[name] = time.monotonic()
                is_primary = read_record(SOLE_PARTNER, {}).get("primary") == name
                if is_primary != own.is_in_group:
                    SOLE_PARTNER.unlink(missing_ok=True)

    def update(self, own: MemberStatus, read_at: float, primary: MemberStatus | None) -> None:
        """Write or delete the record. Without a majority or an answer from the primary, it stays as it is."""
        if not own.has_majority:
            return
        with self._lock:
            self._online_at |= dict.fromkeys(own.list_members(ONLINE), read_at)
            may_join = any(self._may_be_joining(name) for name in self._asked_at if name not in own.members)
            if may_join or len(own.members) != 2 or own.primary == own.name or own.state != ONLINE:
                SOLE_PARTNER.unlink(missing_ok=True)
            elif primary and primary.is_serving:
                is_only_receiver = primary.is_waiting and set(primary.receivers) <= {own.name}
                if not is_only_receiver or primary.members != own.members:
                    SOLE_PARTNER.unlink(missing_ok=True)
                elif own.sole_partner.get("primary") != primary.name:
                    write_record(SOLE_PARTNER, {"primary": primary.name, "earlier": primary.transactions})

    def _may_be_joining(self, name: str) -> bool:
        return self._asked_at[name] > max(self._online_at[name], time.monotonic() - START_TIMEOUT_S)
