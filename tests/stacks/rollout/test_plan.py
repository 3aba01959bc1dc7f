"""Tests of a plan's decisions: stack status, data loss and refusals."""

from dataclasses import replace

import pytest

from stacks.engine.events import Op, ResourceChange
from stacks.inputs import FoundationInputs, SecurityGroup
from stacks.rollout.effects import EFFECT_RULES, AffectedServers, ServerSize, StackServer
from stacks.rollout.plan import PlanReport, StackPlan, StackStatus, find_losses, plan_refusals, stack_status
from stacks.rollout.records import BuildRecord, BuildResult
from stacks.shards import Shard

PROJECT, GROUP = "openstack:identity/project:Project", "openstack:identity/groupV3:GroupV3"
INPUTS = FoundationInputs("c", "east", "east", (), (), (), (), (), (), SecurityGroup("c.base", ()))
SHARD = Shard("c.east.foundation", "east", "foundation", None, (), INPUTS)
RECORD = BuildRecord(SHARD.stack, "east", "foundation", SHARD.digest, "p", "embedded", BuildResult.DONE, "now")
NONE: frozenset[str] = frozenset()


@pytest.mark.parametrize(
    ("record", "expected"),
    [
        (None, StackStatus.NEW),
        (RECORD, StackStatus.UNCHANGED),
        (replace(RECORD, digest="other"), StackStatus.CHANGED),
        (replace(RECORD, program="other"), StackStatus.CHANGED),
        (replace(RECORD, needs="other"), StackStatus.CHANGED),
        (replace(RECORD, result=BuildResult.IN_PROGRESS), StackStatus.UNFINISHED),
        (replace(RECORD, result=BuildResult.FAILED), StackStatus.UNFINISHED),
        (replace(RECORD, result=BuildResult.UNKNOWN), StackStatus.UNFINISHED),
    ],
)
def test_stack_status_follows_its_record(record: BuildRecord | None, expected: StackStatus) -> None:
    """A stack is unchanged only if it finished with the same inputs, program and foundation."""
    assert stack_status(SHARD, record, "p", "") is expected


def stack_of(kind: StackStatus, *changes: ResourceChange) -> StackPlan:
    return StackPlan("c.east.a", "east", "department", kind, changes)


def required_options(stack: StackPlan, replace_: frozenset[str] = NONE, delete: frozenset[str] = NONE) -> list[str]:
    return [loss.required_option for loss in find_losses(stack, lambda t: t == PROJECT, replace_, delete)]


@pytest.mark.parametrize(("op", "option"), [(Op.DELETE, "--delete 'u'"), (Op.REPLACE, "--replace 'u'")])
def test_loss_of_a_stateful_resource_needs_permission(op: Op, option: str) -> None:
    """Only the matching option with the resource's URN permits it."""
    stack = stack_of(StackStatus.CHANGED, ResourceChange(op, "u", PROJECT))
    named, other = (frozenset({"u"}), NONE) if op is Op.REPLACE else (NONE, frozenset({"u"}))
    assert required_options(stack) == [option]
    assert required_options(stack, other, named) == [option]
    assert required_options(stack, named, other) == [""]


def test_loss_of_a_stateless_resource_needs_no_permission() -> None:
    """The loss is listed without a required option."""
    assert required_options(stack_of(StackStatus.CHANGED, ResourceChange(Op.DELETE, "u", GROUP))) == [""]


@pytest.mark.parametrize("named", ["c.east.a", "u"])
def test_removed_department_is_permitted_by_stack_or_project(named: str) -> None:
    """One name permits deleting everything in the stack."""
    network = ResourceChange(Op.DELETE, "n", PROJECT + "x")
    gone = stack_of(StackStatus.REMOVED, ResourceChange(Op.DELETE, "u", PROJECT), network)
    assert required_options(gone) == ["--delete c.east.a", ""]
    assert required_options(gone, delete=frozenset({named})) == ["", ""]


def test_stack_name_permits_no_loss_in_a_remaining_stack() -> None:
    """A stack's name only permits removing the whole stack."""
    stack = stack_of(StackStatus.CHANGED, ResourceChange(Op.DELETE, "u", PROJECT))
    assert required_options(stack, delete=frozenset({"c.east.a"})) == ["--delete 'u'"]


def test_loss_of_an_unusable_resource_needs_no_permission() -> None:
    """A resource left half-created by an interrupted run holds no data."""
    stack = stack_of(StackStatus.UNFINISHED, ResourceChange(Op.REPLACE, "u", PROJECT))
    assert required_options(stack) == ["--replace 'u'"]
    assert required_options(replace(stack, unusable_urns=frozenset({"u"}))) == [""]


def test_creates_and_updates_are_not_losses() -> None:
    """Only deletions and replacements can lose data."""
    assert (
        required_options(
            stack_of(StackStatus.NEW, ResourceChange(Op.CREATE, "u", PROJECT), ResourceChange(Op.UPDATE, "v", PROJECT))
        )
        == []
    )


def test_refusal_lists_each_option_once() -> None:
    """The options can be copied into the next command."""
    gone = stack_of(
        StackStatus.REMOVED, ResourceChange(Op.DELETE, "u", PROJECT), ResourceChange(Op.DELETE, "v", PROJECT)
    )
    lost = tuple(find_losses(gone, lambda _: True, NONE, NONE))
    report = PlanReport("c", "d", ("east",), (gone,), lost)
    assert report.exit_code == 4
    (refused,) = plan_refusals(report)
    assert refused.say("en").count("--delete c.east.a") == 1
    assert refused.code == "data-loss-not-allowed"
    assert " 2 " in refused.what.en


def test_shrinking_a_volume_is_refused_with_a_fix() -> None:
    """The error names the server, the sizes and the value to set."""
    row = next(row for row in EFFECT_RULES if row.id == "refuse-volume")
    smaller = AffectedServers(
        row, "db", "db", (StackServer("db-east-1", "east", "c.east.a"),), ServerSize(10, 500), ServerSize(10, 400)
    )
    report = PlanReport("c", "d", ("east",), (), (), (smaller,))
    (refused,) = plan_refusals(report)

    assert report.exit_code == 4
    assert refused.code == "disk-shrink-refused"
    assert all(part in refused.what.en for part in ("db-east-1", "volume_gb", "500 to 400"))
    assert all(part in refused.fix.zh for part in ("volume_gb", "500"))
    assert report.document()["servers"][0]["effect"] == "refused"


def test_counts_include_only_cloud_resources() -> None:
    """Providers, components and the stack itself are not counted."""
    kinds = ("pulumi:providers:openstack", "pulumi:pulumi:Stack", "govcloud:stacks:Foundation", GROUP)
    stack = stack_of(StackStatus.NEW, *(ResourceChange(Op.CREATE, kind, kind) for kind in kinds))
    assert stack.counts == {Op.CREATE: 1}
