"""Access to the database hosts whose records an incident report quotes."""

from collections.abc import Sequence
from dataclasses import dataclass

from dr_drills.failover.hosts.interfaces import CommandRunner
from health.probes.credentials import ProbeCredentials
from inventories.fleet import Host

OUTAGE_TIMEOUT_S, TIMEOUT_S = 4.0, 15.0
"""How long the hosts may take. While the service is down, the wait adds to the outage."""
CREATED_AT_SCRIPT = 'stat -c %W "$1" 2>/dev/null || echo 0'
"""Prints when a file was created, as Unix time; 0 if it is missing or the file system does not say."""


@dataclass(frozen=True)
class DatabaseHosts:
    """The database servers of a recovery, with SSH access and the credentials for probes."""

    servers: Sequence[Host]
    hosts: CommandRunner
    credentials: ProbeCredentials
