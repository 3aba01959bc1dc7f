"""Derives the cloud's DNS domain, and unique server names that fit the length limit of a host name."""

from hashlib import sha256

from topology.model import Cloud

HOST_NAME_LIMIT = 63
_HASH_DIGITS = 8


def service_domain(cloud: Cloud) -> str:
    """Return the DNS domain of the cloud's services and applications."""
    return f"{cloud.name}.internal"


def server_name(base: str, number: int) -> str:
    """Return `<base>-<number>`. If that is too long for a host name, shorten `base` and append its hash."""
    tail = f"-{number}"
    max_length = HOST_NAME_LIMIT - len(tail)
    if len(base) <= max_length:
        return base + tail
    digest = sha256(base.encode()).hexdigest()[:_HASH_DIGITS]
    return f"{base[: max_length - _HASH_DIGITS - 1]}-{digest}{tail}"
