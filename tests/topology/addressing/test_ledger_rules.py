"""Tests that the rules, example ledger and numbers in the manual match the code."""

import re
from pathlib import Path

import pytest

from tests.topology.town import TOWN
from topology.addressing import ledger, ledger_text
from topology.addressing.ledger_rules import LEDGER_RULES
from topology.diagnostics.rules import ValidationRule
from topology.load import load_cloud
from topology.validate import validate

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/concepts/networks.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("rule", LEDGER_RULES, ids=lambda rule: rule.id)
def test_page_lists_rule_with_its_reason(rule: ValidationRule) -> None:
    """The topology reference explains every ledger rule."""
    reference = (ROOT / "docs/reference/topology-language.md").read_text(encoding="utf-8")

    assert f"| {rule.id} | error | {rule.reason.en}" in reference


def test_page_example_ledger_is_valid() -> None:
    """The YAML example parses as a ledger."""
    example, *_ = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)

    assert ledger_text.parse_ledger(example, "docs/concepts/networks.md")[0].retired_departments == {"tobacco": 77}


def test_page_shows_the_addresses_of_quanzhou() -> None:
    """The table for human-resources matches the address plan."""
    path = ROOT / "topology" / "quanzhou.yaml"
    planned = ledger.load_address_plan(load_cloud(path), path)
    sites = ("donghai", "anxi", "changle")
    rows = {
        zone: [str(planned.subnet(zone, site, "human-resources")) for site in sites] for zone in ("extranet", "private")
    }
    rows["edge"] = [str(planned.edge_subnet(site)) for site in sites]

    for zone, cells in rows.items():
        assert f"| {zone} {planned.zones[zone].cidr} | {' | '.join(cells)} |" in PAGE
    assert f"holds slot {planned.ledger.departments['human-resources']}:" in PAGE


def test_validate_damaged_ledger_is_a_finding_at_its_line(tmp_path: Path) -> None:
    """A valid topology with a damaged ledger fails validation."""
    path = tmp_path / "town.yaml"
    path.write_text(TOWN, encoding="utf-8")
    assert not validate([path]).failed
    ledger = tmp_path / "town.addresses.yaml"
    ledger.write_text("version: 1\nsites: {east: 0, west: 0}\ndepartments: {}\n", encoding="utf-8")

    findings = validate([path]).findings

    assert [(finding.id, finding.place.line) for finding in findings][:1] == [("T408", 2)]
