"""Tests of generated passwords against common password policies."""

import re
import secrets

import pytest

from stacks.passwords import PASSWORD_LENGTH, POLICY_SYMBOLS, SAFE_SYMBOLS, generate_password

POLICIES = (
    r"^(?=.*\d)(?=.*[a-zA-Z]).{7,}$",
    r"^(?=.*\d)(?=.*[a-z])(?=.*[A-Z])(?=.*\W).{12,}$",
    r"^(?=.*\d)(?=.*[a-z])(?=.*[A-Z])(?=.*[!@#$%^&*]).{12,}$",
)
"""The policy from Keystone's documentation, and two that require symbols."""


@pytest.mark.parametrize(("symbols", "policies"), [(POLICY_SYMBOLS, POLICIES), (SAFE_SYMBOLS, POLICIES[:2])])
def test_every_password_passes_ordinary_policies(symbols: str, policies: tuple[str, ...]) -> None:
    """A thousand passwords all pass and are all different."""
    made = [generate_password(symbols) for _ in range(1000)]
    assert all(re.match(policy, each) for each in made for policy in policies)
    assert all(len(each) == PASSWORD_LENGTH and each[0].isalpha() for each in made)
    assert len(set(made)) == len(made)


def test_plain_random_tokens_fail_the_policy() -> None:
    """As a negative control, some of a thousand tokens have no symbol."""
    assert not all(re.match(POLICIES[1], secrets.token_urlsafe(32)) for _ in range(1000))
