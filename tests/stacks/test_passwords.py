"""Generated passwords and the policies of sites."""

from __future__ import annotations

import re
import secrets

import pytest

from stacks.passwords import PASSWORD_LENGTH, POLICY_SYMBOLS, SAFE_SYMBOLS, generate_password

POLICIES = (
    r"^(?=.*\d)(?=.*[a-zA-Z]).{7,}$",
    r"^(?=.*\d)(?=.*[a-z])(?=.*[A-Z])(?=.*\W).{12,}$",
    r"^(?=.*\d)(?=.*[a-z])(?=.*[A-Z])(?=.*[!@#$%^&*]).{12,}$",
)
"""Of Keystone's documentation, and two that ask for symbols."""


@pytest.mark.parametrize(("symbols", "policies"), [(POLICY_SYMBOLS, POLICIES), (SAFE_SYMBOLS, POLICIES[:2])])
def test_every_password_passes_ordinary_policies(symbols: str, policies: tuple[str, ...]) -> None:
    """None of a thousand is refused, and none comes twice."""
    made = [generate_password(symbols) for _ in range(1000)]
    assert all(re.match(policy, each) for each in made for policy in policies)
    assert all(len(each) == PASSWORD_LENGTH and each[0].isalpha() for each in made)
    assert len(set(made)) == len(made)


def test_random_text_alone_does_not_pass() -> None:
    """The negative control: some of a thousand have no symbol."""
    assert not all(re.match(POLICIES[1], secrets.token_urlsafe(32)) for _ in range(1000))
