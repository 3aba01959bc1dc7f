"""Tests of property values, and of their conversion to protobuf."""

import pytest
from google.protobuf import struct_pb2
from hypothesis import given
from hypothesis import strategies as st

from stacks.engine.provider import Unsupported
from stacks.engine.structs import from_struct, to_struct
from stacks.engine.values import (
    SIGNATURE,
    UNKNOWN,
    has_secret,
    has_unknown,
    mark_secret,
    mark_secret_outputs,
    mask_secrets,
    reveal_secrets,
    without_unknown,
)

_LEAVES = st.none() | st.booleans() | st.integers(-(2**50), 2**50) | st.text(max_size=8)
_VALUES = st.recursive(
    _LEAVES, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=4), inner, max_size=3)
)


@pytest.mark.slow
@given(st.dictionaries(st.text(max_size=4), _VALUES, max_size=4))
def test_any_value_survives_a_struct_round_trip(values: dict[str, object]) -> None:
    """Values are unchanged, and whole numbers come back as int."""
    assert from_struct(to_struct(values)) == values


def test_from_struct_asset_is_refused_by_name() -> None:
    """An asset is refused instead of being passed on as a map."""
    struct = struct_pb2.Struct()
    struct.update({"file": {SIGNATURE: "c44067f5952c0a294b673a41bacd8c17", "path": "x"}})

    with pytest.raises(Unsupported, match="assets"):
        from_struct(struct)


def test_reveal_without_secrets_returns_the_same_object() -> None:
    """A value without secrets is not copied."""
    value = {"a": [1, {"b": "c"}]}

    assert reveal_secrets(value) is value


def test_reveal_unwraps_nested_secrets() -> None:
    """Secrets at any depth are unwrapped, and the original is not modified."""
    value = {"a": [mark_secret("x"), 1], "b": mark_secret({"c": mark_secret("y")})}

    assert reveal_secrets(value) == {"a": ["x", 1], "b": {"c": "y"}}
    assert has_secret(value)


def test_mask_secret_hides_its_value() -> None:
    """A masked value contains no secret text."""
    assert mask_secrets({"a": [mark_secret("x")], "b": 1}) == {"a": ["[secret]"], "b": 1}


def test_has_unknown_finds_it_at_any_depth() -> None:
    """A nested unknown is found, but a string that merely contains the marker is not."""
    assert has_unknown({"a": [{"b": UNKNOWN}]})
    assert not has_unknown({"a": f"x{UNKNOWN}"})


def test_unknown_output_keeps_its_previous_value_or_is_omitted() -> None:
    """An output that is still unknown is omitted only if it had no previous value."""
    assert without_unknown({"a": UNKNOWN, "b": UNKNOWN, "c": 1}, {"a": "old"}) == {"a": "old", "c": 1}


def test_declared_secret_and_output_of_secret_input_are_marked() -> None:
    """An output is secret if the program declares it so or the input of the same name is secret."""
    kept = mark_secret_outputs(
        {"password": "p", "token": "t", "name": "n"}, {"password": mark_secret("p"), "name": "n"}, {"token"}
    )

    assert kept == {"password": mark_secret("p"), "token": mark_secret("t"), "name": "n"}


def test_secret_repeated_under_another_key_is_marked() -> None:
    """A secret does not leak through another output that repeats it."""
    kept = mark_secret_outputs(
        {"all": {"x": "canary-text!"}, "url": "u:canary-text!@h"}, {"meta": {"x": mark_secret("canary-text!")}}, set()
    )

    assert has_secret(kept["all"])
    assert has_secret(kept["url"])
