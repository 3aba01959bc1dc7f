"""Finds the source address from which this machine reaches a site's servers, directly or through jump hosts."""

import os
import re
import subprocess
from collections.abc import Iterable
from ipaddress import IPv4Address

from govcloud.errors import GovcloudError
from health.preflight.requirements import SiteRequirements
from inventories.jumps import (
    SSH_TIMEOUT_S,
    JumpChain,
    connect_jump_chain,
    require_forwarding,
    require_valid_jump_settings,
    ssh_environment,
    write_jump_config,
)
from inventories.routes import list_department_subnets
from inventories.runtime import create_runtime_dir
from inventories.source_address import (
    SourceAddressCheck,
    check_source_address,
    evaluate_source_addresses,
    find_source_address,
)
from inventories.ssh_config import require_valid_ssh_config
from topology.model import Site

FOLDER = "preflight"
_SOURCE = re.compile(r"\bsrc (\d+\.\d+\.\d+\.\d+)\b")


def find_access_source(
    needs: SiteRequirements, floating: IPv4Address | None = None
) -> SourceAddressCheck | GovcloudError:
    """Return the source IP address of this machine's SSH connections to a site, or the error if a jump host fails.

    `floating` is an address in the site's external network; it is used if servers are reached by floating IP.
    """
    cloud, addresses, site = needs.cloud, needs.addresses, needs.site
    hosts = cloud.sites[site].access.jump
    if floating and not hosts and cloud.sites[site].access.floating:
        return evaluate_source_addresses(cloud, site, [find_source_address(floating)])
    targets = [
        subnet.cidr.network_address + 1 for subnet in list_department_subnets(cloud, addresses) if subnet.site == site
    ]
    if not hosts or not targets:
        return check_source_address(cloud, addresses, site)
    try:
        jump = _build_jump_chain(hosts)
        connect_jump_chain(jump)
        # A floating IP is not known before it is allocated, and a jump host may allow only certain targets.
        if not cloud.sites[site].access.floating and (server := _find_service_address(needs)):
            require_forwarding(jump, server)
    except GovcloudError as error:
        return error
    source = query_jump_source_address(jump, targets[0])
    return evaluate_source_addresses(cloud, site, [source]) if source else check_source_address(cloud, addresses, site)


def _build_jump_chain(hosts: tuple[str, ...]) -> JumpChain:
    return JumpChain(hosts, write_jump_config(create_runtime_dir(FOLDER, os.environ)))


def _find_service_address(needs: SiteRequirements) -> str | None:
    """Return the planned address of a server that is still to be deployed and that govcloud will log in to."""
    server_sets = (server_set for typed in needs.departments for server_set in typed.sets if server_set.service)
    return next((server.address for server_set in server_sets for server in server_set.servers), None)


def require_usable_ssh_config(sites: Iterable[Site]) -> None:
    """Raise InputInvalid if ssh cannot use the operator's configuration for the servers or the sites' jump hosts."""
    require_valid_ssh_config()
    for hosts in dict.fromkeys(site.access.jump for site in sites if site.access.jump):
        require_valid_jump_settings(_build_jump_chain(hosts))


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
