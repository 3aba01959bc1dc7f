"""Builds the content of the printed record and summary of an isolated test failover from its stored result."""

from collections.abc import Iterator

from dr_drills.evidence.isolated_failovers import IsolatedFailoverResult, StoredMessage
from dr_drills.papers.account import LogEntry, RecordStage, RunAccount, RunKind
from dr_drills.papers.drill_log import NO_RESULT
from dr_drills.papers.paper import GridTable, PaperCell, StyledText
from dr_drills.papers.participants import list_owning_departments
from dr_drills.papers.verification import Verification
from dr_drills.papers.wording import (
    RESULT,
    capitalize,
    format_measured_seconds,
    format_time,
    join_names,
    label_value,
    make_sentence,
    name_site,
)
from govcloud.text import Text
from health.verdicts import Verdict, combine_verdicts
from topology.derived.applications import find_application
from topology.model import Cloud

TEST_FAILOVER_TITLE = Text("Isolated test failover", "隔离切换测试")
TEST_FAILOVER_PURPOSE = Text(
    "Show that the applications can start and serve at the DR site from the data held there, without touching "
    "production.",
    "在不影响生产业务的前提下，检验应用能否利用灾备中心留存的数据启动并提供服务。",
)
DATA_SOURCES = {
    "replica": Text("the DR replica", "灾备中心副本"),
    "backup": Text("backups", "备份"),
    "point": Text("recovery points of whole servers", "整机恢复点"),
}
PHASES = {
    "build": (RecordStage.PREPARE, Text("Create the test network and servers", "创建测试网络和云服务器")),
    "isolate": (RecordStage.PREPARE, Text("Check that the test network is isolated", "检查测试网络是否隔离")),
    "install": (RecordStage.EXECUTE, Text("Install the software", "安装软件")),
    "copy": (RecordStage.EXECUTE, Text("Copy the data into the test network", "将数据复制到测试环境")),
    "start": (RecordStage.EXECUTE, Text("Start the applications and run their probes", "启动应用并执行探测")),
    "remove": (RecordStage.END, Text("Remove the test resources", "清除测试资源")),
}
_COLUMNS = [
    (Text("Application", "应用"), 40),
    (Text("Time to service", "恢复服务用时"), 22),
    (Text("Age of the data", "数据滞后时间"), 22),
    (RESULT, 16),
]
_MEASUREMENT_NOTE = Text(
    "Note: an application passes if its probe succeeds. The time to service includes creating the servers and copying "
    "the data, so it is not the RTO of a real failover. The age of the data is the maximum lag of the copied databases "
    "behind production.",
    "注：应用通过探测即为通过。恢复服务用时包含创建云服务器和复制数据的时间，不等同于实际接管的 RTO；"
    "数据滞后时间是所复制的数据库落后于生产库的最长时间。",
)
_NO_LIMITS_RECORDED = Text(
    "No failure was injected, and no production traffic was moved to the DR site.",
    "未注入故障，也未将生产流量切换至灾备中心。",
)


