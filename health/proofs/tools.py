"""The context that smoke tests share: hosts, clients, and a record of the test data to delete afterwards."""

from __future__ import annotations

import secrets
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from govcloud.parallel import NoAnswer, NotReached, Unknown, ask
from govcloud.text import Text
from health.probes.application import NotReceived, ReceiptReading, apply
from health.probes.database import Login, query
from health.probes.fleet import Fleet, Place
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.trust import Keys
from health.probes.web import Web
from health.proofs.proof import Disproved
from health.verdicts import Row, Verdict

APPLICANT = "govcloud verify"
HOLDS = "SELECT EXISTS (SELECT FROM applications WHERE number = %s)"
REMOVE = "WITH gone AS (DELETE FROM applications WHERE client_key = ANY(%s) RETURNING 1) SELECT count(*) FROM gone"


@dataclass
class Tools:
    """The hosts, credentials and helper queries that smoke tests use.

    `seconds` is the timeout of each call. `written` has the idempotency keys of the test submissions, by database.
    """

    fleet: Fleet
    keys: Keys
    web: Web
    seconds: float
    written: dict[str, set[str]] = field(default_factory=dict)

    @property
    def apps(self) -> tuple[Place, ...]:
        """Return the application instances at the active sites."""
        return tuple(place for place in self.fleet.running("app_database") if place.active)

    def applications(self) -> tuple[Place, ...]:
        """Return one active instance of each application."""
        return tuple({app.service: app for app in reversed(self.apps)}.values())

    def new_key(self, app: Place) -> str:
        """Return a new idempotency key for a test submission."""
        return f"verify-{app.host[:20]}-{secrets.token_hex(8)}"

    def receipt(self, app: Place, key: str, scan: bytes = b"") -> ReceiptReading:
        """Submit a test form through one instance and return the receipt. Raises NoAnswer.

        The key is recorded for cleanup unless the submission certainly was not stored.
        """
        keys = self.written.setdefault(str(app.own["app_database"]), set())
        new = key not in keys
        keys.add(key)
        try:
            return apply(self.web, app.address, key, APPLICANT, int(app.own["app_port"]), scan=scan)
        except (NotReached, NotReceived):
            if new:
                keys.discard(key)
            raise

    def copies(self, app: Place) -> tuple[Place, ...]:
        """Return all servers of an application's database, including those at the DR site."""
        wanted = app.own["app_database"]
        return tuple(
            place
            for place in self.fleet.running("patroni_databases")
            if any(row["name"] == wanted for row in place.own["patroni_databases"])
        )

    def primary(self, app: Place) -> tuple[Place, PatroniReading]:
        """Return the current primary of an application's database at the active sites. Raises Disproved."""
        city = [place for place in self.copies(app) if not place.own["patroni_standby_of"]]
        told = ask({place: partial(read_patroni, self.web, place.address) for place in city}, self.seconds)
        found = [
            (place, said)
            for place, said in told.items()
            if not isinstance(said, Unknown) and said.role == "primary" and said.state == "running"
        ]
        if len(found) != 1:
            names = ", ".join(place.host for place, _ in found) or "none"
            raise Disproved(f"expected exactly one primary, found: {names}", f"应有且仅有一个主库，现为：{names}")
        return found[0]

    def holds(self, copy: Place, app: Place, number: str) -> bool:
        """Return whether a database server has a receipt. Raises NoAnswer."""
        return bool(query(self._login(copy.address, app), self.keys, HOLDS, [number], self.seconds)[0])

    def leads_to_primary(self, proxy: Place, app: Place, port: int, *, pooled: bool = False) -> bool:
        """Return whether a proxy port routes to a server that accepts writes. Raises NoAnswer."""
        question = "SELECT NOT pg_is_in_recovery()"
        login = replace(self._login(proxy.address, app, port), pooled=pooled)
        return bool(query(login, self.keys, question, [], self.seconds)[0])

    def tidy(self) -> tuple[Row, ...]:
        """Delete the test data; return a result for each database where that failed."""
        left = {database: sorted(keys) for database, keys in self.written.items() if keys}
        return tuple(row for database, keys in left.items() if (row := self._tidy(database, keys)))

    def _tidy(self, database: str, keys: list[str]) -> Row | None:
        reason: Text = Text("the database is unreachable", "无法访问数据库")
        app = next(place for place in self.fleet.running("app_database") if place.own["app_database"] == database)
        for way in app.own["app_entrances"]:
            login = self._login(str(way["address"]), app, int(way["port"]))
            try:
                query(login, self.keys, REMOVE, [keys], self.seconds, writes=True)
            except NoAnswer as error:
                reason = error.what
            else:
                return None
        message = Text(
            f"test submissions may remain in the database ({', '.join(keys)}): {reason.en}",
            f"本次检查写入的申请可能仍在（{', '.join(keys)}）：{reason.zh}",
        )
        return Row("V09", Verdict.UNKNOWN, app.service, database, message)

    def _login(self, address: str, app: Place, port: int | None = None) -> Login:
        words: dict[str, Any] = {} if port is None else {"port": port, "proxied": True}
        return Login(address, str(app.own["app_database"]), str(app.own["app_database_user"]), **words)
