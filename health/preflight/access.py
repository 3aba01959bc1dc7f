"""Finds the source address from which this machine reaches a site's servers, directly or through jump hosts."""

from __future__ import annotations

import os
import re
import subprocess
from ipaddress import IPv4Address

from govcloud.errors import GovcloudError
from inventories.jumps import SSH_TIMEOUT_S, JumpChain, connect_jump_chain, ssh_environment, write_jump_config
from inventories.routes import list_department_subnets
from inventories.runtime import create_runtime_dir
from inventories.source_address import (
    SourceAddressCheck,
    check_source_address,
    evaluate_source_addresses,
    find_source_address,
)
from topology.addressing.addresses import AddressPlan
from topology.model import Cloud

FOLDER = "preflight"
_SOURCE = re.compile(r"\bsrc (\d+\.\d+\.\d+\.\d+)\b")


def find_access_source(
    cloud: Cloud, addresses: AddressPlan, site: str, floating: IPv4Address | None = None
) -> SourceAddressCheck | GovcloudError:
    """Return the source address that a site's servers see for operators, or the error from an unusable jump host.

    `floating` is an address in the site's external network; it is used if servers are reached by floating IP.
    """
    hosts = cloud.sites[site].access.jump
    if floating and not hosts and cloud.sites[site].access.floating:
        return evaluate_source_addresses(cloud, site, [find_source_address(floating)])
    targets = [
        subnet.cidr.network_address + 1 for subnet in list_department_subnets(cloud, addresses) if subnet.site == site
    ]
    if not hosts or not targets:
        return check_source_address(cloud, addresses, site)
    try:
        jump = JumpChain(hosts, write_jump_config(create_runtime_dir(FOLDER, os.environ)))
        connect_jump_chain(jump)
    except GovcloudError as error:
        return error
    source = query_jump_source_address(jump, targets[0])
    return evaluate_source_addresses(cloud, site, [source]) if source else check_source_address(cloud, addresses, site)


def query_jump_source_address(jump: JumpChain, target: IPv4Address) -> IPv4Address | None:
    """Return the source address that the last jump host uses to reach `target`, or None if it cannot be determined."""
    try:
        done = subprocess.run(
            jump.ssh_command("ip", "route", "get", str(target)),
            env=ssh_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=SSH_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return None
    match = _SOURCE.search(done.stdout)
    return IPv4Address(match[1]) if match else None
