"""The reference of the language and the tables behind it."""

from __future__ import annotations

import pytest

from tests.topology.town import ROOT
from topology.addressing.ledger_rules import LEDGER_RULES
from topology.checks import CHECK_RULES
from topology.formats.catalogue import RULES
from topology.language.descriptions import KEYS, OBJECTS
from topology.language.reference import reference
from topology.language.schema_errors import SCHEMA_ROWS
from topology.language.shape import objects
from topology.language.text_rules import TEXT_RULES
from topology.review.acceptance import ACCEPTANCE_RULES
from topology.review.run import REVIEWS

PAGE = ROOT / "docs" / "topology-language.md"


@pytest.mark.slow
def test_reference_page_is_the_one_the_model_makes() -> None:
    """Change the model, then run `python -m topology.language.reference > docs/topology-language.md`."""
    assert PAGE.read_text(encoding="utf-8") == reference()


def test_reference_page_lists_every_rule_and_key() -> None:
    """Nothing that a user can meet is undocumented."""
    page = PAGE.read_text(encoding="utf-8")

    assert all(f"| {number} |" in page for number in RULES)
    assert all(f"| `{key}` |" in page for keys in KEYS.values() for key in keys)


def test_meanings_cover_exactly_the_model() -> None:
    """Each object and key has a meaning, and no meaning is left over."""
    kinds = {kind.__name__: set(kind.model_fields) for _, kind in objects()}

    assert set(OBJECTS) == set(kinds)
    assert {name: set(keys) for name, keys in KEYS.items()} == kinds


def test_rule_ids_are_unique() -> None:
    """One id is one rule; a schema rule may be reached by several types of error."""
    single = (*TEXT_RULES, *CHECK_RULES, *ACCEPTANCE_RULES, *(row.rule for row in REVIEWS))
    rules = {*single, *LEDGER_RULES, *(row.rule for row in SCHEMA_ROWS)}

    assert len(rules) == len(RULES)
    assert len(single) == len({rule.id for rule in single})
