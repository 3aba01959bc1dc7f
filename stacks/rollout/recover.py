"""Rebuilds a cloud's lost state from the resources deployed at its sites."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from threading import Event, Lock
from typing import TYPE_CHECKING, Any, cast

from govcloud.errors import GateRefused, GovcloudError, StateMissing
from govcloud.text import Text
from stacks.engine.events import Op, Outcome
from stacks.image_files import require_images
from stacks.rollout.act import outputs_hash
from stacks.rollout.backends import backends_of
from stacks.rollout.deploy import MakeBackends, refuse_stopped
from stacks.rollout.drift import Drifted, Kind, extra_rows, held_ids
from stacks.rollout.engines import EMBEDDED, Run
from stacks.rollout.lost_ledger import ReadSubnets, check_addresses, read_subnets
from stacks.rollout.options import RunOptions
from stacks.rollout.ownership import Unrecorded, barred, find_unrecorded
from stacks.rollout.plan import ACTS, StackPlan, Standing, is_object, needs_hash
from stacks.rollout.preview import Backends, stage_of
from stacks.rollout.private_keys import PrivateKey, lacks_key, recalling
from stacks.rollout.progress import Board
from stacks.rollout.records import Record, Result
from stacks.rollout.recovered import RecoverReport
from stacks.rollout.run import Ended, Job, run_jobs
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.states import StackRow, row_of
from stacks.rollout.stop import asking
from stacks.rollout.terminal import Terminal
from stacks.rollout.working import at_work
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.shards import Shard, count_resources
from topology.addressing import ledger

if TYPE_CHECKING:
    from stacks.rollout.embedded import Embedded

Remember = Callable[[Mapping[str, str]], None]
"""Called with a stack's service servers (name -> id) before its recovered state is stored."""
_SERVER = "openstack:compute/instance:Instance"


@dataclass(frozen=True)
class RecoverInputs:
    """The inputs of a state recovery other than the topology. `keys` are private keys that an operator still has."""

    remember: Remember
    keys: Sequence[PrivateKey] = ()
    make: MakeBackends = backends_of
    subnets: ReadSubnets = read_subnets


def recover(source: Path, options: RunOptions, terminal: Terminal, given: RecoverInputs) -> RecoverReport:
    """Rebuild the state of every stack that is deployed at the selected sites and has no local state.

    Only secrets that were lost with the state are changed at the sites: the passwords of the build accounts and, if
    `keys` are given, the key pairs whose private keys are lost.

    Raises:
        GateRefused: another command is running, the user did not confirm, or the topology or ledger does not match the
            deployed cloud.
    """
    workspace = open_workspace(source, os.environ, options.sites)
    require_images(workspace.cloud, workspace.images, workspace.folder)
    with at_work(workspace, "govcloud state recover", terminal.note) as stop:
        backends = given.make(workspace, options, terminal)
        records = known_stacks(workspace.home)
        dead = backends.reach(workspace.entries(workspace.sites))
        new = find_unrecorded(workspace, records, set(workspace.sites) - dead.keys(), backends.claims)
        lost = [*_lost(new), *(_keyless(workspace, records, backends) if given.keys else ())]
        refuse_stopped(stop)
        if lost:
            workspace = _agreed(workspace, lost, options, terminal, given)
        ended = _Rebuilding(workspace, options, backends, given, stop).run(lost, terminal)
        refused = [(workspace.shard(stack).site, why) for stack, why in barred(workspace, records, new).items()]
        troubles = [(site, why) for site, why in refused if not isinstance(why, StateMissing)]
        troubles += [(s.site, dead[s.site]) for s in workspace.shards if s.site in dead and s.stack not in records]
        troubles += [(end.plan.site, end.error) for end in ended if end.error]
        known = known_stacks(workspace.home)
        rows = tuple(_row(workspace, known[shard.stack], backends) for shard in lost if shard.stack in known)
        left = _left(workspace, known, backends, {shard.site for shard in lost})
        return RecoverReport(workspace.cloud.name, rows, tuple(left), tuple(troubles), stop.is_set())


def _lost(new: Unrecorded) -> list[Shard]:
    """Return the deployed shards without local state, including the foundation of any site that has one."""
    sites = {shard.site for shard in new.standing}
    return [s for s in new.shards if s in new.standing or (s.kind == "foundation" and s.site in sites)]


def _keyless(workspace: Workspace, records: Mapping[str, Record], backends: Backends) -> list[Shard]:
    """Return the shards that have local state but no private key for their servers."""
    mine = [(shard, records[shard.stack]) for shard in workspace.shards if shard.stack in records]
    ours = [(shard, record) for shard, record in mine if shard.department and record.engine == EMBEDDED]
    return [shard for shard, record in ours if lacks_key(backends.engines(record).resources(shard.stack))]


