"""Lays out the two printable documents of a drill or recovery: its record and its summary."""

from collections.abc import Iterator
from dataclasses import dataclass

from dr_drills.papers.account import ENVIRONMENTS, RecordStage, RunAccount, RunKind
from dr_drills.papers.forms import (
    HANDS_ON,
    STANDARD_NOTE,
    build_evaluation_form,
    describe_drill_form,
    list_duty_rows,
)
from dr_drills.papers.paper import (
    BlankSpace,
    FieldTable,
    GridTable,
    NumberedList,
    Paper,
    PaperBlock,
    PaperCell,
    PaperSection,
    SignatureLines,
    StyledText,
    TickBoxes,
)
from dr_drills.papers.runs import StoredRun
from dr_drills.papers.verification import RESULT_LABELS, EvidenceState
from dr_drills.papers.wording import (
    NONE,
    RESULT,
    SERIAL_NUMBER,
    describe_time_zone,
    format_period,
    join_names,
    make_sentence,
)
from govcloud.text import Text
from topology.language.time_zones import to_local_time


@dataclass(frozen=True)
class _Terms:
    """The labels that differ between the printed documents of a drill and those of a real recovery."""

    record: Text
    summary: Text
    item: Text
    time: Text
    environment: Text
    purpose: Text
    scenario: Text
    result: Text


_DRILL_TERMS = _Terms(
    Text("Disaster Recovery Drill Record", "灾难恢复应急演练记录单"),
    Text("Disaster Recovery Drill Summary", "灾难恢复应急演练总结报告"),
    Text("Drill", "演练项目"),
    Text("Time", "演练时间"),
    Text("Environment", "演练环境"),
    Text("Purpose", "演练目的"),
    Text("Scenario", "场景设置"),
    Text("Result", "演练结果"),
)
_RECOVERY_TERMS = _Terms(
    Text("Recovery Operation Record", "切换与恢复操作记录单"),
    Text("Recovery Operation Summary", "切换与恢复操作总结报告"),
    Text("Operation", "操作项目"),
    Text("Time", "操作时间"),
    Text("Environment", "操作环境"),
    Text("Purpose", "操作目的"),
    Text("Scope", "操作范围"),
    Text("Result", "操作结果"),
)
STAGE_TITLES = {
    RecordStage.PREPARE: Text("Preparation", "准备阶段"),
    RecordStage.EXECUTE: Text("Execution", "执行阶段"),
    RecordStage.END: Text("End", "结束阶段"),
    RecordStage.RESTORE: Text("Return to normal", "恢复阶段"),
}
_ENVIRONMENT_NOTICES = {
    "lab": Text(
        "This run took place in a lab. It does not show that production can recover.",
        "本次在实验环境中执行，其结果不能证明生产环境具备相应的恢复能力。",
    ),
    "unknown": Text(
        "The journal does not record whether this run took place on production or in a lab.",
        "日志未记录本次是在生产环境还是实验环境中执行。",
    ),
}
_RECOVERY_NOTICE = Text("This was a real operation, not a drill.", "本次为实际操作，不是演练。")
_INCIDENT_NOTICE = Text(
    "This was the recovery from a real failure, not a drill. The results cover the whole incident.",
    "本次为真实故障的恢复，不是演练；各项结果涵盖整个事件。",
)
_UNCONFIRMED_NOTICE = Text(
    "The evidence could not be fully verified, so no result in this document counts as a pass. See "
    "the section on evidence.",
    "证据尚未完成核验，本文所列各项均不得视为通过，详见“证据核验”部分。",
)
_INVALID_NOTICE = Text(
    "The evidence of this run was modified or is unreadable. No result can be given.",
    "本次执行的证据已被改动或无法读取，不能据以出具任何结论。",
)
_PEOPLE_NOT_TESTED = Text(
    "The journal records only the software's actions and measurements. It does not show how people received alerts, "
    "reported the incident or made decisions.",
    "日志仅记载程序的操作和测量结果，不反映人员接警、报告和指挥决策的情况。",
)
_BASICS, _EVIDENCE = Text("Basic information", "基本情况"), Text("Evidence", "证据核验")
_YES_NO = TickBoxes((Text("Yes", "是"), Text("No", "否")))
_BY, _DATE = Text("By whom, when", "确认人及时间"), Text("Due date", "完成时限")


