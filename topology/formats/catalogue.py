"""All rules of the topology language by id."""

from __future__ import annotations

from topology.addressing.ledger_rules import LEDGER_RULES
from topology.checks import CHECK_RULES
from topology.diagnostics.rules import Rule
from topology.language.schema_errors import SCHEMA_ROWS
from topology.language.text_rules import TEXT_RULES
from topology.review.acceptance import ACCEPTANCE_RULES
from topology.review.run import REVIEWS

RULES: dict[str, Rule] = {
    rule.id: rule
    for rule in (
        *TEXT_RULES,
        *(row.rule for row in SCHEMA_ROWS),
        *CHECK_RULES,
        *(row.rule for row in REVIEWS),
        *ACCEPTANCE_RULES,
        *LEDGER_RULES,
    )
}
