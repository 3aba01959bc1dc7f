"""`govcloud validate` and `govcloud assess`: build the result once, then output it in any format."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from commands.assess_changes import change_tables, list_change_notes, summarize_change
from commands.assess_tables import assess_tables
from commands.formats import FORMATS, AnalysisResult, OutputOptions, emit_result, write_result
from commands.options import Format
from govcloud.console import Console, Table
from govcloud.errors import TopologyInvalid
from govcloud.text import Text
from topology.diagnostics.findings import Severity
from topology.formats.junit import JunitCase, JunitSuite
from topology.formats.repository import repository_relative_path

if TYPE_CHECKING:
    from topology.assess.comparison import TopologyComparison, TopologyRevision
    from topology.assess.findings import FailureFindings
    from topology.assess.outage_phases import MeasuredDurations
    from topology.assess.report import AssessmentReport
    from topology.language.positions import Places
    from topology.model import Cloud
    from topology.review.acceptance import Acceptance
    from topology.validate import Checked

_FINDING_COLUMNS = (
    Text("severity", "级别"),
    Text("rule", "规则"),
    Text("location", "位置"),
    Text("problem", "问题"),
    Text("fix", "处理建议"),
)
_FAILING_SEVERITIES = frozenset({Severity.ERROR, Severity.WARNING})


def validate(console: Console, paths: Sequence[Path], base: str | None, output: OutputOptions, *, strict: bool) -> int:
    """Validate topologies and return the exit code. With `base`, report only findings new since that revision."""
    from topology.formats.differences import validate_since
    from topology.validate import validate as check

    console.as_json |= output.stdout_format is Format.JSON
    checked = check(paths, strict=strict) if base is None else validate_since(paths, base, strict=strict)
    return emit_result(console, build_validation_result("validate", checked), output)


def build_validation_result(command: str, checked: Checked, subject: str = "") -> AnalysisResult:
    """Convert a topology's validation findings into a result that can be output in any format."""
    from topology.formats.catalogue import RULES
    from topology.formats.render import build_document, build_suites, format_lines, list_notes, summarize_counts

    rows = (
        (str(finding.severity), finding.id, str(finding.place), finding.message, finding.fix)
        for finding in checked.findings
    )
    applications = [one.document() | {"topology": path} for path, one in checked.protection]
    return AnalysisResult(
        command=command,
        subject=subject,
        exit_code=int(checked.failed),
        document=build_document(checked) | {"applications": applications},
        suites=build_suites(checked),
        rules=RULES,
        failing_severities=checked.no,
        terminal_output=format_lines(checked),
        summary=(summarize_counts(checked),),
        changed=(Table(_FINDING_COLUMNS, tuple(rows)),),
        details=(*list_notes(checked), *(_describe_acceptance(one) for one in checked.accepted)),
        accepted=checked.accepted,
    )


def _describe_acceptance(one: Acceptance) -> Text:
    what, until = f"{one.finding.id} {one.finding.path}", one.by.until
    return Text(f"accepted until {until}: {what}", f"接受至 {until}：{what}")


def assess(console: Console, path: Path, base: str | None, output: OutputOptions) -> int:
    """Report which failures a topology survives, or what changed since revision `base`; return the exit code."""
    from topology.load import cloud_of, read

    console.as_json |= output.stdout_format is Format.JSON
    reading = read(path)
    try:
        cloud = cloud_of(reading)
    except TopologyInvalid as invalid:
        _write_topology_errors(console, path, invalid, output)
        raise
    report = build_assessment_report(cloud, reading.digest)
    since = None if base is None else _compare_with_revision(console, path, report, base)
    if since is None:
        answer = build_assessment_result(path, report, reading.places)
        if base is not None and not report.has_inoperable:  # without a baseline there can be no regression
            answer = replace(answer, exit_code=0, document=answer.document | {"ok": True, "exit_code": 0}, messages=())
    else:
        answer = build_change_result(path, report, reading.places, since)
    if output.page or output.open_browser:
        from commands.assess_page import write_page

        write_page(console, report, () if since is None else answer.terminal_output, output)
    return emit_result(console, answer, output)


def build_assessment_report(cloud: Cloud, digest: str) -> AssessmentReport:
    """Return the assessment report of a cloud, including the drill results stored on this machine."""
    from dr_drills.evidence.report.history import collect_step_durations, read_drill_reports, summarize_finished_drills
    from govcloud.home import get_state_directory
    from topology.assess.assessment import assess_cloud
    from topology.assess.report import AssessmentReport

    reports = read_drill_reports(get_state_directory(cloud.name, os.environ))
    return AssessmentReport(
        assess_cloud(cloud, collect_step_durations(reports)), digest, summarize_finished_drills(reports)
    )


