"""Rebuilds a cloud's lost state from the resources deployed at its sites."""

import subprocess
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from threading import Event, Lock
from typing import TYPE_CHECKING, Any, cast

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, Interrupted, StateMissing
from govcloud.text import Text
from stacks.engine.events import Op, RunOutcome
from stacks.engine.provider import Properties
from stacks.engine.request import RecoveredValues, ValueRecoverer
from stacks.image_files import require_images
from stacks.messages import deduplicate_errors
from stacks.rollout.apply_stack import outputs_hash
from stacks.rollout.backends import create_backends
from stacks.rollout.deploy import BackendsFactory, raise_if_interrupted
from stacks.rollout.drift import DriftItem, DriftKind, managed_ids, undeclared_drift
from stacks.rollout.engines import EMBEDDED, EngineOptions
from stacks.rollout.locking import lock_workspace
from stacks.rollout.lost_ledger import ReadSubnets, check_addresses, read_subnets
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import MUTATING_OPS, StackPlan, StackStatus, dependency_hash, is_cloud_resource
from stacks.rollout.preview import DeployBackends, job_stage
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.records import BuildRecord, BuildResult
from stacks.rollout.report import error_document
from stacks.rollout.run import JobResult, StackJob, run_jobs
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.states import StackSummary, StatesReport, summarize_stack
from stacks.rollout.stop import interruptible_prompt
from stacks.rollout.terminal import Terminal
from stacks.rollout.unrecorded import UnrecordedStacks, blocked_stacks, find_unrecorded
from stacks.rollout.workspace import Workspace, build_workspace
from stacks.shards import Shard, count_resources
from topology.addressing import ledger

if TYPE_CHECKING:
    from stacks.rollout.embedded import EmbeddedEngine

ServerIdRecorder = Callable[[Mapping[str, str]], None]
"""A callback that receives the ids of a stack's service servers, by name, before its rebuilt state is stored."""
_SERVER = "openstack:compute/instance:Instance"
KEYPAIR = "openstack:compute/keypair:Keypair"
KEYGEN_TIMEOUT_S = 20


@dataclass(frozen=True)
class PrivateKey:
    """An SSH private key. `text` is the file's content; `public` is the public key's type and data."""

    public: str
    text: str = field(repr=False)


def read_private_key(path: Path) -> PrivateKey:
    """Return the private key in a file. Raises InputInvalid if it is invalid or protected by a passphrase."""
    text = path.read_text(encoding="ascii", errors="replace")
    argv = ["ssh-keygen", "-y", "-P", "", "-f", str(path.absolute())]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=KEYGEN_TIMEOUT_S, check=False)
    if result.returncode:
        reason = " ".join(result.stderr.split())[:200]
        what = Text(f"not a usable private key: {reason}", f"不是可用的私钥：{reason}")
        fix = Text(
            "provide a file that `ssh -i` accepts without a passphrase",
            "请提供 `ssh -i` 可直接使用、不带口令的私钥文件",
        )
        raise InputInvalid(what, code="private-key-unusable", where=str(path), fix=fix)
    return PrivateKey(_strip_key_comment(result.stdout), text)


def _strip_key_comment(public: str) -> str:
    """Return type and data of a public key, without its comment."""
    return " ".join(public.split()[:2])


def make_key_restorer(keys: Sequence[PrivateKey]) -> ValueRecoverer:
    """Return a callback that restores each key pair's private key from `keys`, as Nova returns it only once.

    If no key matches, the pair is re-created from the first key. Existing servers keep their authorized keys; only
    servers created later use the new pair.
    """

    def restore_private_key(type_: str, outputs: Properties) -> RecoveredValues:
        if type_ != KEYPAIR or not keys:
            return RecoveredValues()
        public = _strip_key_comment(str(outputs.get("publicKey") or ""))
        for key in keys:
            if key.public == public:
                return RecoveredValues({"privateKey": key.text})
        return RecoveredValues({"privateKey": keys[0].text}, {"publicKey": keys[0].public})

    return restore_private_key


