"""Converts validation findings and assessments into results that can be output in any format."""

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from commands.assess.analysis_result import AnalysisResult
from commands.assess.tables import assess_tables
from govcloud.console import Table
from govcloud.errors import OutcomeUnknown
from govcloud.text import Text
from topology.diagnostics.findings import Severity
from topology.formats.junit import JunitCase, JunitSuite
from topology.formats.repository import repository_relative_path

if TYPE_CHECKING:
    from topology.assess.findings import FailureFindings
    from topology.diagnostics.findings import Finding
    from topology.formats.assessment_report import AssessmentReport
    from topology.language.positions import Places
    from topology.review.acceptance import Acceptance
    from topology.validate import Checked


FAILING_SEVERITIES = frozenset({Severity.ERROR, Severity.WARNING})
_FINDING_COLUMNS = (
    Text("severity", "级别"),
    Text("rule", "规则"),
    Text("location", "位置"),
    Text("problem", "问题"),
    Text("fix", "处理建议"),
)
_ACKNOWLEDGED_COLUMNS = (Text("acknowledged", "已确认"), Text("consequence", "后果"), Text("reason", "理由"))


def build_validation_result(command: str, checked: Checked, subject: str = "") -> AnalysisResult:
    """Convert a topology's validation findings into a result that can be output in any format."""
    from topology.formats.catalogue import RULES
    from topology.formats.render import build_document, build_suites, format_lines, list_notes, summarize_counts

    applications = [one.document() | {"topology": path} for path, one in checked.protection]
    return AnalysisResult(
        command=command,
        subject=subject,
        exit_code=checked.exit_code,
        document=build_document(checked) | {"applications": applications},
        suites=build_suites(checked),
        rules=RULES,
        failing_severities=FAILING_SEVERITIES if checked.exit_code == OutcomeUnknown.exit_code else checked.no,
        terminal_output=format_lines(checked),
        summary=(summarize_counts(checked),),
        changed=(tabulate_findings(checked.findings), tabulate_acknowledged(checked)),
        details=(*list_notes(checked), *(_describe_acceptance(one) for one in checked.accepted)),
    )


def _describe_acceptance(one: Acceptance) -> Text:
    what, until = f"{one.finding.id} {one.finding.path}", one.by.until
    return Text(f"accepted until {until}: {what}", f"接受至 {until}：{what}")


def tabulate_findings(findings: Iterable[Finding]) -> Table:
    rows = ((str(one.severity), one.id, str(one.place), one.message, one.fix) for one in findings)
    return Table(_FINDING_COLUMNS, tuple(rows))


def tabulate_acknowledged(checked: Checked) -> Table:
    """Return the table of findings that the topology acknowledges as intended, each with its stated reason."""
    rows = ((f"{one.finding.id} {one.finding.path}", one.finding.message, one.reason) for one in checked.acknowledged)
    return Table(_ACKNOWLEDGED_COLUMNS, tuple(rows))


def build_assessment_result(path: Path, report: AssessmentReport, places: Places) -> AnalysisResult:
    """Return the full assessment: which failures the topology survives, with the supporting details."""
    from topology.assess.findings import ASSESS_RULES, list_failure_findings
    from topology.assess.summary import summarize_assessment
    from topology.formats.catalogue import RULES
    from topology.formats.render import build_case

    estate = [JunitSuite("estate", tuple(map(build_case, report.estate_findings)))] if report.estate_findings else []
    short, more = tuple(summarize_assessment(report.assessment)), list_assessment_details(report)
    return AnalysisResult(
        command="assess",
        subject=repository_relative_path(str(path)),
        exit_code=report.exit_code,
        document=report.document(),
        suites=(build_failure_suite(path, list_failure_findings(report.assessment, places)), *estate),
        rules=ASSESS_RULES | {one.id: RULES[one.id] for one in report.estate_findings},
        failing_severities=FAILING_SEVERITIES,
        terminal_output=(*short, *more),
        summary=short,
        details=more,
        messages=report.messages,
    )


def list_assessment_details(report: AssessmentReport) -> tuple[Text | Table, ...]:
    unseen = (Text(f"not assessed: {text.en}", f"未评估：{text.zh}") for text in report.not_assessed)
    return (*assess_tables(report), *unseen)


def build_failure_suite(path: Path, failures: Iterable[FailureFindings]) -> JunitSuite:
    """Return a JUnit suite with one test case per assessed failure. A case passes if all objectives are still met."""
    from topology.language.source import printable_path

    return JunitSuite(
        printable_path(path), tuple(JunitCase(name, one.findings) for one in failures for name in one.failures)
    )
