"""The test client that writes rows to a database or reads from it."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass

from dr_drills.workloads.attempts import ATTEMPT_TIMEOUT_S, Attempt, AttemptOutcome, ClientKind
from dr_drills.workloads.connection_pool import ConnectionPool
from dr_drills.workloads.session import StatementRejected, StatementResult
from govcloud.parallel import NoAnswer

MIN_STATEMENT_S = 0.5
"""The time that a statement gets even if its session came late, so that a working session is not discarded."""


@dataclass(frozen=True)
class DatabaseClient:
    """A database writer or reader. `sites` maps a database server's address to its site.

    `statement` returns the server's address; a writer's statement takes the marker as its parameter.
    """

    name: str
    kind: ClientKind
    service: str
    pool: ConnectionPool
    statement: bytes
    sites: Mapping[str, str]

    def attempt(self, marker: str) -> Attempt:
        """Run the statement once, through the proxy that worked last.

        A commit that succeeds with a warning is indeterminate, because it did not wait for the synchronous standby.
        """
        began_s = time.monotonic()
        recorded_marker = marker if self.kind.writes else ""
        outcome, where, detail = self._run(recorded_marker, began_s + ATTEMPT_TIMEOUT_S)
        return Attempt(self.name, recorded_marker, began_s, time.monotonic(), outcome, where, detail)

    def close(self) -> None:
        self.pool.close()

    def _run(self, marker: str, deadline_s: float) -> tuple[AttemptOutcome, str, str]:
        try:
            session = self.pool.acquire(deadline_s)
        except NoAnswer as error:
            return AttemptOutcome.REFUSED, "", error.what.en
        try:
            parameters = [marker.encode()] if marker else []
            reply = session.execute(self.statement, parameters, max(deadline_s - time.monotonic(), MIN_STATEMENT_S))
        except NoAnswer as error:
            self.pool.discard(session)
            outcome = AttemptOutcome.REFUSED if isinstance(error, StatementRejected) else self.kind.unclear_outcome
            return outcome, "", f"through {session.login.address}: {error.what.en}"
        self.pool.release(session)
        return self._classify_reply(reply)

    def _classify_reply(self, reply: StatementResult) -> tuple[AttemptOutcome, str, str]:
        where = self.sites.get(reply.row[0], reply.row[0])
        if reply.warnings:
            return self.kind.unclear_outcome, where, "; ".join(reply.warnings)
        return AttemptOutcome.ACKNOWLEDGED, where, ""
