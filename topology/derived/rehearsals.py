"""Derives the workloads that a drill on production affects, their missing opt-ins, and the blackout periods."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, time
from zoneinfo import ZoneInfo

from govcloud.text import Text
from topology.derived.applications import find_application, find_dns_service, list_applications
from topology.derived.dependencies import list_dependencies
from topology.derived.hostnames import server_name
from topology.derived.links import link_names
from topology.language.time_zones import to_local_time
from topology.model import Cloud
from topology.model.rehearsals import DRILL_KINDS, Blackout, DrillConsent, DrillKind

PLATFORM_KINDS = frozenset({"etcd", "dns", "repository", "monitoring"})
"""The service kinds that hold no department's data, and so need no drill opt-in beyond the `rehearsals` section."""
UNTIERED_STOP_LIMIT_S = 300.0
_SERVER_FAULTS = frozenset(
    {"cut", "power", "freeze", "stop-server", "disk-full", "disk-stall", "disk-fail", "drop-inbound", "drop-outbound"}
)

DrillImpact = Mapping[DrillKind, Collection[str]]
"""The names of services and applications, by the kind of drill that affects them."""


@dataclass(frozen=True)
class MissingConsent:
    """A service or application that has not opted in to some kinds of drill on production (`kinds`).

    `line` is the YAML to add under the topology path `path` in order to opt in.
    """

    name: str
    path: tuple[str, ...]
    kinds: tuple[DrillKind, ...]
    line: str

    @property
    def instruction(self) -> str:
        return f"{'.'.join(self.path)}: {self.line}"


def classify_fault(fault: str, target_kind: str) -> DrillKind:
    """Return the kind of drill, as `drills.allow` names it, for a fault at a site, link, carrier, feed or host."""
    if target_kind == "host":
        return "host" if fault in _SERVER_FAULTS else "service"
    return "partition" if target_kind in {"link", "carrier"} else "site"


def map_host_services(cloud: Cloud) -> dict[str, tuple[str, str]]:
    """Return the service and site of every server that govcloud manages, by host name."""
    return {
        server_name(f"{name}-{site}", number): (name, site)
        for name, service in cloud.services.items()
        for site, count in service.placement.items()
        for number in range(1, count + 1)
    }


def list_target_services(cloud: Cloud, target_kind: str, name: str) -> set[str]:
    """Return the services and managed applications that have a server at a fault's target.

    govcloud cannot log in to the servers of a self-managed application, so no fault touches those directly.
    """
    if target_kind == "host":
        owner = map_host_services(cloud).get(name)
        return {owner[0]} if owner else set(cloud.services)
    if target_kind == "link":
        sites = set(link_names(cloud)[name].between)
    else:
        sites = {name} if target_kind == "site" else set(cloud.sites)
    return {key for key, service in cloud.services.items() if any(service.placement.get(site) for site in sites)}


def add_dependents(cloud: Cloud, impact: DrillImpact) -> DrillImpact:
    """Extend the services and applications affected by a drill with their direct and indirect dependents."""
    dependents: dict[str, set[str]] = {}
    for user, provider in _list_needs(cloud):
        dependents.setdefault(provider, set()).add(user)
    widened = {}
    for kind, names in impact.items():
        found, pending = set(names), list(names)
        while pending:
            new = dependents.get(pending.pop(), set()) - found
            found |= new
            pending += new
        widened[kind] = found
    return widened


def _list_needs(cloud: Cloud) -> Iterator[tuple[str, str]]:
    """Yield (dependent, dependency) for each dependency of a service or application."""
    for name, _, candidates in list_dependencies(cloud):
        yield from ((name, candidate) for candidate in candidates)
    for one in list_applications(cloud):
        yield from ((one.name, need.service) for need in one.list_needs() if need.service)
        yield from ((one.name, other) for other in one.spec.needed_applications)
        # The DNS servers also run the database proxies.
        if (one.is_routed or one.list_needs("database")) and (dns := find_dns_service(cloud, one)):
            yield one.name, dns


def list_test_failover_subjects(cloud: Cloud, applications: Iterable[str]) -> set[str]:
    """Return the applications in a test failover, the applications they depend on, and their data services."""
    found: set[str] = set()
    pending = list(applications)
    while pending:
        application = find_application(cloud, pending.pop())
        if application and application.name not in found:
            found.add(application.name)
            found.update(need.service for need in application.list_needs() if need.service)
            pending += application.spec.needed_applications
    return found


def list_missing_consents(cloud: Cloud, impact: DrillImpact) -> list[MissingConsent]:
    """Return, in file order, the services and applications that a drill affects but that have not opted in."""
    missing = []
    for name, shown, path, consent in _list_consents(cloud):
        allowed = consent.allow if consent else ()
        kinds = tuple(kind for kind in DRILL_KINDS if name in impact.get(kind, ()) and kind not in allowed)
        if kinds:
            listed = ", ".join(kind for kind in DRILL_KINDS if kind in {*allowed, *kinds})
            place, line = (
                ((*path, "drills"), f"allow: [{listed}]") if consent else (path, f"drills: {{allow: [{listed}]}}")
            )
            missing.append(MissingConsent(shown, place, kinds, line))
    return missing


def _list_consents(cloud: Cloud) -> Iterator[tuple[str, str, tuple[str, ...], DrillConsent | None]]:
    """Yield (permanent name, current name, path, opt-in) for each workload that must opt in to drills."""
    for name, service in cloud.declared_services.items():
        if service.drills or service.kind not in PLATFORM_KINDS:
            yield name, name, ("services", name), service.drills
    for one in list_applications(cloud):
        yield one.name, one.current_name, one.current_path, one.spec.drills


def find_stop_limit_s(cloud: Cloud, name: str) -> float:
    """Return the longest outage that a service or application accepts in a drill: `stop_if_down`, else its RTO."""
    application = None if name in cloud.services else find_application(cloud, name)
    spec = application.spec if application else cloud.services[name]
    if spec.drills and spec.drills.stop_if_down is not None:
        return float(spec.drills.stop_if_down)
    return float(cloud.tiers[spec.tier].rto) if spec.tier else UNTIERED_STOP_LIMIT_S


def find_blackout(cloud: Cloud, start: datetime, end: datetime | None = None) -> Blackout | None:
    """Return the earliest blackout (a period without drills) that overlaps `start` to `end`, or None."""
    first, last = to_local_time(cloud, start).date(), to_local_time(cloud, end or start).date()
    blackouts = cloud.rehearsals.blackouts if cloud.rehearsals else ()
    # Dates in the wrong order still count, because `validate` may not have been run.
    overlapping = (one for one in blackouts if min(one.start, one.until) <= last and first <= max(one.start, one.until))
    return min(overlapping, key=lambda one: one.start, default=None)


def find_next_blackout_start(cloud: Cloud, after: datetime, limit: datetime) -> datetime | None:
    """Return the moment at which the first blackout between `after` and `limit` begins, or None."""
    blackout = find_blackout(cloud, after, limit)
    zone = ZoneInfo(cloud.time_zone) if cloud.time_zone else None
    return datetime.combine(blackout.start, time.min, zone).astimezone(after.tzinfo) if blackout else None


def describe_blackout(blackout: Blackout) -> Text:
    english, chinese = blackout.reason.say("en"), blackout.reason.say("zh")
    return Text(
        f"no drill may run from {blackout.start} to {blackout.until}" + (f" ({english})" if english else ""),
        f"{blackout.start} 至 {blackout.until} 为禁演期" + (f"（{chinese}）" if chinese else ""),
    )
