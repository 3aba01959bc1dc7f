"""Closes a migrating database to its clients, and reopens it."""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import Any

from flow_records import read_record, write_record
from flow_settings import APPLICATION_NAME, FlowProblem, fetch_value
from flow_tables import quote_names
from patroni_limits import Connection

SESSION_END_TIMEOUT_S = 10.0
GRANTEES = """
SELECT DISTINCT CASE grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(grantee) END
FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba)))
WHERE datname = current_database() AND privilege_type = 'CONNECT' AND pg_get_userbyid(grantee) <> session_user
"""
# A login holds this lock from before its privilege is checked until it appears in pg_stat_activity.
LOGINS = """
SELECT pid FROM pg_locks, pg_database d
WHERE classid = 'pg_database'::regclass AND objid = d.oid AND datname = current_database()
"""
CLIENTS = """
SELECT pid, rolname, rolsuper OR rolname = %(user)s FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid
WHERE datname = current_database() AND NOT (application_name = %(name)s AND rolname IN (%(user)s, session_user))
"""
PREPARED = "SELECT string_agg(gid, ', ') FROM pg_prepared_xacts WHERE database = current_database()"


@dataclass(frozen=True)
class DatabaseGate:
    """The clients' access to one database of a migration.

    A closure is {turn, grantees, is_final}. Of two closed databases, the one with the higher turn was written last.
    A closure is final once the other database has been seen open.
    """

    session: Connection
    privileged: Connection
    is_external: bool

    def read_closure(self) -> dict[str, Any]:
        """Return the closure, or {} if the database is open, which it also is if someone has granted access again."""
        return {} if self._list_grantees() else read_record(self.session, "gate") or {}

    def check_clients(self) -> None:
        """Raise FlowProblem if an external database has a client that closing it would not keep out."""
        names = {name for _, name, is_exempt in self._list_clients() if is_exempt}
        query = "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()"
        names |= {fetch_value(self.session, query)} & {self.session.info.user}
        heirs = """SELECT rolname FROM pg_roles WHERE rolcanlogin AND NOT rolsuper AND rolname <> session_user
            AND pg_has_role(oid, session_user, 'USAGE')"""
        names |= {name for (name,) in self.session.execute(heirs)}
        if names and self.is_external:
            raise FlowProblem("privileged-client", ", ".join(sorted(names)))

    def close_database(self, turn: int) -> None:
        """Return once no client can commit anything."""
        with self.session.transaction():
            earlier = (read_record(self.session, "gate") or {}).get("grantees", ())
            grantees = sorted({*earlier, *self._list_grantees()})
            write_record(self.session, "gate", {"turn": turn, "grantees": grantees, "is_final": False})
            self.session.execute(
                f"REVOKE CONNECT ON {self._database} FROM {quote_names(['public', *grantees])} CASCADE"
            )
            self.session.execute(f"GRANT CONNECT ON {self._database} TO SESSION_USER")
            if self.is_external:
                self.session.execute(f"ALTER {self._database} SET default_transaction_read_only = on")
        self._end_sessions()
        if prepared := fetch_value(self.session, PREPARED):
            raise FlowProblem("prepared-transaction", prepared)
        if remaining := self._list_grantees():
            raise FlowProblem("privileged-client", ", ".join(remaining))

    def finalise_closure(self) -> None:
        if closure := self.read_closure():
            write_record(self.session, "gate", closure | {"is_final": True})

    def open_database(self) -> None:
        with self.session.transaction():
            if grantees := (read_record(self.session, "gate") or {}).get("grantees"):
                self.session.execute(f"GRANT CONNECT ON {self._database} TO {quote_names(grantees)}")
            if self.is_external:
                self.session.execute(f"ALTER {self._database} RESET default_transaction_read_only")
            write_record(self.session, "gate", {})

    @property
    def _database(self) -> str:
        return f"DATABASE {quote_names([self.session.info.dbname])}"

    def _list_grantees(self) -> list[str]:
        return [name for (name,) in self.session.execute(GRANTEES)]

    def _list_clients(self) -> list[tuple[int, str, bool]]:
        return self.privileged.execute(CLIENTS, {"user": self.session.info.user, "name": APPLICATION_NAME}).fetchall()

    def _end_sessions(self) -> None:
        deadline = time.monotonic() + SESSION_END_TIMEOUT_S
        logins = set(self.privileged.execute(LOGINS))  # later logins are refused
        while (clients := self._list_clients()) or logins:
            if time.monotonic() > deadline:
                raise FlowProblem("privileged-client", ", ".join(sorted({name for _, name, _ in clients})))
            pids = [pid for pid, _, _ in clients]
            self.privileged.execute("SELECT pg_terminate_backend(pid) FROM unnest(%s::int[]) pid", [pids])
            time.sleep(0.02)
            logins &= set(self.privileged.execute(LOGINS))
