"""What the kinds of services say of themselves fits together."""

from __future__ import annotations

from typing import get_args

import pytest

from topology.checks import CHECKS
from topology.derived.service_kind import DEPARTMENT, ServiceKindSpec, get_kind_spec
from topology.kinds import SERVICE_KIND_NAMES
from topology.model import Service
from topology.review.run import REVIEW_RULES


def test_kinds_of_the_language_are_the_modules() -> None:
    """A module more is a word more; nobody keeps a list beside it."""
    assert get_args(Service.model_fields["kind"].annotation) == SERVICE_KIND_NAMES
    assert {"postgresql", "object-store"} <= set(SERVICE_KIND_NAMES)


@pytest.mark.parametrize("name", SERVICE_KIND_NAMES)
def test_kind_needs_only_kinds_that_there_are(name: str) -> None:
    """A need that no service can fill would refuse every topology."""
    assert {need.kind for need in get_kind_spec(name).needs} <= set(SERVICE_KIND_NAMES)


@pytest.mark.parametrize("name", SERVICE_KIND_NAMES)
def test_rules_of_a_kind_are_in_the_tables_once(name: str) -> None:
    """What a module checks is checked."""
    held: ServiceKindSpec = get_kind_spec(name)

    assert [CHECKS.count(row) for row in held.checks] == [1] * len(held.checks)
    assert [REVIEW_RULES.count(row) for row in held.reviews] == [1] * len(held.reviews)


def test_kind_opens_nothing_to_a_department() -> None:
    """Services are used across departments; who is meant by one of them is said in the topology."""
    assert not [row for name in SERVICE_KIND_NAMES for row in get_kind_spec(name).ingress if row.source == DEPARTMENT]
