"""Monitors a cloud during a drill: its failing health checks, and whether its sites are reachable."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Protocol

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.failover.detection.probes import CONNECT_TIMEOUT_S, build_site_observers
from dr_drills.failover.detection.site_loss import ObserverReport
from dr_drills.failover.detection.watch import SiteMonitor
from health.probes.http_client import ProbeClient
from health.status.data_flows import FLOW_RULE_IDS
from health.status.report import check_health
from health.verdicts import CheckResult
from inventories.components import Component
from inventories.fleet import Fleet
from stacks.budget import uniform_budget
from topology.derived.applications import list_applications
from topology.model import Cloud

HEALTH_CHECK_TIMEOUT_S = 5.0
APPLICATION_PREFIX = "application "
"""The prefix of health findings about an application, its servers or a data flow. They never block a run."""


class SiteObservers(Protocol):
    """Probes that run in several locations and continuously test whether sites are reachable. See `SiteMonitor`."""

    def get_reports(self, site: str) -> Sequence[ObserverReport]:
        """Return each observer's current report on whether it can reach the site."""


class CloudMonitor(Protocol):
    """Reports a cloud's health and site reachability to a running drill. The implementation is `ProbingMonitor`."""

    def list_findings(self) -> Sequence[str]:
        """Return one line for each finding of `govcloud status`; none means that the cloud is healthy."""

    def observe_sites(self, sites: Sequence[str]) -> AbstractContextManager[SiteObservers]:
        """Probe the sites from several locations for the duration of the `with` block."""


def describe_findings(findings: Iterable[CheckResult], cloud: Cloud, fleet: Fleet) -> tuple[str, ...]:
    """Return one line for each finding, with APPLICATION_PREFIX if it concerns a department's application."""
    names = {name for one in list_applications(cloud) for name in (one.name, one.build_dns_name(cloud))}
    names |= {host.name for host in fleet.running(Component.APPLICATION)}
    return tuple(
        f"{APPLICATION_PREFIX if names & {one.subject, one.where} or one.rule in FLOW_RULE_IDS else ''}"
        f"{one.rule} {one.subject} {one.where}: {one.message.en}"
        for one in findings
    )


def compute_check_interval(waited_s: float) -> float:
    """Return the pause before the next health check: a tenth of the time waited so far, from 1 to 10 seconds.

    Each check logs in to every service, which slows down the hosts that are catching up.
    """
    return min(max(waited_s / 10, 1.0), 10.0)


def list_platform_findings(lines: Iterable[str]) -> list[str]:
    """Return the findings that do not concern a department's application."""
    return [line for line in lines if not line.startswith(APPLICATION_PREFIX)]


class ProbingMonitor:
    """Checks the health and site reachability of a deployed cloud with real probes. Implements `CloudMonitor`."""

    def __init__(self, tools: FailoverTools) -> None:
        self._tools = tools

    def list_findings(self) -> tuple[str, ...]:
        deployed, credentials = self._tools.deployed, self._tools.credentials
        budget = uniform_budget(deployed.cloud.sites, HEALTH_CHECK_TIMEOUT_S)
        report = check_health(deployed.cloud, deployed.inventory.inventory.variables, credentials, budget)
        return describe_findings(report.findings, deployed.cloud, deployed.fleet)

    @contextmanager
    def observe_sites(self, sites: Sequence[str]) -> Iterator[SiteMonitor]:
        """Probe the sites, then refresh the cluster states without waiting for the sites found unreachable."""
        tools = self._tools
        observers = (
            build_site_observers(
                tools.deployed.fleet, sites, ProbeClient(tools.credentials, CONNECT_TIMEOUT_S), tools.ssh
            )
            if sites
            else ()
        )
        with SiteMonitor(observers) as monitor:
            yield monitor
        if sites:
            self._skip_sites(monitor.is_unreachable)
            tools.observer.observe_all()
            self._skip_sites(lambda _: False)

    def _skip_sites(self, is_unreachable: Callable[[str], bool]) -> None:
        """Make the database poller and the fencer skip unreachable sites instead of waiting for them."""
        self._tools.observer.is_site_unreachable = is_unreachable
        if self._tools.fencer:
            self._tools.fencer.is_site_unreachable = is_unreachable
