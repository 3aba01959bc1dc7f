"""What can be known of the page for the day without the tool while no city stands."""

from __future__ import annotations

import subprocess

import pytest

from tests.docs.by_hand import BEGIN, NAME, WAYS, begun, blocks, headings
from topology.planning.recovery import DIAGNOSIS_RULES

NAMES = {"a": "north", "b": "south", "dr": "away"}


def parsed(script: str) -> str:
    """Return what bash has to say against a script; empty when it can be read."""
    told = subprocess.run(["bash", "-n"], input=script, capture_output=True, text=True, timeout=10, check=False)
    return told.stderr


def test_page_knows_the_situations_by_the_names_of_the_planner() -> None:
    """Each of them has a section that leads out."""
    assert set(WAYS) == {row.id for row in DIAGNOSIS_RULES}
    assert {section for ways in WAYS.values() for section in ways} <= set(headings())


@pytest.mark.parametrize("section", blocks())
def test_blocks_of_a_section_can_be_read_by_a_shell(section: str) -> None:
    """Nobody finds an open quote at night."""
    assert [parsed(block) for block in blocks()[section]] == [""] * len(blocks()[section])


def test_block_with_an_open_quote_is_noticed() -> None:
    """The comparison above can fail."""
    assert "unexpected EOF" in parsed(blocks()["Look"][0].replace("'", "", 1))


def test_names_of_the_page_are_all_replaced_by_those_of_a_city() -> None:
    """Three names stand in one place, and in no other block."""
    first = blocks()[BEGIN][0]
    own = {found[2] for found in NAME.finditer(first)}

    assert {found[1] for found in NAME.finditer(first)} == set(NAMES)
    assert not [name for name in own if name in begun(NAMES)]
    rest = "".join(block for section, found in blocks().items() if section != BEGIN for block in found)
    assert not [name for name in own if name in rest]