def build_isolated_account(cloud: Cloud, result: IsolatedFailoverResult, verification: Verification) -> RunAccount:
    """Return the content of a test failover's printed record and summary. An unfinished test has no verdict."""
    titles = {one.name: _name_application(cloud, one.name) for one in result.applications}
    removal, verdicts = _describe_removal(cloud, result), [one.verdict for one in result.applications]
    problems = [
        *(make_sentence(_read_message(error)) for error in result.errors),
        *(label_value(titles[one.name], _read_message(one.reason)) for one in result.applications if one.reason),
        *([] if result.ended else [Text("The test has not ended.", "测试尚未结束。")]),
        *([] if result.resources == "removed" else [make_sentence(removal)]),
    ]
    return RunAccount(
        kind=RunKind.TEST_FAILOVER,
        title=TEST_FAILOVER_TITLE,
        purpose=TEST_FAILOVER_PURPOSE,
        scenario=[
            label_value(Text("Applications", "应用"), join_names(titles.values())),
            label_value(Text("Source of the data", "数据来源"), DATA_SOURCES[result.source]),
        ],
        environment=result.environment,
        began=result.began,
        ended=result.ended,
        sites=[name_site(cloud, result.site)],
        departments=list_owning_departments(cloud, titles),
        operator=result.operator,
        verdict=result.verdict if result.ended else "unknown",
        log=sorted(_list_log_entries(result), key=lambda entry: entry.at),
        results=[_build_application_table(cloud, result, verification), StyledText(_MEASUREMENT_NOTE, "note")],
        criteria=[
            (
                Text("Every application passes its probe.", "各应用均通过探测。"),
                Text(
                    f"{verdicts.count('pass')} of {len(verdicts)}",
                    f"共 {len(verdicts)} 个，探测成功 {verdicts.count('pass')} 个",
                ),
                str(combine_verdicts(map(Verdict, verdicts or ["unknown"]))),
            ),
            (
                Text("The test network is isolated.", "测试网络与外界隔离。"),
                _ISOLATION[result.isolation],
                result.isolation,
            ),
            (
                Text("All test resources are removed.", "测试资源全部清除。"),
                removal,
                "pass" if result.resources == "removed" else "unknown",
            ),
        ],
        problems=problems,
        not_tested=[make_sentence(_read_message(one)) for one in result.not_tested] or [_NO_LIMITS_RECORDED],
        references={"support": removal},
    )


_ISOLATION = {
    "pass": Text("The checks found no route out of the test network", "经检查，未发现对外通路"),
    "fail": Text("The checks found a defect in the isolation", "经检查，隔离存在缺陷"),
    "unknown": Text("Could not be confirmed", "未能确认"),
}


def _read_message(message: StoredMessage) -> Text:
    return Text(message.en, message.zh)


def _name_application(cloud: Cloud, name: str) -> Text:
    application = find_application(cloud, name)
    return application.title if application else Text(name, name)


def _describe_removal(cloud: Cloud, result: IsolatedFailoverResult) -> Text:
    if result.resources == "removed":
        return Text(
            "The OpenStack API confirmed that all test resources are deleted", "已通过 OpenStack 接口确认全部清除"
        )
    if result.resources == "kept":
        deadline = format_time(cloud, result.deadline)
        return Text(
            f"The test resources were kept for inspection, and are due for removal at {deadline.en}",
            f"测试资源留待查验，应于 {deadline.zh} 清除",
        )
    return Text("The removal of the test resources is not confirmed", "尚未确认测试资源已清除")


def _list_log_entries(result: IsolatedFailoverResult) -> Iterator[LogEntry]:
    for phase in result.phases:
        stage, what = PHASES[phase.name]
        if phase.ended is None:
            yield LogEntry(stage, phase.began, what, NO_RESULT, is_unexpected=True)
        else:
            taken = format_measured_seconds((phase.ended - phase.began).total_seconds())
            yield LogEntry(stage, phase.began, what, Text(f"Took {taken.en}", f"用时 {taken.zh}"))
    if result.ended:
        details = [StyledText(capitalize(_read_message(error)), "note") for error in result.errors]
        what = Text("The test ends with errors", "测试异常结束") if details else Text("The test ends", "测试结束")
        is_last = result.resources == "removed" and all(phase.began <= result.ended for phase in result.phases)
        yield LogEntry(
            RecordStage.RESTORE if is_last else RecordStage.END,
            result.ended,
            [what, *details],
            is_unexpected=bool(details),
        )


def _build_application_table(cloud: Cloud, result: IsolatedFailoverResult, verification: Verification) -> GridTable:
    rows: list[list[PaperCell]] = [
        [
            _name_application(cloud, one.name),
            format_measured_seconds(one.time_to_service_s),
            format_measured_seconds(one.data_age_s),
            verification.label(one.verdict),
        ]
        for one in result.applications
    ]
    return GridTable(_COLUMNS, rows, frozenset(range(1, 4)))
