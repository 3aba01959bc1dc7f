"""Decides whether a topology change passes `validate --base` or `assess --base`, and finds its worst consequence."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING

from commands.assess.analysis_result import AnalysisResult
from commands.assess.changes import change_tables, list_change_notes, summarize_change
from commands.assess.results import (
    FAILING_SEVERITIES,
    build_assessment_result,
    build_failure_suite,
    build_validation_result,
    list_assessment_details,
    tabulate_acknowledged,
    tabulate_findings,
)
from govcloud.console import Console, Table
from govcloud.errors import AnswerNo, GovcloudError, InputInvalid, OutcomeUnknown
from govcloud.text import Text
from topology.changes.rules import CHANGE_RULE_IDS, MOVED_ADDRESSES, NOT_COMPARED_IDS, UNKNOWN_OUTCOME
from topology.diagnostics.findings import Finding, Severity
from topology.formats.junit import JunitSuite
from topology.formats.render import build_case, serialize_acceptance
from topology.formats.repository import repository_relative_path

if TYPE_CHECKING:
    from topology.addressing.addresses import AddressPlan
    from topology.assess.assessment import Assessment
    from topology.assess.comparison import TopologyComparison
    from topology.formats.assessment_report import AssessmentReport
    from topology.language.positions import Places
    from topology.model import Cloud
    from topology.validate import Checked


def plan_stacks(cloud: Cloud, addresses: AddressPlan) -> object:
    """Plan a cloud's Pulumi stacks to detect errors that `deploy` would raise. Image files are not read."""
    from stacks.shards import plan_shards

    return plan_shards(cloud, addresses, dict.fromkeys(cloud.images, ""))


def validate_changes(paths: Sequence[Path], revision: str, *, strict: bool) -> AnalysisResult:
    """Return the result of `validate --base`: the findings that are new since a git revision, and the worst one."""
    from topology.formats.differences import validate_since

    checked = validate_since(paths, revision, strict=strict, plan_stacks=plan_stacks)
    return replace(build_validation_result("validate", checked), headline=build_headline(checked))


def report_deleted_topology(path: Path, revision: str) -> AnalysisResult | None:
    """Return the assessment of deleting a topology that existed at a git revision, or None if it did not exist."""
    from topology.formats.differences import validate_since

    try:
        checked = validate_since([path], revision)
    except InputInvalid:
        return None
    answer = build_validation_result("assess", checked, repository_relative_path(str(path)))
    return replace(answer, document=answer.document | {"exit_code": answer.exit_code}, headline=build_headline(checked))


def assess_change(
    console: Console, path: Path, report: AssessmentReport, places: Places, revision: str
) -> tuple[AnalysisResult, Sequence[Text | Table]]:
    """Assess the topology change since a git revision. Return the result, and the summary for the HTML report."""
    from topology.addressing.ledger import load_address_plan
    from topology.assess.assessment import assess_cloud
    from topology.changes.review import ReviewSettings
    from topology.formats.catalogue import RULES
    from topology.formats.differences import validate_change

    current = report.assessment
    load_address_plan(current.cloud, path)  # a damaged ledger is invalid input, like an error in the topology

    def assess_revision(cloud: Cloud) -> Assessment:
        # Equal clouds may differ in the order of their entries, which selects defaults.
        is_same = cloud.model_dump_json() == current.cloud.model_dump_json()
        return current if is_same else assess_cloud(cloud, current.measured)

    today = date.today()  # noqa: DTZ011 - the user's local date is intended
    checked, since = validate_change(path, ReviewSettings(revision, today, plan_stacks, assess_revision))
    if since:
        answer = _build_change_result(path, report, places, replace(since, drills=report.drills))
    else:
        en, zh = f"{path}: nothing to compare with at {revision}", f"{path}：{revision} 时没有可供比较的版本"
        console.note(Text(f"{en}; assessing the whole topology", f"{zh}；评估整个拓扑"))
        answer = build_assessment_result(path, report, places)
        if report.has_inoperable:
            return answer, ()
        answer = replace(answer, messages=())  # without a baseline there can be no regression
    verdict = replace(add_change_verdict(answer, checked), rules={**RULES, **answer.rules})
    return verdict, verdict.terminal_output if since else tuple(one.message for one in checked.findings)


