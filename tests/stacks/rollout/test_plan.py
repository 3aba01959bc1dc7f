"""The decisions of a plan."""

from __future__ import annotations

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
def test_standing_of_a_shard_follows_its_record(record: BuildRecord | None, expected: StackStatus) -> None:
    """Only a finished record of the same inputs, program and foundation lets a shard be skipped."""
    assert stack_status(SHARD, record, "p", "") is expected


def stack_of(kind: StackStatus, *changes: ResourceChange) -> StackPlan:
    return StackPlan("c.east.a", "east", "department", kind, changes)


def asks(stack: StackPlan, replace_: frozenset[str] = NONE, delete: frozenset[str] = NONE) -> list[str]:
    return [loss.required_option for loss in find_losses(stack, lambda t: t == PROJECT, replace_, delete)]


@pytest.mark.parametrize(("op", "option"), [(Op.DELETE, "--delete 'u'"), (Op.REPLACE, "--replace 'u'")])
def test_losses_of_what_holds_data_need_to_be_named(op: Op, option: str) -> None:
    """The exact option is given; naming the URN, and only in the right way, allows it."""
    stack = stack_of(StackStatus.CHANGED, ResourceChange(op, "u", PROJECT))
    named, other = (frozenset({"u"}), NONE) if op is Op.REPLACE else (NONE, frozenset({"u"}))
    assert asks(stack) == [option]
    assert asks(stack, other, named) == [option]
    assert asks(stack, named, other) == [""]


def test_losses_of_what_holds_no_data_need_no_name() -> None:
    """They are listed and need nothing."""
    assert asks(stack_of(StackStatus.CHANGED, ResourceChange(Op.DELETE, "u", GROUP))) == [""]


@pytest.mark.parametrize("named", ["c.east.a", "u"])
def test_losses_of_a_removed_department_are_allowed_by_its_stack_or_project(named: str) -> None:
    """One name is enough for all that is in the stack."""
    network = ResourceChange(Op.DELETE, "n", PROJECT + "x")
    gone = stack_of(StackStatus.REMOVED, ResourceChange(Op.DELETE, "u", PROJECT), network)
    assert asks(gone) == ["--delete c.east.a", ""]
    assert asks(gone, delete=frozenset({named})) == ["", ""]


def test_losses_of_a_living_stack_are_not_allowed_by_its_name() -> None:
    """The name of a stack stands for its removal only."""
    stack = stack_of(StackStatus.CHANGED, ResourceChange(Op.DELETE, "u", PROJECT))
    assert asks(stack, delete=frozenset({"c.east.a"})) == ["--delete 'u'"]


def test_losses_of_what_an_interrupted_run_left_unusable_need_no_name() -> None:
    """Nothing can be lost with an object that nobody could ever use."""
    stack = stack_of(StackStatus.UNFINISHED, ResourceChange(Op.REPLACE, "u", PROJECT))
    assert asks(stack) == ["--replace 'u'"]
    assert asks(replace(stack, unusable_urns=frozenset({"u"}))) == [""]


def test_losses_of_creations_are_none() -> None:
    """Nothing is lost where nothing is destroyed."""
    assert (
        asks(
            stack_of(StackStatus.NEW, ResourceChange(Op.CREATE, "u", PROJECT), ResourceChange(Op.UPDATE, "v", PROJECT))
        )
        == []
    )


def test_refusal_lists_each_option_once() -> None:
    """The message can be copied into the next command."""
    gone = stack_of(
        StackStatus.REMOVED, ResourceChange(Op.DELETE, "u", PROJECT), ResourceChange(Op.DELETE, "v", PROJECT)
    )
    lost = tuple(find_losses(gone, lambda _: True, NONE, NONE))
    report = PlanReport("c", "d", ("east",), (gone,), lost)
    assert report.exit_code == 4
    (refused,) = plan_refusals(report)
    assert refused.say("en").count("--delete c.east.a") == 1
    assert "2 thing(s)" in refused.say("en")


def test_plan_of_what_no_cloud_can_do_is_refused_with_the_way_out() -> None:
    """The servers, the size that they have, and what to write."""
    row = next(row for row in EFFECT_RULES if row.id == "refuse-volume")
    smaller = AffectedServers(
        row, "db", "db", (StackServer("db-east-1", "east", "c.east.a"),), ServerSize(10, 500), ServerSize(10, 400)
    )
    report = PlanReport("c", "d", ("east",), (), (), (smaller,))
    (refused,) = plan_refusals(report)

    assert report.exit_code == 4
    assert "db-east-1: volume_gb cannot go from 500 to 400" in refused.say("en")
    assert "volume_gb: 500" in refused.say("zh")
    assert report.document()["servers"][0]["effect"] == "refused"


def test_counts_leave_out_the_structure_of_the_program() -> None:
    """Providers, components and the stack itself are nothing at a site."""
    kinds = ("pulumi:providers:openstack", "pulumi:pulumi:Stack", "govcloud:stacks:Foundation", GROUP)
    stack = stack_of(StackStatus.NEW, *(ResourceChange(Op.CREATE, kind, kind) for kind in kinds))
    assert stack.counts == {Op.CREATE: 1}
