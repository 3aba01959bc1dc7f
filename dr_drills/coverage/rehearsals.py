"""Reads from a drill's journal which kinds of failure it tested, for which databases and applications."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, NamedTuple

from dr_drills.coverage.primaries import (
    LOSS_FAULTS,
    list_lasting_losses,
    list_promoted_databases,
    list_struck_databases,
)
from dr_drills.evidence.isolated_failovers import IsolatedFailoverResult
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.report.application_rules import APPLICATION_RULES, COVERAGE_RULE, build_application_entries
from dr_drills.evidence.report.record import RunRecord
from dr_drills.faults.active_fault import ActiveFault
from topology.derived.applications import DeclaredApplication, find_application, list_applications
from topology.derived.rehearsals import map_host_services
from topology.derived.service_kind import list_databases
from topology.language.drill_requirements import TEST_FAILOVER
from topology.model import Cloud, SiteRole
from topology.planning.steps import PlanKind

SWITCHOVER = "switchover"
FAILURE_KINDS = (TEST_FAILOVER, SWITCHOVER, "service", "host", "partition", "site")
"""The kinds of drill that coverage tracks, least disruptive first: those of `drills.allow`, and the switchover."""
SINGLE_HOST_KINDS = frozenset({"service", "host"})
SWITCHOVER_PLANS = frozenset({PlanKind.SWITCHOVER, PlanKind.CITY_SWITCHOVER})
PRODUCTION, LAB = "production", "lab"
_APPLICATION_RULE_IDS = frozenset(rule.id for rule in APPLICATION_RULES) | {COVERAGE_RULE}


class Subject(NamedTuple):
    """A database service or an application whose drill coverage is tracked. An application has its original name."""

    kind: Literal["database", "application"]
    name: str


@dataclass(frozen=True)
class Rehearsal:
    """The result of testing one kind of failure for one database or application in one drill run.

    `result` is pass, fail or unknown. `environment` is production, lab, or unknown if the run did not record it.
    """

    subject: Subject
    failure: str
    run: str
    at: datetime
    environment: str
    result: str

    def document(self) -> dict[str, str]:
        return {"run": self.run, "at": self.at.isoformat(), "environment": self.environment, "result": self.result}


def list_rehearsals(cloud: Cloud, events: Sequence[Event]) -> Iterator[Rehearsal]:
    """Yield a result for each kind of failure and each database or application that a drill run tested.

    Yields nothing if the journal `events` end before the first fault or switchover, or belong to an incident. A
    fault that spared the primary tests no failover, so such a run can count as a failure, but never as a pass.
    """
    record = RunRecord(tuple(events))
    script, facts = record.facts.get("script"), record.facts
    if not script or record.fault_t is None or "incident" in facts:
        return
    faults = [
        ActiveFault(one["fault"], one["target"]["kind"], one["target"]["name"])
        for one in record.faults
        if one["injected_t"] is not None
    ]
    has_switched = not script["faults"] and record.find_last(EventKind.STEP_INTENT) is not None
    plans = [request["kind"] for request in script["courses"]] if has_switched else []
    links = {name: link["between"] for name, link in (facts.get("links") or {}).items()}
    # The releases that did not record the environment could inject faults only into a lab.
    environment = facts.get("environment") or (LAB if faults else "unknown")
    results = _judge_subjects(record, script["services"])
    at, hosts = datetime.fromisoformat(events[0].at), [fault.name for fault in faults if fault.kind == "host"]
    for failure in classify_failures(faults, plans, links):
        affected = list_dependent_subjects(cloud, _list_owners(cloud, hosts)) if failure in SINGLE_HOST_KINDS else None
        exercised = _list_exercised_subjects(cloud, record, failure, faults, links)
        for subject, result in results.items():
            if subject in exercised or (result == "fail" and (affected is None or subject in affected)):
                yield Rehearsal(subject, failure, str(facts["run"]), at, str(environment), result)


def _list_exercised_subjects(
    cloud: Cloud, record: RunRecord, failure: str, faults: Collection[ActiveFault], links: Mapping[str, Collection[str]]
) -> set[Subject]:
    """Return the databases and applications that had to recover from one kind of failure to pass a run."""
    facts = record.facts
    if failure == "partition":
        return list_dependent_subjects(cloud, list_partitioned_services(cloud, faults, links))
    if failure == SWITCHOVER:
        return list_dependent_subjects(cloud, list_promoted_databases(facts))
    entries = {entry["name"]: entry for entry in record.measured.get("applications") or ()}
    kind, singles = "site" if failure == "site" else "host", list_single_instance_applications(cloud)
    if failure == "service":
        names = {fault.name for fault in faults if fault.kind == kind and fault.fault not in LOSS_FAULTS}
    else:
        names = list_lasting_losses(facts, kind) & {fault.name for fault in faults}
    databases = list_struck_databases(facts, kind, names)
    if failure == "site":
        spared = {name for name in singles if entries.get(name, {}).get("served_from") not in names}
        return {one for one in list_site_loss_subjects(cloud, names, databases) if one.name not in spared}
    # The standby of an application with one active instance can be stopped without any effect on its clients.
    idle = {name for name in singles if not entries.get(name, {}).get("outage", {}).get("failed")}
    return list_dependent_subjects(cloud, databases | (list_other_owners(cloud, names) - idle))


def list_site_loss_subjects(cloud: Cloud, sites: Collection[str], databases: Collection[str]) -> set[Subject]:
    """Return what the loss of `sites` tests if it fails over `databases`.

    An application needs all its databases to fail over. One without a database must lose a server that it needs.
    """
    subjects, hit = {Subject("database", name) for name in databases}, _list_services_at(cloud, sites)
    for application in list_applications(cloud):
        needed = list_needed_services(cloud, application)
        if needed & hit and needed.intersection(list_databases(cloud)).issubset(databases):
            subjects.add(Subject("application", application.name))
    return subjects


def list_partitioned_services(
    cloud: Cloud, faults: Collection[ActiveFault], links: Mapping[str, Collection[str]]
) -> set[str]:
    """Return the services with servers on both sides of a partition.

    With two active sites, only a partition between them counts: nothing has to be decided when the DR site is cut off.
    """
    active = {name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE}
    pairs = (pair for pair in _list_separated_sites(faults, links) if pair <= active or len(active) == 1)
    return {name for pair in pairs for name in set.intersection(*(_list_services_at(cloud, [site]) for site in pair))}


def list_single_instance_applications(cloud: Cloud) -> set[str]:
    return {one.name for one in list_applications(cloud) if one.spec.run == "one"}


def list_other_owners(cloud: Cloud, hosts: Collection[str]) -> set[str]:
    """Return the services and applications, other than databases, to which the hosts belong."""
    return _list_owners(cloud, hosts).difference(list_databases(cloud))


def _list_services_at(cloud: Cloud, sites: Collection[str]) -> set[str]:
    return {name for name, one in cloud.services.items() if any(one.placement.get(site) for site in sites)}


def _list_separated_sites(faults: Collection[ActiveFault], links: Mapping[str, Collection[str]]) -> set[frozenset[str]]:
    cut = {fault.name for fault in faults if fault.kind == "link" and fault.fault in LOSS_FAULTS}
    return set(map(frozenset, links.values())) - {frozenset(sites) for name, sites in links.items() if name not in cut}


def list_test_failover_rehearsals(test: IsolatedFailoverResult) -> Iterator[Rehearsal]:
    """Yield each application's result in an isolated test failover. A pass counts only if isolation was verified."""
    for application in test.applications:
        is_known = application.verdict == "fail" or (test.ended is not None and test.isolation == "pass")
        subject, result = Subject("application", application.name), application.verdict if is_known else "unknown"
        yield Rehearsal(subject, TEST_FAILOVER, test.run, test.began, test.environment, result)


