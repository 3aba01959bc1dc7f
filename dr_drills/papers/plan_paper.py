"""Lays out the yearly drill plan as a printable document."""

from collections.abc import Iterator, Sequence

from dr_drills.papers.account import ENVIRONMENTS, RunKind
from dr_drills.papers.coverage_tables import list_coverage_blocks
from dr_drills.papers.forms import BREADTH, HANDS_ON, STANDARD_NOTE, TABLETOP, list_duty_rows
from dr_drills.papers.isolated_account import DATA_SOURCES, TEST_FAILOVER_PURPOSE, TEST_FAILOVER_TITLE
from dr_drills.papers.paper import (
    BlankSpace,
    CellPart,
    FieldTable,
    GridTable,
    Paper,
    PaperBlock,
    PaperCell,
    PaperSection,
    SignatureLines,
    StyledText,
    TickBoxes,
)
from dr_drills.papers.participants import list_party_titles
from dr_drills.papers.verification import RESULT_LABELS
from dr_drills.papers.wording import (
    NONE,
    RESULT,
    SERIAL_NUMBER,
    capitalize,
    describe_time_zone,
    format_date,
    format_time,
    join_names,
    label_value,
    make_sentence,
    name_site,
    name_target,
    read_text,
)
from dr_drills.papers.year_plan import YearPlan
from dr_drills.papers.year_schedule import MAX_STARTS, PlanItem, PlannedStart
from govcloud.durations import format_limit
from govcloud.text import Text
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.model import Cloud

MAX_NAMED_DEPARTMENTS = 3
MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
REFUSAL_MARKS = {"blackout": "×", "window": "△"}
_DRILL = Text("Drill", "演练项目")
_ITEM_COLUMNS = [
    (SERIAL_NUMBER, 4),
    (_DRILL, 15),
    (Text("Purpose and requirements", "目的及要求"), 23),
    (Text("Form", "演练方式"), 13),
    (Text("Time", "演练时间"), 11),
    (Text("Departments", "参演部门"), 12),
    (Text("Procedure", "过程安排"), 16),
    (Text("In the budget", "经费是否纳入预算"), 6),
]
_PROCEDURES = {
    "tabletop": Text(
        "Print the plan; walk through it; write the summary; update the plan.",
        "打印方案，逐步推演，总结评估，修订预案。",
    ),
    "test-failover": Text(
        "Give notice; build the isolated network; copy data; probe; remove everything; write the summary.",
        "发出通知，搭建隔离环境，复制数据，探测应用，清除资源，总结评估。",
    ),
    "faults": Text(
        "Give notice; check health; inject the fault; recover; remove the fault; count data; write the summary.",
        "发出通知，健康检查，注入故障，恢复业务，撤除故障，清点数据，总结评估。",
    ),
    "switchover": Text(
        "Give notice; check health; switch over; verify; count data; write the summary.",
        "发出通知，健康检查，实施切换，验证业务，清点数据，总结评估。",
    ),
}


def build_plan_paper(plan: YearPlan) -> Paper:
    """Return the printable document for a yearly drill plan."""
    cloud, year = plan.cloud, plan.year
    roles = (Text("Prepared by", "编制人"), Text("Reviewed by", "审核人"), Text("Approved by", "批准人"))
    approval = FieldTable(
        [
            [(Text("Budget", "经费预算"), BlankSpace()), (Text("Contact", "联系人及电话"), BlankSpace())],
            [(Text("Decision", "审批意见"), BlankSpace(3))],
        ]
    )
    sections = [
        PaperSection(Text("Basic information", "基本情况"), [build_basics_table(plan)]),
        PaperSection(Text("Drills", "演练安排"), list(_list_item_blocks(plan))),
        PaperSection(Text("Calendar", "演练日程"), list(list_calendar_blocks(plan))),
        PaperSection(Text("Overdue and not covered", "逾期及未覆盖事项"), list(list_coverage_blocks(plan))),
        PaperSection(Text("Runs in the year", "本年度执行情况"), list(list_run_blocks(plan))),
        PaperSection(Text("Approval", "审批"), [approval, STANDARD_NOTE, SignatureLines(roles)]),
    ]
    return Paper(
        cloud.title.to_text(cloud.name),
        Text(f"Disaster Recovery Drill Plan for {year}", f"{year}年度灾难恢复应急演练计划"),
        Text(f"{cloud.name} · drill plan for {year}", f"{cloud.name} · {year}年度演练计划"),
        list(_list_notices(plan)),
        sections,
        is_landscape=True,
    )


