"""Creates the plan: finds the stacks that changed and previews each with its engine."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from threading import Event, Lock
from typing import TYPE_CHECKING, Any

from govcloud.errors import GateRefused, GovcloudError
from govcloud.text import Text
from stacks.access import refuse_shared_keystone
from stacks.engine.events import Op, ResourceChange, RunOutcome
from stacks.engine.provider import UNUSABLE_KEY
from stacks.engine.urns import PROVIDER_PREFIX, name_of
from stacks.image_files import require_images
from stacks.inputs import DepartmentInputs, FoundationInputs
from stacks.names import parse_department
from stacks.rollout.claims import ReadClaims
from stacks.rollout.effects import (
    AffectedServers,
    StackChanges,
    find_affected_servers,
    flavor_disk_sizes,
    may_affect_server,
    server_sizes,
)
from stacks.rollout.engines import Engine, EngineOptions
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import (
    MUTATING_OPS,
    PlannedLoss,
    PlanReport,
    StackPlan,
    StackStatus,
    dependency_hash,
    find_losses,
    refuse_losing_existing,
    stack_status,
)
from stacks.rollout.ports import find_port_changes, is_ingress_rule_change
from stacks.rollout.records import BuildRecord
from stacks.rollout.run import JobResult, JobStage, StackJob, run_jobs
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.unrecorded import blocked_stacks, find_unrecorded
from stacks.rollout.workspace import SitesCheck, Workspace, removed_stacks
from stacks.stateful import is_stateful
from topology.assess.server_changes import predict_write_pause
from topology.model import Cloud

if TYPE_CHECKING:
    from stacks.rollout.site_inventory import SiteInventory

EngineFactory = Callable[[BuildRecord | None], Engine]
InventoryReader = Callable[[Mapping[str, str], str], "Mapping[str, SiteInventory | GovcloudError]"]
"""A function that lists the OpenStack resources of one cloud at each site."""
RequestCounter = Callable[[], Mapping[str, int]]
"""A function that returns the number of HTTP requests sent to each site so far."""
_SERVER_TYPE = "openstack:compute/instance:Instance"


def _no_request_counts() -> Mapping[str, int]:
    return {}


@dataclass(frozen=True)
class DeployBackends:
    """The Pulumi engines and OpenStack query functions that plan and deploy use. Tests replace them with fakes."""

    engines: EngineFactory
    check_sites: SitesCheck
    inventories: InventoryReader
    claims: ReadClaims
    requests: RequestCounter = _no_request_counts
    test_failovers: Callable[[str], Sequence[str]] = lambda _site: ()
    """A function that returns the test failovers that still have resources at a site. It raises GovcloudError."""
    release_copies: Callable[[Mapping[str, Collection[str] | None]], None] = lambda _doomed: None
    """A function that deletes the movers and snapshots that would block the deletion of resources.

    It takes their IDs by site, or None for all of a site. It raises GovcloudError.
    """
    list_fenced: Callable[[str], Collection[str]] = lambda _site: ()
    """A function that returns the IDs of the servers that a failover has locked at a site. It raises GovcloudError."""


def make_plan(workspace: Workspace, options: RunOptions, backends: DeployBackends, stop: Event) -> PlanReport:
    """Return the changes that a deploy would make to each stack.

    Unchanged stacks cause no API call or state read unless a refresh is requested.

    A deployed stack that has no local state is planned as an error, never as a new stack.
    """
    refuse_shared_keystone(workspace.entries(workspace.cloud.sites))
    require_images(workspace.cloud, workspace.images, workspace.folder)
    records = known_stacks(workspace.home)
    stacks = [initial_stack_plan(workspace, shard.stack, records) for shard in workspace.shards]
    removed = (one for one in removed_stacks(records, workspace) if one.site not in options.retired_sites)
    stacks += [StackPlan(one.stack, one.site, one.kind, StackStatus.REMOVED) for one in removed]
    to_preview = [stack for stack in stacks if stack.needs_run or options.refresh]
    unreachable = backends.check_sites(workspace.entries(s.site for s in to_preview)) if to_preview else {}
    new = find_unrecorded(workspace, records, {s.site for s in to_preview} - unreachable.keys(), backends.claims)
    errors = blocked_stacks(workspace, records, new) | {
        s.stack: unreachable[s.site] for s in to_preview if s.site in unreachable
    }
    jobs = [StackJob(stack, job_stage(stack)) for stack in to_preview if stack.stack not in errors]
    previewer = _Previewer(workspace, options, backends, records)
    results = run_jobs(jobs, previewer.preview_stack, options.parallel, stop)
    previewed = {one.plan.stack: previewer.spare_fenced(_plan_from_preview(one, backends, records)) for one in results}
    previewed |= {s.stack: replace(s, error=errors[s.stack]) for s in to_preview if s.stack in errors}
    final = tuple(previewed.get(stack.stack, stack) for stack in stacks)
    losses = [loss for stack in final for loss in find_losses(stack, is_stateful, options.replace, options.delete)]
    refuse_losing_existing(workspace.cloud, losses)

    def read_resources(stack: str) -> Sequence[Mapping[str, Any]]:
        return backends.engines(records.get(stack)).resources(stack)

    effects = tuple(_affected_servers(final, workspace, read_resources))
    missing = list_missing_names(workspace.cloud, losses, read_resources)
    return PlanReport(
        workspace.cloud.name,
        workspace.digest,
        workspace.sites,
        final,
        tuple(losses),
        effects,
        missing,
        options.departments,
    )


def job_stage(stack: StackPlan) -> JobStage:
    if stack.status is StackStatus.REMOVED:
        return JobStage.DESTROY_FOUNDATION if stack.kind == "foundation" else JobStage.REMOVED
    return JobStage.FOUNDATION if stack.kind == "foundation" else JobStage.DEPARTMENTS


def initial_stack_plan(workspace: Workspace, stack: str, records: Mapping[str, BuildRecord]) -> StackPlan:
    shard = workspace.shard(stack)
    found = stack_status(shard, records.get(stack), workspace.program, dependency_hash(shard, records))
    return StackPlan(stack, shard.site, shard.kind, found)


@dataclass(frozen=True)
class _Previewer:
    workspace: Workspace
    options: RunOptions
    backends: DeployBackends
    records: Mapping[str, BuildRecord]
    _locks: dict[str, Lock] = field(default_factory=lambda: defaultdict(Lock))
    _locked: dict[str, Collection[str]] = field(default_factory=dict)
    _fenced: dict[str, tuple[str, ...]] = field(default_factory=dict)

    def preview_stack(self, stack: StackPlan, stop: Event) -> RunOutcome:
        engine = self.backends.engines(self.records.get(stack.stack))
        if (
            stack.kind != "foundation"
            and stack.status is not StackStatus.NEW
            and (locked := self._list_locked(stack.site))
        ):
            servers = (one for one in engine.resources(stack.stack) if one.get("id") in locked)
            self._fenced[stack.stack] = tuple(name_of(one["urn"]) for one in servers)
        if stack.status is StackStatus.REMOVED:
            return RunOutcome(changes=plan_deletions(engine.resources(stack.stack)))
        refresh = self.options.refresh and not self._fenced.get(stack.stack)
        return engine.preview(self.workspace.shard(stack.stack), EngineOptions(refresh=refresh, stop=stop))

    def _list_locked(self, site: str) -> Collection[str]:
        with self._locks[site]:
            if site not in self._locked:
                self._locked[site] = self.backends.list_fenced(site)
            return self._locked[site]

    def spare_fenced(self, plan: StackPlan) -> StackPlan:
        """Return a previewed plan with its fenced servers. It fails if it changes one, or destroys a part of one."""
        plan = replace(plan, fenced=self._fenced.get(plan.stack, ()))
        for change in plan.changes:
            harmful = MUTATING_OPS if change.type == _SERVER_TYPE else (Op.REPLACE, Op.DELETE)
            if change.op in harmful and (name := name_of(change.urn)) in plan.fenced:
                what = Text(
                    f"{name} has failed over, and this plan would change it; its stack is left as it is",
                    f"{name} 已切换到其他中心，而该计划会修改它；其堆栈保持不变",
                )
                fix = Text("run `govcloud protect failback` first", "请先执行 `govcloud protect failback`")
                error = GateRefused(what, code="server-failed-over", where=plan.stack, fix=fix)
                return replace(plan, changes=(), error=error)
        return plan


def plan_deletions(resources: list[Mapping[str, str]]) -> list[ResourceChange]:
    """Return a deletion for every OpenStack resource of a stack, in reverse order of creation."""
    real = [r for r in resources if r.get("id") and not r["type"].startswith(PROVIDER_PREFIX) and not r.get("external")]
    return [ResourceChange(Op.DELETE, r["urn"], r["type"], r["id"]) for r in reversed(real)]


def _affected_servers(
    stacks: Sequence[StackPlan], workspace: Workspace, read_resources: Callable[[str], Sequence[Mapping[str, Any]]]
) -> Iterator[AffectedServers]:
    """Yield how the plan affects existing servers, such as restarts. A stack's state is read only when needed."""
    disks = cache(lambda stack: flavor_disk_sizes(read_resources(stack)))
    built = [plan for plan in stacks if plan.status not in {StackStatus.NEW, StackStatus.REMOVED}]

    def list_department_changes() -> Iterator[StackChanges]:
        for plan in built:
            if plan.kind == "foundation" or not any(
                may_affect_server(change) or is_ingress_rule_change(change) for change in plan.changes
            ):
                continue
            foundation, spec = workspace.shard(workspace.shard(plan.stack).needs[0]), workspace.shard(plan.stack).typed
            assert isinstance(foundation.typed, FoundationInputs)
            assert isinstance(spec, DepartmentInputs)
            wanted = {flavor.name: flavor.disk_gb for flavor in foundation.typed.flavors}
            was = server_sizes(read_resources(plan.stack), disks(foundation.stack))
            subnets = tuple(net.cidr for net in spec.nets)
            yield StackChanges(plan.stack, plan.site, plan.changes, spec.sets, was, wanted, subnets)

    departments = list(list_department_changes())
    yield from find_affected_servers(departments, partial(predict_write_pause, workspace.cloud))
    yield from find_port_changes(departments, {plan.site: plan.changes for plan in built if plan.kind == "foundation"})


