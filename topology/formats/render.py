"""What a validation found: for people, as JSON values, as questions of a test report."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Severity
from topology.formats.junit import Case, Suite
from topology.validate import Checked

_VALID = Text("valid", "valid")


def counted(checked: Checked) -> Text:
    """Return in one line how much was found."""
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


def remarks(checked: Checked) -> Iterator[Text]:
    """Yield what else there is to say, and what was not looked at."""
    yield from checked.remarks
    if checked.unseen:
        unseen = Text("; ".join(what.en for what in checked.unseen), "；".join(what.zh for what in checked.unseen))
        yield Text(f"not looked at: {unseen.en}", f"未检查：{unseen.zh}")


def lines(checked: Checked) -> tuple[Text, ...]:
    """Return each finding, a line that counts them, and the remarks."""
    return (*(Text(one.say("en"), one.say("zh")) for one in checked.findings), counted(checked), *remarks(checked))


def document(checked: Checked) -> dict[str, Any]:
    """Return {ok, findings: [{id, severity, path, file, line, column, message: {en, zh}, fix: {en, zh}}], ...}.

    `accepted` are findings with the reason and the last day, `not_looked_at` and `remarks` are texts as {en, zh}.
    """
    return {
        "ok": not checked.failed,
        "findings": [finding.document() for finding in checked.findings],
        "accepted": [
            one.finding.document() | {"reason": one.by.reason.model_dump(), "until": str(one.by.until)}
            for one in checked.accepted
        ],
        "not_looked_at": [what._asdict() for what in checked.unseen],
        "remarks": [remark._asdict() for remark in checked.remarks],
    }


def suites(checked: Checked) -> tuple[Suite, ...]:
    """Return a question for each finding, and one that passed where there is none."""
    return tuple(
        Suite(name, tuple(_case(finding) for finding in findings) or (Case(_VALID),))
        for name, findings in checked.topologies
    )


def _case(finding: Finding) -> Case:
    """Name a finding by what it is about: its line changes with every edit above it."""
    name = f"{finding.id} {finding.path or finding.place}"
    return Case(Text(name, name), (finding,))
