"""Tests of derived names."""

from stacks.names import department_shard


def test_department_named_foundation_has_its_own_stack() -> None:
    """No department name can collide with the foundation's stack."""
    assert department_shard("foundation") == "dept.foundation"
    assert department_shard("finance") == "finance"
