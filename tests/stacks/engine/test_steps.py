"""Tests of stacks.engine.steps."""

from typing import Any

import pytest

from stacks.engine.events import Op
from stacks.engine.provider import InputDiff
from stacks.engine.steps import OPERATION_RULES, StepContext, apply_replace_on_changes, choose_step

_OLD = {"urn": "u", "id": "1"}
_WAITING = {**_OLD, "pendingReplacement": True}
_CHANGED, _FORCED = InputDiff(("a",)), InputDiff(("a", "b"), ("b",))


@pytest.mark.parametrize(
    ("rule", "op", "old", "import_id", "diff"),
    [
        ("import", Op.IMPORT, None, "9", InputDiff()),
        ("create", Op.CREATE, None, "", InputDiff()),
        ("recreate", Op.REPLACE, _WAITING, "", InputDiff()),
        ("import-other", Op.IMPORT, _OLD, "9", InputDiff()),
        ("same", Op.SAME, _OLD, "", InputDiff()),
        ("same", Op.SAME, _OLD, "1", InputDiff()),
        ("replace", Op.REPLACE, _OLD, "", _FORCED),
        ("update", Op.UPDATE, _OLD, "", _CHANGED),
    ],
)
def test_each_rule_decides_its_own_case(
    rule: str, op: Op, old: dict[str, Any] | None, import_id: str, diff: InputDiff
) -> None:
    """Every rule in the table matches the case written for it."""
    step = choose_step(StepContext(old, import_id, diff, None))

    assert (step.rule, step.op) == (rule, op)


def test_every_rule_has_a_test_case() -> None:
    """The cases above cover the table, and each rule has a unique id and a reason."""
    ids = [row.id for row in OPERATION_RULES]

    assert sorted(ids) == sorted({"import", "create", "recreate", "import-other", "same", "replace", "update"})
    assert all(row.reason for row in OPERATION_RULES)


@pytest.mark.parametrize(
    ("chosen", "provider", "first"),
    [(None, True, True), (None, False, False), (False, True, False), (True, False, True)],
)
def test_program_overrides_the_replacement_order(*, chosen: bool | None, provider: bool, first: bool) -> None:
    """The provider proposes the order of a replacement, and the program can override it."""
    step = choose_step(StepContext(_OLD, "", InputDiff(("b",), ("b",), provider), chosen))

    assert step.delete_first is first


def test_changed_listed_key_forces_replacement() -> None:
    """A key in replace_on_changes forces a new object only if it changed."""
    assert apply_replace_on_changes(_CHANGED, ("a",), {"a": 1}, {"a": 2}).replace == ("a",)
    assert apply_replace_on_changes(_CHANGED, ("c",), {"a": 1}, {"a": 2}).replace == ()
    assert apply_replace_on_changes(_CHANGED, ("*",), {"a": 1}, {"a": 2}).replace == ("a",)


def test_listed_nested_path_forces_replacement_only_if_changed() -> None:
    """Only the path is compared, not the whole key."""
    old, new = {"a": {"x": 1, "y": 1}}, {"a": {"x": 1, "y": 2}}

    assert apply_replace_on_changes(_CHANGED, ("a.x",), old, new).replace == ()
    assert apply_replace_on_changes(_CHANGED, ("a.y",), old, new).replace == ("a",)


@pytest.mark.parametrize(
    ("new", "first"), [({"a": 2, "name": "n"}, True), ({"a": 2, "name": "n", "__defaults": ["name"]}, False)]
)
def test_explicit_name_is_deleted_before_replacement(*, new: dict[str, Any], first: bool) -> None:
    """An object with an explicit name is deleted before its replacement, an auto-named one after it."""
    assert apply_replace_on_changes(_CHANGED, ("a",), {"a": 1, "name": "n"}, new).delete_before_replace is first
