"""Checks of the manual recovery runbook that need no lab; tests/lab/test_by_hand.py runs its commands."""

import subprocess

import pytest

from tests.docs.by_hand import INSPECT, SECTIONS_BY_DIAGNOSIS, SETUP, SITE_VARIABLE, begun, blocks
from topology.planning.recovery import DIAGNOSIS_RULES

SITES = {"a": "north", "b": "south", "dr": "away"}


def check_syntax(script: str) -> str:
    """Return bash's syntax errors for a script; empty if there are none."""
    result = subprocess.run(["bash", "-n"], input=script, capture_output=True, text=True, timeout=10, check=False)
    return result.stderr


def test_every_diagnosis_has_a_runbook_section() -> None:
    """A new diagnosis rule or a renamed heading must be added to the mapping."""
    assert set(SECTIONS_BY_DIAGNOSIS) == {rule.id for rule in DIAGNOSIS_RULES}
    assert {section for sections in SECTIONS_BY_DIAGNOSIS.values() for section in sections} <= set(blocks())


@pytest.mark.parametrize("section", blocks())
def test_shell_blocks_have_valid_syntax(section: str) -> None:
    """An operator must not discover an unclosed quote during an outage."""
    assert [check_syntax(block) for block in blocks()[section]] == [""] * len(blocks()[section])


def test_syntax_check_detects_an_unclosed_quote() -> None:
    """The check above can fail."""
    assert "unexpected EOF" in check_syntax(blocks()[INSPECT][0].replace("'", "", 1))


def test_example_site_names_appear_only_in_the_setup_block() -> None:
    """The reader has to replace the three names in one place only."""
    variables = dict(SITE_VARIABLE.findall(blocks()[SETUP][0]))
    other_blocks = "".join(block for section, found in blocks().items() if section != SETUP for block in found)

    assert set(variables) == set(SITES)
    assert not [name for name in variables.values() if name in begun(SITES)]
    assert not [name for name in variables.values() if name in other_blocks]
