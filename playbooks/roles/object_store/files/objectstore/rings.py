"""Swift's rings, and the rule that a write counts only at the servers that the ring names."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

from swift.common.ring import RingData
from swift.proxy.controllers.base import NodeIter

from objectstore.settings import CONFIGURATION, DEVICE, PARTITION_POWER, Settings, assignment

RINGS = Path("/run/govcloud-objects")


def write_rings(settings: Settings) -> None:
    """Write the rings of the storage servers and of both proxies; the site proxy sees this site alone."""
    everyone = settings.servers
    site = tuple(server for server in everyone if server.site == settings.own.site)
    for user, servers in (("storage", everyone), ("proxy", site if settings.alone else everyone), ("site-proxy", site)):
        (RINGS / user).mkdir(exist_ok=True)
        shutil.copy(CONFIGURATION / "swift.conf", RINGS / user)
        for kind in ("account", "container", "object"):
            alike = {"port": settings.ports[kind], "device": DEVICE.name, "zone": 1, "weight": 1}
            devices = [{"id": n, "region": one.replica, "ip": one.loopback, **alike} for n, one in enumerate(servers)]
            RingData(assignment(servers), devices, 32 - PARTITION_POWER).save(str(RINGS / user / f"{kind}.ring.gz"))


def forbid_handoff_writes() -> None:
    """Keep Swift from replacing an unreachable server by another: a site that is cut off would be its own quorum.

    Swift has no setting for this. Reads still try every server, so that objects are found while partitions move.
    """
    original = NodeIter.__init__

    def primaries_only(nodes: Any, *args: Any, **more: Any) -> None:
        original(nodes, *args, **more)
        if nodes.request.method not in {"GET", "HEAD"}:
            nodes.handoff_iter = iter(())

    NodeIter.__init__ = primaries_only
