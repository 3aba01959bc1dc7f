"""Monitors a cloud during a drill: its failing health checks, and whether its sites are reachable."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Protocol

from dr_drills.drills.cloud import CloudConnection
from dr_drills.failover.detection.probes import CONNECT_TIMEOUT_S, build_site_observers
from dr_drills.failover.detection.site_loss import ObserverReport
from dr_drills.failover.detection.watch import SiteMonitor
from health.probes.http_client import ProbeClient
from health.status.report import check_health
from stacks.budget import uniform_budget

HEALTH_CHECK_TIMEOUT_S = 5.0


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


class ProbingMonitor:
    """Checks the health and site reachability of a deployed cloud with real probes. Implements `CloudMonitor`."""

    def __init__(self, connection: CloudConnection) -> None:
        self._connection = connection

    def list_findings(self) -> tuple[str, ...]:
        connection = self._connection
        budget = uniform_budget(connection.cloud.sites, HEALTH_CHECK_TIMEOUT_S)
        report = check_health(connection.cloud, connection.variables, connection.credentials, budget)
        return tuple(
            f"{finding.rule} {finding.subject} {finding.where}: {finding.message.en}" for finding in report.findings
        )

    @contextmanager
    def observe_sites(self, sites: Sequence[str]) -> Iterator[SiteMonitor]:
        """Probe the sites, then refresh the cluster states without waiting for the sites found unreachable."""
        connection = self._connection
        observers = (
            build_site_observers(
                connection.fleet, sites, ProbeClient(connection.credentials, CONNECT_TIMEOUT_S), connection.hosts
            )
            if sites
            else ()
        )
        with SiteMonitor(observers) as monitor:
            yield monitor
        if sites:
            self._skip_sites(monitor.is_unreachable)
            connection.observer.observe_all()
            self._skip_sites(lambda _: False)

    def _skip_sites(self, is_unreachable: Callable[[str], bool]) -> None:
        """Tell the database poller and the fencer which sites are unreachable, so that they do not wait for them."""
        self._connection.observer.is_site_unreachable = is_unreachable
        if self._connection.fencer:
            self._connection.fencer.is_site_unreachable = is_unreachable
