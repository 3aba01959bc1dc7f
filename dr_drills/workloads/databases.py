"""The test client that writes rows to a database or reads from it."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass

from dr_drills.workloads.attempts import CALL_S, Attempt, Kind, Outcome
from dr_drills.workloads.lines import Lines
from dr_drills.workloads.session import Refused, Reply
from govcloud.parallel import NoAnswer

READ = b"SELECT host(inet_server_addr()), EXISTS (SELECT FROM applications)"


@dataclass(frozen=True)
class DatabaseClient:
    """A database writer or reader. `sites` maps a database server's address to its site.

    `statement` returns the server's address; a writer's statement takes the marker as its parameter.
    """

    name: str
    kind: Kind
    service: str
    lines: Lines
    statement: bytes
    sites: Mapping[str, str]

    def attempt(self, marker: str) -> Attempt:
        """Run the statement once, through the proxy that worked last.

        A commit that succeeds with a warning is indeterminate, because it did not wait for the synchronous standby.
        """
        began_s = time.monotonic()
        shown = marker if self.kind.writes else ""
        outcome, where, detail = self._run(shown, began_s + CALL_S)
        return Attempt(self.name, shown, began_s, time.monotonic(), outcome, where, detail)

    def close(self) -> None:
        self.lines.close()

    def _run(self, marker: str, until_s: float) -> tuple[Outcome, str, str]:
        try:
            session = self.lines.take(until_s)
        except NoAnswer as error:
            return Outcome.REFUSED, "", error.what.en
        try:
            parameters = [marker.encode()] if marker else []
            reply = session.ask(self.statement, parameters, until_s - time.monotonic())
        except NoAnswer as error:
            self.lines.drop(session)
            outcome = Outcome.REFUSED if isinstance(error, Refused) else self.kind.doubt
            return outcome, "", f"through {session.login.address}: {error.what.en}"
        self.lines.give(session)
        return self._judged(reply)

    def _judged(self, reply: Reply) -> tuple[Outcome, str, str]:
        where = self.sites.get(reply.row[0], reply.row[0])
        if reply.warnings:
            return self.kind.doubt, where, "; ".join(reply.warnings)
        return Outcome.ACKNOWLEDGED, where, ""
