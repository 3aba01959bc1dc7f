"""Destroys a cloud: first the department stacks, then each site's shared foundation stack, and their state."""

import time
from collections.abc import Collection
from dataclasses import replace

from govcloud.errors import GateRefused, GovcloudError, OutsideFailed, StateMissing
from govcloud.text import Text
from stacks.rollout.apply_stack import StackApplier
from stacks.rollout.backends import create_backends
from stacks.rollout.deploy import BackendsFactory, build_run_report, expected_totals, raise_if_interrupted
from stacks.rollout.locking import lock_workspace
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlannedLoss, PlanReport, StackPlan, StackStatus, refuse_losing_existing
from stacks.rollout.preview import DeployBackends, job_stage, plan_deletions
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.records import BuildRecord
from stacks.rollout.report import RunReport
from stacks.rollout.run import StackJob, run_jobs
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.stop import interruptible_prompt
from stacks.rollout.terminal import Terminal
from stacks.rollout.unrecorded import blocked_stacks, find_unrecorded
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard
from stacks.stateful import is_stateful


def destroy(
    workspace: Workspace, options: RunOptions, terminal: Terminal, make: BackendsFactory = create_backends
) -> RunReport:
    """Delete every stack of the cloud at the selected sites and return the run report.

    Deployed stacks that have no local state are reported and left in place.

    Raises:
        GateRefused: another command or a test failover is running, or the plan was not confirmed. Nothing was changed.
    """
    started_at = time.monotonic()
    with lock_workspace(workspace, "govcloud destroy", terminal.note) as (stop, _):
        backends = make(workspace, options, terminal)
        plan = plan_destruction(workspace, options, backends)
        jobs = [StackJob(stack, job_stage(stack)) for stack in plan.stacks if not stack.error]
        if jobs:
            sites = {stack.site for stack in plan.stacks if not stack.error}
            _refuse_test_failovers(workspace, sites, backends)
            _confirm(plan, options, terminal)
            raise_if_interrupted(stop)
            backends.release_copies(dict.fromkeys(sorted(sites)))
        board = ProgressBoard(expected_totals(plan, [job.plan for job in jobs]))
        building = StackApplier(workspace, plan, options, backends, board)
        with terminal.watch(board):
            results = run_jobs(
                jobs, building.apply_stack, options.parallel, stop, workspace.site_checker(backends.check_sites)
            )
        return replace(build_run_report(workspace, plan, results, stop, started_at, backends), command="destroy")


def plan_destruction(workspace: Workspace, options: RunOptions, backends: DeployBackends) -> PlanReport:
    """Return a plan that deletes every stack at the selected sites. Stacks without local state become errors."""
    records = known_stacks(workspace.home)
    to_delete = [r for r in records.values() if not options.sites or r.site in workspace.sites]
    unreachable = backends.check_sites(workspace.entries(r.site for r in to_delete)) if to_delete else {}
    new = find_unrecorded(workspace, records, set(workspace.sites) - unreachable.keys(), backends.claims)
    # Name conflicts are not reported: an object with our name and another owner is not part of this cloud.
    blocked = blocked_stacks(workspace, records, new)
    skipped = {stack: error for stack, error in blocked.items() if isinstance(error, StateMissing | OutsideFailed)}
    stacks = (
        *(_plan_stack_deletion(record, backends, unreachable.get(record.site)) for record in to_delete),
        *(_plan_skipped_stack(workspace.shard(stack), error) for stack, error in skipped.items()),
    )
    losses = tuple(PlannedLoss(s.stack, c, holds_data=is_stateful(c.type)) for s in stacks for c in s.changes)
    refuse_losing_existing(workspace.cloud, losses)
    return PlanReport(workspace.cloud.name, workspace.digest, workspace.sites, stacks, losses)


def _plan_skipped_stack(shard: Shard, error: GovcloudError) -> StackPlan:
    return StackPlan(shard.stack, shard.site, shard.kind, StackStatus.NEW, error=error)


def _plan_stack_deletion(record: BuildRecord, backends: DeployBackends, trouble: GovcloudError | None) -> StackPlan:
    plan = StackPlan(record.stack, record.site, record.kind, StackStatus.REMOVED, error=trouble)
    if trouble:
        return plan
    try:
        return replace(plan, changes=tuple(plan_deletions(backends.engines(record).resources(record.stack))))
    except GovcloudError as error:
        return replace(plan, error=error)


def _refuse_test_failovers(workspace: Workspace, sites: Collection[str], backends: DeployBackends) -> None:
    """Raise GateRefused if a test failover still has resources, because its port would block a network's deletion."""
    for name in workspace.entries(sorted(sites)):
        for run in backends.test_failovers(name):
            command = f"govcloud drill remove-test-failover {workspace.source}"
            raise GateRefused(
                Text(
                    f"a test failover still has resources at {name}; nothing was changed",
                    f"一个隔离切换测试在 {name} 仍有资源；未做任何修改",
                ),
                code="test-failover-in-progress",
                where=run,
                fix=Text(f"remove the test failover first: {command}", f"请先清除：{command}"),
            )


def _confirm(plan: PlanReport, options: RunOptions, terminal: Terminal) -> None:
    terminal.show(plan)
    if options.yes:
        return
    count, stacks = len(plan.losses), len(plan.stacks)
    question = Text(
        f"this permanently destroys {count} resources in {stacks} stacks. Type the cloud's name ({plan.cloud}) to"
        " continue:",
        f"这将永久销毁 {stacks} 个堆栈中的 {count} 个资源。请输入云的名称（{plan.cloud}）以继续：",
    )
    with interruptible_prompt():
        confirmed = terminal.confirm(question, plan.cloud)
    if not confirmed:
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")
