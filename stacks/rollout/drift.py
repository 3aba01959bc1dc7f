"""Detects drift: resources that were changed, removed or created outside the topology, per site."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from enum import StrEnum
from threading import Event
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, Interrupted
from stacks.engine.events import Op, ResourceChange, RunOutcome
from stacks.messages import deduplicate_errors
from stacks.rollout.backends import create_backends
from stacks.rollout.deploy import BackendsFactory
from stacks.rollout.engines import EngineOptions
from stacks.rollout.locking import lock_cloud, warn_unverified_tls
from stacks.rollout.options import RunOptions
from stacks.rollout.parity import ParityAspect, compare_site, expected_summary
from stacks.rollout.plan import MUTATING_OPS, StackPlan, StackStatus, is_cloud_resource
from stacks.rollout.preview import DeployBackends, initial_stack_plan, job_stage
from stacks.rollout.records import BuildRecord
from stacks.rollout.report import error_document
from stacks.rollout.run import JobResult, JobVerdict, StackJob, run_jobs, shorten_urn
from stacks.rollout.site_inventory import SiteInventory, SiteResource
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.terminal import Terminal
from stacks.rollout.unrecorded import blocked_stacks, find_unrecorded
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard


class DriftKind(StrEnum):
    """How a resource differs from the topology."""

    CHANGED = "changed"
    MISSING = "missing"
    EXTRA = "extra"
    UNDEPLOYED = "undeployed"
    """The resource is declared in the topology but not deployed yet."""


@dataclass(frozen=True, order=True)
class DriftItem:
    """One difference between a site and the topology.

    `what` names the resource and `detail` says how it differs. An undeclared resource also has an `id`.
    """

    site: str
    kind: DriftKind
    what: str
    detail: str = ""
    id: str = ""
    made: str = ""

    @classmethod
    def from_undeclared(cls, site: str, resource: SiteResource) -> DriftItem:
        detail = f"- -> {resource.role}" if resource.role else f"{resource.project} {resource.id}"
        return cls(
            site, DriftKind.EXTRA, f"{resource.kind} {resource.name or resource.id}", detail, resource.id, resource.made
        )


@dataclass(frozen=True)
class DriftReport:
    """The result of `govcloud drift`. `unknown` lists, by site, the errors that prevented a comparison."""

    cloud: str
    sites: tuple[str, ...]
    rows: tuple[DriftItem, ...]
    unknown: tuple[tuple[str, GovcloudError], ...]
    interrupted: bool = False

    @property
    def exit_code(self) -> int:
        """The exit code: 130 if interrupted, 5 or 6 if a site could not be read, 1 if there is drift, otherwise 0."""
        if self.interrupted:
            return Interrupted.exit_code
        if self.unknown:
            return max(error.exit_code for _, error in self.unknown)
        return AnswerNo.exit_code if self.rows else 0

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return tuple(deduplicate_errors(self.unknown))

    def document(self) -> dict[str, Any]:
        unreadable = {site for site, _ in self.unknown}
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "sites": {site: self._site_verdict(site, unreadable) for site in self.sites},
            "drift": [{**asdict(item), "kind": str(item.kind)} for item in self.rows],
            "errors": [error_document(error) for error in self.messages],
        }

    def _site_verdict(self, site: str, unreadable: set[str]) -> str:
        return (
            "unknown"
            if site in unreadable
            else "drift"
            if any(item.site == site for item in self.rows)
            else "as declared"
        )


def drift(
    workspace: Workspace, options: RunOptions, terminal: Terminal, make: BackendsFactory = create_backends
) -> DriftReport:
    """Return how the sites differ from the topology. Changes neither the sites nor the stack state."""
    warn_unverified_tls(workspace, terminal.note)
    with lock_cloud(workspace.home, "govcloud drift", terminal.note, needed=False) as (stop, _):
        backends = make(workspace, options, terminal)
        return find_drift(workspace, options, backends, stop)


def find_drift(workspace: Workspace, options: RunOptions, backends: DeployBackends, stop: Event) -> DriftReport:
    """Return the drift at each site: changed, missing, undeployed and undeclared resources."""
    records = known_stacks(workspace.home)
    unreachable = backends.check_sites(workspace.entries(workspace.sites))
    reachable = [site for site in workspace.sites if site not in unreachable]
    existing = tuple(shard for shard in workspace.shards if shard.stack in records)
    built = [initial_stack_plan(workspace, shard.stack, records) for shard in existing]
    pending: dict[str, frozenset[str]] = {}
    jobs = [StackJob(stack, job_stage(stack)) for stack in built if stack.site in reachable]
    inventories = backends.inventories(workspace.entries(reachable), workspace.cloud.name) if reachable else {}
    blocked = blocked_stacks(workspace, records, find_unrecorded(workspace, records, reachable, backends.claims))

    def refresh_stack(stack: StackPlan, stop_event: Event) -> RunOutcome:
        engine, shard = backends.engines(records.get(stack.stack)), workspace.shard(stack.stack)
        refreshed = engine.preview(shard, EngineOptions(refresh=True, stop=stop_event))
        if stack.status is not StackStatus.UNCHANGED and refreshed.ok:
            pending[stack.stack] = frozenset(
                c.urn for c in engine.preview(shard, EngineOptions(stop=stop_event)).changes if c.op in MUTATING_OPS
            )
        return refreshed

    results = run_jobs(jobs, refresh_stack, options.parallel, stop, workspace.site_checker(backends.check_sites))
    managed = {site: managed_ids(site, records, backends) for site in reachable}
    items = [item for result in results for item in _stack_drift(result, pending.get(result.plan.stack, frozenset()))]
    items += [
        DriftItem(s.site, DriftKind.UNDEPLOYED, s.stack)
        for s in workspace.shards
        if s.site in reachable and s.stack not in records and s.stack not in blocked
    ]
    for site, inventory in inventories.items():
        if not isinstance(inventory, GovcloudError):
            unseen = {s.department or "" for s in workspace.shards if s.site == site and s.stack in blocked}
            items += [
                *_parity_drift(existing, site, inventory),
                *undeclared_drift(workspace, site, inventory, managed[site], unseen),
                *find_shared_hypervisors(site, inventory, managed[site]),
            ]
    unknown = [*unreachable.items(), *((workspace.shard(stack).site, why) for stack, why in blocked.items())]
    unknown += [(site, inventory) for site, inventory in inventories.items() if isinstance(inventory, GovcloudError)]
    unknown += [
        (result.plan.site, result.error) for result in results if result.verdict is not JobVerdict.DONE and result.error
    ]
    return DriftReport(
        workspace.cloud.name, workspace.sites, tuple(sorted(set(items))), tuple(unknown), interrupted=stop.is_set()
    )


def _stack_drift(result: JobResult, pending: frozenset[str]) -> Iterator[DriftItem]:
    """Yield the drift within a stack. `pending` holds the URNs that the next deploy would change anyway."""
    if result.outcome is None:
        return
    forgotten = {c.urn for c in result.outcome.changes if c.op is Op.FORGET}
    for change in result.outcome.changes:
        if is_cloud_resource(change.type) and change.op in MUTATING_OPS:
            kind = DriftKind.MISSING if change.urn in forgotten else _classify_change(change, pending)
            yield DriftItem(
                result.plan.site, kind, f"{result.plan.stack} {shorten_urn(change.urn)}", ", ".join(change.keys)
            )


def _classify_change(change: ResourceChange, pending: frozenset[str]) -> DriftKind:
    return DriftKind.UNDEPLOYED if change.urn in pending or change.op is Op.CREATE else DriftKind.CHANGED


def _parity_drift(built: tuple[Shard, ...], site: str, inventory: SiteInventory) -> Iterator[DriftItem]:
    grants = {(resource.name, resource.role) for resource in inventory.resources if resource.role}
    for found in compare_site(site, expected_summary(built, site), inventory.summary):
        kind = DriftKind.EXTRA if not found.expected else DriftKind.MISSING if not found.actual else DriftKind.CHANGED
        if kind is DriftKind.EXTRA and (found.name, found.actual) in grants:
            continue  # reported as an undeclared resource, with its id
        detail = f"{found.expected or '-'} -> {found.actual or '-'}"
        yield DriftItem(site, kind, f"{found.aspect} {found.name}", detail)


def find_shared_hypervisors(site: str, inventory: SiteInventory, managed: frozenset[str]) -> Iterator[DriftItem]:
    """Yield the replicas that one hypervisor's failure would stop together. A forced migration ignores their group."""
    together = defaultdict(list)
    for server in inventory.resources:
        if server.placement and server.id in managed:
            together[server.project, server.placement].append(server.name)
    for names in (sorted(names) for names in together.values() if len(names) > 1):
        yield DriftItem(site, DriftKind.CHANGED, f"server {', '.join(names)}", "separate hypervisors -> the same one")


