"""Tests of the topology language reference page and the tables that generate it."""

import pytest

from tests.topology.town import ROOT
from topology.addressing.ledger_rules import LEDGER_RULES
from topology.changes.rules import CHANGE_RULES
from topology.checks import CHECK_RULES
from topology.formats.catalogue import RULES
from topology.formats.reference import render_reference
from topology.language.descriptions import KEY_DESCRIPTIONS, OBJECT_DESCRIPTIONS
from topology.language.introspection import walk_object_types
from topology.language.schema_errors import SCHEMA_ERROR_SPECS
from topology.language.text_rules import TEXT_RULES
from topology.review.acceptance import ACCEPTANCE_RULES
from topology.review.estate import ESTATE_REVIEWS
from topology.review.run import REVIEW_RULES

PAGE = ROOT / "docs/reference/topology-language.md"


@pytest.mark.slow
def test_reference_page_is_up_to_date() -> None:
    """After changing the model, run `python -m topology.formats.reference > docs/reference/topology-language.md`."""
    assert PAGE.read_text(encoding="utf-8") == render_reference()


def test_reference_page_lists_every_rule_and_key() -> None:
    """Every rule ID and topology key is documented."""
    page = PAGE.read_text(encoding="utf-8")

    assert all(f"| {rule_id} |" in page for rule_id in RULES)
    assert all(f"| `{key}` |" in page for keys in KEY_DESCRIPTIONS.values() for key in keys)


def test_descriptions_match_the_model_exactly() -> None:
    """Each object and key has a description, and no description is unused."""
    kinds = {kind.__name__: set(kind.model_fields) for _, kind in walk_object_types()}

    assert set(OBJECT_DESCRIPTIONS) == set(kinds)
    assert {name: set(keys) for name, keys in KEY_DESCRIPTIONS.items()} == kinds


def test_rule_ids_are_unique() -> None:
    """Each ID belongs to one rule, although several error types may share a schema rule."""
    reviews = (entry.rule for entry in (*REVIEW_RULES, *ESTATE_REVIEWS))
    single = (*TEXT_RULES, *CHECK_RULES, *CHANGE_RULES, *ACCEPTANCE_RULES, *reviews)
    rules = {*single, *LEDGER_RULES, *(entry.rule for entry in SCHEMA_ERROR_SPECS)}

    assert len(rules) == len(RULES)
    assert len(single) == len({rule.id for rule in single})
