"""The plan of a deployment, derived only from shards, build records and previews."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, StateMissing
from govcloud.text import Text
from stacks.engine.events import Change, Op
from stacks.messages import distinct
from stacks.rollout.effects import Effect, Touched
from stacks.rollout.records import Record, Result
from stacks.shards import Shard

ACTS = (Op.CREATE, Op.IMPORT, Op.ADOPT, Op.UPDATE, Op.REPLACE, Op.DELETE)
PROJECT_TYPE = "openstack:identity/project:Project"


class Standing(StrEnum):
    """The status of a stack relative to the topology, determined without querying any site."""

    UNCHANGED = "unchanged"
    NEW = "new"
    CHANGED = "changed"
    UNFINISHED = "unfinished"
    """The last run of this stack was interrupted or failed."""
    GONE = "gone"
    """Deployed, but no longer in the topology."""


@dataclass(frozen=True)
class Loss:
    """A resource that a plan would destroy. `required_option` allows it, and is empty if no option is needed."""

    stack: str
    change: Change
    ask: str = ""
    holds_data: bool = False


@dataclass(frozen=True)
class StackPlan:
    """The planned changes of one stack. `error` is set if planning failed.

    `unusable_urns` are resources that an interrupted run left unusable; replacing them loses no data.
    """

    stack: str
    site: str
    kind: str
    standing: Standing
    changes: tuple[Change, ...] = ()
    trouble: GovcloudError | None = None
    stillborn: frozenset[str] = frozenset()

    @property
    def counts(self) -> Counter[Op]:
        return Counter(change.op for change in self.changes if is_object(change.type))

    @property
    def moves(self) -> bool:
        """Whether any OpenStack resource would be created, changed or destroyed."""
        return any(self.counts[op] for op in ACTS)

    @property
    def acts(self) -> bool:
        """Whether the stack must be run, because it is new, changed, unfinished or removed."""
        return self.standing is not Standing.UNCHANGED


@dataclass(frozen=True)
class PlanReport:
    """The plan of a whole cloud.

    `digest` is the hash of the topology files at planning time. `affected_servers` lists effects on existing servers.
    """

    cloud: str
    digest: str
    sites: tuple[str, ...]
    stacks: tuple[StackPlan, ...]
    losses: tuple[Loss, ...]
    touched: tuple[Touched, ...] = ()

    @property
    def impossible(self) -> tuple[Touched, ...]:
        """The planned server changes that OpenStack cannot make."""
        return tuple(one for one in self.touched if one.row.effect is Effect.REFUSED)

    @property
    def refused(self) -> tuple[Loss, ...]:
        return tuple(loss for loss in self.losses if loss.ask)

    @property
    def acting(self) -> tuple[StackPlan, ...]:
        return tuple(stack for stack in self.stacks if stack.acts)

    @property
    def troubles(self) -> tuple[StackPlan, ...]:
        return tuple(stack for stack in self.stacks if stack.trouble)

    @property
    def stateless(self) -> StateMissing | None:
        """The error for deployed stacks that have no local state, if there are any."""
        return next((s.trouble for s in self.stacks if isinstance(s.trouble, StateMissing)), None)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """One error per site and cause, followed by the reasons for refusing the plan."""
        told = tuple(distinct((stack.site, stack.trouble) for stack in self.stacks if stack.trouble))
        return (*told, *refusals(self))

    @property
    def exit_code(self) -> int:
        """4 for an impossible change, unapproved data loss or missing state; otherwise the highest error code."""
        if self.impossible or self.refused or self.stateless:
            return GateRefused.exit_code
        return max((stack.trouble.exit_code for stack in self.stacks if stack.trouble), default=0)

    def counts(self, site: str) -> Counter[Op]:
        """Return the number of operations of each kind on the OpenStack resources of a site."""
        return sum((s.counts for s in self.stacks if s.site == site), Counter[Op]())

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "topology": self.digest,
            "sites": {site: {str(op): n for op, n in self.counts(site).items()} for site in self.sites},
            "stacks": [_stack_document(stack) for stack in self.stacks],
            "destroys": [_loss_document(loss) for loss in self.losses],
            "servers": [one.document() for one in self.touched],
        }


def _stack_document(stack: StackPlan) -> dict[str, Any]:
    return {
        "stack": stack.stack,
        "site": stack.site,
        "kind": stack.kind,
        "standing": str(stack.standing),
        "changes": [change_document(change) for change in stack.changes if change.op is not Op.SAME],
        "error": stack.trouble.what.en if stack.trouble else None,
    }


def change_document(change: Change) -> dict[str, Any]:
    """Return a change as JSON values; `keys` are names of inputs, never values."""
    return {"op": str(change.op), "urn": change.urn, "type": change.type, "id": change.id, "keys": list(change.keys)}


def _loss_document(loss: Loss) -> dict[str, Any]:
    change = loss.change
    return {"stack": loss.stack, "urn": change.urn, "op": str(change.op), "data": loss.holds_data, "needs": loss.ask}


def is_object(type_: str) -> bool:
    """Return whether a resource type is an OpenStack object, as opposed to a Pulumi provider or component."""
    return type_.partition(":")[0] not in {"pulumi", "govcloud"}


def standing(shard: Shard, record: Record | None, program: str, needs: str) -> Standing:
    """Return the status of a shard's stack. `needs` is the hash of the outputs that it depends on."""
    if record is None:
        return Standing.NEW
    if record.result is not Result.DONE:
        return Standing.UNFINISHED
    same = (record.digest, record.program, record.needs) == (shard.digest, program, needs)
    return Standing.UNCHANGED if same else Standing.CHANGED


