"""Runs and removes isolated test failovers, and prints their reports."""

import io
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.injector import find_lab
from govcloud.console import Cell, Console, Table
from govcloud.durations import format_duration
from govcloud.errors import AnswerNo, GovcloudError, OutcomeUnknown, WrongUsage
from govcloud.files import write_atomically
from govcloud.text import Text
from govcloud.times import format_time

if TYPE_CHECKING:
    from dr_drills.evidence.isolated_failovers import DataSource, IsolatedFailoverResult, StoredMessage
    from operations.isolated_failover.record import IsolatedRunRecord
    from playbooks.controller.deployed_cloud import DeployedCloud

MIN_LIFETIME_S, MAX_LIFETIME_S = 60, 14 * 86400
TABLES_FILE = "report.txt"
VERDICTS = {"pass": Text("pass", "通过"), "fail": Text("FAIL", "未通过"), "unknown": Text("unknown", "未知")}
SOURCES = {
    "replica": Text("replica", "备库"),
    "backup": Text("backup", "备份"),
    "point": Text("recovery points", "恢复点"),
}
RESOURCE_STATES = {
    "removed": Text("removed, with no leftovers", "已清除并确认无残留"),
    "kept": Text("kept until the deadline", "保留至截止时间"),
    "present": Text("NOT REMOVED", "未清除"),
}
APPLICATION_COLUMNS = (
    Text("application", "应用"),
    Text("result", "结果"),
    Text("time to service", "恢复服务用时"),
    Text("age of data", "数据滞后"),
    Text("reason", "原因"),
)
COPY_COLUMNS = (
    Text("application", "应用"),
    Text("need", "需求"),
    Text("copied from", "复制来源"),
    Text("tables or objects", "表或对象数"),
    Text("size", "大小"),
)

POINT_COLUMNS = (
    Text("application", "应用"),
    Text("server", "服务器"),
    Text("recovery point", "恢复点"),
    Text("answered by", "应答方式"),
)


@dataclass(frozen=True)
class IsolatedFailoverReport:
    """The result of one test failover. `access` is the folder with the SSH keys if the test ran with --keep."""

    result: IsolatedFailoverResult
    messages: Sequence[GovcloudError]
    folder: Path
    access: Path | None

    @property
    def exit_code(self) -> int:
        if self.messages:
            return self.messages[-1].exit_code
        return {"pass": 0, "fail": AnswerNo.exit_code}.get(self.result.verdict, OutcomeUnknown.exit_code)

    def document(self) -> dict[str, Any]:
        places = {"folder": str(self.folder), "access": self.access and str(self.access)}
        return {"ok": not self.exit_code, "exit_code": self.exit_code, **places, **self.result.model_dump(mode="json")}


def parse_lifetime(text: str) -> int:
    """Parse the duration given with `--deadline` into seconds. Raises WrongUsage."""
    from pydantic import TypeAdapter, ValidationError

    from topology.model.values import Duration

    with suppress(ValidationError):
        if MIN_LIFETIME_S <= (seconds := int(TypeAdapter(Duration).validate_python(text))) <= MAX_LIFETIME_S:
            return seconds
    raise WrongUsage(
        Text("the deadline must be a duration from 1m to 14d", "截止时间须为 1m 至 14d 的时长"),
        code="test-failover-deadline-invalid",
        where="--deadline",
        fix=Text("write a number with a unit, such as 90m, 4h or 2d", "请写数字加单位，如 90m、4h 或 2d"),
    )


def run_test_failover(
    console: Console,
    deployed: DeployedCloud,
    applications: tuple[str, ...],
    source: DataSource,
    lifetime_s: int,
    window: str,
    *,
    keep: bool,
) -> int:
    from dr_drills.drills.window import require_open_window
    from operations.isolated_failover.run import IsolatedFailoverRequest, run_isolated_failover

    request = IsolatedFailoverRequest(applications, source, keep, lifetime_s)
    require_open_window(window)
    return console.print_report(save_report(run_isolated_failover(deployed, request, find_lab)), list_report_tables)


