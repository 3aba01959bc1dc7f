"""Detects drift: resources that were changed, removed or created outside the topology, per site."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from enum import StrEnum
from pathlib import Path
from threading import Event
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, Interrupted
from stacks.engine.events import Change, Op, Outcome
from stacks.messages import distinct
from stacks.rollout.backends import backends_of
from stacks.rollout.deploy import MakeBackends
from stacks.rollout.engines import Run
from stacks.rollout.options import RunOptions
from stacks.rollout.ownership import barred, find_unrecorded
from stacks.rollout.parity import Aspect, compare, expected_summary
from stacks.rollout.plan import ACTS, StackPlan, Standing, is_object
from stacks.rollout.preview import Backends, stage_of, standing_of
from stacks.rollout.records import Record
from stacks.rollout.report import error_document
from stacks.rollout.run import Ended, Job, Verdict, run_jobs, short
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.terminal import Terminal
from stacks.rollout.working import alone, tell_unverified
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.rollout.world import SiteWorld, Thing
from stacks.shards import Shard


class Kind(StrEnum):
    """How a resource differs from the topology."""

    CHANGED = "changed"
    MISSING = "missing"
    EXTRA = "extra"
    UNDEPLOYED = "undeployed"
    """Declared in the topology but not deployed yet."""


@dataclass(frozen=True, order=True)
class Drifted:
    """One difference between a site and the topology.

    `what` names the resource and `detail` says how it differs. An undeclared resource also has an `id`.
    """

    site: str
    kind: Kind
    what: str
    detail: str = ""
    id: str = ""
    made: str = ""

    @classmethod
    def added(cls, site: str, thing: Thing) -> Drifted:
        detail = f"- -> {thing.role}" if thing.role else f"{thing.project} {thing.id}"
        return cls(site, Kind.EXTRA, f"{thing.kind} {thing.name or thing.id}", detail, thing.id, thing.made)


@dataclass(frozen=True)
class DriftReport:
    """The result of `govcloud drift`. `unknown` lists, by site, the errors that prevented a comparison."""

    cloud: str
    sites: tuple[str, ...]
    rows: tuple[Drifted, ...]
    unknown: tuple[tuple[str, GovcloudError], ...]
    interrupted: bool = False

    @property
    def exit_code(self) -> int:
        """130 if interrupted, 5 or 6 if a site could not be read, 1 if there is drift, otherwise 0."""
        if self.interrupted:
            return Interrupted.exit_code
        if self.unknown:
            return max(error.exit_code for _, error in self.unknown)
        return AnswerNo.exit_code if self.rows else 0

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return tuple(distinct(self.unknown))

    def document(self) -> dict[str, Any]:
        dark = {site for site, _ in self.unknown}
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "sites": {site: self._word(site, dark) for site in self.sites},
            "drift": [{**asdict(row), "kind": str(row.kind)} for row in self.rows],
            "errors": [error_document(error) for error in self.messages],
        }

    def _word(self, site: str, dark: set[str]) -> str:
        return "unknown" if site in dark else "drift" if any(row.site == site for row in self.rows) else "as declared"


def drift(source: Path, options: RunOptions, terminal: Terminal, make: MakeBackends = backends_of) -> DriftReport:
    """Return how the sites differ from the topology. Changes neither the sites nor the stack state."""
    workspace = open_workspace(source, os.environ, options.sites)
    tell_unverified(workspace, terminal.note)
    with alone(workspace.home, "govcloud drift", terminal.note, needed=False) as (stop, _):
        backends = make(workspace, options, terminal)
        return find_drift(workspace, options, backends, stop)


def find_drift(workspace: Workspace, options: RunOptions, backends: Backends, stop: Event) -> DriftReport:
    """Compare each deployed stack with its resources, and each site's contents with the topology."""
    records = known_stacks(workspace.home)
    dead = backends.reach(workspace.entries(workspace.sites))
    alive = [site for site in workspace.sites if site not in dead]
    existing = tuple(shard for shard in workspace.shards if shard.stack in records)
    built = [standing_of(workspace, shard.stack, records) for shard in existing]
    pending: dict[str, frozenset[str]] = {}
    jobs = [Job(stack, stage_of(stack)) for stack in built if stack.site in alive]
    worlds = backends.worlds(workspace.entries(alive), workspace.cloud.name) if alive else {}
    troubles = barred(workspace, records, find_unrecorded(workspace, records, alive, backends.claims))

    def look(stack: StackPlan, asked: Event) -> Outcome:
        engine, shard = backends.engines(records.get(stack.stack)), workspace.shard(stack.stack)
        seen = engine.preview(shard, Run(refresh=True, stop=asked))
        if stack.standing is not Standing.UNCHANGED and seen.ok:
            pending[stack.stack] = frozenset(
                c.urn for c in engine.preview(shard, Run(stop=asked)).changes if c.op in ACTS
            )
        return seen

    ended = run_jobs(jobs, look, options.parallel, stop, workspace.alive(backends.reach))
    held = {site: held_ids(site, records, backends) for site in alive}
    rows = [row for end in ended for row in _stack_rows(end, pending.get(end.plan.stack, frozenset()))]
    rows += [
        Drifted(s.site, Kind.UNDEPLOYED, s.stack)
        for s in workspace.shards
        if s.site in alive and s.stack not in records and s.stack not in troubles
    ]
    for site, world in worlds.items():
        if not isinstance(world, GovcloudError):
            unseen = {s.department or "" for s in workspace.shards if s.site == site and s.stack in troubles}
            rows += [*_parity_rows(existing, site, world), *extra_rows(workspace, site, world, held[site], unseen)]
    unknown = [*dead.items(), *((workspace.shard(stack).site, why) for stack, why in troubles.items())]
    unknown += [(site, world) for site, world in worlds.items() if isinstance(world, GovcloudError)]
    unknown += [(end.plan.site, end.error) for end in ended if end.verdict is not Verdict.DONE and end.error]
    return DriftReport(
        workspace.cloud.name, workspace.sites, tuple(sorted(set(rows))), tuple(unknown), interrupted=stop.is_set()
    )


