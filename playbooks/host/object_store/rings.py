"""Writes Swift's rings, and disables handoff writes, so that only the servers assigned in a ring count for quorum."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

from swift.common.ring import RingData, ring
from swift.proxy.controllers.base import NodeIter

from playbooks.host.object_store.settings import CONFIGURATION, DEVICE, PARTITION_POWER, Settings, assignment

RINGS = Path("/run/govcloud-objects")
RELOAD_SECONDS = 1


def write_rings(settings: Settings) -> None:
    """Write the Swift rings for the storage servers and the two proxies. The site proxy's rings list only this site."""
    for user, site_only in (("storage", False), ("proxy", settings.alone), ("site-proxy", True)):
        (RINGS / user).mkdir(exist_ok=True)
        shutil.copy(CONFIGURATION / "swift.conf", RINGS / user)
        write_rings_of(user, settings, site_only=site_only)


def write_rings_of(user: str, settings: Settings, *, site_only: bool) -> None:
    """Write the account, container and object rings for `user`: the storage servers, the proxy or the site proxy.

    With `site_only`, they hold only this site's replica. Swift derives the write quorum from the number of replicas.
    """
    servers = settings.servers
    replicas = [row for row in assignment(servers) if not site_only or servers[row[0]].site == settings.own.site]
    for kind in ("account", "container", "object"):
        common = {"port": settings.ports[kind], "device": DEVICE.name, "zone": 1, "weight": 1}
        # Always all devices: a request that meets a reload may use an index of the former ring.
        devices = [
            {"id": n, "region": server.replica, "ip": server.loopback, **common} for n, server in enumerate(servers)
        ]
        RingData(replicas, devices, 32 - PARTITION_POWER).save(str(RINGS / user / f"{kind}.ring.gz"))


def shorten_ring_reload() -> None:
    """Patch Swift to reload a changed ring within a second; its default of 15 s is not configurable."""
    ring.DEFAULT_RELOAD_TIME = RELOAD_SECONDS


def forbid_handoff_writes() -> None:
    """Keep Swift from writing to a handoff server in place of an unreachable server.

    With handoffs, a site that is cut off could reach a write quorum by itself. Swift has no setting for this. Reads
    still try every server, so that objects are found while partitions move.
    """
    original = NodeIter.__init__

    def primaries_only(nodes: Any, *args: Any, **more: Any) -> None:
        original(nodes, *args, **more)
        if nodes.request.method not in {"GET", "HEAD"}:
            nodes.handoff_iter = iter(())

    NodeIter.__init__ = primaries_only
