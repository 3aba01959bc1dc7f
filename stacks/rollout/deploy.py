"""Deploys a cloud: plans, checks the gates, asks for confirmation, writes the ledger, builds, and reports."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from threading import Event

from govcloud.errors import GateRefused, Interrupted
from govcloud.text import Text
from stacks.engine.events import Op
from stacks.image_files import image_contents
from stacks.rollout.act import Building
from stacks.rollout.backends import backends_of
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport, StackPlan, Standing, refusals
from stacks.rollout.preview import Backends, make_plan, stage_of
from stacks.rollout.progress import Board
from stacks.rollout.report import RunReport
from stacks.rollout.rolling import Rolling, Turn, first_of
from stacks.rollout.run import Ended, Job, Verdict, run_jobs
from stacks.rollout.stop import asking
from stacks.rollout.terminal import Terminal
from stacks.rollout.working import at_work
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.store.joining import keep_topology
from topology.addressing import ledger
from topology.load import read

MakeBackends = Callable[[Workspace, RunOptions, Terminal], Backends]
Gate = Callable[[Workspace], None]
"""Checks the sites before anything is created. Raises GateRefused if the cloud cannot be built there."""
COUNTED = (Op.CREATE, Op.IMPORT, Op.UPDATE, Op.REPLACE, Op.DELETE)
_WORDS = {
    Op.CREATE: Text("create", "新建"),
    Op.IMPORT: Text("import", "导入"),
    Op.UPDATE: Text("change", "修改"),
    Op.REPLACE: Text("replace", "替换"),
    Op.DELETE: Text("destroy", "销毁"),
}


def preview(source: Path, options: RunOptions, terminal: Terminal, make: MakeBackends = backends_of) -> PlanReport:
    """Return what `deploy` would do; changes nothing at any site."""
    workspace = open_workspace(source, os.environ, options.sites)
    with at_work(workspace, "govcloud plan", terminal.note, needed=False) as stop:
        _tell_lost_ledger(workspace, terminal)
        report = make_plan(workspace, options, make(workspace, options, terminal), stop)
        refuse_stopped(stop)
        return report


def deploy(
    source: Path,
    options: RunOptions,
    terminal: Terminal,
    make: MakeBackends = backends_of,
    gate: Gate = lambda _: None,
    turn: Turn = first_of,
    prepare: Callable[[str], None] = lambda _: None,
) -> RunReport:
    """Build every stack that changed and return the run report.

    Servers that must restart do so one at a time, in the order that `turn` selects. `prepare` is called with the
    cloud's name after the plan is confirmed and before anything is built.

    Raises:
        TopologyInvalid: the topology has errors.
        GateRefused: another command is running; deployed stacks have no local state; stateful resources would be
            destroyed without explicit permission; `gate` refused; the plan was not confirmed; or the topology changed
            after planning. Nothing was changed.
    """
    began = time.monotonic()
    workspace = open_workspace(source, os.environ, options.sites)
    with at_work(workspace, "govcloud deploy", terminal.note) as stop:
        _tell_lost_ledger(workspace, terminal)
        backends = make(workspace, options, terminal)
        plan = make_plan(workspace, options, backends, stop)
        refuse_stopped(stop)
        if refused := next(refusals(plan), None):
            terminal.show(plan)
            raise refused
        if plan.stateless:
            raise plan.stateless
        gate(workspace)
        if not (jobs := jobs_of(plan, options)):
            _complete_ledger(workspace)
            return report_of(workspace, plan, [], stop, began, backends)
        _confirm(plan, options, terminal)
        _refuse_race(workspace)
        ledger.write(ledger.path_for(source), workspace.addresses.ledger)
        keep_topology(workspace)
        prepare(plan.cloud)
        began = time.monotonic()
        board, rolling = Board(expected(plan, jobs)), Rolling(plan, turn, terminal.note)
        building = Building(workspace, plan, options, backends, board, rolling.held)

        def run(stacks: Sequence[StackPlan]) -> list[Ended]:
            jobs = [Job(stack, stage_of(stack)) for stack in stacks]
            return run_jobs(jobs, building.act, options.parallel, stop, workspace.alive(backends.reach))

        with terminal.watch(board):
            ended = rolling.run(run([job.plan for job in jobs]), run, stop)
        return replace(report_of(workspace, plan, ended, stop, began, backends), waiting=rolling.waiting)


def _complete_ledger(workspace: Workspace) -> None:
    """Add server addresses to an older-format ledger, before a topology change can reassign them."""
    path = ledger.path_for(workspace.source)
    if path.exists() and os.access(path.parent, os.W_OK) and not (held := ledger.read(path)).servers:
        ledger.write(path, replace(held, servers=workspace.addresses.ledger.servers))


def _tell_lost_ledger(workspace: Workspace, terminal: Terminal) -> None:
    """Warn if a deployed cloud has no address ledger, because the plan may then assign different addresses."""
    path = ledger.path_for(workspace.source)
    if path.exists() or not workspace.records.read():
        return
    terminal.note(
        Text(
            f"{path} is missing, so deployed resources may be assigned different addresses. Restore the file from a"
            " backup before you continue",
            f"缺少 {path}：已部署的资源可能被分配到其他地址。请先恢复该文件再继续",
        )
    )


def jobs_of(plan: PlanReport, options: RunOptions) -> list[Job]:
    """Return the stacks to run, including unchanged departments at sites whose foundation may change its outputs."""
    moving = {s.site for s in plan.acting if s.kind == "foundation" and s.standing is not Standing.GONE}
    chosen = [s for s in plan.stacks if not s.trouble and (s.acts or s.site in moving or (options.refresh and s.moves))]
    return [Job(stack, stage_of(stack)) for stack in chosen]


def expected(plan: PlanReport, jobs: list[Job]) -> Mapping[str, tuple[int, int]]:
    """Return the expected number of operations and of stacks for each site."""
    stacks = Counter(job.plan.site for job in jobs)
    return {site: (sum(n for op, n in plan.counts(site).items() if op in COUNTED), stacks[site]) for site in stacks}


def _confirm(plan: PlanReport, options: RunOptions, terminal: Terminal) -> None:
    terminal.show(plan)
    if options.yes:
        return
    total = sum((plan.counts(site) for site in {s.site for s in plan.stacks}), Counter[Op]())
    numbers = [(total[op], _WORDS[op]) for op in COUNTED if total[op]]
    en = ", ".join(f"{word.en} {n}" for n, word in numbers) or "change nothing"
    zh = "，".join(f"{word.zh} {n}" for n, word in numbers) or "没有变更"
    question = Text(f"{plan.cloud}: {en}. Type yes to continue:", f"{plan.cloud}：{zh}。输入 yes 继续：")
    with asking():
        sure = terminal.confirm(question, "yes")
    if not sure:
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")


def _refuse_race(workspace: Workspace) -> None:
    images = image_contents(workspace.cloud, workspace.folder)
    if read(workspace.source).digest != workspace.digest or images != workspace.images:
        raise GateRefused(
            Text(
                "the topology or an image changed after the plan was made; nothing was deployed",
                "计划之后拓扑或镜像又有改动；未做任何修改",
            ),
            code="topology-changed-after-plan",
            where=str(workspace.source),
            fix=Text("run deploy again to see the new plan", "请重新执行 deploy 查看新计划"),
        )


def refuse_stopped(stop: Event) -> None:
    if stop.is_set():
        raise Interrupted(Text("interrupted before any change was made", "已中断，未做任何修改"), code="interrupted")


def report_of(
    workspace: Workspace, plan: PlanReport, ended: list[Ended], stop: Event, began: float, backends: Backends
) -> RunReport:
    """Return the report of a run. Stacks that were not attempted because planning failed count as failed."""
    troubled = [Ended(s, Verdict.FAILED, error=s.trouble) for s in plan.troubles]
    ran = [*(end for end in ended if not _followed_for_nothing(end)), *troubled]
    names = {end.plan.stack for end in ran}
    return RunReport(
        cloud=workspace.cloud.name,
        command="deploy",
        sites=workspace.sites,
        ended=tuple(ran),
        unchanged=tuple((s.site, s.stack) for s in plan.stacks if s.stack not in names),
        seconds=time.monotonic() - began,
        interrupted=stop.is_set(),
        requests=backends.requests(),
    )


def _followed_for_nothing(end: Ended) -> bool:
    """Return whether a department ran only because its foundation did, and nothing in it changed."""
    done = end.plan.standing is Standing.UNCHANGED and end.verdict is Verdict.DONE
    return bool(done and end.outcome and not end.outcome.changes)
