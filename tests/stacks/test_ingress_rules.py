"""Tests of the ingress rules of servers."""

from typing import Any

import pytest

from stacks.ingress_rules import ServerLocation, resolve_ingress_rules, shared_ingress_rules
from stacks.inputs import DepartmentInputs, IngressRuleInput
from stacks.shard_inputs import department_inputs
from tests.stacks import small
from topology.derived.service_kind import KindIngressRule

REASON = "a test"
HERE = ServerLocation("east", "data", "extranet")
ZONE, OPERATORS = "10.64.0.0/16", "10.250.0.0/16"
DATABASE = (
    *(IngressRuleInput("tcp", 2379, source) for source in (OPERATORS, ZONE)),
    *(IngressRuleInput("tcp", 5432, source) for source in (OPERATORS, ZONE)),
    *(IngressRuleInput("tcp", 8008, source) for source in (OPERATORS, ZONE)),
    IngressRuleInput("tcp", 8432, ZONE),
)


def rules_of(data: dict[str, Any], group: str) -> tuple[IngressRuleInput, ...]:
    cloud, addresses = small.planned(data)
    inputs: DepartmentInputs = department_inputs(cloud, addresses, "east", "data")
    return next(found.openings for found in inputs.security_groups if found.name == group)


@pytest.mark.parametrize(
    ("source", "prefixes"),
    [
        ("any", {None}),
        ("private", {"10.128.0.0/16"}),
        ("zone", {"10.64.0.0/16"}),
        ("tenants", {"10.64.0.0/16", "10.128.0.0/16"}),
        ("management", {"10.250.0.0/16"}),
    ],
)
def test_source_resolves_to_prefixes(source: str, prefixes: set[str | None]) -> None:
    """`any` has no prefix, a zone is its whole range, and `tenants` excludes the edge zone."""
    cloud, addresses = small.planned()
    found = resolve_ingress_rules([KindIngressRule("tcp", 443, source, REASON)], cloud, addresses, HERE)

    assert {opening.prefix for opening in found} == prefixes


def test_department_resolves_to_its_subnets_at_all_sites() -> None:
    """A security group reference cannot span sites, so prefixes are used."""
    cloud, addresses = small.planned()
    found = resolve_ingress_rules([KindIngressRule("tcp", 443, "department", REASON)], cloud, addresses, HERE)

    assert {opening.prefix for opening in found} == {
        str(addresses.subnet("extranet", site, "data")) for site in ("east", "west", "far")
    }


def test_duplicate_rules_are_merged() -> None:
    """Neutron rejects a rule that already exists."""
    cloud, addresses = small.planned()
    need = KindIngressRule("tcp", 443, "any", REASON)

    assert len(resolve_ingress_rules([need, need], cloud, addresses, HERE)) == 1


def test_site_management_network_is_allowed_in_addition() -> None:
    """It is added to every management rule at that site only."""
    data = small.topology()
    data["sites"]["east"]["access"] = {"management": "203.0.113.0/28"}
    cloud, addresses = small.planned(data)
    common = {opening.prefix for opening in shared_ingress_rules(cloud, "east") if opening.port == 22}
    status = resolve_ingress_rules([KindIngressRule("tcp", 8008, "management", REASON)], cloud, addresses, HERE)

    assert common == {opening.prefix for opening in status} == {OPERATORS, "203.0.113.0/28"}
    assert shared_ingress_rules(cloud, "west") == shared_ingress_rules(small.cloud(), "west")


def test_service_without_openings_gets_the_rules_of_its_kind() -> None:
    """A database is reachable only from its zone and the management network."""
    assert rules_of(small.topology(), "service.citizen-db") == DATABASE


def test_declared_openings_are_added_to_the_rules_of_the_kind() -> None:
    """A service keeps the rules that its kind needs."""
    data = small.topology()
    data["services"]["citizen-db"]["openings"] = [{"port": 6432, "source": "private"}]

    declared = IngressRuleInput("tcp", 6432, "10.128.0.0/16")
    assert set(rules_of(data, "service.citizen-db")) == {*DATABASE, declared}