def _list_notices(plan: YearPlan) -> Iterator[StyledText]:
    if blocked := sum(bool(item.obstacles) for item in plan.items):
        yield StyledText(
            Text(
                f"Drills that cannot run on production on any date: {blocked} of {len(plan.items)}. See section 3.",
                f"本计划 {len(plan.items)} 个演练项目中，有 {blocked} 个目前不具备在生产环境执行的条件，详见第三部分。",
            ),
            "unknown",
        )
    if invalid := sum(run.result == "invalid" for run in plan.runs):
        yield StyledText(
            Text(
                f"Runs whose evidence was modified or is unreadable: {invalid}. See section 5.",
                f"本年度有 {invalid} 次执行的证据已被改动或无法读取，详见第五部分。",
            ),
            "fail",
        )


def build_basics_table(plan: YearPlan) -> FieldTable:
    cloud = plan.cloud
    users = list_party_titles(cloud.duties.use)
    rows: list[list[tuple[Text, PaperCell]]] = [
        *list_duty_rows(cloud),
        [
            (Text("Used by", "使用单位"), join_names(users) if users else BlankSpace()),
            (Text("Sites", "涉及中心"), join_names(name_site(cloud, site) for site in cloud.sites)),
        ],
        [
            (Text("As of", "数据截至"), format_time(cloud, plan.as_of)),
            (Text("Time zone", "时区"), describe_time_zone(cloud, plan.as_of)),
        ],
    ]
    return FieldTable(rows)


def _list_item_blocks(plan: YearPlan) -> Iterator[PaperBlock]:
    rows: list[list[PaperCell]] = [
        [
            str(number),
            [_get_item_title(item), *_list_targets(plan.cloud, item), StyledText(item.name, "code")],
            read_text(item.scenario.meaning.model_dump()) if item.scenario else TEST_FAILOVER_PURPOSE,
            [TickBoxes((TABLETOP, HANDS_ON), TABLETOP if item.drill.level == "tabletop" else HANDS_ON), BREADTH],
            list(_describe_times(item)),
            _describe_departments(item.departments),
            _describe_procedure(item),
            TickBoxes((Text("Yes", "是"), Text("No", "否"))),
        ]
        for number, item in enumerate(plan.items, 1)
    ]
    if not rows:
        yield Text("The topology declares no drills.", "拓扑文件中未声明任何演练。")
        rows = [[str(number), BlankSpace(2), *[""] * 6] for number in (1, 2)]
    yield GridTable(_ITEM_COLUMNS, rows, frozenset({0}))
    advice = Text(
        "Note: GB/T 38645-2020 advises one comprehensive drill a year, and a plan for the next year before December.",
        "注：GB/T 38645—2020 建议每年开展一次综合演练，并于12月前编制完成次年计划。",
    )
    yield StyledText(advice, "note")
    yield from _list_department_tables(plan)


def _get_item_title(item: PlanItem) -> Text:
    return read_text(item.scenario.title.model_dump()) if item.scenario else TEST_FAILOVER_TITLE


