"""The result of one verdict rule."""

from typing import Any, NamedTuple

from govcloud.text import Text
from health.verdicts import Verdict


class RuleResult(NamedTuple):
    """The outcome (pass, fail or unknown) of one rule in a drill report, with a message that gives the evidence."""

    verdict: Verdict
    message: Text

    def document(self, rule: str, requirement: Text) -> dict[str, Any]:
        """Return the rule's entry in a report: {rule, verdict, reason, en, zh}."""
        return {"rule": rule, "verdict": str(self.verdict), "reason": requirement._asdict(), **self.message._asdict()}