def build_run_papers(run: StoredRun) -> dict[str, Paper]:
    """Return a run's printable `record` and `summary`. If its evidence is invalid, they only list the problems."""
    issuer, account = run.cloud.title.to_text(run.cloud.name), run.account
    terms = _RECOVERY_TERMS if account and account.kind is RunKind.RECOVERY else _DRILL_TERMS
    if account is None:
        footer, notices = Text(run.name, run.name), [StyledText(_INVALID_NOTICE, "fail")]
        record = summary = [
            PaperSection(_EVIDENCE, [NumberedList(list(map(make_sentence, run.verification.problems)))])
        ]
    else:
        environment, notices = ENVIRONMENTS[account.environment], list(_list_notices(run, account))
        footer = Text(f"{run.name} · Environment: {environment.en}", f"{run.name} · 环境：{environment.zh}")
        record, summary = _list_record_sections(run, account, terms), _list_summary_sections(run, account, terms)
    return {
        "record": Paper(issuer, terms.record, footer, notices, record),
        "summary": Paper(issuer, terms.summary, footer, notices, summary),
    }


def _list_notices(run: StoredRun, account: RunAccount) -> Iterator[StyledText]:
    if account.kind is RunKind.RECOVERY:
        yield StyledText(_INCIDENT_NOTICE if account.is_incident else _RECOVERY_NOTICE, "plain")
    if notice := _ENVIRONMENT_NOTICES.get(account.environment):
        yield StyledText(notice, "unknown")
    if run.verification.state is EvidenceState.UNCONFIRMED:
        yield StyledText(_UNCONFIRMED_NOTICE, "unknown")


def _list_record_sections(run: StoredRun, account: RunAccount, terms: _Terms) -> list[PaperSection]:
    before: list[list[tuple[Text, PaperCell]]] = [
        [(Text("Backups checked", "已确认备份可用"), _YES_NO), (_BY, BlankSpace())],
        [(Text("Go-ahead given", "已批准开始"), _YES_NO), (_BY, BlankSpace())],
        [(Text("Status reported in writing the next day", "次日已书面报告系统状态"), _YES_NO), (_BY, BlankSpace())],
    ]
    count = sum(entry.is_unexpected for entry in account.log)
    unexpected = Text(f"{count}, marked ▲ above", f"共 {count} 项，见上表标注“▲”的各项") if count else NONE
    incidents = FieldTable(
        [
            [(Text("In the journal", "日志记载"), unexpected)],
            [(Text("Observed by participants", "现场补充"), BlankSpace(3))],
        ]
    )
    signatures = SignatureLines((Text("Recorded by", "记录人"), Text("Person in charge", "现场负责人")))
    return [
        PaperSection(_BASICS, [_build_basics_table(run, account, terms)]),
        PaperSection(Text("Course of events", "过程记录"), [_build_log_table(run, account)]),
        PaperSection(Text("Unexpected events", "意外情况"), [incidents]),
        PaperSection(Text("Confirmations by people", "人工确认事项"), [FieldTable(before)]),
        _build_not_tested_section(account),
        PaperSection(_EVIDENCE, [*_list_evidence_blocks(run), signatures]),
    ]


def _list_summary_sections(run: StoredRun, account: RunAccount, terms: _Terms) -> list[PaperSection]:
    criteria = GridTable(
        [(Text("Requirement", "判定要求"), 42), (Text("Finding", "实际情况"), 42), (RESULT, 16)],
        [[requirement, finding, run.verification.label(verdict)] for requirement, finding, verdict in account.criteria],
        frozenset({2}),
    )
    conclusion = FieldTable(
        [
            [(Text("Evaluators", "评估人员"), BlankSpace())],
            [(Text("Conclusion", "评估结论"), BlankSpace(3))],
        ]
    )
    roles = (Text("Prepared by", "编制人"), Text("Reviewed by", "审核人"), Text("Approved by", "批准人"))
    sections = [
        PaperSection(_BASICS, [_build_basics_table(run, account, terms)]),
        PaperSection(Text("Objectives and measurements", "目标达成情况"), account.results),
        _build_not_tested_section(account),
        PaperSection(Text("Basis of the result", "判定依据"), [criteria]),
        PaperSection(Text("Problems and improvements", "存在问题及改进措施"), list(_list_problem_blocks(account))),
        PaperSection(_EVIDENCE, list(_list_evidence_blocks(run))),
        PaperSection(Text("Evaluation", "评估意见"), [conclusion, SignatureLines(roles)]),
    ]
    return sections if account.kind is RunKind.RECOVERY else [*sections, build_evaluation_form(run.name, account)]


