"""`govcloud protect status` and `protect remove`."""

from collections import Counter
from collections.abc import Collection, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.terminal import create_terminal
from govcloud.console import Cell, Console, Table
from govcloud.durations import format_duration, format_limit
from govcloud.errors import AnswerNo
from govcloud.text import NOTHING, Text, abbreviate_names, join_texts
from govcloud.times import format_time
from topology.language.labels import VERDICTS

if TYPE_CHECKING:
    from health.protected_servers import ServerProtection, ServersReport
    from operations.protection.leftovers import Leftovers
    from stacks.recovery_points.catalogue import Note, RecoveryPoint

MAX_ROWS, MAX_ERRORS = 50, 5
_SERVER, _SITE = Text("server", "服务器"), Text("site", "数据中心")
_CONSISTENCY, _VERIFIED, _TESTED = (
    Text("consistency", "一致性"),
    Text("verified", "校验"),
    Text("test boot", "启动测试"),
)
_SERVER_COLUMNS = (
    *(_SERVER, Text("protection", "保护情况"), Text("real RPO", "实际 RPO"), _CONSISTENCY),
    *(Text("oldest", "最早"), _VERIFIED, _TESTED),
)
_POINT_COLUMNS = (Text("taken", "时间"), Text("usable", "可用"), _CONSISTENCY, _VERIFIED, _TESTED)
_LEFTOVER_COLUMNS = (_SERVER, Text("application", "应用"), _SITE, Text("what is left", "遗留内容"))
_CONSISTENCIES = {"crash": Text("crash", "崩溃一致"), "quiesced": Text("quiesced", "已静默")}


def show_status(console: Console, path: Path, applications: Collection[str]) -> int:
    """Print the servers of `applications` with their points, or all servers and the leftovers. Return the exit code."""
    from health.protected_servers import judge_servers
    from operations.protection.leftovers import find_leftovers
    from playbooks.controller.deployed_cloud import open_cloud

    deployed = open_cloud(path, console.note)
    servers = deployed.list_protected_servers(applications)
    report = judge_servers(deployed, servers, with_points=bool(applications))
    leftovers = None if applications else find_leftovers(deployed.cloud, servers)
    documents = report.document()
    for one in report.servers if applications else ():
        documents[one.server.id]["points"] = list(map(_describe_point, one.points))
    document = {"ok": not report.exit_code, "exit_code": report.exit_code, "servers": documents}
    console.print_document(document | {"leftovers": leftovers and leftovers.document(console.lang)})
    console.limit_width()
    _print_servers(console, report, None if applications else MAX_ROWS)
    for one in report.servers:
        console.print_table(Table(_POINT_COLUMNS, tuple(map(_build_point_row, one.points)), _name_points(one)))
    if leftovers and (leftovers.stored or leftovers.movers):
        title = Text(
            "\nNo longer protected; `govcloud protect remove` deletes these. A snapshot blocks its volume's deletion.",
            "\n以下内容已不受保护，可用 `govcloud protect remove` 删除。存在快照时无法删除其云硬盘。",
        )
        console.print_table(Table(_LEFTOVER_COLUMNS, tuple(_list_leftover_rows(leftovers)), title))
    for error in leftovers.errors if leftovers else ():
        what = error.what
        console.note(
            Text(
                f"{error.where} was not searched for leftovers: {what.en}",
                f"未检查 {error.where} 的遗留内容：{what.zh}",
            )
        )
    return report.exit_code


def _print_servers(console: Console, report: ServersReport, limit: int | None) -> None:
    servers = [one for alike in report.by_cause.values() for one in alike]
    counts = Counter(one.cause.label for one in servers)
    totals = join_texts(*(Text(f"{n:,} {label.en}", f"{n:,} 台{label.zh}") for label, n in counts.items()))
    totals = totals if servers else Text("no deployed application has `protect`", "没有已部署的应用设置了 `protect`")
    console.say(Text(f"{report.cloud.name}: {totals.en}", f"{report.cloud.name}：{totals.zh}"))
    console.print_table(Table(_SERVER_COLUMNS, tuple(map(_build_server_row, servers[:limit]))))
    if limit and (more := len(servers[limit:])):
        console.say(
            Text(f"{more:,} more: use --application or --json", f"另有 {more:,} 台：请使用 --application 或 --json")
        )
    for cause, alike in report.by_cause.items():
        if cause.state != "protected":
            names, reason = (
                abbreviate_names((one.server.label for one in alike), 3),
                join_texts(cause.reason, cause.fix),
            )
            console.say(Text(f"\n{names.en}: {reason.en}", f"\n{names.zh}：{reason.zh}"))
        errors = {one.error.what: one.error for one in alike if one.error}
        for error in list(errors.values())[:MAX_ERRORS]:
            console.say(error.say(console.lang))