def undeclared_drift(
    workspace: Workspace, site: str, inventory: SiteInventory, managed: frozenset[str], unseen: Collection[str] = ()
) -> Iterator[DriftItem]:
    """Yield the resources that no stack manages but that are in a department's project or labelled as this cloud's.

    Departments in `unseen` are skipped: without their local state, managed and unmanaged resources look alike.
    """
    expected = {shard.department for shard in workspace.shards if shard.site == site}
    for name in sorted(set(inventory.summary.departments) - expected):
        yield DriftItem(site, DriftKind.EXTRA, f"{ParityAspect.DEPARTMENT} {name}")
    yield from (
        DriftItem.from_undeclared(site, resource)
        for resource in undeclared_resources(workspace, inventory, managed)
        if resource.project not in unseen
    )


def undeclared_resources(
    workspace: Workspace, inventory: SiteInventory, managed: frozenset[str]
) -> Iterator[SiteResource]:
    """Yield the resources that no stack manages, except those that the topology accepts as drift.

    A resource contained in an unmanaged resource, such as a rule of an unmanaged security group, is omitted.
    A server's root volume is managed with that server.
    """
    today = datetime.now().astimezone().date()
    known = managed | {resource.id for resource in workspace.cloud.accepted_drift if resource.until >= today}
    return (
        resource
        for resource in inventory.resources
        if known.isdisjoint((resource.id, resource.root_of))
        and (not resource.parent_id or resource.parent_id in managed)
    )


def managed_ids(site: str, records: Mapping[str, BuildRecord], backends: DeployBackends) -> frozenset[str]:
    """Return the ids of all resources that the stacks of a site manage."""
    mine: Sequence[BuildRecord] = [record for record in records.values() if record.site == site]
    found = (r.get("id") for record in mine for r in backends.engines(record).resources(record.stack))
    return frozenset(id_ for id_ in found if id_)
