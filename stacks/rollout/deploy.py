"""Deploys a cloud: plans, runs safety checks, asks for confirmation, saves address assignments, builds, reports."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Event

from govcloud.errors import GateRefused, InputInvalid, Interrupted
from govcloud.text import Text
from stacks.engine.events import Op
from stacks.image_files import image_hashes
from stacks.reader_role import describe_withheld_role, list_withheld_sites
from stacks.rollout.apply_stack import StackApplier
from stacks.rollout.backends import create_backends
from stacks.rollout.build_lock import lock_for_build
from stacks.rollout.deployed_topology import collect_topology_files, read_manifest, save_deployed_topology
from stacks.rollout.hosts_first import build_hosts_first
from stacks.rollout.locking import lock_workspace
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport, StackPlan, StackStatus, plan_refusals
from stacks.rollout.preview import DeployBackends, job_stage, make_plan
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.report import RunReport
from stacks.rollout.rolling import NextServerSelector, RollingRestart, select_first_server
from stacks.rollout.run import JobResult, JobVerdict, StackAction, StackJob, run_jobs
from stacks.rollout.stop import interruptible_prompt
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.store.sharing import PushState, try_pull_state
from stacks.store.site_lease import SiteLease
from topology.addressing import ledger
from topology.language.read_once import freeze_inputs, have_inputs_changed

BackendsFactory = Callable[[Workspace, RunOptions, Terminal], DeployBackends]
DeployGate = Callable[[Workspace], None]
"""A function that checks the sites before anything is created, and raises GateRefused if deployment cannot work."""
COUNTED_OPS = (Op.CREATE, Op.IMPORT, Op.UPDATE, Op.REPLACE, Op.DELETE)
_OP_LABELS = {
    Op.CREATE: Text("create", "新建"),
    Op.IMPORT: Text("import", "导入"),
    Op.UPDATE: Text("change", "修改"),
    Op.REPLACE: Text("replace", "替换"),
    Op.DELETE: Text("destroy", "销毁"),
}


def preview(
    source: Path, options: RunOptions, terminal: Terminal, make: BackendsFactory = create_backends
) -> PlanReport:
    """Return the plan of the changes that `deploy` would make, without changing anything at any site."""
    workspace = _read_all_inputs(source, options, terminal)
    with lock_workspace(workspace, "govcloud plan", terminal.note, needed=False) as (stop, _):
        _warn_if_ledger_missing(workspace, terminal)
        report = make_plan(workspace, options, make(workspace, options, terminal), stop)
        raise_if_interrupted(stop)
        # Older releases kept no copy of the topology, and `plan` is the command that first fills a new backend.
        is_deployed = bool(report.stacks) and not (report.stacks_to_run or report.failed_stacks)
        if is_deployed and not read_manifest(workspace.home.folder).source:
            save_deployed_topology(workspace, terminal.note, defaults=1)
        return report


@freeze_inputs()
def deploy(
    source: Path,
    options: RunOptions,
    terminal: Terminal,
    make: BackendsFactory = create_backends,
    gate: DeployGate = lambda _: None,
    turn: NextServerSelector = select_first_server,
    prepare: Callable[[str], None] = lambda _: None,
    on_hosts_built: Callable[[Event, PushState], None] | None = None,
    *,
    confirms_later: bool = False,
) -> RunReport:
    """Build every stack that changed and return the run report.

    Servers that must restart do so one at a time, in the order that `turn` selects. `prepare` is called with the
    cloud's name after the plan is confirmed and before anything is built, if the whole cloud is locked.
    `on_hosts_built` may be called once, with the lock held, while the departments without hosts are still being built.
    With `confirms_later`, a topology that changes no stack is not saved as deployed; the caller does that.

    Raises:
        TopologyInvalid: the topology has errors.
        GateRefused: another command is running; deployed stacks have no local state; stateful resources would be
            destroyed without explicit permission; `gate` refused; the plan was not confirmed; or the topology changed
            after planning. Nothing was changed.
    """
    started_at = time.monotonic()
    workspace = _read_all_inputs(source, options, terminal)
    with lock_for_build(workspace, options, terminal.note) as (stop, push_state, site_lease):
        plan, backends = _plan_or_refuse(workspace, options, terminal, make, stop)
        gate(workspace)
        if not (jobs := select_jobs(plan, options)):
            _upgrade_ledger(workspace)
            if not confirms_later:
                _save_topology(workspace, site_lease, terminal)
            return build_run_report(workspace, plan, [], stop, started_at, backends)
        if site_lease and plan.is_disruptive:  # two machines must not stop replicas of one service at the same time
            site_lease.extend_to_cloud()
            raise_if_interrupted(stop)
        _confirm(plan, options, terminal)
        _refuse_changed_inputs(workspace)
        ledger.write_ledger(ledger.ledger_path(source), workspace.addresses.ledger)
        _save_topology(workspace, site_lease, terminal)
        if plan.is_disruptive or not site_lease:
            prepare(plan.cloud)
        board, rolling = ProgressBoard(expected_totals(plan, jobs)), RollingRestart(plan, turn, terminal.note)
        applier = StackApplier(workspace, plan, options, backends, board, rolling.held)

        def run(stacks: Sequence[StackPlan], action: StackAction = applier.apply_stack) -> list[JobResult]:
            jobs = [StackJob(stack, job_stage(stack)) for stack in stacks]
            return run_jobs(jobs, action, options.parallel, stop, workspace.site_checker(backends.check_sites))

        stacks = [job.plan for job in jobs]
        if on_hosts_built and not (site_lease or plan.is_disruptive or plan.failed_stacks):
            configure = partial(on_hosts_built, stop, push_state)
            results = build_hosts_first(workspace.cloud, stacks, run, applier.apply_stack, board, terminal, configure)
        else:
            with terminal.watch(board):
                results = rolling.run(run(stacks), run, stop)
        report = build_run_report(workspace, plan, results, stop, started_at, backends)
        return replace(report, waiting=rolling.waiting, seconds=board.seconds)


def _read_all_inputs(source: Path, options: RunOptions, terminal: Terminal) -> Workspace:
    """Read the topology and the files that it names, which `freeze_inputs` then keeps for the whole deployment."""
    reopen = partial(open_workspace, source, os.environ, options.sites, options.departments)
    workspace = reopen()
    if workspace.cloud.duties.supervise:
        before = list_withheld_sites(workspace.cloud, workspace.home)
        try_pull_state(workspace.home, terminal.note)  # another machine may have tested the supervisors' role
        if withheld := list_withheld_sites(workspace.cloud, workspace.home):
            terminal.note(describe_withheld_role(withheld))
        workspace = workspace if withheld == before else reopen()
    with suppress(InputInvalid):  # saving the files reports this
        collect_topology_files(workspace)
    return workspace


def _save_topology(workspace: Workspace, site_lease: SiteLease | None, terminal: Terminal) -> None:
    with site_lease.pause_sync() if site_lease else nullcontext():
        save_deployed_topology(workspace, terminal.note)


def _plan_or_refuse(
    workspace: Workspace, options: RunOptions, terminal: Terminal, make: BackendsFactory, stop: Event
) -> tuple[PlanReport, DeployBackends]:
    _warn_if_ledger_missing(workspace, terminal)
    backends = make(workspace, options, terminal)
    plan = make_plan(workspace, options, backends, stop)
    raise_if_interrupted(stop)
    if refused := next(plan_refusals(plan), None):
        terminal.show(plan)
        raise refused
    if plan.missing_state_error:
        raise plan.missing_state_error
    return plan, backends


def _upgrade_ledger(workspace: Workspace) -> None:
    """Add the server IPs to an address ledger (the file of assigned addresses) that an older version wrote.

    This must happen before a topology change can reassign those IPs.
    """
    path = ledger.ledger_path(workspace.source)
    if path.exists() and os.access(path.parent, os.W_OK) and not (current := ledger.read_ledger(path)).servers:
        ledger.write_ledger(path, replace(current, servers=workspace.addresses.ledger.servers))


def _warn_if_ledger_missing(workspace: Workspace, terminal: Terminal) -> None:
    """Warn if a deployed cloud's file of assigned addresses (the ledger) is missing, because addresses may change."""
    path = ledger.ledger_path(workspace.source)
    if path.exists() or not workspace.records.read():
        return
    terminal.note(
        Text(
            f"{path} is missing, so deployed resources may be assigned different addresses. Restore the file from a"
            " backup before you continue",
            f"缺少 {path}：已部署的资源可能被分配到其他地址。请先恢复该文件再继续",
        )
    )


