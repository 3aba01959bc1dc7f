"""Probes the hosts that a deployment has already configured. New servers are left out, because they run no service."""

from collections.abc import Callable
from typing import Any

from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from health.readings import Readings
from health.status.report import HealthReport, check_health
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.budget import SITE_CONNECT_TIMEOUT_S, uniform_budget

HEALTH_TIMEOUT_S, READ_TIMEOUT_S = 3.0, 10.0


def build_probe_credentials(cloud: DeployedCloud) -> ProbeCredentials | None:
    """Return None until hosts have been configured."""
    return ProbeCredentials.from_operator_keys(cloud.operator) if cloud.operator else None


def probe_configured_hosts(cloud: DeployedCloud, reader: Callable[..., Any]) -> Readings:
    client = ProbeClient(build_probe_credentials(cloud), READ_TIMEOUT_S, SITE_CONNECT_TIMEOUT_S)
    return probe_fleet(cloud.configured_fleet, client, READ_TIMEOUT_S, readers=(reader,))


def check_configured_hosts(cloud: DeployedCloud) -> HealthReport:
    budget = uniform_budget(cloud.cloud.sites, HEALTH_TIMEOUT_S)
    return check_health(cloud.cloud, cloud.configured_variables, build_probe_credentials(cloud), budget)
