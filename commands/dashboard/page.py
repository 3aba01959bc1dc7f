"""Renders the dashboard from what the monitor has. Every verdict on it comes from `status` or from a journal."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from commands.dashboard.outage_rows import format_span, group_outages
from commands.drill.events import format_event, format_incident_event
from commands.pages import load_page_templates
from commands.status.summary import APPLICATION_LABELS, HEALTH_LABELS, sort_applications, summarize_status
from govcloud.text import Text
from topology.language.time_zones import to_local_time

if TYPE_CHECKING:
    from dr_drills.evidence.report.site_map import SiteMap
    from health.findings import Replica
    from health.status.cloud import CloudStatus
    from health.status.report import EvaluatedApplication, HealthReport
    from operations.live.monitor import CloudMonitor
    from operations.live.outages import Outage
    from operations.live.progress import RunProgress
    from topology.model import Cloud

ROLE_LABELS = {
    "primary": Text("primary", "主库"),
    "synchronous": Text("sync standby", "同步备库"),
    "standby": Text("standby", "备库"),
    "down": Text("down", "中断"),
    "unknown": Text("no answer", "无应答"),
}
_MAP_STATES = {"pass": "well", "fail": "lost", "unknown": "unmeasured"}


def render_dashboard(monitor: CloudMonitor, lang: str, search: str) -> str:
    """Return the page in one language, with only the applications and past runs that contain `search`."""
    from dr_drills.evidence.report import incident_text, site_map, timeline, words

    cloud, status, history = monitor.target.workspace.cloud, monitor.status.value, monitor.history.value
    wanted, runs = search.strip().casefold(), history.runs.values() if history else ()
    progress, outages = _choose_focus(next(iter(monitor.progress.value or ()), None), monitor.tracker.outages)
    now = datetime.now(UTC)
    context = {
        "lang": lang,
        "search": search,
        "cloud": cloud,
        "topology": shlex.quote(str(monitor.path)),
        "is_stale": status is None or monitor.is_stale,
        "now": now,
        "observed": now - timedelta(seconds=monitor.status.age_s),
        "notices": list(_list_notices(monitor)),
        "status": status,
        "outages": group_outages(outages),
        "may_miss_runs": bool(monitor.other_runs.error),
        "saved_writes": monitor.saved_writes,
        "progress": progress,
        "rehearsals": history.rehearsals if history else None,
        "runs": [run for run in runs if wanted in " ".join((run.name, *run.title)).casefold()],
        "labels": HEALTH_LABELS | APPLICATION_LABELS,
        "roles": ROLE_LABELS,
        "words": words,
        "incident_text": incident_text,
        "box": (site_map.BOX_W, site_map.BOX_H),
        "axis": (timeline.WIDTH, timeline.LABEL_COLUMN_WIDTH),
        "local": partial(to_local_time, cloud),
        "format_event": format_event,
        "format_span": format_span,
    }
    if status:
        summary, saved_rules = (
            summarize_status(status, monitor.path),
            {one.finding.rule for one in monitor.saved_writes},
        )
        problems = [one for one in summary.problems if one.rule not in saved_rules]
        context |= {"summary": summary, "problems": problems, **_describe_status(cloud, status, wanted)}
    if progress:
        context |= _describe_progress(progress)
    return load_page_templates().get_template("dashboard.html").render(context)


def _choose_focus(
    progress: RunProgress | None, outages: Sequence[Outage]
) -> tuple[RunProgress | None, Sequence[Outage]]:
    """Return the run and the outages to show, without a run that is over or the outages that a drill is causing."""
    if progress is None or not outages:
        return progress, outages
    run, record = progress.run, progress.run.record
    if run.is_running and not run.is_incident and record.fault_t is not None:
        disrupted_at = datetime.fromisoformat(record.events[0].at) + timedelta(seconds=record.fault_t)
        return progress, [one for one in outages if one.since < disrupted_at]
    is_attempt = run.is_incident and run.last_event_at >= min(one.served_at or one.since for one in outages)
    return progress if run.is_open or is_attempt else None, outages


def _list_notices(monitor: CloudMonitor) -> Iterator[Text]:
    """Yield what the dashboard itself cannot read, and why."""
    for error, consequence in (
        (monitor.topology.error, Text("The last valid topology is in use", "正在使用上一份有效的拓扑")),
        (
            monitor.sites.error or monitor.probes.error or monitor.status.error,
            Text("The status cannot be read", "无法读取状态"),
        ),
        (monitor.progress.error or monitor.history.error, Text("The journals cannot be read", "无法读取日志")),
        (monitor.other_runs.error, Text("Runs on other machines may be missing", "可能缺少其他机器上的执行记录")),
    ):
        if error:
            yield Text(f"{consequence.en}: {error.en}", f"{consequence.zh}：{error.zh}")


def _describe_status(cloud: Cloud, status: CloudStatus, wanted: str) -> dict[str, Any]:
    applications = sort_applications(status)
    return {
        "map": _build_map(cloud, status),
        "replicated": _group_replicas(status.services) if status.services else {},
        "applications": [one for one in applications if not wanted or wanted in _build_search_text(cloud, one)],
        "protection_counts": Counter(one.view.protection.state for one in applications),
    }


def _group_replicas(health: HealthReport) -> dict[tuple[str, str], dict[str, list[Replica]]]:
    """Return the replicas by service name and kind, and then by site. One service can have several clusters."""
    from health.findings import ReplicatedView

    services: dict[tuple[str, str], dict[str, list[Replica]]] = {}
    for one in health.views:
        for replica in one.view.list_replicas() if isinstance(one.view, ReplicatedView) else ():
            host = health.hosts[replica.host]
            services.setdefault((host.service, host.kind), {}).setdefault(host.site, []).append(replica)
    return services


def _build_search_text(cloud: Cloud, one: EvaluatedApplication) -> str:
    application = one.view.protection.application
    department = cloud.departments.get(application.department)
    owner = department.title.to_text("") if department else ()
    return " ".join((application.current_name, *application.title, *owner)).casefold()


def _build_map(cloud: Cloud, status: CloudStatus) -> SiteMap:
    """Return the map with one line per pair of sites, because the hosts cannot measure parallel links separately."""
    from dr_drills.evidence.report.site_map import build_site_map, describe_sites_and_links
    from health.status.links import LinkView

    health = status.services
    sites = {host.site: "well" for host in health.hosts.values()} if health else {}
    sites |= {site.site: "hit" for site in status.sites.sites if site.error and site.site in sites}
    links = {" ".join(sorted(one.between)): {"between": one.between, "state": "unmeasured"} for one in cloud.links}
    if health:
        sites |= {health.find_site(one): "hit" for one in health.findings}
        sites |= dict.fromkeys(health.unreachable_sites, "lost")
        for one in health.views:
            if isinstance(view := one.view, LinkView) and (link := links.get(" ".join(sorted((view.one, view.other))))):
                # Hosts ping only twice a minute, so the last ping may predate the loss of a site.
                if one.verdict == "pass" and "lost" in {sites[view.one], sites[view.other]}:
                    continue
                link["state"] = "slow" if view.is_slow else _MAP_STATES[one.verdict]
                link["carrier"] = "" if view.measured_ms is None else f"{view.measured_ms:.1f} ms"
    drawn = build_site_map({**describe_sites_and_links(cloud), "links": links})
    return replace(
        drawn,
        boxes=tuple(replace(box, state=sites.get(box.name, "unmeasured")) for box in drawn.boxes),
        lines=tuple(replace(line, state=str(links[line.name]["state"])) for line in drawn.lines),
    )


def _describe_progress(progress: RunProgress) -> dict[str, Any]:
    from dr_drills.evidence.report.incident import build_incident
    from dr_drills.evidence.report.timeline import build_timeline_panels

    record = progress.run.record
    (panel,) = build_timeline_panels(
        {
            "seconds": max(progress.seconds, 1.0),
            "fault_t": record.fault_t,
            "phases": record.phases,
            "faults": record.faults,
            "clients": [
                {"client": name, "kind": "", "stretches": one.segments} for name, one in progress.lanes.items()
            ],
        }
    )
    describe = format_incident_event if progress.run.is_incident else format_event
    events = (one for one in reversed(record.events) if one.kind not in {"phase-began", "phase-ended", "gate"})
    latest = list(islice(((one, text) for one in events if (text := describe(one))), 3))
    return {"panel": panel, "incident": build_incident(record), "latest_events": latest[::-1]}
