"""Generates passwords that satisfy common password policies."""

import secrets
import string

PASSWORD_LENGTH = 40
SAFE_SYMBOLS = "-."
"""Symbols that need no escaping in configuration files, URLs or SQL."""
POLICY_SYMBOLS = "!@#%*"
"""Symbols that password policies commonly require. Use them only for passwords that are passed as JSON."""


def generate_password(symbols: str = SAFE_SYMBOLS) -> str:
    """Return a random password with lower and upper case letters, digits and symbols. It begins with a letter."""
    classes = (string.ascii_lowercase, string.ascii_uppercase, string.digits, symbols)
    needed = [secrets.choice(each) for each in classes]
    rest = [secrets.choice("".join(classes)) for _ in range(PASSWORD_LENGTH - len(needed) - 1)]
    shuffled = needed + rest
    secrets.SystemRandom().shuffle(shuffled)
    return secrets.choice(string.ascii_letters) + "".join(shuffled)
