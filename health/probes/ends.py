"""Where a probe connects to for a host's port: the host, its floating address, or this end of a forward."""

from __future__ import annotations

from govcloud.errors import OutsideFailed
from govcloud.parallel import NotReached
from inventories import dialling
from inventories.dialling import End


def end_of(address: str, port: int) -> End:
    """Return where to connect to. Raises NotReached when the host's jump host lets nobody through."""
    try:
        return dialling.end_of(address, port)
    except OutsideFailed as error:
        raise NotReached(error.what) from error