def classify_failures(
    faults: Collection[ActiveFault], plans: Iterable[str], links: Mapping[str, Collection[str]]
) -> set[str]:
    """Return the kinds of failure (see FAILURE_KINDS) that a drill's faults and plans test.

    `links` maps each WAN link to its two sites. A slow link, an API outage or the loss of a redundant link does not
    count as any kind, because nothing has to fail over.
    """
    if not faults:
        return {SWITCHOVER} if SWITCHOVER_PLANS.intersection(plans) else set()
    lost = [fault for fault in faults if fault.fault in LOSS_FAULTS]
    is_rehearsed = {
        "service": any(fault.kind == "host" and fault not in lost for fault in faults),
        "host": any(fault.kind == "host" for fault in lost),
        "partition": bool(_list_separated_sites(faults, links)),
        "site": any(fault.kind == "site" for fault in lost),
    }
    return {kind for kind, found in is_rehearsed.items() if found}


def list_dependent_subjects(cloud: Cloud, services: Collection[str]) -> set[Subject]:
    """Return the databases and applications among `services`, and the applications that need one of `services`."""
    return {
        *(Subject("database", name) for name in list_databases(cloud) if name in services),
        *(
            Subject("application", application.name)
            for application in list_applications(cloud)
            if not list_needed_services(cloud, application).isdisjoint(services)
        ),
    }


def list_needed_services(cloud: Cloud, application: DeclaredApplication) -> set[str]:
    """Return the names of an application and of all services and applications it depends on, directly or not."""
    names, pending = {application.name}, [application]
    while pending:
        for need in pending.pop().list_needs("database", "bucket", "folder", "application"):
            if need.service:
                names.add(need.service)
            elif (needed := find_application(cloud, need.spec.application or "")) and needed.name not in names:
                names.add(needed.name)
                pending.append(needed)
    return names


def _list_owners(cloud: Cloud, hosts: Collection[str]) -> set[str]:
    """Return the services to which the hosts belong."""
    return {service for host, (service, _) in map_host_services(cloud).items() if host in hosts}


def _judge_subjects(record: RunRecord, services: Iterable[str]) -> dict[Subject, str]:
    """Return the result of each database of a run, and of each application that the run measured."""
    platform = _judge_platform(record.ended.data if record.ended else {})
    results = {Subject("database", name): platform for name in services}
    for entry in build_application_entries(record):
        if not entry["not_measured"]:
            is_known = entry["result"] == "fail" or entry["result"] == platform == "pass"
            results[Subject("application", entry["name"])] = entry["result"] if is_known else "unknown"
    return results


def _judge_platform(ended: Mapping[str, Any]) -> str:
    """Return a run's verdict for the databases, which is `pass` if only the checks of applications did not pass."""
    rules = {reason["rule"] for reason in ended.get("reasons", ())}
    return "pass" if rules and rules <= _APPLICATION_RULE_IDS else str(ended.get("verdict", "unknown"))
