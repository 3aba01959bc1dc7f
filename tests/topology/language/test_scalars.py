"""Tests of how plain YAML scalars are resolved."""

import math

import pytest
import yaml

from topology.language.scalars import resolve_scalar

UNAMBIGUOUS = [
    "~",
    "null",
    "",
    "true",
    "False",
    "0",
    "-7",
    "443",
    "0x1F",
    "0.5",
    "-1.25",
    "5.",
    "1.5e+3",
    ".inf",
    "east",
    "4h",
]
AMBIGUOUS = ["no", "On", "yes", "OFF", "1:30", "0777", "1_000", "0b11", "1e3", "2026-07-01", "<<", "=", "0o17", "08"]
TEXT = ["east", "10.64.0.0/12", "4h", "site-loss", "Sat 02:00", "nobody", "fibre", "-x", "1.2.3", "one"]


@pytest.mark.parametrize("text", UNAMBIGUOUS)
def test_unambiguous_scalar_resolves_as_in_pyyaml(text: str) -> None:
    """The value and type match those of the common YAML 1.1 parser."""
    resolved = resolve_scalar(text)

    assert resolved.ambiguity is None
    assert resolved.value == yaml.safe_load(text)
    assert type(resolved.value) is type(yaml.safe_load(text))


@pytest.mark.parametrize("text", AMBIGUOUS)
def test_ambiguous_scalar_is_flagged_and_kept_as_text(text: str) -> None:
    """YAML 1.1 and 1.2 resolve these scalars differently."""
    assert resolve_scalar(text).ambiguity is not None
    assert resolve_scalar(text).value == text


@pytest.mark.parametrize("text", TEXT)
def test_scalar_that_is_text_stays_text(text: str) -> None:
    """Names, networks, durations and schedules need no quotes."""
    assert resolve_scalar(text) == ("str", text, None)


def test_scalar_nan_is_a_number() -> None:
    """NaN is parsed, so that the model can reject it."""
    value = resolve_scalar(".nan").value

    assert isinstance(value, float)
    assert math.isnan(value)


@pytest.mark.parametrize("text", ["9" * 19, "0x" + "f" * 17, "1." + "0" * 400])
def test_scalar_of_too_many_digits_overflows(text: str) -> None:
    """An overlong number is an error in any notation."""
    with pytest.raises(OverflowError):
        resolve_scalar(text)
