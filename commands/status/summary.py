"""The verdict, the problems and the next command, as `status` and the dashboard both show them."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from govcloud.text import NOTHING, Text, abbreviate_names, join_texts

if TYPE_CHECKING:
    from health.status.cloud import CloudStatus
    from health.status.report import EvaluatedApplication, HealthReport

HEALTH_LABELS = {
    "fail": Text("UNHEALTHY", "异常"),
    "unknown": Text("unknown", "未知"),
    "warning": Text("warning", "警告"),
    "pass": Text("healthy", "健康"),
}
APPLICATION_LABELS = {
    "down": Text("DOWN", "中断"),
    "unhealthy": Text("UNHEALTHY", "异常"),
    "unknown": Text("unknown", "未知"),
    "running": Text("running", "运行中"),
    "healthy": Text("healthy", "健康"),
    "not-probed": Text("not probed", "未探测"),
}
"""The keys of both tables are in the order in which their rows are shown."""
_UNFINISHED = {
    "plan": Text("A PLAN IS UNFINISHED", "有未完成的方案"),
    "drill": Text("A DRILL IS UNFINISHED", "有未完成的演练"),
    "restore": Text("A RESTORE IS UNFINISHED", "有未完成的恢复"),
    "rotation": Text("A ROTATION IS UNFINISHED", "有未完成的密钥轮换"),
    "deployment": Text("A DEPLOYMENT IS UNFINISHED", "有未完成的部署"),
}


class StatusProblem(NamedTuple):
    """One line of the list of problems. `verdict` is a key of HEALTH_LABELS, and `places` are hosts or sites."""

    verdict: str
    subject: str
    message: Text
    rule: str = ""
    places: tuple[str, ...] = ()

    @property
    def description(self) -> Text:
        where, message = abbreviate_names(self.places, 3), self.message
        return Text(f"{where.en}: {message.en}", f"{where.zh}：{message.zh}") if self.places else message


class StatusSummary(NamedTuple):
    """The first lines of a status. `verdict` is pass, fail or unknown, and `command` is what to run next, if any."""

    verdict: str
    headline: Text
    problems: tuple[StatusProblem, ...]
    command: str = ""

    @property
    def label(self) -> Text:
        return Text(*(word.upper() for word in HEALTH_LABELS[self.verdict]))


def summarize_status(status: CloudStatus, path: Path) -> StatusSummary:
    """Return the verdict that the exit code and the health rules imply, with the most serious problem first."""
    health, topology = status.services, shlex.quote(str(path))
    lost = health.unreachable_sites if health else ()
    problems = (
        *(
            StatusProblem("unknown", site, Text("no host of this site answers", "该中心的主机均无应答"))
            for site in lost
        ),
        *sorted(_list_problems(status), key=lambda problem: list(HEALTH_LABELS).index(problem.verdict)),
    )
    if health is None and (status.has_services or not any(site.deployed for site in status.sites.sites)):
        headline = Text("this machine has no record of a finished deployment", "本机没有已完成部署的记录")
        return StatusSummary("unknown", headline, problems, f"govcloud plan {topology}")
    if not status.exit_code:
        repeat = next((one.command for one in status.unfinished), "")
        return StatusSummary("pass", _describe_healthy_cloud(status, problems), problems, repeat)
    verdict = "fail" if health and health.exit_code == 1 else "unknown"
    command = "recover" if health and health.findings else "preflight"
    return StatusSummary(verdict, _describe_failure(status, lost, problems), problems, f"govcloud {command} {topology}")


def sort_applications(status: CloudStatus) -> list[EvaluatedApplication]:
    order = {health: number for number, health in enumerate(APPLICATION_LABELS)}
    return sorted(status.applications, key=lambda one: order[one.health])


def _describe_healthy_cloud(status: CloudStatus, warnings: tuple[StatusProblem, ...]) -> Text:
    total, protected = len(status.applications), sum(one.view.protection.is_pass for one in status.applications)
    share = Text(f"protected applications: {protected:,} of {total:,}", f"{total:,} 个应用中 {protected:,} 个已保护")
    count = len(warnings) - _count_saved_writes(warnings) - len(status.unfinished)
    return join_texts(
        NOTHING if warnings else Text("all checks pass", "所有检查均通过"),
        _describe_saved_writes(warnings),
        *dict.fromkeys(_UNFINISHED[one.kind] for one in status.unfinished),
        Text(f"{count} warning{'s' * (count > 1)}", f"{count} 个警告") if count else NOTHING,
        share if total else NOTHING,
    )


def _count_saved_writes(problems: tuple[StatusProblem, ...]) -> int:
    from health.verdicts import SAVED_WRITE_RULES

    return sum(problem.rule in SAVED_WRITE_RULES for problem in problems)


def _describe_saved_writes(problems: tuple[StatusProblem, ...]) -> Text:
    return Text("SAVED WRITES AWAIT REVIEW", "有已保存的写入待核对") if _count_saved_writes(problems) else NOTHING


def _describe_failure(status: CloudStatus, lost: tuple[str, ...], problems: tuple[StatusProblem, ...]) -> Text:
    count, sites = sum(problem.verdict != "warning" for problem in problems), abbreviate_names(lost, 3)
    down = sum(one.health == "down" for one in status.applications)
    return join_texts(
        Text(f"{sites.en} unreachable", f"{sites.zh} 不可达") if lost else NOTHING,
        Text(f"{down} application{'s' * (down > 1)} down", f"{down} 个应用中断") if down else NOTHING,
        Text(f"{count} problem{'s' * (count > 1)}", f"{count} 个问题"),
        _describe_saved_writes(problems),
        *dict.fromkeys(_UNFINISHED[one.kind] for one in status.unfinished),
    )


def _list_problems(status: CloudStatus) -> Iterator[StatusProblem]:
    report = status.sites
    errors = [("unknown", report.cloud, status.trouble), *(("unknown", f"{s.site} API", s.error) for s in report.sites)]
    errors += [("warning", report.cloud, error) for error in (report.missing_state_error, report.unverified)]
    for verdict, subject, error in errors:
        if error:
            yield StatusProblem(verdict, subject, join_texts(error.what, error.fix))
    for one in status.unfinished:
        finish = Text(f"to finish it: {one.command}", f"完成命令：{one.command}")
        yield StatusProblem("warning", one.subject, join_texts(one.message, finish if one.command else NOTHING))
    if status.services:
        yield from _group_findings(status.services)
    yield from _list_server_problems(status)


def _list_server_problems(status: CloudStatus) -> Iterator[StatusProblem]:
    """Yield a warning for each way in which copies have broken. A server that is not protected yet is none."""
    if not (report := status.servers):
        return
    if report.error:
        yield StatusProblem("warning", "protect", join_texts(report.error.what, report.error.fix))
    hint = Text("see `govcloud protect status`", "请查看 `govcloud protect status`")
    for cause, servers in report.by_cause.items():
        if cause.name not in {"tested", "untested", "no-point"}:
            places = tuple(one.server.label for one in servers)
            yield StatusProblem("warning", "protect", join_texts(cause.reason, hint), places=places)


def _group_findings(health: HealthReport) -> Iterator[StatusProblem]:
    """Yield one problem for all hosts with the same finding. Omit unknown results at unreachable sites."""
    alike: dict[StatusProblem, list[str]] = {}
    for one in health.findings + health.warnings:
        if one.verdict != "unknown" or health.find_site(one) not in health.unreachable_sites:
            alike.setdefault(StatusProblem(str(one.verdict), one.subject, one.message, one.rule), []).append(one.where)
    return (problem._replace(places=tuple(filter(None, places))) for problem, places in alike.items())