def needs_hash(shard: Shard, records: Mapping[str, Record]) -> str:
    """Return a hash of the recorded outputs of the stacks that a shard depends on."""
    return "|".join(records[stack].outputs if stack in records else "" for stack in shard.needs)


def losses(
    stack: StackPlan, stateful: Callable[[str], bool], replace: frozenset[str], delete: frozenset[str]
) -> Iterable[Loss]:
    """Yield every resource that a stack's plan destroys, with the option still required if it holds data."""
    doomed = [c for c in stack.changes if c.op in {Op.DELETE, Op.REPLACE}]
    projects = {c.urn for c in doomed if c.type == PROJECT_TYPE}
    whole = stack.standing is Standing.GONE and (stack.stack in delete or bool(projects & delete))
    for change in doomed:
        allowed = whole or change.urn in (replace if change.op is Op.REPLACE else delete)
        holds = stateful(change.type) and change.urn not in stack.stillborn
        if allowed or not holds:
            yield Loss(stack.stack, change, holds_data=holds)
        elif stack.standing is Standing.GONE:
            yield Loss(stack.stack, change, f"--delete {stack.stack}", holds_data=True)
        else:
            yield Loss(stack.stack, change, f"--{change.op} '{change.urn}'", holds_data=True)


def refusals(report: PlanReport) -> Iterator[GateRefused]:
    """Yield the reasons why a plan must not be applied, impossible changes first."""
    if moved := [one for one in report.impossible if one.row.field == "address"]:
        yield _moved(moved)
    for one in (one for one in report.impossible if one not in moved):
        field, names = one.row.field, ", ".join(server.name for server in one.servers)
        has, wanted = getattr(one.was, field), getattr(one.wanted, field)
        yield GateRefused(
            Text(
                f"{names}: cannot reduce {field} from {has} to {wanted}: a disk in use cannot shrink; nothing was"
                " changed",
                f"{names}：{field} 无法从 {has} 改为 {wanted}：使用中的磁盘不能缩小；未做任何修改",
            ),
            code="disk-shrink-refused",
            where=one.owner,
            fix=Text(
                f"set {field} to {has} or more; for a smaller disk, declare a new service and migrate the data to it",
                f"请写 {field}: {has} 或更大；如需更小，请用新服务部署服务器并迁移数据",
            ),
        )
    if report.refused:
        yield _unnamed(report)


def _moved(moved: list[Touched]) -> GateRefused:
    listed = ", ".join(f"{one.servers[0].name} {one.was.address} -> {one.wanted.address}" for one in moved)
    return GateRefused(
        Text(
            f"the addresses of running servers would change: {listed}; nothing was changed",
            f"运行中的服务器将改变地址：{listed}；未做任何修改",
        ),
        code="server-address-change",
        fix=Text(
            "restore the address ledger, or add the current addresses under its `servers` key (docs/addresses.md)",
            "请恢复地址台账，或在台账的 `servers` 下写入其现有地址（docs/addresses.md）",
        ),
    )


def _unnamed(report: PlanReport) -> GateRefused:
    """Return the error for unapproved data loss, listing the exact options that allow it."""
    options = list(dict.fromkeys(loss.ask for loss in report.refused))
    count = len(report.refused)
    listed = "\n     ".join(options)
    return GateRefused(
        Text(
            f"the plan would destroy {count} stateful resource(s) without explicit permission; nothing was changed",
            f"计划将销毁 {count} 个未经明确允许的有状态资源；未做任何修改",
        ),
        code="data-loss-not-allowed",
        where=report.cloud,
        fix=Text(f"if this is intended, add:\n     {listed}", f"如确需如此，请加上：\n     {listed}"),
    )