def save_report(record: IsolatedRunRecord) -> IsolatedFailoverReport:
    """Return the report of a test that has ended, and store its tables beside the journal."""
    from operations.isolated_failover.inspection import locate_access_folders

    access = locate_access_folders(record.home, record.result.run) if record.result.resources == "kept" else None
    report = IsolatedFailoverReport(record.result, record.errors, record.journal.folder, access)
    with suppress(OSError):  # the report is also printed
        write_atomically(report.folder / TABLES_FILE, render_tables(report))
    return report


def render_tables(report: IsolatedFailoverReport) -> str:
    """Return the report's tables as text, in English and then in Chinese."""
    text = io.StringIO()
    for lang in ("en", "zh"):
        for table in list_report_tables(report):
            Console(lang).print_table(table, text)
    return text.getvalue()


def list_report_tables(report: IsolatedFailoverReport) -> Iterator[Table]:
    result = report.result
    applications = tuple(
        (
            one.name,
            VERDICTS[one.verdict],
            "-" if one.time_to_service_s is None else format_duration(one.time_to_service_s),
            "-" if one.data_age_s is None else f"≤ {one.data_age_s:.1f}s",
            _to_text(one.reason) if one.reason else "",
        )
        for one in result.applications
    )
    yield Table(APPLICATION_COLUMNS, applications)
    copies = (
        (one.application, one.need, one.source_host, str(one.items), f"{one.bytes / 1e6:.1f} MB")
        for one in result.copies
    )
    points = tuple((one.application, one.name, format_time(one.taken), one.answer or "-") for one in result.points)
    yield Table(POINT_COLUMNS, points) if points else Table(COPY_COLUMNS, tuple(copies))
    yield Table((Text("not tested", "未测试的内容"),), tuple((_to_text(one),) for one in result.not_tested))
    yield Table(
        (Text("test failover", "隔离切换测试"), Text(result.run, result.run)), tuple(_list_summary_rows(report))
    )


def _list_summary_rows(report: IsolatedFailoverReport) -> Iterator[tuple[Cell, Cell]]:
    result = report.result
    yield Text("result", "结果"), VERDICTS[result.verdict]
    yield Text("site", "数据中心"), result.site
    yield Text("data from", "数据来源"), SOURCES[result.source]
    yield Text("isolation", "网络隔离"), VERDICTS[result.isolation]
    yield Text("resources", "资源"), RESOURCE_STATES[result.resources]
    if result.resources != "removed" and not result.points:  # nothing of ours runs in a booted point
        yield Text("servers power off at", "服务器关机时间"), f"{result.deadline:%Y-%m-%d %H:%M:%S} UTC"
    yield Text("report", "报告"), str(report.folder)
    if report.access:
        yield Text("access folders", "访问目录"), str(report.access)
        yield (
            Text("to connect", "连接方法"),
            Text(
                "in an application's folder, run `ssh -F ssh_config -N tunnel` and open https://localhost:8443",
                "在应用的目录中执行 `ssh -F ssh_config -N tunnel`，然后打开 https://localhost:8443",
            ),
        )


def _to_text(message: StoredMessage) -> Text:
    return Text(message.en, message.zh)


def remove_tests(console: Console, path: Path, *, with_kept: bool) -> int:
    from operations.isolated_failover.removal import remove_test_failovers
    from playbooks.controller.deployed_cloud import open_cloud

    outcome = remove_test_failovers(open_cloud(path, console.note), with_kept=with_kept)
    exit_code = max((error.exit_code for error in outcome.errors), default=0)
    remaining = {
        run: {"state": lease.state, "until": lease.until.isoformat(), "operator": lease.operator}
        for run, lease in outcome.remaining.items()
    }
    errors = [error.document(console.lang) for error in outcome.errors]
    document = {"removed": outcome.removed, "remaining": remaining, "errors": errors}
    console.print_document({"ok": not exit_code, "exit_code": exit_code, **document})
    for error in outcome.errors:
        console.note(error.say(console.lang))
    if not outcome.removed and not outcome.errors:
        console.say(Text("no test failover is due for removal", "没有需要清除的隔离切换测试"))
    return exit_code
