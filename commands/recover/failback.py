"""`govcloud protect failback`, and the output that it shares with a failover."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from commands.plan_text import MAY_LOSE, WILL_DO, build_section
from commands.recover.execution import require_confirmation, say_lines
from govcloud.console import Console
from govcloud.durations import format_duration
from govcloud.text import Text

if TYPE_CHECKING:
    from inventories.protected_servers import ProtectedServer
    from operations.protection.failback import ServerReturn
    from operations.protection.failover import MoveResult, ShowProgress
    from operations.protection.failover_plan import ServerState
    from playbooks.host.calls import Progress


def run_failback(console: Console, path: Path, application: str, *, plan_only: bool, yes: bool) -> int:
    from operations.protection.failback import fail_back, plan_failback
    from operations.protection.failover import MoveResult
    from operations.protection.failover_journal import share_journals
    from operations.protection.movers import MoverFleet
    from playbooks.controller.deployed_cloud import open_cloud

    console.limit_width()
    deployed, result = open_cloud(path, console.note), MoveResult()
    with MoverFleet(deployed) as fleet:
        returns = plan_failback(fleet, application)
        say_lines(console, build_section(WILL_DO, _describe_actions(returns)))
        say_lines(console, build_section(MAY_LOSE, _describe_losses(returns)))
        if not plan_only:
            if not yes:
                require_confirmation(console, Text("Run this plan? (yes/no)", "执行该方案？(yes/no)"))
            try:
                fail_back(fleet, returns, show_progress(console), result)
            finally:
                print_move(console, result, [one.state for one in returns])
            share_journals(deployed)
    planned = {
        one.server.id: {"phase": one.state.failover and one.state.failover.phase, "old": one.old} for one in returns
    }
    console.print_document(
        {"ok": True, "exit_code": 0, "planned": planned, "run": None if plan_only else asdict(result)}
    )
    return 0


def _describe_actions(returns: Sequence[ServerReturn]) -> Iterator[Text]:
    for one in returns:
        name, source, target = one.state.name, one.server.site, one.server.target
        if one.must_send and not one.server.application.spec.servers:
            yield Text(
                f"{name}: save its disks at {source}, send the copy's changes into them, stop the copy, send the rest,"
                " and rebuild the server",
                f"{name}：保存其在 {source} 的磁盘，把副本的变化写入其中，关闭副本并传完剩余部分，再重建该服务器",
            )
        elif one.must_send:
            yield Text(
                f"{name}: send the copy's changes to {source}, stop it, send the rest, and start a successor there",
                f"{name}：把副本的变化传回 {source}，关闭副本并传完剩余部分，再在该中心启动接替的服务器",
            )
        elif one.failover.is_at_target:
            yield Text(f"{name}: start the old server at {source}", f"{name}：启动 {source} 的原服务器")
        else:
            yield Text(f"{name}: finish its interrupted failback", f"{name}：完成中断的回切")
    yield Text(f"make new points, and then delete the copies at {target}", f"创建新的恢复点，随后删除 {target} 的副本")


def _describe_losses(returns: Sequence[ServerReturn]) -> Iterator[Text]:
    for one in returns:
        name, target = one.state.name, one.server.target
        if one.failover.is_at_target and not one.has_data:
            yield Text(
                f"{name}: {target} has no volumes of a copy, so nothing that a copy wrote comes back",
                f"{name}：{target} 上已没有副本的云硬盘，副本写入的数据不会迁回",
            )
        elif not one.server.application.spec.servers:
            yield Text(
                f"{name}: nothing; an image and a snapshot of its old disks keep the writes that the failover lost",
                f"{name}：无；其原磁盘的镜像和快照中保留着切换时丢失的写入",
            )
        else:
            yield Text(
                f"{name}: nothing; the old server stays stopped, with the writes that the failover lost",
                f"{name}：无；原服务器保持关机，其中保留着切换时丢失的写入",
            )


def show_progress(console: Console) -> ShowProgress:
    def show(server: ProtectedServer, progress: Progress) -> None:
        if progress.total:
            console.note(f"{server.label}: {progress.done >> 20:,} / {progress.total >> 20:,} MiB")

    return show


def print_move(console: Console, result: MoveResult, states: Sequence[ServerState]) -> None:
    """Print the servers that were started, and what the network team must change."""
    for state in (state for state in states if state.server.id in result.servers):
        started = result.servers[state.server.id]
        name, server, took = state.name, started["id"], format_duration(started["seconds"])
        console.say(Text(f"{name}: Nova started {server} after {took}", f"{name}：{took} 后 Nova 已启动 {server}"))
    lines = [route.describe() for route in result.routes]
    lines += (
        Text(f"the floating address {old} is now {new}", f"浮动 IP {old} 现为 {new}")
        for old, new in result.floating.items()
    )
    say_lines(console, build_section(Text("For the network team", "请网络团队执行"), lines))
    if result.journal:
        console.say(Text(f"journal: {result.journal}", f"日志：{result.journal}"))
        show = f"govcloud report show {result.journal.parent.name}"
        console.say(Text(f"report: {show}", f"报告：{show}"))
