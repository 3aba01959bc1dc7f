"""Renders validation results as text, JSON values and JUnit test suites."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Severity
from topology.formats.junit import JunitCase, JunitSuite
from topology.review.acceptance import Acceptance
from topology.validate import Checked

_VALID = Text("valid", "valid")


def summarize_counts(checked: Checked) -> Text:
    """Return a one-line summary with the number of findings."""
    counts = Counter(finding.severity for finding in checked.findings)
    total, files = sum(counts.values()), len(checked.topologies)
    errors, accepted = counts[Severity.ERROR], len(checked.accepted)
    line = Text(
        f"{errors} error(s), {total - errors} other finding(s)", f"{errors} 处错误，{total - errors} 条其他提示"
    )
    if not total:
        line = Text(f"{files} topology(ies) checked: no findings", f"已检查 {files} 个拓扑：没有问题")
    if accepted:
        line = Text(f"{line.en}, {accepted} accepted", f"{line.zh}，另有 {accepted} 条已接受")
    return line


def list_notes(checked: Checked) -> Iterator[Text]:
    """Yield the informational lines of a validation, such as the next drill, and a line listing skipped checks."""
    yield from checked.remarks
    if checked.unseen:
        unseen = Text("; ".join(what.en for what in checked.unseen), "；".join(what.zh for what in checked.unseen))
        yield Text(f"not checked: {unseen.en}", f"未检查：{unseen.zh}")


def format_lines(checked: Checked) -> tuple[Text, ...]:
    """Return the text output: each finding, the summary line and the notes."""
    return (
        *(Text(one.say("en"), one.say("zh")) for one in checked.findings),
        *map(_describe_acknowledged, checked.acknowledged),
        summarize_counts(checked),
        *list_notes(checked),
    )


def _describe_acknowledged(one: Acceptance) -> Text:
    what, message, reason = f"{one.finding.id} {one.finding.path}", one.finding.message, one.reason
    return Text(
        f"acknowledged {what}: {message.en}; reason: {reason.en}",
        f"已确认 {what}：{message.zh}；理由：{reason.zh}",
    )


def serialize_acceptance(one: Acceptance) -> dict[str, Any]:
    """Return an accepted finding with its reason and expiry date as JSON values."""
    reason = {lang: text and one.reason.say(lang) for lang, text in one.by.reason.model_dump().items()}
    return one.finding.document() | {"reason": reason, "until": str(one.by.until)}


def build_document(checked: Checked) -> dict[str, Any]:
    """Return a validation result as JSON values: `ok`, and `findings` with their texts in both languages.

    `accepted` holds findings with their reason and expiry date, and `acknowledged` those of them that the change
    since the base revision accepts. `not_looked_at` and `remarks` hold {en, zh} texts.
    """
    return {
        "ok": not checked.failed,
        "findings": [finding.document() for finding in checked.findings],
        "accepted": [serialize_acceptance(one) for one in checked.accepted],
        "acknowledged": [serialize_acceptance(one) for one in checked.acknowledged],
        "not_looked_at": [what._asdict() for what in checked.unseen],
        "remarks": [remark._asdict() for remark in checked.remarks],
    }


def build_suites(checked: Checked) -> tuple[JunitSuite, ...]:
    """Return one suite per topology, with a test case per finding or a single passing case.

    What a change acknowledges forms a further suite of passing cases.
    """
    suites = tuple(
        JunitSuite(name, tuple(build_case(finding) for finding in findings) or (JunitCase(_VALID),))
        for name, findings in checked.topologies
    )
    acknowledged = tuple(JunitCase(_describe_acknowledged(one)) for one in checked.acknowledged)
    return (*suites, JunitSuite("acknowledged", acknowledged)) if acknowledged else suites


def build_case(finding: Finding) -> JunitCase:
    """Return the JUnit test case for a finding, named by rule and topology path because line numbers shift."""
    name = f"{finding.id} {finding.path or finding.place}"
    return JunitCase(Text(name, name), (finding,))
