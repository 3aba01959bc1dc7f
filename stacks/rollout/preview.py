"""Creates the plan: finds the stacks that changed and previews each with its engine."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from threading import Event
from typing import TYPE_CHECKING, Any

from govcloud.errors import GovcloudError
from stacks.access import refuse_shared_keystone
from stacks.engine.events import Change, Op, Outcome
from stacks.engine.provider import BROKEN
from stacks.engine.urns import PROVIDER_PREFIX
from stacks.image_files import require_images
from stacks.inputs import DepartmentInputs, FoundationInputs
from stacks.rollout.claims import ReadClaims
from stacks.rollout.effects import Judged, Touched, concerns, disks_of, sizes, touched
from stacks.rollout.engines import Engine, Run
from stacks.rollout.options import RunOptions
from stacks.rollout.ownership import barred, find_unrecorded
from stacks.rollout.plan import PlanReport, StackPlan, Standing, losses, needs_hash, standing
from stacks.rollout.ports import is_rule, ports
from stacks.rollout.records import Record
from stacks.rollout.run import Ended, Job, Stage, run_jobs
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.workspace import Reach, Workspace, gone
from stacks.stateful import is_stateful
from topology.assess.touched import pause_of

if TYPE_CHECKING:
    from stacks.rollout.world import SiteWorld

Engines = Callable[[Record | None], Engine]
Worlds = Callable[[Mapping[str, str], str], "Mapping[str, SiteWorld | GovcloudError]"]
"""Reads a cloud's resources from each site."""
Requests = Callable[[], Mapping[str, int]]
"""Returns the HTTP requests sent to each site so far."""


def _uncounted() -> Mapping[str, int]:
    return {}


@dataclass(frozen=True)
class Backends:
    """The engines and site readers through which planning and building access OpenStack."""

    engines: Engines
    reach: Reach
    worlds: Worlds
    claims: ReadClaims
    requests: Requests = _uncounted


def make_plan(workspace: Workspace, options: RunOptions, backends: Backends, stop: Event) -> PlanReport:
    """Return the plan. Unchanged stacks cause no API call or state read unless a refresh is requested.

    A deployed stack that has no local state is planned as an error, never as a new stack.
    """
    refuse_shared_keystone(workspace.entries(workspace.cloud.sites))
    require_images(workspace.cloud, workspace.images, workspace.folder)
    records = known_stacks(workspace.home)
    stacks = [standing_of(workspace, shard.stack, records) for shard in workspace.shards]
    stacks += [StackPlan(r.stack, r.site, r.kind, Standing.GONE) for r in gone(records, workspace)]
    asked = [stack for stack in stacks if stack.acts or options.refresh]
    dead = backends.reach(workspace.entries(s.site for s in asked)) if asked else {}
    new = find_unrecorded(workspace, records, {s.site for s in asked} - dead.keys(), backends.claims)
    troubles = barred(workspace, records, new) | {s.stack: dead[s.site] for s in asked if s.site in dead}
    jobs = [Job(stack, stage_of(stack)) for stack in asked if stack.stack not in troubles]
    ended = run_jobs(jobs, _Previews(workspace, options, backends, records).look, options.parallel, stop)
    looked = {end.plan.stack: _planned(end, backends, records) for end in ended}
    looked |= {s.stack: replace(s, trouble=troubles[s.stack]) for s in asked if s.stack in troubles}
    final = tuple(looked.get(stack.stack, stack) for stack in stacks)
    lost = [loss for stack in final for loss in losses(stack, is_stateful, options.replace, options.delete)]
    effects = tuple(_touched(final, workspace, lambda stack: backends.engines(records.get(stack)).resources(stack)))
    return PlanReport(workspace.cloud.name, workspace.digest, workspace.sites, final, tuple(lost), effects)


def stage_of(stack: StackPlan) -> Stage:
    if stack.standing is Standing.GONE:
        return Stage.LAST if stack.kind == "foundation" else Stage.REMOVED
    return Stage.FOUNDATION if stack.kind == "foundation" else Stage.DEPARTMENTS


def standing_of(workspace: Workspace, stack: str, records: Mapping[str, Record]) -> StackPlan:
    shard = workspace.shard(stack)
    found = standing(shard, records.get(stack), workspace.program, needs_hash(shard, records))
    return StackPlan(stack, shard.site, shard.kind, found)


@dataclass(frozen=True)
class _Previews:
    workspace: Workspace
    options: RunOptions
    backends: Backends
    records: Mapping[str, Record]

    def look(self, stack: StackPlan, stop: Event) -> Outcome:
        engine = self.backends.engines(self.records.get(stack.stack))
        if stack.standing is Standing.GONE:
            return Outcome(changes=deletions(engine.resources(stack.stack)))
        return engine.preview(self.workspace.shard(stack.stack), Run(refresh=self.options.refresh, stop=stop))


def deletions(resources: list[Mapping[str, str]]) -> list[Change]:
    """Return a deletion for every OpenStack resource of a stack, in reverse order of creation."""
    real = [r for r in resources if r.get("id") and not r["type"].startswith(PROVIDER_PREFIX) and not r.get("external")]
    return [Change(Op.DELETE, r["urn"], r["type"], r["id"]) for r in reversed(real)]


def _touched(
    stacks: Sequence[StackPlan], workspace: Workspace, held: Callable[[str], Sequence[Mapping[str, Any]]]
) -> Iterator[Touched]:
    """Yield the effects on existing servers. `held` reads a stack's resources and is called only when needed."""
    disks = cache(lambda stack: disks_of(held(stack)))
    built = [plan for plan in stacks if plan.standing not in {Standing.NEW, Standing.GONE}]

    def judged() -> Iterator[Judged]:
        for plan in built:
            if plan.kind == "foundation" or not any(concerns(one) or is_rule(one) for one in plan.changes):
                continue
            foundation, spec = workspace.shard(workspace.shard(plan.stack).needs[0]), workspace.shard(plan.stack).typed
            assert isinstance(foundation.typed, FoundationInputs)
            assert isinstance(spec, DepartmentInputs)
            wanted = {flavor.name: flavor.disk_gb for flavor in foundation.typed.flavors}
            was = sizes(held(plan.stack), disks(foundation.stack))
            yield Judged(plan.stack, plan.site, plan.changes, spec.sets, was, wanted)

    departments = list(judged())
    yield from touched(departments, partial(pause_of, workspace.cloud))
    yield from ports(departments, {plan.site: plan.changes for plan in built if plan.kind == "foundation"})


def _planned(end: Ended, backends: Backends, records: Mapping[str, Record]) -> StackPlan:
    changes = tuple(end.outcome.changes) if end.outcome else ()
    plan = replace(end.plan, changes=changes, trouble=end.error)
    if not any(change.op is Op.REPLACE and is_stateful(change.type) for change in changes):
        return plan
    held = backends.engines(records.get(plan.stack)).resources(plan.stack)
    return replace(plan, stillborn=frozenset(r["urn"] for r in held if (r.get("outputs") or {}).get(BROKEN)))
