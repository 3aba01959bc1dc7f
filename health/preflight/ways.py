"""Finds the source address from which this machine reaches a site's servers, directly or through jump hosts."""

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
    """Return the source address that a site's servers see for operators, or the error from an unusable jump host.

    `floating` is an address in the site's external network; it is used if servers are reached by floating IP.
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
    """Return the source address that the last jump host uses to reach `target`, or None if it cannot be determined."""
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
