"""Chooses what the dashboard shows first: the present outages and failovers, and only then a run that is over."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from operations.live.failovers import Failover
    from operations.live.monitor import CloudMonitor
    from operations.live.outages import Outage
    from operations.live.progress import RunProgress

RECENT, RECENT_WHILE_DOWN = timedelta(minutes=15), timedelta(days=1)
"""How long a failover stays at the top of the page. The second applies while its old primary is not back."""


class Focus(NamedTuple):
    """What the first panels show. `other_sites` are unreachable although the open drill has no fault there."""

    progress: RunProgress | None
    outages: Sequence[Outage]
    failovers: Sequence[Failover]
    other_sites: Sequence[str] = ()


def list_real_failovers(monitor: CloudMonitor) -> list[Failover]:
    """Return the failovers that no drill or recovery caused, newest first."""
    sites = {host.name: host.site for host in monitor.target.fleet.hosts} if monitor.target.fleet else {}
    periods = [(run, period) for run in monitor.runs if (period := run.disruption_period)]
    return [
        one
        for one in monitor.failover_log.failovers
        if not any(
            began <= one.at <= ended
            and (not run.is_drill or not one.is_automatic or run.may_affect(one.source, sites.get(one.source, "")))
            for run, (began, ended) in periods
        )
    ]


def choose_focus(monitor: CloudMonitor, failovers: Sequence[Failover], now: datetime) -> Focus:
    """Leave out a run that something newer has overtaken, and the outages that a running drill is causing."""
    progress, outages = next(iter(monitor.progress.value or ()), None), monitor.tracker.outages
    status, recent = monitor.status.value, _select_recent(monitor, failovers, now)
    if progress is None:
        return Focus(None, outages, recent)
    run = progress.run
    if run.is_open and run.is_drill:
        lost = status.services.unreachable_sites if status and status.services else ()
        others = [site for site in lost if not run.may_affect(site)]
        if run.is_running and not others and run.disrupted_at:
            outages = tuple(one for one in outages if one.since < run.disrupted_at)
        return Focus(progress, outages, recent, others)
    if run.is_open:
        if run.is_running and not run.is_incident and run.disrupted_at:
            outages = tuple(one for one in outages if one.since < run.disrupted_at)
        return Focus(progress, outages, recent)
    is_attempt = run.is_incident and all(run.last_event_at >= (one.served_at or one.since) for one in outages)
    is_overtaken = (
        (outages and not is_attempt)
        or (run.is_drill and status and status.exit_code)
        or any(one.at > run.last_event_at for one in failovers)
    )
    return Focus(None if is_overtaken else progress, outages, recent)


def _select_recent(monitor: CloudMonitor, failovers: Sequence[Failover], now: datetime) -> list[Failover]:
    """Return the last failover of each service, if it is still news and the primary has not moved on since."""
    from operations.live.failovers import list_roles

    status = monitor.status.value
    roles = list_roles(status.services) if status and status.services else {}
    latest = {one.service: one for one in reversed(failovers)}
    recent = []
    for one in latest.values():
        current = roles.get(one.service, {})
        is_source_down = current.get(one.source) in {"down", "unknown"}
        has_moved_on = any(role == "primary" and host != one.target for host, role in current.items())
        if not has_moved_on and now - one.at < (RECENT_WHILE_DOWN if is_source_down else RECENT):
            recent.append(one)
    return recent