def _write_topology_errors(console: Console, path: Path, invalid: TopologyInvalid, output: OutputOptions) -> None:
    """Write a topology's errors in the requested machine-readable formats. The caller prints them on stderr."""
    from topology.language.source import printable_path
    from topology.validate import Checked

    answer = build_validation_result(
        "assess", Checked(((printable_path(path), invalid.findings),)), repository_relative_path(str(path))
    )
    write_result(answer, output.files, console.lang)
    if output.stdout_format in FORMATS and not console.as_json:
        console.print_json_text(FORMATS[output.stdout_format](answer, console.lang))


def _compare_with_revision(
    console: Console, path: Path, report: AssessmentReport, revision: str
) -> TopologyComparison | None:
    """Compare the topology with its version at a git revision. If that is missing or invalid, say so; return None."""
    from topology.addressing.ledger import load_address_plan
    from topology.assess.comparison import TopologyComparison, TopologyRevision
    from topology.language.revision import NotThere, checkout_revision

    try:
        with checkout_revision(path, revision) as old:
            before = _assess_base_revision(old, report.assessment.measured)
    except NotThere as new:
        reason = new.what
    except TopologyInvalid:
        reason = Text(f"the topology was invalid at {revision}", f"在 {revision} 时存在错误")
    else:
        after = TopologyRevision(report.assessment, load_address_plan(report.assessment.cloud, path))
        return TopologyComparison(revision, before, after, report.drills)
    en, zh = f"{path}: {reason.en}; assessing the whole topology", f"{path}：{reason.zh}；评估整个拓扑"
    console.note(Text(f"{en}, with no baseline for regressions", f"{zh}，没有可供比较的基线"))
    return None


def _assess_base_revision(old: Path, learned: MeasuredDurations) -> TopologyRevision:
    from topology.addressing.ledger import load_address_plan
    from topology.assess.assessment import assess_cloud
    from topology.assess.comparison import TopologyRevision
    from topology.load import load_cloud

    cloud = load_cloud(old)
    return TopologyRevision(assess_cloud(cloud, learned), load_address_plan(cloud, old))


def build_assessment_result(path: Path, report: AssessmentReport, places: Places) -> AnalysisResult:
    """Return the full assessment: which failures the topology survives, with the supporting details."""
    from topology.assess.findings import ASSESS_RULES, list_failure_findings
    from topology.assess.summary import summarize_assessment

    short, more = tuple(summarize_assessment(report.assessment)), _list_details(report)
    return AnalysisResult(
        command="assess",
        subject=repository_relative_path(str(path)),
        exit_code=report.exit_code,
        document=report.document(),
        suites=(_build_suite(path, list_failure_findings(report.assessment, places)),),
        rules=ASSESS_RULES,
        failing_severities=_FAILING_SEVERITIES,
        terminal_output=(*short, *more),
        summary=short,
        details=more,
        messages=report.messages,
    )


def build_change_result(
    path: Path, report: AssessmentReport, places: Places, since: TopologyComparison
) -> AnalysisResult:
    """Return the assessment of a change. In a pull request comment, the full assessment is collapsed."""
    from topology.assess.findings import ASSESS_RULES, list_failure_findings

    document = since.document()
    first, tables, last = summarize_change(document), tuple(change_tables(since)), tuple(list_change_notes(since))
    return AnalysisResult(
        command="assess",
        subject=repository_relative_path(str(path)),
        exit_code=since.exit_code,
        document=document,
        suites=(_build_suite(path, list_failure_findings(report.assessment, places, since)),),
        rules=ASSESS_RULES,
        failing_severities=_FAILING_SEVERITIES,
        terminal_output=(first, *tables, *last),
        summary=(first, *last),
        changed=tables,
        details=_list_details(report),
        messages=since.messages,
    )


def _list_details(report: AssessmentReport) -> tuple[Text | Table, ...]:
    unseen = (Text(f"not assessed: {text.en}", f"未评估：{text.zh}") for text in report.not_assessed)
    return (*assess_tables(report), *unseen)


def _build_suite(path: Path, failures: Iterable[FailureFindings]) -> JunitSuite:
    """Return a JUnit suite with one test case per assessed failure. A case passes if all objectives are still met."""
    from topology.language.source import printable_path

    return JunitSuite(
        printable_path(path), tuple(JunitCase(name, one.findings) for one in failures for name in one.failures)
    )
