"""Prints `govcloud status`: the verdict, then the problems, the services, the applications and the sites."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from commands.status.summary import (
    APPLICATION_LABELS,
    HEALTH_LABELS,
    StatusSummary,
    sort_applications,
    summarize_status,
)
from commands.tables import format_count
from govcloud.console import Cell, Console, Table
from govcloud.durations import format_duration
from govcloud.text import NOTHING, Text, abbreviate_names, join_texts
from govcloud.wrapping import MAX_WIDTH

if TYPE_CHECKING:
    from health.status.cloud import CloudStatus
    from health.status.report import EvaluatedView
    from stacks.rollout.status import SiteStatus

_STATUS, _SUMMARY = Text("status", "状态"), Text("summary", "概况")
_PROBLEM_COLUMNS = (Text("rule", "规则"), _STATUS, Text("subject", "对象"), Text("problem", "问题"))
_SERVICE_COLUMNS = (Text("name", "名称"), Text("kind", "类型"), _STATUS, _SUMMARY)
_APPLICATION_COLUMNS = (Text("application", "应用"), _STATUS, Text("protection", "保护情况"), _SUMMARY)
_SERVER_COLUMNS = (Text("servers", "服务器"), Text("protection", "保护情况"), Text("real RPO", "实际 RPO"), _SUMMARY)
_SITE_COLUMNS = (
    Text("site", "数据中心"),
    Text("role", "角色"),
    Text("APIs up", "可用 API"),
    Text("stacks", "堆栈"),
    Text("departments", "部门"),
    Text("servers up", "运行的服务器"),
    Text("last deploy", "最近部署"),
)
_STACK_LABELS = {
    "unchanged": Text("deployed", "已部署"),
    "changed": Text("changed", "已变更"),
    "new": Text("not deployed", "未部署"),
    "unfinished": Text("failed", "未完成"),
    "gone": Text("to remove", "待移除"),
}


def print_status(console: Console, status: CloudStatus, path: Path) -> int:
    """Print a status as text or JSON, and return its exit code."""
    summary, cloud = summarize_status(status, path), status.sites.cloud
    label, headline = summary.label, summary.headline
    console.say(Text(f"{cloud}: {label.en} ({headline.en})", f"{cloud}：{label.zh}（{headline.zh}）"))
    if summary.command:
        console.say(Text(f"Next: {summary.command}", f"下一步：{summary.command}"))
    return console.print_report(status, partial(build_status_tables, summary))


def build_status_tables(summary: StatusSummary, status: CloudStatus) -> Iterator[Table]:
    problems = ((one.rule, HEALTH_LABELS[one.verdict], one.subject, one.description) for one in summary.problems)
    services = map(_build_service_row, status.services.views if status.services else ())
    yield Table(_PROBLEM_COLUMNS, tuple(problems), Text("\nProblems", "\n问题"), MAX_WIDTH)
    yield Table(_SERVICE_COLUMNS, tuple(services), Text("\nServices and links", "\n服务与线路"), MAX_WIDTH)
    yield Table(
        _APPLICATION_COLUMNS, tuple(_list_application_rows(status)), Text("\nApplications", "\n应用"), MAX_WIDTH
    )
    yield Table(_SERVER_COLUMNS, tuple(_list_server_rows(status)), Text("\nCopied servers", "\n整机复制"), MAX_WIDTH)
    yield Table(_SITE_COLUMNS, tuple(map(build_site_row, status.sites.sites)), Text("\nSites", "\n数据中心"), MAX_WIDTH)


def _build_service_row(one: EvaluatedView) -> tuple[Cell, ...]:
    view, count = one.view, one.view.may_lose
    tolerance = Text(f"tolerates {count} failure{'s' * (count != 1)}", f"可容忍 {count} 个故障")
    summary = join_texts(view.summary(), NOTHING if count is None else tolerance, abbreviate_names(view.versions))
    return view.name, "link" if view.kind == "line" else view.kind, HEALTH_LABELS[one.verdict], summary


def _list_application_rows(status: CloudStatus) -> Iterator[tuple[Cell, ...]]:
    """Yield a row for each application that is probed or has a finding. The others are grouped by identical status."""
    alike: dict[tuple[Text, Text, Text], list[Text]] = {}
    for one in sort_applications(status):
        view, label, protection = one.view, APPLICATION_LABELS[one.health], one.view.protection
        title = protection.application.title
        if view.instances or one.findings:
            name = Text(*(view.name if words == view.name else f"{view.name}\n{words}" for words in title))
            summary = join_texts(view.summary(), NOTHING if protection.is_pass else protection.reason)
            yield name, label, protection.state.label, summary
        else:
            summary = join_texts(view.summary(), protection.reason if protection.cause == "copied" else NOTHING)
            alike.setdefault((label, protection.state.label, summary), []).append(title)
    for (label, state, summary), titles in alike.items():
        count = Text(f"{len(titles):,} application{'s' * (len(titles) > 1)}", f"{len(titles):,} 个应用")
        yield count, label, state, join_texts(summary, abbreviate_names(titles, 3))


def _list_server_rows(status: CloudStatus) -> Iterator[tuple[Cell, ...]]:
    """Yield one row for all servers with the same cause, with the worst of their real RPOs."""
    if not status.servers:
        return
    from health.protected_servers import find_real_rpo

    for cause, servers in status.servers.by_cause.items():
        rpo_s = find_real_rpo(servers)
        yield (
            f"{len(servers):,}",
            cause.label,
            "-" if rpo_s is None else format_duration(rpo_s),
            join_texts(cause.reason, cause.fix),
        )


def build_site_row(site: SiteStatus) -> tuple[Cell, ...]:
    """Return a site's row, in which `?` marks a value that could not be determined."""
    seen = site.observation
    apis = f"{sum(seen.services.values())}/{len(seen.services)}" if seen.services and not site.error else "?"
    projects, active, servers = map(format_count, (seen.projects, seen.active, seen.servers))
    stacks = (Text(*(f"{n} {word}" for word in _STACK_LABELS[kind])) for kind, n in site.stacks.items() if n)
    return (
        site.site,
        site.role,
        Text(f"{apis}, slow: {seen.seconds:.1f} s", f"{apis}，缓慢：{seen.seconds:.1f} 秒") if site.is_slow else apis,
        abbreviate_names(stacks),
        f"{projects}/{site.departments}",
        f"{active}/{servers}",
        site.deployed or Text("never", "从未"),
    )
