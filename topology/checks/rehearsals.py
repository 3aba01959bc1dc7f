"""Predicts from the topology alone whether, and why, a declared drill would be refused on production."""

from collections.abc import Iterator

from govcloud.text import Text, abbreviate_names
from topology.derived.applications import list_applications
from topology.derived.links import link_names
from topology.derived.production_faults import SCENARIO_FAULTS, TAKEOVER_SCENARIOS, find_drill_obstacle
from topology.derived.rehearsals import (
    DrillImpact,
    add_dependents,
    classify_fault,
    list_missing_consents,
    list_target_services,
    list_test_failover_subjects,
    map_host_services,
)
from topology.derived.service_kind import list_databases
from topology.language.drill_requirements import TEST_FAILOVER
from topology.model import Cloud, Drill, SiteRole
from topology.model.rehearsals import DrillKind

_NOT_ENABLED = Text("the topology has no `rehearsals` section", "拓扑中没有 `rehearsals`")
_DISRUPTIONS = SCENARIO_FAULTS | {"false-alarm": (("cut", "site"),)}
"""A false alarm injects no fault, but its fence cuts off a site as a fault would."""


def is_disruptive(drill: Drill) -> bool:
    return drill.level != "tabletop" and drill.scenario in _DISRUPTIONS


def _list_sites(cloud: Cloud, role: SiteRole) -> list[str]:
    return [name for name, site in cloud.sites.items() if site.role is role]


def _list_faults(cloud: Cloud, drill: Drill) -> Iterator[tuple[str, str, str]]:
    """Yield (fault, target kind, target name) for every possible target of a drill, for any primary location."""
    active, links, hosts = _list_sites(cloud, SiteRole.ACTIVE), link_names(cloud), map_host_services(cloud)
    direct = [name for name, link in links.items() if {*link.between} <= {*active}]
    database = drill.service or next(iter(list_databases(cloud)), "")
    targets = {
        "site": ("site", [drill.site] if drill.site else active),
        "other-site": ("site", [name for name in active if name != drill.site]),
        "active-sites": ("site", active),
        "dr-site": ("site", _list_sites(cloud, SiteRole.DR)),
        "link": ("link", [name for name in links if name == drill.link] if drill.link else direct[:1]),
        "direct-links": ("link", direct),
        "dr-links": ("link", [name for name in links if name not in direct]),
        "carrier": ("link", [name for name, link in links.items() if link.carrier == drill.carrier]),
        "host": ("host", [name for name in hosts if name == drill.host]),
        "primary-host": ("host", [name for name, (service, _) in hosts.items() if service == database]),
    }
    for fault, target in _DISRUPTIONS[drill.scenario] if is_disruptive(drill) else ():
        kind, names = targets[target]
        yield from ((fault, kind, name) for name in names)


def list_tested_applications(cloud: Cloud, drill: Drill) -> tuple[str, ...]:
    """Return the applications of a declared test failover: those named, else all managed ones that allow it."""
    return drill.applications or tuple(
        one.name
        for one in list_applications(cloud)
        if one.is_managed and one.spec.drills and TEST_FAILOVER in one.spec.drills.allow
    )


def compute_declared_impact(cloud: Cloud, drill: Drill) -> DrillImpact:
    """Return the services and applications that a declared drill affects, directly or through dependencies."""
    if drill.scenario == TEST_FAILOVER:
        return {"test-failover": list_test_failover_subjects(cloud, list_tested_applications(cloud, drill))}
    direct = dict[DrillKind, set[str]]()
    for fault, kind, name in _list_faults(cloud, drill):
        direct.setdefault(classify_fault(fault, kind), set()).update(list_target_services(cloud, kind, name))
    return add_dependents(cloud, direct)


def explain_data_loss(drill: Drill) -> Text | None:
    """Return why a drill that can lose acknowledged writes is refused on production; None for other drills."""
    if not (is_disruptive(drill) and drill.scenario in TAKEOVER_SCENARIOS):
        return None
    return Text(
        f"{drill.scenario} can lose acknowledged writes by design, so it never runs on production",
        f"{drill.scenario} 按设计可能丢失已确认的写入，因此不得在生产环境执行",
    )


def explain_too_few_sites(cloud: Cloud, drill: Drill) -> Text | None:
    """Return an error message if a drill would leave fewer active sites than `rules.min_active_sites`, else None."""
    if not is_disruptive(drill):
        return None
    active, targets = _list_sites(cloud, SiteRole.ACTIVE), {target for _, target in _DISRUPTIONS[drill.scenario]}
    loses_site = "site" in targets and (drill.site is None or drill.site in active)
    left, needed = len(active) - loses_site - ("other-site" in targets), cloud.rules.min_active_sites
    if left == len(active) or left >= needed:
        return None
    return Text(
        f"{max(left, 0)} active site(s) would remain, and rules.min_active_sites is {needed}",
        f"将只剩 {max(left, 0)} 个生产中心，而 rules.min_active_sites 为 {needed}",
    )


def list_production_refusals(cloud: Cloud, drill: Drill) -> list[Text]:
    """Return the reasons why a declared drill would be refused on production, ignoring time windows and blackouts."""
    obstacle = find_drill_obstacle(cloud, drill.scenario, drill.link or "") if is_disruptive(drill) else None
    never = explain_data_loss(drill) or (obstacle and obstacle.reason) or explain_too_few_sites(cloud, drill)
    if never:
        return [never]
    reasons = [_NOT_ENABLED] if is_disruptive(drill) and cloud.rehearsals is None else []
    if names := [one.name for one in list_missing_consents(cloud, compute_declared_impact(cloud, drill))]:
        reasons.append(
            Text(
                f"these services and applications have not opted in to the drill: {abbreviate_names(names).en}",
                f"以下服务和应用尚未许可该演练：{abbreviate_names(names).zh}",
            )
        )
    return reasons
