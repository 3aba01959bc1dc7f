"""The build phase of a deployment: plans the stacks, asks for confirmation, saves the addresses, applies the plan."""

import os
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from functools import cached_property
from threading import Event

from govcloud.errors import GateRefused, Interrupted
from govcloud.text import Text, abbreviate_names
from stacks.engine.events import Op, RunOutcome
from stacks.image_files import image_hashes
from stacks.names import parse_department
from stacks.rollout.apply_stack import StackApplier
from stacks.rollout.backends import create_backends
from stacks.rollout.deployed_topology import read_manifest, save_deployed_topology
from stacks.rollout.effects import StackServer
from stacks.rollout.locking import lock_for_build, lock_workspace
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport, StackPlan, StackStatus, plan_refusals
from stacks.rollout.preview import DeployBackends, job_stage, make_plan
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.report import RunReport
from stacks.rollout.rolling import DeferredRestarts, merge_results
from stacks.rollout.run import JobResult, JobVerdict, StackAction, StackJob, run_jobs
from stacks.rollout.stop import interruptible_prompt
from stacks.rollout.terminal import Terminal
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import PushState
from stacks.store.site_lease import SiteLease
from topology.addressing import ledger
from topology.language.read_once import have_inputs_changed

BackendsFactory = Callable[[Workspace, RunOptions, Terminal], DeployBackends]
COUNTED_OPS = (Op.CREATE, Op.IMPORT, Op.UPDATE, Op.REPLACE, Op.DELETE)
_OP_LABELS = {
    Op.CREATE: Text("create", "新建"),
    Op.IMPORT: Text("import", "导入"),
    Op.UPDATE: Text("change", "修改"),
    Op.REPLACE: Text("replace", "替换"),
    Op.DELETE: Text("destroy", "销毁"),
}


def preview(
    workspace: Workspace, options: RunOptions, terminal: Terminal, make: BackendsFactory = create_backends
) -> PlanReport:
    """Return the plan of the changes that `deploy` would make, without changing anything at any site."""
    with lock_workspace(workspace, "govcloud plan", terminal.note, needed=False) as (stop, _):
        _warn_if_ledger_missing(workspace, terminal)
        report = make_plan(workspace, options, make(workspace, options, terminal), stop)
        raise_if_interrupted(stop)
        _warn_of_fenced(report, terminal)
        # Older releases kept no copy of the topology, and `plan` is the command that first fills a new backend.
        is_deployed = bool(report.stacks) and not (report.stacks_to_run or report.failed_stacks)
        if is_deployed and not read_manifest(workspace.home.folder).source:
            save_deployed_topology(workspace, terminal.note, defaults=1)
        return report


@contextmanager
def plan_build(
    workspace: Workspace, options: RunOptions, terminal: Terminal, make: BackendsFactory = create_backends
) -> Iterator[StackBuild]:
    """Lock the cloud for the block, and yield its planned build. Nothing has been changed yet.

    Raises GateRefused if another command is running, if deployed stacks have no local state, or if stateful resources
    would be destroyed without explicit permission.
    """
    started_at = time.monotonic()
    with lock_for_build(workspace, options, terminal.note) as (stop, push_state, site_lease):
        _warn_if_ledger_missing(workspace, terminal)
        backends = make(workspace, options, terminal)
        plan = make_plan(workspace, options, backends, stop)
        raise_if_interrupted(stop)
        _warn_of_fenced(plan, terminal)
        if refused := next(plan_refusals(plan), None):
            terminal.show(plan)
            raise refused
        if plan.missing_state_error:
            raise plan.missing_state_error
        yield StackBuild(workspace, options, terminal, backends, plan, stop, push_state, site_lease, started_at)