def select_jobs(plan: PlanReport, options: RunOptions) -> list[StackJob]:
    """Return the stacks that a deploy must run: those that are new, changed, unfinished or removed.

    If the outputs of a site's shared foundation stack may change, the site's unchanged department stacks run too.
    """
    changing_sites = {
        s.site for s in plan.stacks_to_run if s.kind == "foundation" and s.status is not StackStatus.REMOVED
    }
    chosen = [
        s
        for s in plan.stacks
        if not s.error and (s.needs_run or s.site in changing_sites or (options.refresh and s.has_changes))
    ]
    return [StackJob(stack, job_stage(stack)) for stack in chosen]


def expected_totals(plan: PlanReport, jobs: list[StackJob]) -> Mapping[str, tuple[int, int]]:
    """Return the expected number of operations and of stacks for each site."""
    stacks = Counter(job.plan.site for job in jobs)
    return {site: (sum(n for op, n in plan.counts(site).items() if op in COUNTED_OPS), stacks[site]) for site in stacks}


def _confirm(plan: PlanReport, options: RunOptions, terminal: Terminal) -> None:
    terminal.show(plan)
    if options.yes:
        return
    total = sum((plan.counts(site) for site in {s.site for s in plan.stacks}), Counter[Op]())
    numbers = [(total[op], _OP_LABELS[op]) for op in COUNTED_OPS if total[op]]
    en = ", ".join(f"{label.en} {n}" for n, label in numbers) or "change nothing"
    zh = "，".join(f"{label.zh} {n}" for n, label in numbers) or "没有变更"
    question = Text(f"{plan.cloud}: {en}. Type yes to continue:", f"{plan.cloud}：{zh}。输入 yes 继续：")
    with interruptible_prompt():
        confirmed = terminal.confirm(question, "yes")
    if not confirmed:
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")


