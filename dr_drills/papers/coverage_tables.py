"""Builds the coverage tables of the yearly drill plan: overdue drills, unplanned drills, and the latest results."""

from collections.abc import Iterator

from dr_drills.coverage.rehearsals import FAILURE_KINDS
from dr_drills.coverage.subjects import FailureCoverage, SubjectCoverage
from dr_drills.papers.account import ENVIRONMENTS
from dr_drills.papers.paper import GridTable, PaperBlock, PaperCell, StyledText
from dr_drills.papers.verification import RESULT_LABELS
from dr_drills.papers.wording import NONE, capitalize, format_date, join_names
from dr_drills.papers.year_plan import YearPlan
from govcloud.durations import format_limit
from govcloud.text import Text
from topology.language.time_zones import to_local_time
from topology.model import Cloud

FAILURE_LABELS = {
    "test-failover": Text("test failover", "隔离切换测试"),
    "switchover": Text("switchover", "计划切换"),
    "service": Text("service failure", "服务故障"),
    "host": Text("host failure", "主机故障"),
    "partition": Text("network partition", "网络分区"),
    "site": Text("site loss", "中心故障"),
}
_SUBJECTS = Text("Database or application", "数据库或应用")
_GAP_COLUMNS = [
    (_SUBJECTS, 44),
    (Text("Interval", "演练周期"), 8),
    (Text("Overdue", "已逾期"), 22),
    (Text("Not covered by this plan", "本计划未覆盖"), 26),
]
_RULE = Text(
    "Note: a drill counts only if it passed on production and its evidence is verified. A fault that spared the "
    "primary does not count. An application without a probe cannot be measured, so it is never covered. "
    "Blocking traffic on the hosts does not test routers or the power supply, which need separate drills.",
    "注：仅在生产环境通过且证据经核验的演练予以计入；未波及主库的故障不予计入；"
    "未配置探针的应用无法测量，不计为已覆盖。"
    "在主机上切断网络不能检验路由器和供电，须另行组织演练。",
)


def list_coverage_blocks(plan: YearPlan) -> Iterator[PaperBlock]:
    """Yield the table of overdue and unplanned drills, and then the table of the latest drill of each kind.

    Databases and applications with the same gaps share one row of the first table.
    """
    groups: dict[tuple[int, StyledText, Text], list[Text]] = {}
    for one in plan.coverage:
        unplanned = capitalize(join_names(FAILURE_LABELS[kind] for kind in plan.list_unplanned_failures(one.subject)))
        groups.setdefault((one.interval_s, _describe_overdue(one), unplanned), []).append(name_subject(one, plan))
    if not groups:
        yield Text("The topology has no database or application.", "拓扑文件中没有数据库或应用。")
        return
    gaps: list[list[PaperCell]] = [
        [join_names(titles), format_limit(interval_s), overdue, unplanned]
        for (interval_s, overdue, unplanned), titles in groups.items()
    ]
    yield GridTable(_GAP_COLUMNS, gaps, frozenset({1}))
    yield StyledText(_RULE, "note")
    latest: list[list[PaperCell]] = [
        [name_subject(one, plan), *(_describe_latest(plan.cloud, one.failures[kind]) for kind in FAILURE_KINDS)]
        for one in plan.coverage
        if any(failure.production or failure.elsewhere for failure in one.failures.values())
    ]
    if latest:
        yield Text("The latest rehearsal of each kind:", "各类演练最近一次的情况如下：")
        columns = [(_SUBJECTS, 22), *((capitalize(FAILURE_LABELS[kind]), 13) for kind in FAILURE_KINDS)]
        yield GridTable(columns, latest, frozenset(range(1, len(columns))))


def name_subject(one: SubjectCoverage, plan: YearPlan) -> Text:
    """Return the title of a database or application, adding its name if another has the same title."""
    is_unique = sum(other.title.en == one.title.en or other.title.zh == one.title.zh for other in plan.coverage) == 1
    return (
        one.title
        if is_unique
        else Text(f"{one.title.en} ({one.current_name})", f"{one.title.zh}（{one.current_name}）")
    )


def _describe_overdue(one: SubjectCoverage) -> StyledText:
    if one.overdue_failures:
        return StyledText(capitalize(join_names(FAILURE_LABELS[kind] for kind in one.overdue_failures)), "fail")
    if one.is_overdue:
        return StyledText(Text("No qualifying drill within the interval", "周期内没有可计入的演练"), "fail")
    return StyledText(NONE, "plain")


def _describe_latest(cloud: Cloud, failure: FailureCoverage) -> PaperCell:
    if (last := failure.production or failure.elsewhere) is None:
        return "–"
    environment = ENVIRONMENTS.get(last.environment, ENVIRONMENTS["unknown"])
    if last.environment not in {"production", "lab"}:
        environment = Text("Environment unknown", "环境未记录")
    return [format_date(to_local_time(cloud, last.at)), environment, RESULT_LABELS[last.result]]