@dataclass
class StackBuild:
    """A plan for a cloud's stacks, and the results of applying it. It may be used only while the lock is held.

    `site_lease` is None if the whole cloud was locked from the start. `stop` is set by Ctrl-C.
    """

    workspace: Workspace
    options: RunOptions
    terminal: Terminal
    backends: DeployBackends
    plan: PlanReport
    stop: Event
    push_state: PushState
    site_lease: SiteLease | None
    started_at: float
    results: list[JobResult] = field(default_factory=list)

    @cached_property
    def stacks(self) -> list[StackPlan]:
        """The stacks that must run: those that are new, changed, unfinished or removed.

        If the outputs of a site's shared foundation stack may change, the site's unchanged department stacks run too.
        """
        changing_sites = {
            s.site for s in self.plan.stacks_to_run if s.kind == "foundation" and s.status is not StackStatus.REMOVED
        }
        return [
            s
            for s in self.plan.stacks
            if not s.error and (s.needs_run or s.site in changing_sites or (self.options.refresh and s.has_changes))
        ]

    @cached_property
    def restarts(self) -> DeferredRestarts:
        return DeferredRestarts(self.plan)

    @cached_property
    def board(self) -> ProgressBoard:
        """The progress of each site. Its clock starts on first use, so the wait for a confirmation does not count."""
        return ProgressBoard(expected_totals(self.plan, self.stacks))

    @property
    def needs_whole_cloud(self) -> bool:
        """Whether the build excludes all other machines, which it does from its confirmation on."""
        return self.plan.is_disruptive or not self.site_lease

    @property
    def can_apply_hosts_first(self) -> bool:
        """Whether hosts can be configured during the build: it disrupts nothing, and has stacks without hosts."""
        if self.site_lease or self.plan.is_disruptive or self.plan.failed_stacks:
            return False
        return bool(self.workspace.cloud.services) and len(self._list_host_stacks()) < len(self.stacks)

    def confirm(self) -> None:
        """Ask the user to confirm the plan, and then record its addresses and its topology as deployed."""
        if self.site_lease and self.plan.is_disruptive:  # two machines must not stop replicas of one service at once
            self.site_lease.extend_to_cloud()
            raise_if_interrupted(self.stop)
        _confirm(self.plan, self.options, self.terminal)
        _refuse_changed_inputs(self.workspace)
        ledger.write_ledger(ledger.ledger_path(self.workspace.source), self.workspace.addresses.ledger)
        self.save_topology()

    def release_copies(self) -> None:
        """Delete the movers in the networks, and our snapshots of the volumes, that the plan deletes or replaces."""
        sites, doomed = {stack.stack: stack.site for stack in self.stacks}, defaultdict[str, set[str]](set)
        for loss in self.plan.losses:
            if loss.stack in sites and loss.change.type.rpartition(":")[2] in {"Network", "Subnet", "Volume"}:
                doomed[sites[loss.stack]].add(loss.change.id)
        if doomed:
            self.backends.release_copies(doomed)

    def save_topology(self) -> None:
        with self.site_lease.pause_sync() if self.site_lease else nullcontext():
            save_deployed_topology(self.workspace, self.terminal.note)

    def upgrade_ledger(self) -> None:
        """Add the server IPs to an address ledger (the file of assigned addresses) that an older version wrote.

        This must happen before a topology change can reassign those IPs.
        """
        path = ledger.ledger_path(self.workspace.source)
        if path.exists() and os.access(path.parent, os.W_OK) and not (current := ledger.read_ledger(path)).servers:
            ledger.write_ledger(path, replace(current, servers=self.workspace.addresses.ledger.servers))

    def apply(self) -> None:
        """Apply the plan, except for the deferred restarts."""
        self.results += self._run(self.stacks, self._applier.apply_stack)

    def restart(self, servers: Sequence[StackServer]) -> bool:
        """Apply the deferred changes of these servers, and return whether that succeeded."""
        for server in servers:
            self.restarts.held[server.stack] -= {server.name}
        results = self._run(self.list_stacks_of(servers), self._applier.apply_stack)
        self.results += results
        return all(result.verdict is JobVerdict.DONE for result in results)

    def list_stacks_of(self, servers: Sequence[StackServer]) -> list[StackPlan]:
        by_name = {stack.stack: stack for stack in self.plan.stacks}
        return [by_name[name] for name in dict.fromkeys(server.stack for server in servers)]

    @contextmanager
    def apply_hosts_first(self) -> Iterator[bool]:
        """Apply the plan in the background. The block starts once the hosts' stacks are built, or the build has ended.

        Yields whether the hosts are built while other stacks are still running. Leaving the block waits for those.
        """
        awaited, woken, applier = self._list_host_stacks(), Event(), self._applier

        def apply_stack(stack: StackPlan, stop: Event) -> RunOutcome:
            outcome = applier.apply_stack(stack, stop)
            if outcome.ok:
                awaited.discard(stack.stack)
            if not awaited:
                woken.set()
            return outcome

        with ThreadPoolExecutor(1, "build") as pool:
            hosts_first = sorted(self.stacks, key=lambda one: one.stack not in awaited)
            building = pool.submit(self._run, hosts_first, apply_stack)
            building.add_done_callback(lambda _: self.board.finish())
            building.add_done_callback(lambda _: woken.set())
            with self.terminal.watch(self.board):
                woken.wait()
            yield not awaited and not building.done()
            with self.terminal.watch(self.board):
                results = {result.plan.stack: result for result in building.result()}
        self.results += [results[one.stack] for one in self.stacks]

    def report(self) -> RunReport:
        results = list(merge_results(self.results))
        report = build_run_report(self.workspace, self.plan, results, self.stop, self.started_at, self.backends)
        return replace(report, waiting=self.restarts.waiting, seconds=self.board.seconds) if self.stacks else report

    @cached_property
    def _applier(self) -> StackApplier:
        return StackApplier(self.workspace, self.plan, self.options, self.backends, self.board, self.restarts.held)

    def _list_host_stacks(self) -> set[str]:
        """Return the stacks that the hosts need: the foundations, and those of the departments that have services."""
        owners = {None, *(service.department for service in self.workspace.cloud.services.values())}
        return {one.stack for one in self.stacks if parse_department(one.stack) in owners}

    def _run(self, stacks: Sequence[StackPlan], action: StackAction) -> list[JobResult]:
        jobs = [StackJob(stack, job_stage(stack)) for stack in stacks]
        check_site = self.workspace.site_checker(self.backends.check_sites)
        return run_jobs(jobs, action, self.options.parallel, self.stop, check_site)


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


def _warn_of_fenced(plan: PlanReport, terminal: Terminal) -> None:
    for stack in (stack for stack in plan.stacks if stack.fenced):
        names = abbreviate_names(stack.fenced)
        terminal.note(
            Text(
                f"{stack.stack} is not checked for drift until the failback of {names.en}",
                f"{names.zh} 回切之前，不检查 {stack.stack} 的漂移",
            )
        )


def expected_totals(plan: PlanReport, stacks: Sequence[StackPlan]) -> Mapping[str, tuple[int, int]]:
    """Return the expected number of operations and of stacks for each site."""
    counts = Counter(stack.site for stack in stacks)
    return {site: (sum(n for op, n in plan.counts(site).items() if op in COUNTED_OPS), counts[site]) for site in counts}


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
    """The build uploads images as they are on disk, and would overwrite a ledger that arrived with an edit."""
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