def _build_basics_table(run: StoredRun, account: RunAccount, terms: _Terms) -> FieldTable:
    cloud, environment = run.cloud, ENVIRONMENTS[account.environment]
    if account.kind is RunKind.TEST_FAILOVER:
        environment = Text(f"{environment.en} (isolated test network)", f"{environment.zh}（隔离的测试网络）")
    period, zone = format_period(cloud, account.began, account.ended), describe_time_zone(cloud, account.began)
    form: list[tuple[Text, PaperCell]] = [(Text("Form", "演练形式"), describe_drill_form(HANDS_ON))]
    rows: list[list[tuple[Text, PaperCell]]] = [
        [(terms.item, account.title), (Text("Run", "记录编号"), StyledText(run.name, "code"))],
        [(terms.environment, environment), (terms.result, RESULT_LABELS[run.result])],
        [(terms.time, Text(f"{period.en}, {zone.en}", f"{period.zh}，{zone.zh}"))],
        [(Text("Sites", "涉及中心"), join_names(account.sites))],
        [(terms.purpose, account.purpose)],
        [(terms.scenario, account.scenario)],
        *([] if account.kind is RunKind.RECOVERY else [form]),
        *list_duty_rows(cloud),
        [(Text("Departments", "涉及部门"), join_names(account.departments))],
        [(Text("Commander", "总指挥"), BlankSpace()), (Text("Operator's account", "操作账号"), account.operator)],
        [(Text("Participants", "参加人员"), BlankSpace(2))],
    ]
    return FieldTable(rows)


def _build_log_table(run: StoredRun, account: RunAccount) -> GridTable:
    rows: list[list[PaperCell]] = []
    number, first_day = 0, to_local_time(run.cloud, account.began).date()
    for stage, title in STAGE_TITLES.items():
        rows.append([title])
        entries = [entry for entry in account.log if entry.stage is stage]
        for entry in entries:
            number, at = number + 1, to_local_time(run.cloud, entry.at)
            time: PaperCell = f"{at:%H:%M:%S}" if at.date() == first_day else [f"{at:%Y-%m-%d}", f"{at:%H:%M:%S}"]
            rows.append([f"▲{number}" if entry.is_unexpected else str(number), time, entry.what, entry.outcome])
        if not entries:
            rows.append(["–", "–", Text("The journal has no entry for this stage", "日志中没有本阶段的记录"), ""])
    columns = [(SERIAL_NUMBER, 8), (Text("Time", "时间"), 13), (Text("Action", "内容"), 55), (RESULT, 24)]
    return GridTable(columns, rows, frozenset({0, 1}))


def _build_not_tested_section(account: RunAccount) -> PaperSection:
    items = list(dict.fromkeys((*account.not_tested, _PEOPLE_NOT_TESTED)))
    return PaperSection(Text("What was not tested", "未检验的内容"), [NumberedList(items)])


def _list_problem_blocks(account: RunAccount) -> Iterator[PaperBlock]:
    problems: list[PaperCell] = [*account.problems, BlankSpace(2), BlankSpace(2)]
    columns = [
        (SERIAL_NUMBER, 8),
        (Text("Problem", "存在问题"), 38),
        (Text("Improvement", "改进措施"), 28),
        (Text("Owner", "责任人"), 13),
        (_DATE, 13),
    ]
    if not account.problems:
        yield Text(
            "The software recorded no problems. Enter any problems that participants noticed in the table below.",
            "程序未记录问题。参加人员发现的问题请填入下表。",
        )
    rows: list[list[PaperCell]] = [[str(number), one, "", "", ""] for number, one in enumerate(problems, 1)]
    yield GridTable(columns, rows, frozenset({0}))


def _list_evidence_blocks(run: StoredRun) -> Iterator[PaperBlock]:
    last, verification = run.events[-1], run.verification
    state: PaperCell = [RESULT_LABELS["unconfirmed"], *map(make_sentence, verification.problems)]
    if verification.state is EvidenceState.VERIFIED:
        places, count = join_names(verification.confirmed_by), len(run.events)
        state = Text(
            f"The {count} events are complete and unmodified. The journal head matches its copy at: {places.en}.",
            f"日志共 {count} 个事件，完整且未被改动，链头与以下位置留存的副本一致：{places.zh}。",
        )
    yield FieldTable(
        [
            [(Text("Verification", "核验结果"), state)],
            [(Text("Journal head", "日志链头"), StyledText(f"#{last.seq} {last.digest}", "code"))],
        ]
    )
    yield STANDARD_NOTE