def _refuse_changed_inputs(workspace: Workspace) -> None:
    images = image_hashes(workspace.cloud, workspace.folder)
    if have_inputs_changed() or images != workspace.images:
        raise GateRefused(
            Text(
                "the topology or a file that it names changed after the plan was made; nothing was deployed",
                "计划之后拓扑或其引用的文件又有改动；未做任何修改",
            ),
            code="topology-changed-after-plan",
            where=str(workspace.source),
            fix=Text("run deploy again to see the new plan", "请重新执行 deploy 查看新计划"),
        )


def raise_if_interrupted(stop: Event) -> None:
    if stop.is_set():
        raise Interrupted(Text("interrupted before any change was made", "已中断，未做任何修改"), code="interrupted")


def build_run_report(
    workspace: Workspace,
    plan: PlanReport,
    results: list[JobResult],
    stop: Event,
    started_at: float,
    backends: DeployBackends,
) -> RunReport:
    """Return the report of a run. Stacks that were not attempted because planning failed count as failed."""
    unplanned = [JobResult(s, JobVerdict.FAILED, error=s.error) for s in plan.failed_stacks]
    ran = [*(result for result in results if not _is_noop_rerun(result)), *unplanned]
    names = {result.plan.stack for result in ran}
    return RunReport(
        cloud=workspace.cloud.name,
        command="deploy",
        sites=workspace.sites,
        ended=tuple(ran),
        unchanged=tuple((s.site, s.stack) for s in plan.stacks if s.stack not in names),
        seconds=time.monotonic() - started_at,
        interrupted=stop.is_set(),
        requests=backends.requests(),
        departments=plan.departments,
    )


def _is_noop_rerun(result: JobResult) -> bool:
    """Return whether an unchanged stack was run again and changed nothing, as after its site's foundation stack ran."""
    done = result.plan.status is StackStatus.UNCHANGED and result.verdict is JobVerdict.DONE
    return bool(done and result.outcome and not result.outcome.changes)
