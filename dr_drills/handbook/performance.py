"""The handbook's chapter on performance figures, which keeps objectives, predictions and measurements apart."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from dr_drills.papers.account import ENVIRONMENTS
from dr_drills.papers.coverage_tables import name_subject
from dr_drills.papers.paper import FieldTable, GridTable, NumberedList, PaperBlock, PaperCell, StyledText, Subheading
from dr_drills.papers.runs import StoredRun
from dr_drills.papers.verification import RESULT_LABELS
from dr_drills.papers.wording import (
    NOT_DECLARED,
    NOT_MEASURED,
    RESULT,
    describe_time_zone,
    format_time,
    join_names,
    label_value,
    make_sentence,
)
from dr_drills.papers.year_plan import YearPlan
from govcloud.durations import format_limit
from govcloud.text import Text
from topology.assess.summary import summarize_assessment
from topology.formats.assessment_report import AssessmentReport

_OBJECTIVE_COLUMNS = [
    (Text("Database or application", "数据库或应用"), 52),
    (Text("Tier", "等级"), 12),
    (Text("RTO / RPO objective", "RTO / RPO 目标"), 18),
    (Text("Drills on production", "生产环境演练结果"), 18),
]
_WORST_FIRST = ("fail", "invalid", "unknown", "unconfirmed", "pass")
_OVERDUE = StyledText(Text("Passed, but drills are overdue", "曾通过，但有演练已逾期"), "unknown")
_SCOPE = Text(
    "Note: the result is the worst among the latest drills of each kind. Part 2 lists their kinds and dates. "
    "Not measured: yearly availability, response times, the time to fulfil a request, and user satisfaction.",
    "注：演练结果取各类演练最近一次结果中最差的一项，类别和日期见第二部分。未测量：全年可用率、响应时间、申请办理时长和用户满意度。",
)


def list_performance_blocks(
    plan: YearPlan, runs: Sequence[StoredRun], report: AssessmentReport
) -> Iterator[PaperBlock]:
    yield _build_objective_table(plan)
    yield StyledText(_SCOPE, "note")
    yield Subheading(Text("Predicted from the topology, not measured", "根据拓扑文件推算的结果（非实测）"))
    for is_indented, group in groupby(summarize_assessment(report.assessment), lambda line: line.en.startswith(" ")):
        lines = list(group)
        yield from [NumberedList(lines)] if is_indented else lines
    for risk in report.not_assessed:
        yield StyledText(make_sentence(label_value(Text("Not assessed", "未评估"), risk)), "note")
    yield Subheading(Text("Latest measurements", "最近的实测结果"))
    yield from list(_list_measurements(runs)) or [make_sentence(NOT_MEASURED)]


def _build_objective_table(plan: YearPlan) -> GridTable:
    """Return the objectives of the databases and applications. Those with the same tier and result share a row."""
    groups: dict[tuple[str, str], list[Text]] = {}
    for one in plan.coverage:
        results = (failure.production.result for failure in one.failures.values() if failure.production)
        worst = min(results, key=_WORST_FIRST.index, default="")
        worst = "overdue" if worst == "pass" and one.is_overdue else worst
        groups.setdefault((one.tier or "", worst), []).append(name_subject(one, plan))
    rows: list[list[PaperCell]] = []
    for (name, worst), titles in groups.items():
        objective = NOT_DECLARED
        if tier := plan.cloud.tiers.get(name):
            rto, rpo = format_limit(tier.rto), format_limit(tier.rpo)
            objective = Text(f"{rto.en} / {rpo.en}", f"{rto.zh} / {rpo.zh}")
        result = {**RESULT_LABELS, "overdue": _OVERDUE, "": StyledText(NOT_MEASURED, "unknown")}[worst]
        rows.append([join_names(titles), name or NOT_DECLARED, objective, result])
    return GridTable(_OBJECTIVE_COLUMNS, rows or [[NOT_DECLARED]], frozenset({1, 2, 3}))


def _list_measurements(runs: Sequence[StoredRun]) -> Iterator[PaperBlock]:
    """Yield the figures of the latest run of each scenario, target and environment, whatever its result is."""
    latest = {(one.environment, one.title, *one.scenario): (run, one) for run in runs if (one := run.account)}
    for run, account in latest.values():
        yield FieldTable(
            [
                [(Text("Run", "项目"), [account.title, *account.scenario, StyledText(run.name, "code")])],
                [
                    (
                        Text("Start", "开始时间"),
                        [format_time(run.cloud, run.began), describe_time_zone(run.cloud, run.began)],
                    ),
                    (Text("Environment", "环境"), ENVIRONMENTS[account.environment]),
                ],
                [(RESULT, [RESULT_LABELS[run.result], *account.problems])],
            ]
        )
        yield from account.results
        yield from (StyledText(limit, "note") for limit in account.not_tested)
