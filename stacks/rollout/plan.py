"""The plan of a deployment, derived only from stack definitions, records of earlier builds, and Pulumi previews."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, StateMissing
from govcloud.text import Text, abbreviate_names
from stacks.engine.events import Op, ResourceChange
from stacks.messages import deduplicate_errors
from stacks.rollout.effects import AffectedServers, ServerEffect
from stacks.rollout.records import BuildRecord, BuildResult
from stacks.shards import Shard
from topology.derived.renames import advise_renamed_from
from topology.model import Cloud

MUTATING_OPS = (Op.CREATE, Op.IMPORT, Op.ADOPT, Op.UPDATE, Op.REPLACE, Op.DELETE)
PROJECT_TYPE = "openstack:identity/project:Project"


class StackStatus(StrEnum):
    """The status of a stack relative to the topology, determined without querying any site."""

    UNCHANGED = "unchanged"
    NEW = "new"
    CHANGED = "changed"
    UNFINISHED = "unfinished"
    """The last run of this stack was interrupted or failed."""
    REMOVED = "gone"
    """Deployed, but no longer in the topology."""


@dataclass(frozen=True)
class PlannedLoss:
    """A resource that a plan would destroy.

    `required_option` is the command-line option that the user must add to allow this, or "" if none is needed.
    """

    stack: str
    change: ResourceChange
    required_option: str = ""
    holds_data: bool = False


@dataclass(frozen=True)
class StackPlan:
    """The planned changes of one stack. `error` is set if planning failed.

    `unusable_urns` are resources that an interrupted run left unusable; replacing them loses no data.
    `fenced` names the servers that have failed over. A stack with one is never refreshed, which would reconnect it.
    """

    stack: str
    site: str
    kind: str
    status: StackStatus
    changes: tuple[ResourceChange, ...] = ()
    error: GovcloudError | None = None
    unusable_urns: frozenset[str] = frozenset()
    fenced: tuple[str, ...] = ()

    @property
    def counts(self) -> Counter[Op]:
        return Counter(change.op for change in self.changes if is_cloud_resource(change.type))

    @property
    def has_changes(self) -> bool:
        """Whether any OpenStack resource would be created, changed or destroyed."""
        return any(self.counts[op] for op in MUTATING_OPS)

    @property
    def needs_run(self) -> bool:
        """Whether the stack must be run, because it is new, changed, unfinished or removed."""
        return self.status is not StackStatus.UNCHANGED


@dataclass(frozen=True)
class PlanReport:
    """The plan of a whole cloud, or only of `departments` if there are any.

    `digest` is the hash of the topology files at planning time. `affected_servers` lists effects on existing servers.
    `missing_names` are the deployed departments and applications that the topology lacks, perhaps after a rename.
    """

    cloud: str
    digest: str
    sites: tuple[str, ...]
    stacks: tuple[StackPlan, ...]
    losses: tuple[PlannedLoss, ...]
    affected_servers: tuple[AffectedServers, ...] = ()
    missing_names: tuple[str, ...] = ()
    departments: tuple[str, ...] = ()

    @property
    def out_of_scope_stacks(self) -> tuple[str, ...]:
        """The foundation stacks in which a plan for some departments would alter resources that all of them use."""
        shared = (stack for stack in self.stacks if self.departments and stack.kind == "foundation")
        return tuple(one.stack for one in shared if any(one.counts[op] for op in (Op.UPDATE, Op.REPLACE, Op.DELETE)))

    @property
    def impossible_changes(self) -> tuple[AffectedServers, ...]:
        """The planned server changes that OpenStack cannot make."""
        return tuple(affected for affected in self.affected_servers if affected.rule.effect is ServerEffect.REFUSED)

    @property
    def is_disruptive(self) -> bool:
        """Whether the plan affects an existing server, or deletes or replaces any resource."""
        return bool(self.affected_servers or self.losses)

    @property
    def unapproved_losses(self) -> tuple[PlannedLoss, ...]:
        return tuple(loss for loss in self.losses if loss.required_option)

    @property
    def stacks_to_run(self) -> tuple[StackPlan, ...]:
        return tuple(stack for stack in self.stacks if stack.needs_run)

    @property
    def failed_stacks(self) -> tuple[StackPlan, ...]:
        return tuple(stack for stack in self.stacks if stack.error)

    @property
    def missing_state_error(self) -> StateMissing | None:
        """The error for deployed stacks that have no local state, if there are any."""
        return next((s.error for s in self.stacks if isinstance(s.error, StateMissing)), None)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """One error per site and cause, followed by the reasons for refusing the plan."""
        errors = tuple(deduplicate_errors((stack.site, stack.error) for stack in self.stacks if stack.error))
        return (*errors, *plan_refusals(self))

    @property
    def exit_code(self) -> int:
        """The exit code: 4 for an impossible or out-of-scope change, unapproved data loss or missing state.

        Otherwise it is the highest exit code of the errors.
        """
        if self.impossible_changes or self.unapproved_losses or self.missing_state_error or self.out_of_scope_stacks:
            return GateRefused.exit_code
        return max((stack.error.exit_code for stack in self.stacks if stack.error), default=0)

    def counts(self, site: str) -> Counter[Op]:
        """Return the number of operations of each kind on the OpenStack resources of a site."""
        return sum((s.counts for s in self.stacks if s.site == site), Counter[Op]())

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "topology": self.digest,
            **({"departments": list(self.departments)} if self.departments else {}),
            "sites": {site: {str(op): n for op, n in self.counts(site).items()} for site in self.sites},
            "stacks": [_stack_document(stack) for stack in self.stacks],
            "destroys": [_loss_document(loss) for loss in self.losses],
            "servers": [affected.document() for affected in self.affected_servers],
        }


def _stack_document(stack: StackPlan) -> dict[str, Any]:
    return {
        "stack": stack.stack,
        "site": stack.site,
        "kind": stack.kind,
        "standing": str(stack.status),
        "changes": [change_document(change) for change in stack.changes if change.op is not Op.SAME],
        "error": stack.error.what.en if stack.error else None,
        **({"fenced": list(stack.fenced)} if stack.fenced else {}),
    }


def change_document(change: ResourceChange) -> dict[str, Any]:
    """Return a resource change as a JSON object. It names the changed inputs but never contains their values."""
    return {"op": str(change.op), "urn": change.urn, "type": change.type, "id": change.id, "keys": list(change.keys)}


def _loss_document(loss: PlannedLoss) -> dict[str, Any]:
    change = loss.change
    return {
        "stack": loss.stack,
        "urn": change.urn,
        "op": str(change.op),
        "data": loss.holds_data,
        "needs": loss.required_option,
    }


def is_cloud_resource(type_: str) -> bool:
    """Return whether a resource type is an OpenStack object, as opposed to a Pulumi provider or component."""
    return type_.partition(":")[0] not in {"pulumi", "govcloud"}


def stack_status(shard: Shard, record: BuildRecord | None, program: str, needs: str) -> StackStatus:
    """Return how a stack compares with its last build record, such as new, changed or unfinished.

    `needs` is the hash of the other stacks' outputs that this stack depends on.
    """
    if record is None:
        return StackStatus.NEW
    if record.result is not BuildResult.DONE:
        return StackStatus.UNFINISHED
    same = (record.digest, record.program, record.needs) == (shard.digest, program, needs)
    return StackStatus.UNCHANGED if same else StackStatus.CHANGED


def dependency_hash(shard: Shard, records: Mapping[str, BuildRecord]) -> str:
    """Return a hash of the recorded outputs of the stacks that this stack depends on."""
    return "|".join(records[stack].outputs if stack in records else "" for stack in shard.needs)


def find_losses(
    stack: StackPlan, stateful: Callable[[str], bool], replace: frozenset[str], delete: frozenset[str]
) -> Iterable[PlannedLoss]:
    """Yield every resource that a stack's plan destroys.

    A resource that holds data and is not yet approved comes with the `--delete` or `--replace` option that allows it.
    """
    destructive = [c for c in stack.changes if c.op in {Op.DELETE, Op.REPLACE}]
    projects = {c.urn for c in destructive if c.type == PROJECT_TYPE}
    is_removal_allowed = stack.status is StackStatus.REMOVED and (stack.stack in delete or bool(projects & delete))
    for change in destructive:
        allowed = is_removal_allowed or change.urn in (replace if change.op is Op.REPLACE else delete)
        holds = stateful(change.type) and change.urn not in stack.unusable_urns
        if allowed or not holds:
            yield PlannedLoss(stack.stack, change, holds_data=holds)
        elif stack.status is StackStatus.REMOVED:
            yield PlannedLoss(stack.stack, change, f"--delete {stack.stack}", holds_data=True)
        else:
            yield PlannedLoss(stack.stack, change, f"--{change.op} '{change.urn}'", holds_data=True)


def refuse_losing_existing(cloud: Cloud, losses: Iterable[PlannedLoss]) -> None:
    """Raise GateRefused if a plan destroys a project or server that the topology lists as existing.

    That happens if the ID is one of a deployed stack. No option allows it: the topology says to leave it alone.
    """
    departments = cloud.departments.values()
    existing = {project for one in departments for project in one.existing.values()}
    existing |= {server for one in departments for spec in one.applications.values() for server in spec.servers}
    if loss := next((loss for loss in losses if loss.change.id in existing), None):
        raise GateRefused(
            Text(
                f"the topology lists {loss.change.id} as existing, but this stack built it and would destroy it;"
                " nothing was changed",
                f"拓扑将 {loss.change.id} 列为已有资源，但它由该堆栈创建且将被销毁；未做任何修改",
            ),
            code="existing-resource-in-stack",
            where=loss.stack,
            fix=Text(
                "remove the ID from `existing` or `servers`; an application with a template can have `protect` too",
                "请从 `existing` 或 `servers` 中删除该 ID；设有模板的应用同样可以使用 `protect`",
            ),
        )


def plan_refusals(report: PlanReport) -> Iterator[GateRefused]:
    """Yield the reasons why a plan must not be applied, impossible changes first."""
    if moved := [affected for affected in report.impossible_changes if affected.rule.field == "address"]:
        yield _address_change_error(moved)
    for affected in (affected for affected in report.impossible_changes if affected not in moved):
        field, names = affected.rule.field, abbreviate_names(server.name for server in affected.servers)
        current, wanted = getattr(affected.was, field), getattr(affected.wanted, field)
        yield GateRefused(
            Text(
                f"{names.en}: cannot reduce {field} from {current} to {wanted}: a disk in use cannot shrink;"
                " nothing was changed",
                f"{names.zh}：{field} 无法从 {current} 改为 {wanted}：使用中的磁盘不能缩小；未做任何修改",
            ),
            code="disk-shrink-refused",
            where=affected.owner,
            fix=Text(
                f"set {field} to {current} or more; for a smaller disk, declare a new service"
                " and migrate the data to it",
                f"请写 {field}: {current} 或更大；如需更小，请用新服务部署服务器并迁移数据",
            ),
        )
    if report.out_of_scope_stacks:
        yield GateRefused(
            Text(
                "the plan would change or delete resources that all departments share; nothing was changed",
                "计划将修改或删除各部门共用的资源；未做任何修改",
            ),
            code="shared-resources-changed",
            where=", ".join(report.out_of_scope_stacks),
            fix=Text("run the command without --department", "请去掉 --department 后重新执行"),
        )
    if report.unapproved_losses:
        yield _data_loss_error(report)


def _address_change_error(moved: list[AffectedServers]) -> GateRefused:
    listed = abbreviate_names(
        f"{affected.servers[0].name} {affected.was.address} -> {affected.wanted.address}" for affected in moved
    )
    return GateRefused(
        Text(
            f"the addresses of running servers would change: {listed.en}; nothing was changed",
            f"运行中的服务器将改变地址：{listed.zh}；未做任何修改",
        ),
        code="server-address-change",
        fix=Text(
            "restore the address ledger file, or add the current addresses under its `servers` key "
            "(docs/concepts/networks.md)",
            "请恢复地址台账，或在台账的 `servers` 下写入其现有地址（docs/concepts/networks.md）",
        ),
    )


def _data_loss_error(report: PlanReport) -> GateRefused:
    """Return the error for unapproved data loss, listing the exact options that allow it."""
    options = list(dict.fromkeys(loss.required_option for loss in report.unapproved_losses))
    count = len(report.unapproved_losses)
    listed = "\n     ".join(options)
    fixes = [advise_renamed_from(name) for name in report.missing_names]
    fixes += (
        Text(
            f"to replace the site {site}, add --retire-site {site} (docs/runbooks/replace-site.md)",
            f"如需替换中心 {site}，请加上 --retire-site {site}（docs/zh/replace-site.md）",
        )
        for site in dict.fromkeys(stack.site for stack in report.stacks if stack.site not in report.sites)
    )
    fixes.append(Text(f"if the loss is intended, add:\n     {listed}", f"如确需销毁，请加上：\n     {listed}"))
    return GateRefused(
        Text(
            f"the plan would destroy {count} stateful resource(s) without explicit permission; nothing was changed",
            f"计划将销毁 {count} 个未经明确允许的有状态资源；未做任何修改",
        ),
        code="data-loss-not-allowed",
        where=report.cloud,
        fix=Text("\n     ".join(fix.en for fix in fixes), "\n     ".join(fix.zh for fix in fixes)),
    )