def _agreed(
    workspace: Workspace, lost: Sequence[Shard], options: RunOptions, terminal: Terminal, given: RecoverInputs
) -> Workspace:
    """Ask for confirmation, restore a missing address ledger, and return the workspace with the deployed addresses."""
    found = check_addresses(workspace, lost, given.subnets)
    accounts = sum(1 for shard in lost if shard.department)
    question = Text(
        f"{workspace.cloud.name}: rebuild the state of {len(lost)} stacks from the deployed resources. The {accounts}"
        " build accounts get new passwords, so machines with the old state can no longer deploy. Type yes to continue:",
        f"{workspace.cloud.name}：将依据现网重建 {len(lost)} 个堆栈的状态。{accounts} 个部署账号将更换口令："
        "仍持有旧状态的机器此后无法再部署。输入 yes 继续：",
    )
    if not options.yes:
        with asking():
            sure = terminal.confirm(question, "yes")
        if not sure:
            raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")
    if found is None:
        return workspace
    ledger.write(ledger.path_for(workspace.source), found)
    return open_workspace(workspace.source, os.environ, options.sites)


class _Rebuilding:
    """Rebuilds the states of stacks. Each state is stored only when it is complete."""

    def __init__(
        self, workspace: Workspace, options: RunOptions, backends: Backends, given: RecoverInputs, stop: Event
    ) -> None:
        self._workspace, self._options, self._backends, self._stop = workspace, options, backends, stop
        self._given, self._recall = given, recalling(given.keys)
        self._records = known_stacks(workspace.home)
        self._lock = Lock()
        self._board = Board({})

    def run(self, lost: Sequence[Shard], terminal: Terminal) -> list[Ended]:
        if not lost:
            return []
        plans = [StackPlan(shard.stack, shard.site, shard.kind, Standing.NEW) for shard in lost]
        resources, stacks = Counter[str](), Counter(plan.site for plan in plans)
        for shard in lost:
            resources[shard.site] += count_resources(self._workspace.shard(shard.stack).typed)
        self._board = Board({site: (resources[site], stacks[site]) for site in stacks})
        alive = self._workspace.alive(self._backends.reach)
        with terminal.watch(self._board):
            jobs = [Job(plan, stage_of(plan)) for plan in plans]
            return run_jobs(jobs, self._act, self._options.parallel, self._stop, alive)

    def _act(self, stack: StackPlan, stop: Event) -> Outcome:
        engine, shard = cast("Embedded", self._backends.engines(None)), self._workspace.shard(stack.stack)
        run = Run(listen=self._board.listener(stack.site), stop=stop)
        outcome = engine.recover(shard, run, self._recall, self._remember)
        if outcome.ok and any(change.op is Op.ADOPT for change in outcome.changes):
            self._record(shard, outcome, engine.preview(shard, Run(stop=stop)))
        self._board.stack_done(stack.site)
        return outcome

    def _remember(self, found: Iterable[Mapping[str, Any]]) -> None:
        servers = [held for held in found if held["type"] == _SERVER]
        of_services = [held for held in servers if (held["inputs"].get("metadata") or {}).get("govcloud_service")]
        if of_services:
            with self._lock:
                self._given.remember({held["inputs"]["name"]: held["id"] for held in of_services})

    def _record(self, shard: Shard, outcome: Outcome, planned: Outcome) -> None:
        """Record a rebuilt stack. If it differs from the topology, omit the digest so the next plan previews it."""
        same = planned.ok and not any(c.op in ACTS and is_object(c.type) for c in planned.changes)
        with self._lock:
            record = Record(
                stack=shard.stack,
                site=shard.site,
                kind=shard.kind,
                digest=shard.digest if same else "",
                program=self._workspace.program,
                engine=EMBEDDED,
                result=Result.DONE,
                at=datetime.now().astimezone().isoformat(timespec="seconds"),
                needs=needs_hash(shard, self._records),
                outputs=outputs_hash(outcome.outputs),
                generation=self._workspace.generations[shard.site],
            )
            self._records[shard.stack] = record
        self._workspace.records.finish(record)


def _row(workspace: Workspace, record: Record, backends: Backends) -> StackRow:
    """Return the summary of a recovered stack, including what could not be recovered."""
    resources = backends.engines(record).resources(record.stack)
    fix = f"govcloud state recover {workspace.source} --key FILE, with a private key that its servers accept"
    lost = [f"the private key of its servers was lost with the state; run {fix}"] if lacks_key(resources) else []
    return row_of(workspace.home, record, lost)


def _left(
    workspace: Workspace, known: Mapping[str, Record], backends: Backends, sites: Collection[str]
) -> Iterator[Drifted]:
    """Yield the resources at these sites that carry the cloud's mark but belong to no stack."""
    worlds = backends.worlds(workspace.entries(sites), workspace.cloud.name) if sites else {}
    for site, world in worlds.items():
        if isinstance(world, GovcloudError):
            yield Drifted(site, Kind.EXTRA, "?", world.what.en)
            continue
        unseen = {s.department or "" for s in workspace.shards if s.site == site and s.stack not in known}
        yield from extra_rows(workspace, site, world, held_ids(site, known, backends), unseen)
