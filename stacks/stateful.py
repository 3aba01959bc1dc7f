"""Lists the resource types whose deletion or replacement loses something that a redeploy cannot restore."""

from dataclasses import dataclass


@dataclass(frozen=True)
class StatefulType:
    """A resource type that may be deleted or replaced only with explicit permission; `reason` says what is lost."""

    type: str
    reason: str


STATEFUL_TYPES = (
    StatefulType("openstack:identity/project:Project", "owns everything of a department; a new one has another id"),
    StatefulType("openstack:compute/instance:Instance", "its local disk is deleted with it"),
    StatefulType("openstack:blockstorage/volume:Volume", "holds data"),
    StatefulType("openstack:images/image:Image", "servers made from it are evacuated and rebuilt from it"),
    StatefulType("openstack:networking/network:Network", "replacing it disconnects the attached servers"),
    StatefulType("openstack:networking/subnet:Subnet", "every address in it would change"),
    StatefulType("openstack:networking/router:Router", "replacing it cuts a department off and changes its gateway"),
    StatefulType("openstack:networking/port:Port", "holds the fixed address by which a service's peers know it"),
    StatefulType("openstack:networking/floatingIp:FloatingIp", "clients use this address; it may not be reallocated"),
    StatefulType("openstack:compute/keypair:Keypair", "its private key is the only access to the servers that use it"),
    StatefulType("openstack:identity/groupV3:GroupV3", "its members were added manually"),
)
_TYPES = frozenset(row.type for row in STATEFUL_TYPES)


def is_stateful(type_: str) -> bool:
    """Return whether deleting or replacing a resource of this type requires explicit permission."""
    return type_ in _TYPES