def _build_change_result(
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
        suites=(build_failure_suite(path, list_failure_findings(report.assessment, places, since)),),
        rules=ASSESS_RULES,
        failing_severities=FAILING_SEVERITIES,
        terminal_output=(first, *tables, *last),
        summary=(first, *last),
        changed=tables,
        details=list_assessment_details(report),
        messages=since.messages,
    )


def build_headline(checked: Checked) -> Text | None:
    """Return the message of a topology change's worst finding. Unacknowledged findings take precedence."""
    if findings := [one for one in checked.findings if one.severity is not Severity.NOTE]:
        return _select_worst(findings).message
    if checked.acknowledged:
        message = _select_worst([one.finding for one in checked.acknowledged]).message
        return Text(f"acknowledged: {message.en}", f"已确认：{message.zh}")
    return None


def _select_worst(findings: Sequence[Finding]) -> Finding:
    """Return the most serious finding of a topology change.

    The order is: destructive or renumbering changes, validation errors, other harmful changes, ordinary warnings.
    """

    def rank(one: Finding) -> tuple[int, str]:
        if one.id in CHANGE_RULE_IDS:
            return 0 if one.id <= MOVED_ADDRESSES.id else 2, one.id
        return 1 if one.severity is Severity.ERROR else 3, ""

    return min(findings, key=rank)


def add_change_verdict(answer: AnalysisResult, checked: Checked) -> AnalysisResult:
    """Return the result of `assess --base` with the findings about the change, which decide its exit code.

    New warnings about the design fail only `validate --strict`, but the pull request comment shows a warning sign.
    """
    reported = [one for one in checked.findings if one.id in CHANGE_RULE_IDS or one.severity is Severity.ERROR]
    messages = tuple(_list_failures([one for one in reported if one.severity is not Severity.NOTE]))
    exit_code = messages[0].exit_code if messages else 0
    acknowledged = tabulate_acknowledged(checked)
    document = {
        "ok": not exit_code,
        "exit_code": exit_code,
        "findings": [one.document() for one in reported],
        "acknowledged": [serialize_acceptance(one) for one in checked.acknowledged],
    }
    suites = [suite if exit_code else _drop_failures(suite) for suite in answer.suites]
    if reported:
        suites.append(JunitSuite(f"{checked.topologies[0][0]} (change)", tuple(map(build_case, reported))))
    lines = (Text(one.say("en"), one.say("zh")) for one in reported)
    return replace(
        answer,
        exit_code=exit_code,
        document=answer.document | document,
        suites=tuple(suites),
        headline=build_headline(checked),
        terminal_output=(*lines, *([acknowledged] if acknowledged.rows else []), *answer.terminal_output),
        changed=(tabulate_findings(reported), acknowledged, *answer.changed),
        messages=(*messages, *answer.messages) if exit_code else (),
    )


def _list_failures(blocking: Sequence[Finding]) -> Iterator[GovcloudError]:
    """Yield the error for the worst blocking finding. Confirmed harm takes precedence over unknown impact."""
    if known := [one for one in blocking if one.id not in {*NOT_COMPARED_IDS, UNKNOWN_OUTCOME.id}]:
        yield AnswerNo(_select_worst(known).message, code="change-harmful")
    elif blocking:
        yield OutcomeUnknown(_select_worst(blocking).message, code="change-impact-unknown")


def _drop_failures(suite: JunitSuite) -> JunitSuite:
    """Return a JUnit suite with all findings except notes removed, for a topology change that passes.

    The removed findings are acknowledged, or were not caused by the change.
    """
    cases = (
        case._replace(findings=tuple(one for one in case.findings if one.severity is Severity.NOTE))
        for case in suite.cases
    )
    return suite._replace(cases=tuple(cases))
