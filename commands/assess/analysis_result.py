"""The result of `validate` and `assess`, from which every output format is rendered."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from govcloud.console import Table
from govcloud.errors import GovcloudError
from govcloud.text import Text

if TYPE_CHECKING:
    from topology.diagnostics.findings import Finding, Severity
    from topology.diagnostics.rules import ValidationRule
    from topology.formats.junit import JunitSuite


@dataclass(frozen=True)
class AnalysisResult:
    """The result of `validate` or `assess`, independent of the output format.

    A terminal shows `terminal_output`. A pull request comment shows `summary`, `changed`, and `details` collapsed.
    `suites` hold the findings of each topology; `subject` is the path that was checked. `headline` is the worst
    consequence of a change, if it has any; it opens the comment.
    """

    command: str
    subject: str
    exit_code: int
    document: dict[str, Any]
    suites: tuple[JunitSuite, ...]
    rules: Mapping[str, ValidationRule]
    failing_severities: frozenset[Severity]
    terminal_output: tuple[Text | Table, ...]
    summary: tuple[Text, ...]
    changed: tuple[Table, ...] = ()
    details: tuple[Text | Table, ...] = ()
    headline: Text | None = None
    messages: Sequence[GovcloudError] = field(default=())

    @property
    def findings(self) -> tuple[Finding, ...]:
        """The findings of all checked topologies, without duplicates, in the order of their JUnit test cases."""
        return tuple(dict.fromkeys(one for suite in self.suites for case in suite.cases for one in case.findings))
