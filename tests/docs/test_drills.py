"""The generated tables in the drill and recovery pages match the code."""

import re

from dr_drills.drills.scenarios.catalogue import list_scenario_names
from tests.docs.drills import GENERATED_PART, PAGES, REFERENCE_PAGE, RENDERERS, regenerate
from tests.docs.plans import list_transitions, render_diagram
from topology.planning.plan import RULES_BY_PLAN_KIND

CHINESE = re.compile(r"[\u4e00-\u9fff]")


def test_generated_parts_are_up_to_date() -> None:
    """`make docs` updates them."""
    texts = {page: page.read_text(encoding="utf-8") for page in PAGES}

    assert {match[1] for text in texts.values() for match in GENERATED_PART.finditer(text)} == set(RENDERERS)
    assert {page: regenerate(text, page) for page, text in texts.items()} == texts


def test_manual_edit_of_a_generated_part_is_detected() -> None:
    """The comparison above can fail."""
    text = REFERENCE_PAGE.read_text(encoding="utf-8")
    edited = text.replace("s1 --> s2: switchover", "s2 --> s1: switchover")

    assert edited != text
    assert regenerate(edited, REFERENCE_PAGE) == text


def test_generated_parts_are_in_the_language_of_their_page() -> None:
    """Chinese appears in the tables under docs/zh, and in no others."""
    for page in PAGES:
        for part in GENERATED_PART.finditer(page.read_text(encoding="utf-8")):
            assert bool(CHINESE.search(part[0])) == (page.parent.name == "zh"), (page, part[1])


def test_reference_lists_every_scenario_and_every_plan() -> None:
    """The generator leaves nothing out."""
    text = REFERENCE_PAGE.read_text(encoding="utf-8")

    assert all(f"| `{name}` |" in text for name in list_scenario_names())
    assert set(map(str, RULES_BY_PLAN_KIND)) <= {edge.label for edge in list_transitions()}


def test_every_state_has_a_path_to_one_with_a_synchronous_standby() -> None:
    """No plan is a dead end: whatever was lost, redundancy can be restored."""
    edges = list_transitions()
    states = {state for edge in edges for state in (edge.before, edge.after)}
    protected = {state for state in states if "lost" not in state and "synchronous" in state}
    remaining = states - protected
    while reached := {edge.before for edge in edges if edge.before in remaining and edge.after not in remaining}:
        remaining -= reached

    assert protected
    assert remaining == set()


def test_diagram_declares_each_state_once() -> None:
    """Mermaid would draw a repeated state or edge twice."""
    lines = render_diagram().splitlines()
    states = {state for edge in list_transitions() for state in (edge.before, edge.after)}

    assert lines[0] == "stateDiagram-v2"
    assert len(set(lines)) == len(lines)
    assert sum(" as s" in line for line in lines) == len(states)
