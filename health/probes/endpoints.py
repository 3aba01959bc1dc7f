"""Resolves where a probe connects to reach a host's port: the host, its floating IP, or a local SSH forward."""

from govcloud.errors import OutsideFailed
from govcloud.parallel import NotReached
from inventories import connections
from inventories.connections import Endpoint


def resolve_probe_endpoint(address: str, port: int) -> Endpoint:
    """Return the endpoint to connect to. Raises NotReached if the host's jump host cannot be used."""
    try:
        return connections.resolve_endpoint(address, port)
    except OutsideFailed as error:
        raise NotReached(error.what, code=error.code) from error
