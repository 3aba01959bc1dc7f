"""Tests of the scalar value types of the topology language."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import TypeAdapter, ValidationError

from topology.model.values import Duration, Network, Title, duration

SECONDS: TypeAdapter[int] = TypeAdapter(Duration)


@given(st.integers(0, 999_999))
def test_duration_survives_a_round_trip(seconds: int) -> None:
    """Formatting never rounds, whichever unit it chooses."""
    assert SECONDS.validate_python(duration(seconds)) == seconds


def test_duration_uses_the_largest_whole_unit() -> None:
    """For example, 120 seconds is written as 2m, but 90 seconds as 90s."""
    assert [duration(s) for s in (0, 90, 120, 7200, 86400)] == ["0s", "90s", "2m", "2h", "1d"]


@pytest.mark.parametrize("value", ["4", "4w", "-4h", "4 h", "", "4h\n", 4, None, "1234567s"])
def test_duration_of_other_form_is_refused(value: object) -> None:
    """A duration needs a number and a supported unit."""
    with pytest.raises(ValidationError, match="type=duration"):
        SECONDS.validate_python(value)


@pytest.mark.parametrize("value", ["10.0.0.1/8", "10.0.0.0", "10.0.0.0/33", "::/0", "256.0.0.0/8", 10, "10.0.0.0/8\n"])
def test_network_of_other_form_is_refused(value: object) -> None:
    """Host bits, a missing prefix and other families are errors."""
    with pytest.raises(ValidationError, match="type=network"):
        TypeAdapter(Network).validate_python(value)


def test_title_with_a_line_break_is_refused() -> None:
    """The model enforces this itself, because data may not come from the YAML parser."""
    with pytest.raises(ValidationError, match="type=control"):
        TypeAdapter(Title).validate_python("a\nb")
