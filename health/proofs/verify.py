"""Smoke-tests every service of a cloud after it has been configured."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, OutsideFailed
from govcloud.text import Text
from health.kind import kinds
from health.probes.fleet import Fleet, Variables
from health.probes.trust import Keys
from health.probes.web import Web
from health.proofs.proof import prove
from health.proofs.tools import Tools
from health.verdicts import Row, Verdict, exit_code

CALL_SECONDS = 5.0
"""Timeout for a single request of a smoke test."""
PATIENCE = 60.0
"""Timeout for all smoke tests together; after a change, health checks and replicas need time to converge."""
PROOFS = tuple(sorted((rule for kind in kinds() for rule in kind.proofs), key=lambda rule: rule.id))


@dataclass(frozen=True)
class VerifyReport:
    """The results of the smoke tests, ordered by rule id."""

    rows: tuple[Row, ...]

    @property
    def exit_code(self) -> int:
        """0 if every smoke test passed, 1 if one failed, 5 if none failed but a result is unknown."""
        return exit_code(row.verdict for row in self.rows)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """Return one error for each smoke test that did not pass."""
        return tuple(_message(row) for row in self.rows if row.verdict is not Verdict.PASS)

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "rows": [row.document() for row in self.rows],
        }


def verify(hosts: Variables, keys: Keys, seconds: float = PATIENCE, only: Collection[str] = ()) -> VerifyReport:
    """Smoke-test all services, or those in `only`; `hosts` has the inventory variables by host.

    The tests run in parallel and are retried for about `seconds`. Their test data is deleted afterwards.
    """
    everyone = Fleet.of(hosts)
    tools = Tools(everyone, keys, Web(keys, CALL_SECONDS), CALL_SECONDS)
    proofs = [proof for row in PROOFS for proof in row.judge(tools) if not only or proof.subject in only]
    rows = prove(tuple(proofs), seconds)
    return VerifyReport((*rows, *tools.tidy()))


def _message(row: Row) -> GovcloudError:
    where = f"{row.subject} ({row.where})" if row.where else row.subject
    fix = Text(
        "run govcloud status to find the cause, then deploy again", "请用 govcloud status 查明原因，然后重新执行 deploy"
    )
    kind = AnswerNo if row.verdict is Verdict.FAIL else OutsideFailed
    return kind(
        Text(f"{row.rule} {row.message.en}", f"{row.rule} {row.message.zh}"),
        code="smoke-test-not-passed",
        where=where,
        fix=fix,
    )
