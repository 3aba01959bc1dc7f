"""Closes a database to its clients during a migration by revoking CONNECT, and reopens it by granting it again."""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import Any

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.records import read_record, write_record
from playbooks.host.flows.settings import APPLICATION_NAME, FlowProblem, fetch_value
from playbooks.host.flows.tables import quote_names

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
    """Controls whether clients may connect to one of the two databases of a migration.

    A database is closed when only govcloud's account has CONNECT on it. Closing it stores a "closure" in the database,
    as the record `gate`, with these keys:

    - `turn` is a counter that grows with each cut-over or roll-back. If both databases are closed, the one with the
      higher counter was the last that clients could write to.
    - `grantees` lists the roles that get CONNECT back when the database is reopened.
    - `is_final` becomes true once the other database has taken over. Until then, the agent may reopen this one.

    The `privileged` session lists and terminates the clients' sessions. `is_external` is true outside the cloud.
    """

    session: Connection
    privileged: Connection
    is_external: bool

    def read_closure(self) -> dict[str, Any]:
        """Return the record that was stored when the database was closed, or {} if the database is open.

        The database also counts as open if someone has granted CONNECT again by hand.
        """
        return {} if self._list_grantees() else read_record(self.session, "gate") or {}

    def check_clients(self) -> None:
        """Raise FlowProblem if revoking CONNECT would not keep every client out of an external database.

        That is the case if a client is a superuser, or uses govcloud's account or inherits its rights, and if
        govcloud's account is itself the database's owner.
        """
        names = {name for _, name, is_exempt in self._list_clients() if is_exempt}
        query = "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()"
        names |= {fetch_value(self.session, query)} & {self.session.info.user}
        heirs = """SELECT rolname FROM pg_roles WHERE rolcanlogin AND NOT rolsuper AND rolname <> session_user
            AND pg_has_role(oid, session_user, 'USAGE')"""
        names |= {name for (name,) in self.session.execute(heirs)}
        if names and self.is_external:
            raise FlowProblem("privileged-client", ", ".join(sorted(names)))

    def close_database(self, turn: int, timeout_s: float = SESSION_END_TIMEOUT_S) -> None:
        """Revoke CONNECT and terminate the clients' sessions. Raises FlowProblem if a client could still commit.

        `turn` is the counter to record, which must be higher than that of the other database.
        """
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
        self._end_sessions(min(timeout_s, SESSION_END_TIMEOUT_S))
        if prepared := fetch_value(self.session, PREPARED):
            raise FlowProblem("prepared-transaction", prepared)
        if remaining := self._list_grantees():
            raise FlowProblem("privileged-client", ", ".join(remaining))

    def finalise_closure(self) -> None:
        """Record that this closed database must stay closed, so that the agent does not reopen it automatically."""
        if closure := self.read_closure():
            write_record(self.session, "gate", closure | {"is_final": True})

    def open_database(self) -> None:
        """Grant CONNECT again to the roles that had it, and record that the database is open."""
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
        """Return the roles that have been granted CONNECT on the database, except govcloud's account."""
        return [name for (name,) in self.session.execute(GRANTEES)]

    def _list_clients(self) -> list[tuple[int, str, bool]]:
        """Return each client session's process ID and role, and whether that role can connect to a closed database."""
        return self.privileged.execute(CLIENTS, {"user": self.session.info.user, "name": APPLICATION_NAME}).fetchall()

    def _end_sessions(self, timeout_s: float) -> None:
        """Terminate all client sessions, including those still logging in. Raises FlowProblem on timeout."""
        deadline = time.monotonic() + timeout_s
        logins = set(self.privileged.execute(LOGINS))  # later logins are refused
        while (clients := self._list_clients()) or logins:
            if time.monotonic() > deadline:
                raise FlowProblem("privileged-client", ", ".join(sorted({name for _, name, _ in clients})))
            pids = [pid for pid, _, _ in clients]
            self.privileged.execute("SELECT pg_terminate_backend(pid) FROM unnest(%s::int[]) pid", [pids])
            time.sleep(0.02)
            logins &= set(self.privileged.execute(LOGINS))