def _build_server_row(one: ServerProtection) -> tuple[Cell, ...]:
    from health.protected_servers import find_real_rpo

    absent, age_s = "?" if one.cause.state == "unknown" else "-", find_real_rpo([one])
    age, limit = absent if age_s is None else format_duration(age_s), format_limit(one.server.application.rpo_s)
    return (
        f"{one.server.label}\n{one.name}".strip(),
        one.cause.label,
        Text(f"{age}\nof {limit.en}", f"{age}\n上限 {limit.zh}"),
        _CONSISTENCIES.get(one.consistency, absent),
        _format_age(one.oldest) if one.oldest else absent,
        *(_format_note(note, "\n") if note else absent for note in (one.verified, one.tested)),
    )


def _format_age(at: datetime) -> Text:
    age = format_duration((datetime.now(UTC) - at).total_seconds())
    return Text(f"{age} ago", f"{age} 前")


def _format_note(note: Note, separator: str = " ") -> Text:
    result, age = VERDICTS.get(note.result, Text(note.result, note.result)), _format_age(note.at)
    return Text(f"{result.en}{separator}{age.en}", f"{result.zh}{separator}{age.zh}")


def _name_points(one: ServerProtection) -> Text:
    name, target = f"{one.server.id} ({one.name})", one.server.target
    return Text(f"\nRecovery points of {name} at {target}", f"\n{name} 在 {target} 的恢复点")


def _build_point_row(point: RecoveryPoint) -> tuple[Cell, ...]:
    defect = Text("NO, damaged", "否，已损坏") if point.is_damaged else Text("NO, incomplete", "否，不完整")
    return (
        format_time(point.manifest.taken),
        Text("yes", "是") if point.is_usable else defect,
        _CONSISTENCIES[point.manifest.consistency],
        *(_format_note(note) if note else "-" for note in (point.notes.get("verified"), point.notes.get("tested"))),
    )


def _describe_point(point: RecoveryPoint) -> dict[str, Any]:
    from health.protected_servers import describe_note

    return {
        "id": point.id,
        "number": point.manifest.number,
        "taken": point.manifest.taken.isoformat(),
        "consistency": point.manifest.consistency,
        "usable": point.is_usable,
        "notes": {name: describe_note(note) for name, note in point.notes.items()},
    }


def _list_leftover_rows(leftovers: Leftovers) -> Iterator[tuple[Cell, ...]]:
    words = {"volumes": "云硬盘", "snapshots": "快照", "images": "镜像"}
    for application, storage in leftovers.stored:
        counts = ((en, zh, len(storage.select(en))) for en, zh in words.items())
        points = Text("RECOVERY POINTS", "恢复点") if storage.point_snapshots else NOTHING
        left = join_texts(points, *(Text(f"{en}: {n}", f"{zh}：{n}") for en, zh, n in counts if n))
        yield storage.server, application or "?", storage.api.site, left
    for api, department in leftovers.movers:
        yield f"mover-{department}-{api.site}", "-", api.site, Text("mover", "复制代理")


def remove_leftovers(
    console: Console, path: Path, applications: Collection[str], ids: Collection[str], *, yes: bool
) -> int:
    """Delete the leftovers of these applications and servers, or all. Return 5 if a site could not be read."""
    from operations.protection.leftovers import find_leftovers
    from operations.protection.metrics import publish_copy_metrics
    from playbooks.controller.deployed_cloud import open_cloud
    from stacks.recovery_points.movers import remove_mover
    from stacks.recovery_points.removal import refuse_failed_over
    from stacks.rollout.terminal import confirm_action

    deployed = open_cloud(path, console.note)
    found = find_leftovers(deployed.cloud, deployed.list_protected_servers(), applications, ids)
    for error in found.errors:
        console.note(error.say(console.lang))
    matched = {name for one in found.stored for name in (one.application, one.storage.server)}
    if (unmatched := sorted({*applications, *ids} - matched)) and not found.errors:
        raise AnswerNo(
            Text("it is still protected, or nothing is left of it", "它仍受保护，或已没有遗留内容"),
            code="leftover-not-found",
            where=", ".join(unmatched),
            fix=Text(
                "take its `protect` out of the topology; `govcloud protect status` then lists what is left",
                "请从拓扑中去掉其 `protect`；之后 `govcloud protect status` 会列出遗留内容",
            ),
        )
    refuse_failed_over(found.failed_over)
    if rows := tuple(_list_leftover_rows(found)):
        console.print_table(Table(_LEFTOVER_COLUMNS, rows), console.err)
        what = Text("this permanently deletes all that is listed above", "这将永久删除上面列出的全部内容")
        confirm_action(create_terminal(console), what, yes=yes)
    for _, storage in found.stored:
        storage.delete()
        name, site = storage.server, storage.api.site
        console.say(Text(f"deleted what {site} had of {name}", f"已删除 {name} 在 {site} 的遗留内容"))
    for api, department in found.movers:
        remove_mover(api, deployed.cloud.name, department)
        console.say(Text(f"deleted mover-{department}-{api.site}", f"已删除 mover-{department}-{api.site}"))
    if not rows and not found.errors:
        console.say(Text("there are no leftovers", "没有遗留内容"))
    publish_copy_metrics(deployed)  # this ends their alerts, even if the service that copied them is gone
    code = max((error.exit_code for error in found.errors), default=0)
    console.print_document({"ok": not code, "exit_code": code, **found.document(console.lang)})
    return code