def _list_targets(cloud: Cloud, item: PlanItem) -> Iterator[CellPart]:
    drill = item.drill
    named = {"site": drill.site, "carrier": drill.carrier, "link": drill.link, "host": drill.host}
    targets = [name_target(cloud, kind, name) for kind, name in {**named, "service": drill.service}.items() if name]
    if not drill.site and "site" in SCENARIO_REQUIREMENTS[drill.scenario].gone:
        targets.insert(0, Text("the site that has the primary", "主库所在的中心"))
    if targets or drill.applications:
        yield label_value(Text("Target", "对象"), join_names([*targets, *drill.applications]))
    if item.scenario is None:
        yield label_value(Text("Data", "数据来源"), DATA_SOURCES[drill.source])


def _describe_times(item: PlanItem) -> Iterator[CellPart]:
    count, permitted = len(item.starts), item.permitted_count
    if not item.drill.schedule:
        yield Text("Not scheduled", "未排期")
    elif item.is_truncated:
        yield Text(f"More than {MAX_STARTS} starts; later ones are omitted", f"全年超过 {MAX_STARTS} 次，其后各次从略")
    else:
        yield Text(f"Starts: {count}", f"全年 {count} 次")
    if 0 < len(clock_times := sorted({f"{start.at:%H:%M}" for start in item.starts})) <= 4:
        times = join_names(clock_times)
        yield Text(f"At {times.en}", f"{times.zh} 开始")
    if item.obstacles:
        yield StyledText(Text("Refused on production", "生产环境不执行"), "fail")
    elif refused := count - permitted:
        yield StyledText(Text(f"Refused: {refused}", f"其中 {refused} 次不予执行"), "fail")


def _describe_departments(titles: Sequence[Text]) -> Text:
    if len(titles) <= MAX_NAMED_DEPARTMENTS:
        return join_names(titles)
    return Text(f"{len(titles)} departments, listed below", f"{titles[0].zh}等 {len(titles)} 个部门（名单附后）")


def _list_department_tables(plan: YearPlan) -> Iterator[GridTable]:
    """Yield the lists of departments that are too long for a drill's row, each list once."""
    numbers: dict[tuple[Text, ...], list[str]] = {}
    for number, item in enumerate(plan.items, 1):
        if len(item.departments) > MAX_NAMED_DEPARTMENTS:
            numbers.setdefault(item.departments, []).append(str(number))
    if numbers:
        columns = [(Text("Drill no.", "项目序号"), 12), (Text("Departments", "参演部门名单"), 88)]
        yield GridTable(
            columns, [[join_names(of), join_names(titles)] for titles, of in numbers.items()], frozenset({0})
        )


def _describe_procedure(item: PlanItem) -> Text:
    if item.drill.level == "tabletop":
        return _PROCEDURES["tabletop"]
    if item.scenario is None:
        return _PROCEDURES["test-failover"]
    return _PROCEDURES["faults" if item.scenario.faults else "switchover"]


def list_calendar_blocks(plan: YearPlan) -> Iterator[PaperBlock]:
    months = [(Text(name, f"{number}月"), 7) for number, name in enumerate(MONTHS, 1)]
    rows: list[list[PaperCell]] = [
        [_name_item(number, item), *(_describe_days(item, month) for month in range(1, 13))]
        for number, item in enumerate(plan.items, 1)
        if item.starts
    ]
    if rows:
        yield GridTable([(_DRILL, 16), *months], rows, frozenset(range(1, 13)))
        legend = Text(
            "Note: the figures are days of the month. × in a blackout; △ outside the allowed windows; ( ) refused on "
            "production on every date. A start on such a day is refused and is not rescheduled.",
            "注：表中数字为日期。“×”表示处于禁演期，“△”表示不在允许的时间窗口内，加括号表示该项目不具备在生产环境执行的条件；"
            "上述日期的演练不予执行，也不自动补做。",
        )
        yield StyledText(legend, "note")
    else:
        yield Text("No drill is scheduled in this year.", "本年度没有已排期的演练。")
    if restrictions := [[field] for field in _list_restrictions(plan)]:
        yield FieldTable(restrictions)


def _name_item(number: int, item: PlanItem) -> Text:
    title = _get_item_title(item)
    return Text(f"{number}. {title.en}", f"{number}. {title.zh}")