def _stack_rows(end: Ended, pending: frozenset[str]) -> Iterator[Drifted]:
    """Yield the drift within a stack. `pending` holds the URNs that the next deploy would change anyway."""
    if end.outcome is None:
        return
    forgotten = {c.urn for c in end.outcome.changes if c.op is Op.FORGET}
    for change in end.outcome.changes:
        if is_object(change.type) and change.op in ACTS:
            kind = Kind.MISSING if change.urn in forgotten else _kind(change, pending)
            yield Drifted(end.plan.site, kind, f"{end.plan.stack} {short(change.urn)}", ", ".join(change.keys))


def _kind(change: Change, pending: frozenset[str]) -> Kind:
    return Kind.UNDEPLOYED if change.urn in pending or change.op is Op.CREATE else Kind.CHANGED


def _parity_rows(built: tuple[Shard, ...], site: str, world: SiteWorld) -> Iterator[Drifted]:
    grants = {(thing.name, thing.role) for thing in world.things if thing.role}
    for found in compare(site, expected_summary(built, site), world.summary):
        kind = Kind.EXTRA if not found.expected else Kind.MISSING if not found.actual else Kind.CHANGED
        if kind is Kind.EXTRA and (found.name, found.actual) in grants:
            continue  # reported as an undeclared resource, with its id
        detail = f"{found.expected or '-'} -> {found.actual or '-'}"
        yield Drifted(site, kind, f"{found.aspect} {found.name}", detail)


def extra_rows(
    workspace: Workspace, site: str, world: SiteWorld, held: frozenset[str], unseen: Collection[str] = ()
) -> Iterator[Drifted]:
    """Yield the resources that are in a department's project or carry the cloud's mark, but belong to no stack.

    Departments in `unseen` have no local state, so their resources cannot be classified and are skipped.
    """
    expected = {shard.department for shard in workspace.shards if shard.site == site}
    for name in sorted(set(world.summary.departments) - expected):
        yield Drifted(site, Kind.EXTRA, f"{Aspect.DEPARTMENT} {name}")
    yield from (Drifted.added(site, one) for one in additions(workspace, world, held) if one.project not in unseen)


def additions(workspace: Workspace, world: SiteWorld, held: frozenset[str]) -> Iterator[Thing]:
    """Yield the resources that are in no stack and are not accepted drift. Children of such resources are omitted."""
    today = datetime.now().astimezone().date()
    known = held | {one.id for one in workspace.cloud.accepted_drift if one.until >= today}
    return (one for one in world.things if one.id not in known and (not one.inside or one.inside in held))


def held_ids(site: str, records: Mapping[str, Record], backends: Backends) -> frozenset[str]:
    """Return the ids of all resources that the stacks of a site manage."""
    mine: Sequence[Record] = [record for record in records.values() if record.site == site]
    found = (r.get("id") for record in mine for r in backends.engines(record).resources(record.stack))
    return frozenset(id_ for id_ in found if id_)
