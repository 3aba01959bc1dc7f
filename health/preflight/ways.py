"""How this machine gets to a site's servers: by its own routes, or through jump hosts, which are asked."""

from __future__ import annotations

import os
import re
import subprocess
from ipaddress import IPv4Address

from govcloud.errors import GovcloudError
from inventories.jumps import OPEN_SECONDS, Jump, environment, open_jump, write_config
from inventories.origin import Origin, judged, origin, towards
from inventories.routes import subnets
from inventories.runtime import runtime_folder
from topology.addressing.addresses import AddressPlan
from topology.model import Cloud

FOLDER = "preflight"
_SOURCE = re.compile(r"\bsrc (\d+\.\d+\.\d+\.\d+)\b")


def way_in(
    cloud: Cloud, addresses: AddressPlan, site: str, floating: IPv4Address | None = None
) -> Origin | GovcloudError:
    """Return where a site's servers see operators come from, or why a jump host does not let this machine pass.

    `floating` is an address of the external network that the site has, where servers are entered there.
    """
    hosts = cloud.sites[site].access.jump
    if floating and not hosts and cloud.sites[site].access.floating:
        return judged(cloud, site, [towards(floating)])
    targets = [subnet.cidr.network_address + 1 for subnet in subnets(cloud, addresses) if subnet.site == site]
    if not hosts or not targets:
        return origin(cloud, addresses, site)
    try:
        jump = Jump(hosts, write_config(runtime_folder(FOLDER, os.environ)))
        open_jump(jump)
    except GovcloudError as barred:
        return barred
    seen = seen_from(jump, targets[0])
    return judged(cloud, site, [seen]) if seen else origin(cloud, addresses, site)


def seen_from(jump: Jump, target: IPv4Address) -> IPv4Address | None:
    """Return the address that the last jump host sends from, None where it does not say."""
    try:
        done = subprocess.run(
            jump.ssh("ip", "route", "get", str(target)),
            env=environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=OPEN_SECONDS,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return None
    found = _SOURCE.search(done.stdout)
    return IPv4Address(found[1]) if found else None
