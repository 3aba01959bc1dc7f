"""The names of servers: derived, unique, within the limits of host names."""

from __future__ import annotations

from hashlib import sha256

HOST_NAME_LIMIT = 63
_HASH_DIGITS = 8


def server_name(base: str, number: int) -> str:
    """Return `<base>-<number>`, shortened by a hash where a host name could not hold it."""
    tail = f"-{number}"
    room = HOST_NAME_LIMIT - len(tail)
    if len(base) <= room:
        return base + tail
    digest = sha256(base.encode()).hexdigest()[:_HASH_DIGITS]
    return f"{base[: room - _HASH_DIGITS - 1]}-{digest}{tail}"
