"""Decides whether to create, update, replace or keep a resource, from its stored and desired state. No I/O."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from stacks.engine.deployment import Resource
from stacks.engine.events import Op
from stacks.engine.paths import differs_at_path
from stacks.engine.provider import InputDiff


@dataclass(frozen=True)
class StepContext:
    """The facts that decide whether a resource is created, updated, replaced or kept.

    `old` is None if the resource is not in the state.
    """

    old: Resource | None
    import_id: str
    diff: InputDiff
    delete_before_replace: bool | None


@dataclass(frozen=True)
class OperationRule:
    """A rule that selects a resource's operation, such as update or replace. The first matching rule applies.

    `id` and `reason` identify the rule in logs and tests.
    """

    id: str
    reason: str
    op: Op
    matches: Callable[[StepContext], bool]


@dataclass(frozen=True)
class ResourceStep:
    """The planned operation. `keys` are the inputs that differ, `replace_keys` those that force a replacement."""

    op: Op
    rule: str
    keys: tuple[str, ...] = ()
    replace_keys: tuple[str, ...] = ()
    delete_first: bool = False


def _is_pending_replacement(context: StepContext) -> bool:
    return bool(context.old and context.old.get("pendingReplacement"))


def _imports_other_object(context: StepContext) -> bool:
    return bool(context.import_id and context.old and context.old.get("id") != context.import_id)


OPERATION_RULES = (
    OperationRule(
        "import",
        "the program imports an object that is not in the stack",
        Op.IMPORT,
        lambda change: bool(change.import_id and not change.old),
    ),
    OperationRule("create", "the resource is not in the stack", Op.CREATE, lambda change: change.old is None),
    OperationRule(
        "recreate", "the old object was already deleted for replacement", Op.REPLACE, _is_pending_replacement
    ),
    OperationRule(
        "import-other",
        "the program imports a different object than the stack manages",
        Op.IMPORT,
        _imports_other_object,
    ),
    OperationRule("same", "no input differs", Op.SAME, lambda change: not change.diff.changed),
    OperationRule(
        "replace",
        "an input differs that cannot be changed in place",
        Op.REPLACE,
        lambda change: bool(change.diff.replace),
    ),
    OperationRule("update", "inputs differ that can be changed in place", Op.UPDATE, lambda _: True),
)


def choose_step(context: StepContext) -> ResourceStep:
    """Return the operation for a resource (such as create, update or replace), chosen by the first matching rule."""
    row = next(row for row in OPERATION_RULES if row.matches(context))
    if not context.diff.changed:
        return ResourceStep(row.op, row.id)
    chosen = context.delete_before_replace
    delete_first = context.diff.delete_before_replace if chosen is None else chosen
    return ResourceStep(
        row.op, row.id, context.diff.changed, context.diff.replace, delete_first and row.op is Op.REPLACE
    )


def apply_replace_on_changes(
    diff: InputDiff, replace_on: tuple[str, ...], old: Mapping[str, Any], new: Mapping[str, Any]
) -> InputDiff:
    """Return the diff with changed inputs that are listed in `replace_on_changes` marked as forcing a replacement."""
    changed = set(diff.changed)
    forced = {key for key in changed if "*" in replace_on}
    for path in replace_on:
        key = path.partition(".")[0].partition("[")[0]
        if key in changed and (key == path or differs_at_path(new, old, path)):
            forced.add(key)
    if not forced - set(diff.replace):
        return diff
    # Two objects with the same explicit name may conflict; a generated name is new each time.
    named = new.get("name") is not None and "name" not in (new.get("__defaults") or ())
    return InputDiff(diff.changed, tuple(sorted(forced | set(diff.replace))), diff.delete_before_replace or named)
