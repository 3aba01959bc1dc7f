"""Resolves where a probe connects to reach a host's port: the host, its floating IP, or a local SSH forward."""

from __future__ import annotations

from govcloud.errors import OutsideFailed
from govcloud.parallel import NotReached
from inventories import dialling
from inventories.dialling import End


def end_of(address: str, port: int) -> End:
    """Return the endpoint to connect to. Raises NotReached if the host's jump host cannot be used."""
    try:
        return dialling.end_of(address, port)
    except OutsideFailed as error:
        raise NotReached(error.what, code=error.code) from error
