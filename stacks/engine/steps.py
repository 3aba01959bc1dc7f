"""Chooses the operation for one resource from its stored state, its goal and the provider's diff. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from stacks.engine.deployment import Resource
from stacks.engine.events import Op
from stacks.engine.paths import differs
from stacks.engine.provider import Diff


@dataclass(frozen=True)
class Question:
    """The facts that determine a resource's step. `old` is None if the resource is not in the state."""

    old: Resource | None
    import_id: str
    diff: Diff
    delete_before_replace: bool | None


@dataclass(frozen=True)
class Row:
    """A rule that selects an operation; the first match wins. `id` and `reason` identify it in logs and tests."""

    id: str
    reason: str
    op: Op
    holds: Callable[[Question], bool]


@dataclass(frozen=True)
class Step:
    """The planned operation. `keys` are the inputs that differ, `replace_keys` those that force a replacement."""

    op: Op
    rule: str
    keys: tuple[str, ...] = ()
    replace_keys: tuple[str, ...] = ()
    delete_first: bool = False


def _waits(question: Question) -> bool:
    return bool(question.old and question.old.get("pendingReplacement"))


def _other_object(question: Question) -> bool:
    return bool(question.import_id and question.old and question.old.get("id") != question.import_id)


ROWS = (
    Row(
        "import",
        "the program imports an object that is not in the stack",
        Op.IMPORT,
        lambda q: bool(q.import_id and not q.old),
    ),
    Row("create", "the resource is not in the stack", Op.CREATE, lambda q: q.old is None),
    Row("recreate", "the old object was already deleted for replacement", Op.REPLACE, _waits),
    Row("import-other", "the program imports a different object than the stack manages", Op.IMPORT, _other_object),
    Row("same", "no input differs", Op.SAME, lambda q: not q.diff.changed),
    Row("replace", "an input differs that cannot be changed in place", Op.REPLACE, lambda q: bool(q.diff.replace)),
    Row("update", "inputs differ that can be changed in place", Op.UPDATE, lambda _: True),
)


def decide(question: Question) -> Step:
    """Return the step selected by the first matching rule."""
    row = next(row for row in ROWS if row.holds(question))
    if not question.diff.changed:
        return Step(row.op, row.id)
    chosen = question.delete_before_replace
    delete_first = question.diff.delete_before_replace if chosen is None else chosen
    return Step(row.op, row.id, question.diff.changed, question.diff.replace, delete_first and row.op is Op.REPLACE)


def widen(diff: Diff, replace_on: tuple[str, ...], old: Mapping[str, Any], new: Mapping[str, Any]) -> Diff:
    """Return the diff extended with the keys that `replace_on_changes` forces to be replaced."""
    changed = set(diff.changed)
    forced = {key for key in changed if "*" in replace_on}
    for path in replace_on:
        key = path.partition(".")[0].partition("[")[0]
        if key in changed and (key == path or differs(new, old, path)):
            forced.add(key)
    if not forced - set(diff.replace):
        return diff
    # Two objects with the same explicit name may conflict; a generated name is new each time.
    named = new.get("name") is not None and "name" not in (new.get("__defaults") or ())
    return Diff(diff.changed, tuple(sorted(forced | set(diff.replace))), diff.delete_before_replace or named)
