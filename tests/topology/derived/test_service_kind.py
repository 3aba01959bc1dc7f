"""Tests that the specifications of the service kinds are consistent."""

from typing import get_args

import pytest

from topology.checks import CHECKS
from topology.derived.service_kind import DEPARTMENT, ServiceKindSpec, get_kind_spec
from topology.kind_names import SERVICE_KIND_NAMES
from topology.model import Service
from topology.review.run import REVIEW_RULES


def test_service_kinds_match_the_kind_modules() -> None:
    """Adding a module to topology/kinds adds a valid value of `kind`, except the kind that the model derives."""
    assert set(get_args(Service.model_fields["kind"].annotation)) == set(SERVICE_KIND_NAMES) - {"application"}
    assert {"postgresql", "object-store"} <= set(SERVICE_KIND_NAMES)


@pytest.mark.parametrize("name", SERVICE_KIND_NAMES)
def test_kind_depends_only_on_existing_kinds(name: str) -> None:
    """A dependency on an unknown kind could never be satisfied."""
    assert {need.kind for need in get_kind_spec(name).needs} <= set(SERVICE_KIND_NAMES)


@pytest.mark.parametrize("name", SERVICE_KIND_NAMES)
def test_rules_of_a_kind_are_registered_once(name: str) -> None:
    """Each check and review rule of a kind is run exactly once."""
    spec: ServiceKindSpec = get_kind_spec(name)

    assert [CHECKS.count(rule) for rule in spec.checks] == [1] * len(spec.checks)
    assert [REVIEW_RULES.count(rule) for rule in spec.reviews] == [1] * len(spec.reviews)


def test_kind_has_no_department_ingress_rule() -> None:
    """Services are shared across departments, so only the topology may restrict one to a department."""
    assert not [
        rule for name in SERVICE_KIND_NAMES for rule in get_kind_spec(name).ingress if rule.source == DEPARTMENT
    ]
