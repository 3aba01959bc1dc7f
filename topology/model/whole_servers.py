"""The part of the topology model that protects whole servers, whatever runs in them."""

from typing import Annotated, Literal

from pydantic import StringConstraints

from topology.model.values import Duration, Login, Name, OpenStackName, Positive, Strict

ServerId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")]
ProjectId = Annotated[str, StringConstraints(pattern=r"^[0-9A-Za-z-]{1,64}$")]
CephName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$")]
ConfigFile = Annotated[str, StringConstraints(pattern=r"^/[A-Za-z0-9._/-]{1,200}$")]


class Movers(Strict):
    """What a site's movers are made of. Each value is the name or ID of something that exists at the site.

    A mover is a disposable server that reads or writes the disks of one department.
    """

    network: OpenStackName
    image: OpenStackName
    flavor: OpenStackName
    user: Login = "debian"


class Ceph(Strict):
    """Read-only access to the Ceph pool of a site's volumes. `config` is on the controller, and names the keyring."""

    config: ConfigFile
    pool: CephName = "volumes"
    user: CephName = "reader"


class Protect(Strict):
    """How an application's servers are copied to the site `to`.

    `consistency: pause` is the owner's consent to pausing a server for up to `max_pause` while its disks are
    snapshotted.
    """

    to: Name
    every: Duration | None = None
    keep: Duration = 7 * 86400
    consistency: Literal["crash", "pause", "quiesce"] = "crash"
    max_pause: Duration = 30
    bandwidth_mbps: Positive | None = None
