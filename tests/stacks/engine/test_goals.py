"""Tests of stacks.engine.goals."""

from typing import Any

import pytest
from pulumi.runtime.proto import callback_pb2, resource_pb2

from stacks.engine.goals import parse_go_duration, read_goal
from stacks.engine.provider import Unsupported


@pytest.mark.parametrize(
    ("text", "expected"), [("90s", 90), ("3m", 180), ("1h30m", 5400), ("1.5h", 5400), ("500ms", 0.5), ("1m0.5s", 60.5)]
)
def test_go_duration_is_parsed_to_seconds(text: str, expected: float) -> None:
    """Durations use Go's syntax, as Pulumi documents."""
    assert parse_go_duration(text) == pytest.approx(expected)


@pytest.mark.parametrize("text", ["", "5", "5 minutes", "m5", "-3s"])
def test_invalid_duration_is_refused(text: str) -> None:
    """An invalid duration is named in the error and not treated as zero."""
    with pytest.raises(Unsupported, match="duration"):
        parse_go_duration(text)


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"remote": True}, "components"),
        ({"transforms": [callback_pb2.Callback(token="x")]}, "transforms"),
        ({"packageRef": "r"}, "parameterized"),
        ({"replace_with": ["u"]}, "replace_with"),
    ],
)
def test_read_goal_unsupported_option_is_named(fields: dict[str, Any], named: str) -> None:
    """The error names the option that the engine does not support."""
    request = resource_pb2.RegisterResourceRequest(type="t", name="n", **fields)

    with pytest.raises(Unsupported, match=named):
        read_goal(request, "urn")


def test_resource_state_omits_empty_options() -> None:
    """As in Pulumi, a resource without options has none in its state."""
    request = resource_pb2.RegisterResourceRequest(type="t", name="n", custom=True)

    assert read_goal(request, "urn").to_resource({}) == {"urn": "urn", "custom": True, "type": "t"}
