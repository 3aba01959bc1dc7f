"""Destroys a cloud: first the department stacks, then the foundation stacks they depend on, and their state."""

from __future__ import annotations

import os
import time
from dataclasses import replace
from pathlib import Path

from govcloud.errors import GateRefused, GovcloudError, OutsideFailed, StateMissing
from govcloud.text import Text
from stacks.rollout.act import Building
from stacks.rollout.backends import backends_of
from stacks.rollout.deploy import MakeBackends, expected, refuse_stopped, report_of
from stacks.rollout.options import RunOptions
from stacks.rollout.ownership import barred, find_unrecorded
from stacks.rollout.plan import Loss, PlanReport, StackPlan, Standing
from stacks.rollout.preview import Backends, deletions, stage_of
from stacks.rollout.progress import Board
from stacks.rollout.records import Record
from stacks.rollout.report import RunReport
from stacks.rollout.run import Job, run_jobs
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.stop import asking
from stacks.rollout.terminal import Terminal
from stacks.rollout.working import at_work
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.shards import Shard
from stacks.stateful import is_stateful


def destroy(source: Path, options: RunOptions, terminal: Terminal, make: MakeBackends = backends_of) -> RunReport:
    """Delete every stack of the cloud at the selected sites and return the run report.

    Deployed stacks that have no local state are reported and left in place.

    Raises:
        GateRefused: another command is running, or the plan was not confirmed. Nothing was changed.
    """
    began = time.monotonic()
    workspace = open_workspace(source, os.environ, options.sites)
    with at_work(workspace, "govcloud destroy", terminal.note) as stop:
        backends = make(workspace, options, terminal)
        plan = plan_destruction(workspace, options, backends)
        jobs = [Job(stack, stage_of(stack)) for stack in plan.stacks if not stack.trouble]
        if jobs:
            _confirm(plan, options, terminal)
            refuse_stopped(stop)
        board = Board(expected(plan, jobs))
        building = Building(workspace, plan, options, backends, board)
        with terminal.watch(board):
            ended = run_jobs(jobs, building.act, options.parallel, stop, workspace.alive(backends.reach))
        return replace(report_of(workspace, plan, ended, stop, began, backends), command="destroy")


def plan_destruction(workspace: Workspace, options: RunOptions, backends: Backends) -> PlanReport:
    """Return a plan that deletes every stack at the selected sites. Stacks without local state become errors."""
    records = known_stacks(workspace.home)
    doomed = [r for r in records.values() if not options.sites or r.site in workspace.sites]
    dead = backends.reach(workspace.entries(r.site for r in doomed)) if doomed else {}
    new = find_unrecorded(workspace, records, set(workspace.sites) - dead.keys(), backends.claims)
    # Name conflicts are not reported: an object with our name and another owner is not part of this cloud.
    troubles = barred(workspace, records, new)
    left = {stack: why for stack, why in troubles.items() if isinstance(why, StateMissing | OutsideFailed)}
    stacks = (
        *(_doomed(record, backends, dead.get(record.site)) for record in doomed),
        *(_left(workspace.shard(stack), why) for stack, why in left.items()),
    )
    lost = tuple(Loss(s.stack, c, holds_data=is_stateful(c.type)) for s in stacks for c in s.changes)
    return PlanReport(workspace.cloud.name, workspace.digest, workspace.sites, stacks, lost)


def _left(shard: Shard, trouble: GovcloudError) -> StackPlan:
    return StackPlan(shard.stack, shard.site, shard.kind, Standing.NEW, trouble=trouble)


def _doomed(record: Record, backends: Backends, trouble: GovcloudError | None) -> StackPlan:
    plan = StackPlan(record.stack, record.site, record.kind, Standing.GONE, trouble=trouble)
    if trouble:
        return plan
    try:
        return replace(plan, changes=tuple(deletions(backends.engines(record).resources(record.stack))))
    except GovcloudError as error:
        return replace(plan, trouble=error)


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
    with asking():
        sure = terminal.confirm(question, plan.cloud)
    if not sure:
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")
