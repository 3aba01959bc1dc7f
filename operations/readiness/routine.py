"""Readiness checks of the routine that keeps a cloud recoverable: timers, drills and alerts."""

from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from dr_drills.drills.scheduled_runs import read_scheduled_runs, select_last_runs
from dr_drills.drills.window import find_next_scheduled_time
from dr_drills.evidence.report.history import read_drill_reports
from govcloud.errors import GateRefused
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.text import Text
from health.verdicts import Verdict
from operations.readiness.data import convert_findings
from operations.readiness.evidence import ReadinessProblem, RecoveryEvidence
from stacks.rollout.locking import lock_cloud
from topology.kinds.monitoring import is_alerting
from topology.language.time_zones import drill_calendars

RENEWAL_RECORD = "last-renewal"
MAX_RENEWAL_AGE, MAX_DRILL_AGE = timedelta(days=3), timedelta(days=365)
CERTIFICATE_RULE = "S73"


def record_renewal_run(home: StateDirectory, note: Callable[[Text], None]) -> None:
    """Record in the shared state that the daily renewal has succeeded, so that other machines can see it too."""
    with suppress(GateRefused), lock_cloud(home, "govcloud secrets renew", note, needed=False):
        write_atomically(home.folder / RENEWAL_RECORD, datetime.now(UTC).isoformat())


def check_renewal(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    last = datetime.min.replace(tzinfo=UTC)
    with suppress(FileNotFoundError, ValueError):
        last = datetime.fromisoformat((evidence.workspace.home.folder / RENEWAL_RECORD).read_text(encoding="ascii"))
    if evidence.now - last > MAX_RENEWAL_AGE:
        days = MAX_RENEWAL_AGE.days
        message = Text(f"the daily renewal has not succeeded in {days} days", f"每日续期已有 {days} 天未成功执行")
        first = Text("enable the units of `govcloud timers`", "请启用 `govcloud timers` 生成的单元")
        fix = evidence.suggest("secrets renew", "--due", "--yes", first=first)
        yield ReadinessProblem(Verdict.FAIL, "", message, fix)
    yield from convert_findings(
        evidence, (one for one in evidence.hosts.health.findings if one.rule == CERTIFICATE_RULE)
    )


def check_drills(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    workspace, now = evidence.workspace, evidence.now
    if not any(
        report.get("verdict") == "pass" and now - datetime.fromisoformat(report["ended"]) <= MAX_DRILL_AGE
        for report in read_drill_reports(workspace.home)
        if report.get("level") != "tabletop" and "incident" not in report
    ):
        message = Text("no drill has passed in the last year", "最近一年没有通过的演练")
        yield ReadinessProblem(Verdict.FAIL, "", message, evidence.suggest("drill list"))
    last_runs = select_last_runs(read_scheduled_runs(workspace.home))
    built = max((datetime.fromisoformat(record.at) for record in workspace.records.read().values()), default=now)
    for name, calendar in drill_calendars(workspace.cloud).items():
        run = last_runs.get(name)
        due = find_next_scheduled_time(calendar, run.began if run else built)
        fix = evidence.suggest("drill run", name, first=Text("check its timer", "请检查其定时器"))
        if due and now > due + timedelta(seconds=workspace.cloud.drills[name].window):
            message = Text(f"it was due on {due:%Y-%m-%d} and has not run", f"应于 {due:%Y-%m-%d} 执行，但未执行")
            yield ReadinessProblem(Verdict.FAIL, name, message, fix)
        elif run is None:
            message = Text("it has not been due yet, so its timer is untested", "尚未到期，其定时器未经检验")
            yield ReadinessProblem(Verdict.WARNING, name, message, evidence.suggest("timers"))
        elif run.outcome != "passed":
            message = Text(f"its last run did not pass ({run.code})", f"最近一次执行未通过（{run.code}）")
            yield ReadinessProblem(Verdict.FAIL, name, message, evidence.suggest("drill history"))


def check_alerts(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    if not any(map(is_alerting, evidence.workspace.cloud.services.values())):
        first = Text("add a service of kind monitoring with a receiver", "请添加带接收方的 monitoring 服务")
        message = Text("no alert is sent to anybody", "告警不会发送给任何人")
        yield ReadinessProblem(Verdict.FAIL, "", message, evidence.suggest("deploy", first=first))
        return
    rows = (row for row in evidence.hosts.health.views if row.view.kind == "monitoring")
    yield from convert_findings(evidence, (finding for row in rows for finding in row.findings))