def _describe_days(item: PlanItem, month: int) -> PaperCell:
    """List the days of a month with a start: first the permitted ones, then the refused ones with their mark."""
    starts = [start for start in item.starts if start.at.month == month]
    permitted, refused = (
        _join_days([one for one in starts if bool(one.refused_by) is wanted]) for wanted in (False, True)
    )
    if item.obstacles and permitted:
        permitted = f"({permitted})"
    return [
        *([StyledText(permitted, "refused" if item.obstacles else "plain")] if permitted else []),
        *([StyledText(refused, "fail")] if refused else []),
    ]


def _join_days(starts: Sequence[PlannedStart]) -> str:
    return ", ".join(dict.fromkeys(f"{one.at.day}{REFUSAL_MARKS.get(one.refused_by, '')}" for one in starts))


def _list_restrictions(plan: YearPlan) -> Iterator[tuple[Text, PaperCell]]:
    if rehearsals := plan.cloud.rehearsals:
        windows: list[CellPart] = []
        for window in rehearsals.windows:
            length = format_limit(window.window)
            windows.append(Text(f"{length.en} from {window.schedule}", f"自 {window.schedule} 起 {length.zh}"))
        yield Text("Allowed windows", "允许的时间窗口"), windows or Text("Any time", "不限")
        blackouts: list[CellPart] = []
        for one in rehearsals.blackouts:
            if one.start.year <= plan.year <= one.until.year:
                first, last, reason = format_date(one.start), format_date(one.until), one.reason.to_text("")
                days = Text(f"{first.en} to {last.en}", f"{first.zh}至{last.zh}")
                blackouts.append(label_value(days, reason) if reason.en else days)
        yield Text("Blackouts", "禁演期"), blackouts or NONE
    refused: dict[tuple[Text, ...], list[str]] = {}
    for number, item in enumerate(plan.items, 1):
        if item.obstacles:
            refused.setdefault(item.obstacles, []).append(str(number))
    for obstacles, numbers in refused.items():
        which = join_names(numbers)
        yield (
            Text(f"Why no. {which.en} cannot run", f"第 {which.zh} 项不予执行的原因"),
            [*map(make_sentence, obstacles)],
        )


def list_run_blocks(plan: YearPlan) -> Iterator[PaperBlock]:
    yield _build_run_table(plan) if plan.runs else Text("No run is recorded in this year.", "本年度尚无执行记录。")
    rows: list[list[PaperCell]] = [
        [
            format_time(plan.cloud, one.began),
            StyledText(one.drill, "code"),
            capitalize(Text(one.message.get("en", one.code), one.message.get("zh", one.code))),
        ]
        for one in plan.refusals
    ]
    if rows:
        yield Text("These scheduled starts were refused:", "以下各次演练到时未获准执行：")
        yield GridTable([(Text("Time", "时间"), 18), (_DRILL, 22), (Text("Reason", "原因"), 60)], rows, frozenset({0}))


def _build_run_table(plan: YearPlan) -> GridTable:
    columns = [
        (SERIAL_NUMBER, 5),
        (Text("Start", "开始时间"), 18),
        (Text("Drill or operation", "项目"), 30),
        (Text("Environment", "环境"), 10),
        (RESULT, 10),
        (Text("Run", "记录编号"), 27),
    ]
    rows: list[list[PaperCell]] = []
    for number, run in enumerate(plan.runs, 1):
        title, environment = Text("–", "–"), Text("–", "–")
        if account := run.account:
            title, environment = account.title, ENVIRONMENTS[account.environment]
            if account.kind is RunKind.RECOVERY:
                title = Text(f"{title.en} (real operation, not a drill)", f"{title.zh}（实际操作，非演练）")
        began = format_time(plan.cloud, run.began)
        rows.append([str(number), began, title, environment, RESULT_LABELS[run.result], StyledText(run.name, "code")])
    return GridTable(columns, rows, frozenset({0, 1, 3, 4}))
