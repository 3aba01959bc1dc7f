"""Check results and their verdicts, shared by `status`, the smoke tests and `preflight`."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from govcloud.text import Text

SAVED_WRITE_RULES = frozenset({"S47", "S97"})
"""The health rules that warn of saved writes until somebody has reviewed them."""


class Verdict(StrEnum):
    PASS = "pass"  # noqa: S105 - not a password
    FAIL = "fail"
    UNKNOWN = "unknown"
    NOT_NEEDED = "not needed"
    SKIPPED = "skipped"
    """The verdict (neither pass nor fail) for a smoke test of a self-managed application that is not running yet."""
    WAIVED = "waived"
    """The verdict (neither pass nor fail) for a preflight check that the topology waives."""
    WARNING = "warning"
    """The verdict (neither pass nor fail) for something that needs attention although the service is healthy."""


@dataclass(frozen=True)
class CheckResult:
    """The result of one health rule or smoke test.

    `subject` is the service or link that was checked, `where` the host or site, `seconds` how long the check took.
    """

    rule: str
    verdict: Verdict
    subject: str
    where: str
    message: Text
    seconds: float = 0.0
    is_probe_failure: bool = False
    """The host did not answer, so the result says nothing about the condition that the rule checks."""

    def document(self) -> dict[str, Any]:
        return {
            "rule": self.rule,
            "verdict": str(self.verdict),
            "subject": self.subject,
            "where": self.where,
            "message": self.message._asdict(),
            "seconds": round(self.seconds, 2),
        }


def combine_verdicts(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the overall verdict: FAIL if any check failed, otherwise UNKNOWN if any is unknown, otherwise PASS."""
    present = set(verdicts)
    return next((verdict for verdict in (Verdict.FAIL, Verdict.UNKNOWN) if verdict in present), Verdict.PASS)


def exit_code_for(verdicts: Iterable[Verdict]) -> int:
    """Return 1 if any check failed, otherwise 5 if any is unknown, otherwise 0."""
    present = set(verdicts)
    return 1 if Verdict.FAIL in present else 5 if Verdict.UNKNOWN in present else 0
