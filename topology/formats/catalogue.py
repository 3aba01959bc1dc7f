"""All rules of the topology language by id."""

from topology.addressing.ledger_rules import LEDGER_RULES
from topology.changes.rules import CHANGE_RULES
from topology.checks import CHECK_RULES
from topology.diagnostics.rules import ValidationRule
from topology.language.schema_errors import SCHEMA_ERROR_SPECS
from topology.language.text_rules import TEXT_RULES
from topology.review.acceptance import ACCEPTANCE_RULES
from topology.review.estate import ESTATE_REVIEWS
from topology.review.run import REVIEW_RULES

RULES: dict[str, ValidationRule] = {
    rule.id: rule
    for rule in (
        *TEXT_RULES,
        *(row.rule for row in SCHEMA_ERROR_SPECS),
        *CHECK_RULES,
        *(row.rule for row in (*REVIEW_RULES, *ESTATE_REVIEWS)),
        *ACCEPTANCE_RULES,
        *LEDGER_RULES,
        *CHANGE_RULES,
    )
}