def _plan_from_preview(result: JobResult, backends: DeployBackends, records: Mapping[str, BuildRecord]) -> StackPlan:
    changes = tuple(result.outcome.changes) if result.outcome else ()
    plan = replace(result.plan, changes=changes, error=result.error)
    if not any(change.op is Op.REPLACE and is_stateful(change.type) for change in changes):
        return plan
    resources = backends.engines(records.get(plan.stack)).resources(plan.stack)
    return replace(
        plan, unusable_urns=frozenset(r["urn"] for r in resources if (r.get("outputs") or {}).get(UNUSABLE_KEY))
    )


def list_missing_names(
    cloud: Cloud, losses: Iterable[PlannedLoss], read_resources: Callable[[str], Sequence[Mapping[str, Any]]]
) -> tuple[str, ...]:
    """Return the deployed departments and applications that the topology lacks and whose deletion is not approved.

    An application is given by its name within its department, which is what `renamed_from` takes.
    """
    deleted: dict[str, set[str]] = {}
    for loss in losses:
        if loss.required_option and loss.change.op is Op.DELETE:
            deleted.setdefault(loss.stack, set()).add(loss.change.urn)
    missing: list[str] = []
    for stack, urns in deleted.items():
        department = parse_department(stack)
        if department is not None and department in cloud.departments:
            servers = (one for one in read_resources(stack) if one["urn"] in urns and one["type"] == _SERVER_TYPE)
            keys = (server.get("inputs", {}).get("metadata", {}).get("application") for server in servers)
            missing += (key for key in keys if key and key not in cloud.departments[department].applications)
        elif department:
            missing.append(department)
    return tuple(dict.fromkeys(missing))
