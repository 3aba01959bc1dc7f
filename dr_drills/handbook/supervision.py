"""The handbook's chapter on supervision: the supervisors' controls, the review's findings and the drills."""

from collections.abc import Iterator

from dr_drills.papers.coverage_tables import list_coverage_blocks
from dr_drills.papers.paper import GridTable, PaperBlock, PaperCell, StyledText, Subheading
from dr_drills.papers.plan_paper import list_run_blocks
from dr_drills.papers.wording import NOT_DECLARED, format_date, join_names, label_value, make_sentence
from dr_drills.papers.year_plan import YearPlan
from govcloud.text import Text
from topology.validate import Checked

_SUPERVISOR_COLUMNS = [
    (Text("Supervisor", "监管单位"), 40),
    (Text("Key that signs the list of approvers", "批准人名单的签署密钥"), 30),
    (Text("Own archive of evidence hashes", "独立的证据摘要存档"), 30),
]
_NO_FINDINGS = Text(
    "The validation has no findings. Part 4 shows which failures the design survives.",
    "校验未发现问题。该设计可承受哪些故障见第四部分。",
)
_FINDING_COLUMNS = [
    (Text("Rule", "规则"), 8),
    (Text("Finding", "问题"), 42),
    (Text("Location in the topology", "拓扑中的位置"), 30),
    (Text("Status", "状态"), 20),
]


def list_supervision_blocks(plan: YearPlan, review: Checked) -> Iterator[PaperBlock]:
    # An archive's URL is not printed, because it may hold a password.
    rows: list[list[PaperCell]] = [
        [
            one.title.to_text(name),
            *(Text("Declared", "已声明") if key else NOT_DECLARED for key in (one.keys, one.evidence)),
        ]
        for name, one in plan.cloud.duties.supervise.items()
    ]
    yield GridTable(_SUPERVISOR_COLUMNS, rows or [[NOT_DECLARED]])
    yield Subheading(Text("Findings of the topology validation", "拓扑校验发现的问题"))
    yield _build_finding_table(review)
    for unchecked in review.unseen:
        yield StyledText(make_sentence(label_value(Text("Not checked", "未检查"), unchecked)), "note")
    yield Subheading(Text("Drill coverage", "演练覆盖情况"))
    yield from list_coverage_blocks(plan)
    yield Subheading(Text("Runs in the year", "本年度执行情况"))
    yield from list_run_blocks(plan)


def _build_finding_table(review: Checked) -> PaperBlock:
    """Return the open and accepted findings of `govcloud validate`. Those with the same text share a row."""
    findings = [(one, Text("Open", "未处理")) for one in review.findings]
    for one in review.accepted:
        until = format_date(one.by.until)
        findings.append((one.finding, label_value(Text(f"Accepted until {until.en}", f"豁免至{until.zh}"), one.reason)))
    paths: dict[tuple[str, Text, Text], list[str]] = {}
    for finding, status in findings:
        paths.setdefault((finding.id, finding.message, status), []).append(finding.path)
    rows: list[list[PaperCell]] = [
        [rule, Text(*(part.replace("`", "") for part in message)), StyledText(join_names(where), "code"), status]
        for (rule, message, status), where in paths.items()
    ]
    return GridTable(_FINDING_COLUMNS, rows) if rows else _NO_FINDINGS