def lacks_private_key(resources: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether a stack has a key pair whose private key is lost."""
    return any(r["type"] == KEYPAIR and not (r.get("outputs") or {}).get("privateKey") for r in resources)


@dataclass(frozen=True)
class RecoverInputs:
    """The callbacks and SSH keys that `govcloud state recover` uses. `keys` are the operator's private keys."""

    remember: ServerIdRecorder
    keys: Sequence[PrivateKey] = ()
    make: BackendsFactory = create_backends
    subnets: ReadSubnets = read_subnets


def recover(workspace: Workspace, options: RunOptions, terminal: Terminal, inputs: RecoverInputs) -> RecoverReport:
    """Rebuild the state of every stack that is deployed at the selected sites and has no local state.

    Only secrets that were lost with the state are changed at the sites: the passwords of the departments' deployment
    accounts and, if `keys` are given, the key pairs whose private keys are lost.

    Raises:
        GateRefused: another command is running, the user did not confirm, or the topology or ledger does not match the
            deployed cloud.
    """
    require_images(workspace.cloud, workspace.images, workspace.folder)
    with lock_workspace(workspace, "govcloud state recover", terminal.note) as (stop, _):
        backends = inputs.make(workspace, options, terminal)
        records = known_stacks(workspace.home)
        unreachable = backends.check_sites(workspace.entries(workspace.sites))
        new = find_unrecorded(workspace, records, set(workspace.sites) - unreachable.keys(), backends.claims)
        lost = [
            *_shards_without_state(new),
            *(_shards_without_key(workspace, records, backends) if inputs.keys else ()),
        ]
        raise_if_interrupted(stop)
        if lost:
            workspace = _confirm_recovery(workspace, lost, options, terminal, inputs)
        results = _StateRebuilder(workspace, options, backends, inputs, stop).run(lost, terminal)
        refused = [(workspace.shard(stack).site, why) for stack, why in blocked_stacks(workspace, records, new).items()]
        errors = [(site, why) for site, why in refused if not isinstance(why, StateMissing)]
        errors += [
            (s.site, unreachable[s.site]) for s in workspace.shards if s.site in unreachable and s.stack not in records
        ]
        errors += [(result.plan.site, result.error) for result in results if result.error]
        known = known_stacks(workspace.home)
        rows = tuple(
            _summarize_stack(workspace, known[shard.stack], backends) for shard in lost if shard.stack in known
        )
        unmanaged = _unmanaged_resources(workspace, known, backends, {shard.site for shard in lost})
        return RecoverReport(workspace.cloud.name, rows, tuple(unmanaged), tuple(errors), stop.is_set())


def _shards_without_state(new: UnrecordedStacks) -> list[Shard]:
    """Return the deployed stacks that have no local state, plus the unrecorded foundation stacks of their sites."""
    sites = {shard.site for shard in new.deployed}
    return [s for s in new.shards if s in new.deployed or (s.kind == "foundation" and s.site in sites)]


def _shards_without_key(
    workspace: Workspace, records: Mapping[str, BuildRecord], backends: DeployBackends
) -> list[Shard]:
    """Return the stacks that have local state but no SSH private key for their servers."""
    recorded = [(shard, records[shard.stack]) for shard in workspace.shards if shard.stack in records]
    ours = [(shard, record) for shard, record in recorded if shard.department and record.engine == EMBEDDED]
    return [shard for shard, record in ours if lacks_private_key(backends.engines(record).resources(shard.stack))]


def _confirm_recovery(
    workspace: Workspace, lost: Sequence[Shard], options: RunOptions, terminal: Terminal, inputs: RecoverInputs
) -> Workspace:
    """Ask the user to confirm the recovery, and return the workspace with the addresses that are really deployed.

    If the file of assigned addresses (the ledger) is missing, it is restored.
    """
    found = check_addresses(workspace, lost, inputs.subnets)
    accounts = sum(1 for shard in lost if shard.department)
    question = Text(
        f"{workspace.cloud.name}: rebuild the state of {len(lost)} stacks from the deployed resources. The {accounts}"
        " deployment accounts get new passwords, so machines with the old state can no longer deploy."
        " Type yes to continue:",
        f"{workspace.cloud.name}：将依据现网重建 {len(lost)} 个堆栈的状态。{accounts} 个部署账号将更换口令："
        "仍持有旧状态的机器此后无法再部署。输入 yes 继续：",
    )
    if not options.yes:
        with interruptible_prompt():
            confirmed = terminal.confirm(question, "yes")
        if not confirmed:
            raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")
    if found is None:
        return workspace
    ledger.write_ledger(ledger.ledger_path(workspace.source), found)
    return build_workspace(workspace.cloud, workspace.source, workspace.digest, workspace.home, options.sites)


class _StateRebuilder:
    """Rebuilds the states of stacks. Each state is stored only when it is complete."""

    def __init__(
        self, workspace: Workspace, options: RunOptions, backends: DeployBackends, inputs: RecoverInputs, stop: Event
    ) -> None:
        self._workspace, self._options, self._backends, self._stop = workspace, options, backends, stop
        self._given, self._recall = inputs, make_key_restorer(inputs.keys)
        self._records = known_stacks(workspace.home)
        self._lock = Lock()
        self._board = ProgressBoard({})

    def run(self, lost: Sequence[Shard], terminal: Terminal) -> list[JobResult]:
        if not lost:
            return []
        plans = [StackPlan(shard.stack, shard.site, shard.kind, StackStatus.NEW) for shard in lost]
        resources, stacks = Counter[str](), Counter(plan.site for plan in plans)
        for shard in lost:
            resources[shard.site] += count_resources(self._workspace.shard(shard.stack).typed)
        self._board = ProgressBoard({site: (resources[site], stacks[site]) for site in stacks})
        check_site = self._workspace.site_checker(self._backends.check_sites)
        with terminal.watch(self._board):
            jobs = [StackJob(plan, job_stage(plan)) for plan in plans]
            return run_jobs(jobs, self._recover_stack, self._options.parallel, self._stop, check_site)

    def _recover_stack(self, stack: StackPlan, stop: Event) -> RunOutcome:
        engine, shard = cast("EmbeddedEngine", self._backends.engines(None)), self._workspace.shard(stack.stack)
        run = EngineOptions(listen=self._board.listener(stack.site), stop=stop)
        outcome = engine.recover(shard, run, self._recall, self._record_server_ids)
        if outcome.ok and any(change.op is Op.ADOPT for change in outcome.changes):
            self._write_build_record(shard, outcome, engine.preview(shard, EngineOptions(stop=stop)))
        self._board.stack_done(stack.site)
        return outcome

    def _record_server_ids(self, found: Iterable[Mapping[str, Any]]) -> None:
        servers = [resource for resource in found if resource["type"] == _SERVER]
        of_services = [
            resource for resource in servers if (resource["inputs"].get("metadata") or {}).get("govcloud_service")
        ]
        if of_services:
            with self._lock:
                self._given.remember({resource["inputs"]["name"]: resource["id"] for resource in of_services})

    def _write_build_record(self, shard: Shard, outcome: RunOutcome, planned: RunOutcome) -> None:
        """Write the build record of a stack whose state was rebuilt.

        If the stack differs from the topology, the hash of its inputs is left out, so that the next plan previews it.
        """
        same = planned.ok and not any(c.op in MUTATING_OPS and is_cloud_resource(c.type) for c in planned.changes)
        with self._lock:
            record = BuildRecord(
                stack=shard.stack,
                site=shard.site,
                kind=shard.kind,
                digest=shard.digest if same else "",
                program=self._workspace.program,
                engine=EMBEDDED,
                result=BuildResult.DONE,
                at=datetime.now().astimezone().isoformat(timespec="seconds"),
                needs=dependency_hash(shard, self._records),
                outputs=outputs_hash(outcome.outputs),
                generation=self._workspace.generations[shard.site],
            )
            self._records[shard.stack] = record
        self._workspace.records.finish(record)


def _summarize_stack(workspace: Workspace, record: BuildRecord, backends: DeployBackends) -> StackSummary:
    """Return the summary of a recovered stack, including what could not be recovered."""
    resources = backends.engines(record).resources(record.stack)
    fix = f"govcloud state recover {workspace.source} --key FILE, with a private key that its servers accept"
    lost = (
        [f"the SSH private key of its servers was lost with the state; run {fix}"]
        if lacks_private_key(resources)
        else []
    )
    return summarize_stack(workspace.home, record, lost)


def _unmanaged_resources(
    workspace: Workspace, known: Mapping[str, BuildRecord], backends: DeployBackends, sites: Collection[str]
) -> Iterator[DriftItem]:
    """Yield the resources at these sites that are labelled as this cloud's but belong to no stack."""
    inventories = backends.inventories(workspace.entries(sites), workspace.cloud.name) if sites else {}
    for site, inventory in inventories.items():
        if isinstance(inventory, GovcloudError):
            yield DriftItem(site, DriftKind.EXTRA, "?", inventory.what.en)
            continue
        unseen = {s.department or "" for s in workspace.shards if s.site == site and s.stack not in known}
        yield from undeclared_drift(workspace, site, inventory, managed_ids(site, known, backends), unseen)


@dataclass(frozen=True)
class RecoverReport:
    """The result of `govcloud state recover`.

    `rows` are the rebuilt stacks. `unmanaged` are resources that are labelled as this cloud's but belong to no stack;
    they are left in place. `errors` are failures by site.
    """

    cloud: str
    rows: tuple[StackSummary, ...]
    unmanaged: tuple[DriftItem, ...] = ()
    errors: tuple[tuple[str, GovcloudError], ...] = ()
    interrupted: bool = False

    @property
    def exit_code(self) -> int:
        """The exit code: 130 if interrupted, otherwise the highest exit code of the errors.

        Without errors it is 1 if part of a state could not be recovered, and 0 otherwise.
        """
        if self.interrupted:
            return Interrupted.exit_code
        return max((error.exit_code for _, error in self.errors), default=StatesReport(self.rows).exit_code)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        found = list(deduplicate_errors(self.errors))
        if self.interrupted:
            what = Text(
                "interrupted; the rebuilt stacks are saved, run the command again to continue",
                "已中断；已重建的部分已保存，重新执行即可继续",
            )
            found.append(Interrupted(what, code="interrupted", where=self.cloud))
        return tuple(found)

    def document(self) -> dict[str, Any]:
        return {
            **StatesReport(self.rows).document(),
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "in_no_stack": [{"site": item.site, "what": item.what, "detail": item.detail} for item in self.unmanaged],
            "errors": [error_document(error) for error in self.messages],
        }
