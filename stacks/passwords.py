"""Generates passwords that satisfy common password policies."""

from __future__ import annotations

import secrets
import string

LENGTH = 40
PLAIN = "-."
"""Symbols that need no escaping in configuration files, URLs or SQL."""
MARKED = "!@#%*"
"""Symbols that password policies commonly require. Use them only for passwords that are passed as JSON."""


def password(symbols: str = PLAIN) -> str:
    """Return a random password with lower and upper case letters, digits and symbols. It begins with a letter."""
    classes = (string.ascii_lowercase, string.ascii_uppercase, string.digits, symbols)
    needed = [secrets.choice(each) for each in classes]
    rest = [secrets.choice("".join(classes)) for _ in range(LENGTH - len(needed) - 1)]
    shuffled = needed + rest
    secrets.SystemRandom().shuffle(shuffled)
    return secrets.choice(string.ascii_letters) + "".join(shuffled)
