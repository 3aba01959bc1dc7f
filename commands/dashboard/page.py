"""Renders the dashboard from what the monitor has. Every verdict on it comes from `status` or from a journal."""

import shlex
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from commands.dashboard.focus import choose_focus, list_real_failovers
from commands.dashboard.outage_rows import group_outages
from commands.drill.events import format_event, format_incident_event
from commands.pages import load_page_templates
from commands.status.summary import APPLICATION_LABELS, HEALTH_LABELS, sort_applications, summarize_status
from govcloud.durations import format_span
from govcloud.text import Text
from govcloud.times import localize_times
from topology.language.labels import VERDICTS
from topology.language.time_zones import get_cloud_zone, to_local_time

if TYPE_CHECKING:
    from dr_drills.evidence.report.site_map import SiteMap
    from health.findings import Replica
    from health.status.cloud import CloudStatus
    from health.status.report import EvaluatedApplication, HealthReport
    from operations.live.failovers import Failover
    from operations.live.history import PastRun
    from operations.live.monitor import CloudMonitor
    from operations.live.progress import RunProgress
    from topology.model import Cloud

ROLE_LABELS = {
    "primary": Text("primary", "主库"),
    "synchronous": Text("sync standby", "同步备库"),
    "standby": Text("standby", "备库"),
    "down": Text("down", "中断"),
    "unknown": Text("no answer", "无应答"),
}
FAILOVER_TITLES = {True: Text("Automatic failover", "自动故障切换"), False: Text("Change of primary", "主库变更")}
_MAP_STATES = {"pass": "well", "fail": "lost", "unknown": "unmeasured"}


def render_dashboard(monitor: CloudMonitor, lang: str, search: str) -> str:
    """Return the page in one language, with only the applications and past runs that match `search`."""
    from dr_drills.evidence.report import incident_text, site_map, timeline, words
    from health.stalls import STALL_CAUSES
    from operations.live.outages import APPLICATION

    cloud, status, history = monitor.target.workspace.cloud, monitor.status.value, monitor.history.value
    wanted, now = search.casefold().split(), datetime.now(UTC)
    failovers = list_real_failovers(monitor)
    progress, outages, recent_failovers, other_sites = choose_focus(monitor, failovers, now)
    entries: list[PastRun | Failover] = [*(history.runs.values() if history else ()), *failovers]
    found = (one for one in entries if not wanted or _has_words(_list_entry_words(cloud, one), wanted))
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
        "history": sorted(found, key=lambda one: one.at, reverse=True),
        "failovers": recent_failovers,
        "failover_titles": FAILOVER_TITLES,
        "stall_causes": STALL_CAUSES,
        "other_sites": other_sites,
        "returning_sites": monitor.returning_sites.outdated,
        "down": {one.name for one in monitor.tracker.outages if one.is_confirmed and one.kind == APPLICATION},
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
        summary = summarize_status(status, monitor.path)
        saved_rules = {one.finding.rule for one in monitor.saved_writes}
        outdated = {f"{site} API" for site in monitor.returning_sites.outdated}
        problems = [one for one in summary.problems if one.rule not in saved_rules and one.subject not in outdated]
        context |= {"summary": summary, "problems": problems, **_describe_status(cloud, status, wanted)}
    if progress:
        context |= _describe_progress(progress)
    page = load_page_templates().get_template("dashboard.html").render(context)
    return localize_times(page, lambda: get_cloud_zone(cloud))


def _has_words(texts: Iterable[str], wanted: Sequence[str]) -> bool:
    text = " ".join(texts).casefold()
    return all(word in text for word in wanted)


def _list_entry_words(cloud: Cloud, entry: PastRun | Failover) -> Iterator[str]:
    """Yield what the search finds an entry of the history by, in both languages."""
    from operations.live.failovers import Failover

    at = to_local_time(cloud, entry.at)
    yield f"{at:%Y-%m-%d %H:%M %Y/%m/%d} {at.year}年{at.month}月{at.day}日"
    if isinstance(entry, Failover):
        places: Sequence[str] = (entry.source, entry.target)
        yield from (entry.service, *FAILOVER_TITLES[entry.is_automatic])
    else:
        places = entry.targets
        yield from (entry.name, *entry.title, *VERDICTS.get(entry.verdict, ()))
    yield from places
    for name, site in cloud.sites.items():
        if any(f"-{name}-" in f"-{place}-" for place in places):  # a host or link has its site in its name
            yield from site.title.to_text(name)


def _list_notices(monitor: CloudMonitor) -> Iterator[Text]:
    """Yield what the dashboard itself cannot read, and why."""
    for error, consequence in (
        (monitor.topology.error, Text("The last valid topology is in use", "正在使用上一份有效的拓扑")),
        (
            monitor.sites.error or monitor.probes.error or monitor.servers.error or monitor.status.error,
            Text("The status cannot be read", "无法读取状态"),
        ),
        (monitor.progress.error or monitor.history.error, Text("The journals cannot be read", "无法读取日志")),
        (monitor.other_runs.error, Text("Runs on other machines may be missing", "可能缺少其他机器上的执行记录")),
        (monitor.agent_records.error, Text("Automatic failovers may be missing", "可能缺少自动切换记录")),
    ):
        if error:
            yield Text(f"{consequence.en}: {error.en}", f"{consequence.zh}：{error.zh}")


def _describe_status(cloud: Cloud, status: CloudStatus, wanted: Sequence[str]) -> dict[str, Any]:
    applications = sort_applications(status)
    return {
        "map": _build_map(cloud, status),
        "replicated": _group_replicas(status.services) if status.services else {},
        "applications": [one for one in applications if not wanted or _has_words(_list_words(cloud, one), wanted)],
        "real_rpos": _list_real_rpos(status),
        "protection_counts": Counter(one.view.protection.state for one in applications),
    }


def _list_real_rpos(status: CloudStatus) -> dict[str, timedelta]:
    """Return the real RPO of each application whose servers are all copied."""
    if not status.servers:
        return {}
    from health.protected_servers import find_real_rpo

    found = ((name, find_real_rpo(servers)) for name, servers in status.servers.by_application.items())
    return {name: timedelta(seconds=rpo_s) for name, rpo_s in found if rpo_s is not None}


def _group_replicas(health: HealthReport) -> dict[tuple[str, str], dict[str, list[Replica]]]:
    """Return the replicas by service name and kind, and then by site. One service can have several clusters."""
    from health.findings import ReplicatedView

    services: dict[tuple[str, str], dict[str, list[Replica]]] = {}
    for one in health.views:
        for replica in one.view.list_replicas() if isinstance(one.view, ReplicatedView) else ():
            host = health.hosts[replica.host]
            services.setdefault((host.service, host.kind), {}).setdefault(host.site, []).append(replica)
    return services


def _list_words(cloud: Cloud, one: EvaluatedApplication) -> tuple[str, ...]:
    application = one.view.protection.application
    department = cloud.departments.get(application.department)
    owner = department.title.to_text("") if department else ()
    return (application.current_name, *application.title, *owner)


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
    from dr_drills.evidence.journal.event import EventKind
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
    # No test client ran between an interruption and the resume, so their outage would be too short.
    is_watched = progress.run.is_running and record.find_last(EventKind.RESUMED) is None
    return {"panel": panel, "is_watched": is_watched, "incident": build_incident(record), "latest_events": latest[::-1]}
