"""Predicts from the topology which kinds of failure a declared drill tests for each database and application."""

from collections.abc import Iterator

from dr_drills.coverage.rehearsals import (
    SWITCHOVER,
    Subject,
    classify_failures,
    list_dependent_subjects,
    list_needed_services,
    list_other_owners,
    list_partitioned_services,
    list_single_instance_applications,
    list_site_loss_subjects,
)
from dr_drills.drills.resolution import ResolutionContext, TargetSelection, resolve_target
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.scenarios.scenario import KIND_BY_TARGET, Scenario, SymbolicTarget
from dr_drills.faults.active_fault import ActiveFault
from topology.derived.applications import find_application, list_applications
from topology.derived.links import link_names
from topology.derived.service_kind import list_databases
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS, TEST_FAILOVER
from topology.model import Cloud, Drill, SiteRole


def list_declared_coverage(cloud: Cloud, drill: Drill) -> set[tuple[Subject, str]]:
    """Return each (database or application, kind of failure) pair that a drill in the topology would test."""
    if drill.level == "tabletop":
        return set()
    if drill.scenario == TEST_FAILOVER:
        return {(Subject("application", name), TEST_FAILOVER) for name in _list_tested_applications(cloud, drill)}
    scenario, databases = load_named_scenario(drill.scenario), list(list_databases(cloud))
    services = [drill.service] if drill.service else databases[: 1 if drill.level == "functional" else None]
    measured = {Subject("database", name) for name in services} | {
        Subject("application", one.name)
        for one in list_applications(cloud)
        if one.spec.probe
        and not one.spec.servers
        and list_needed_services(cloud, one).intersection(databases) <= set(services)
    }
    links = {name: link.between for name, link in link_names(cloud).items()}
    plans = [course.plan for course in scenario.recovery.courses]
    faults = list(_list_faults(cloud, drill, scenario))
    # A named host may hold a standby on the day of the drill.
    owners = list_other_owners(cloud, [drill.host or ""]) - list_single_instance_applications(cloud)
    is_aimed = any(one.target is SymbolicTarget.PRIMARY_HOST for one in scenario.faults)
    exercised = {
        SWITCHOVER: list_dependent_subjects(cloud, services),
        **dict.fromkeys(("service", "host"), list_dependent_subjects(cloud, services[:1] if is_aimed else owners)),
        "partition": list_dependent_subjects(cloud, list_partitioned_services(cloud, faults, links)),
        "site": _list_site_loss_subjects(cloud, drill, scenario, services),
    }
    return {
        (one, failure) for failure in classify_failures(faults, plans, links) for one in measured & exercised[failure]
    }


def _list_site_loss_subjects(cloud: Cloud, drill: Drill, scenario: Scenario, services: list[str]) -> set[Subject]:
    """Return what a site drill is sure to test. A named site may have no primary, unless the sites take turns."""
    active = {name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE}
    named = {
        one.site
        for one in cloud.drills.values()
        if one.schedule and one.level != "tabletop" and "site" in SCENARIO_REQUIREMENTS[one.scenario].gone
    }
    if scenario.expect.outage == "healed" or (drill.site and not active <= named | {drill.site}):
        return set()
    return list_site_loss_subjects(cloud, active, services)


def _list_tested_applications(cloud: Cloud, drill: Drill) -> list[str]:
    if drill.applications:
        return [one.name for name in drill.applications if (one := find_application(cloud, name))]
    return [one.name for one in list_applications(cloud) if one.spec.drills and TEST_FAILOVER in one.spec.drills.allow]


def _list_faults(cloud: Cloud, drill: Drill, scenario: Scenario) -> Iterator[ActiveFault]:
    """Yield a scenario's faults. Only link targets get a name; the others depend on where the primary is."""
    context = ResolutionContext(cloud, {}, {}, TargetSelection(link=drill.link or ""))
    for injection in scenario.faults:
        kind = KIND_BY_TARGET[injection.target]
        for name in resolve_target(injection.target, context) if kind == "link" else ("",):
            yield ActiveFault(injection.fault, kind, name)
