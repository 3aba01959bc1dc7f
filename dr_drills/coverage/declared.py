"""Predicts from the topology which kinds of failure a declared drill tests for each database and application."""

from __future__ import annotations

from collections.abc import Iterator

from dr_drills.coverage.rehearsals import (
    SINGLE_HOST_KINDS,
    Subject,
    classify_failures,
    list_dependent_subjects,
    list_needed_services,
)
from dr_drills.drills.resolution import ResolutionContext, TargetSelection, resolve_target
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.scenarios.scenario import KIND_BY_TARGET, Scenario
from dr_drills.faults.active_fault import ActiveFault
from topology.derived.applications import find_application, list_applications
from topology.derived.links import link_names
from topology.derived.service_kind import list_databases
from topology.language.drill_requirements import TEST_FAILOVER
from topology.model import Cloud, Drill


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
        if one.spec.probe and list_needed_services(cloud, one).intersection(databases) <= set(services)
    }
    links = {name: link.between for name, link in link_names(cloud).items()}
    plans = [course.plan for course in scenario.recovery.courses]
    on_target_host = measured & list_dependent_subjects(cloud, services[:1])
    return {
        (subject, failure)
        for failure in classify_failures(list(_list_faults(cloud, drill, scenario)), plans, links)
        for subject in (on_target_host if failure in SINGLE_HOST_KINDS else measured)
    }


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
