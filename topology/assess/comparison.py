"""Compares two revisions of a topology: failure grades, servers, subnets, resource usage and drills to repeat."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, NamedTuple

from govcloud.errors import AnswerNo, GovcloudError, OutcomeUnknown
from govcloud.text import Text
from topology.addressing.addresses import AddressPlan
from topology.assess.assessment import Assessment
from topology.assess.capacity import CloudCapacity, ResourceAmounts
from topology.assess.components import ComponentKind, FailureComponent, list_host_names
from topology.assess.database_outcomes import DataLoss
from topology.assess.document import serialize_counts
from topology.assess.evidence import DrillEvidence
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.search import FailureKey
from topology.assess.server_changes import ServerChange, list_server_changes, serialize_write_pause
from topology.assess.subjects import APPLICATION, AssessedSubject
from topology.derived.applications import list_applications
from topology.derived.protection import Protection, ProtectionState
from topology.derived.service_kind import get_kind_spec
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.model import Cloud, Tier
from topology.review.context import ReviewContext

ANY_OWN_SERVER = FailureComponent(ComponentKind.HOST, "")
"""The placeholder for the failure of any one of an application's own servers."""
CITY_LOSS_LEVEL = 5
"""The lowest GB/T 20988 level that must survive the loss of a city."""
REBUILD_S = 86_400
"""An RTO of at least this many seconds leaves time to rebuild servers, so it needs no standby servers."""
_COMPARABLE_KINDS = {
    ComponentKind.FEED: ComponentKind.SITE,
    ComponentKind.DUCT: ComponentKind.LINE,
    ComponentKind.CARRIER: ComponentKind.LINE,
}
"""For a power feed, duct or carrier, the kind of component (site or link) that its failure takes down."""
NameAndTier = tuple[str, str]
"""The name of a service or application, and its tier."""
OutcomesByPart = dict[FailureComponent, dict[NameAndTier, GradedOutcome]]
VERIFIED_LEVEL = 5
"""The lowest GB/T 20988 level at which a new application must match the DR protection of the others in its tier."""
_HOST_TARGETS = {"primary-host", "host"}
_IRRELEVANT_KEYS = {"title", "renamed_from", "openings", "image", "volume_gb", "drills", "rehearse_every", "protect"}


class GradeChange(NamedTuple):
    """A change, between two topology revisions, in how well services or applications of one tier survive a failure.

    `part` is the failed component. `before` is None if the earlier revision has no grade to compare with.
    `regression` is the new grade if the outcome has become worse, and otherwise None. It disregards whether an
    application is verified, which is compared separately.
    """

    part: FailureComponent
    tier: str
    before: Grade | None
    after: Grade
    names: tuple[str, ...]
    regression: Grade | None = None


class MovedSubnet(NamedTuple):
    """A department's subnet whose CIDR has changed."""

    department: str
    site: str
    zone: str
    before: str
    after: str


@dataclass(frozen=True)
class TopologyRevision:
    """One git revision of a topology, with its failure assessment and its IP address plan."""

    assessment: Assessment
    addresses: AddressPlan = field(repr=False)

    @property
    def cloud(self) -> Cloud:
        return self.assessment.cloud


@dataclass(frozen=True)
class TopologyComparison:
    """The comparison of a topology with an earlier git revision: changes in resilience, servers and subnets.

    `drills` are the cloud's completed drills.
    """

    revision: str
    before: TopologyRevision
    after: TopologyRevision
    drills: tuple[DrillEvidence, ...] = ()

    @cached_property
    def verdicts(self) -> tuple[GradeChange, ...]:
        """The changes, between the two topology revisions, in how well services and applications survive each failure.

        A newly added service or application has no earlier result to compare with. It is listed only if its tier must
        survive the failure, and it fares worse than every member of that tier did in the earlier revision.
        """
        before, after = _collect_grades(self.before.assessment), _collect_grades(self.after.assessment)
        declared = frozenset(one.after.application.name for one in self.protection_changes if one.declares_data)
        return tuple(_compare_grades(before, after, declared, self.after.cloud.tiers))

    @cached_property
    def protection_changes(self) -> tuple[ProtectionChange, ...]:
        """The applications whose disaster recovery (DR) protection changes, and new applications without protection."""
        return tuple(list_protection_changes(self.before.assessment, self.after.assessment))

    @property
    def worse(self) -> tuple[GradeChange, ...]:
        """The regressions: failures whose outcome for a service or application is worse after the topology change."""
        return tuple(one for one in self.verdicts if one.regression is not None)

    @cached_property
    def servers(self) -> tuple[ServerChange, ...]:
        return tuple(list_server_changes(self.before.cloud, self.after.cloud))

    @cached_property
    def drills_to_repeat(self) -> tuple[str, ...]:
        """The previously passed or declared drill scenarios that must be run again after the topology change."""
        known = [drill.scenario for drill in self.drills if drill.verdict == "pass"]
        known += [drill.scenario for drill in self.before.cloud.drills.values()]
        return tuple(list_drills_to_repeat(self.before.cloud, self.after.cloud, known))

    @cached_property
    def moved(self) -> tuple[MovedSubnet, ...]:
        """The subnets whose CIDR changes, which would change the addresses of all their servers."""
        return tuple(_find_moved_subnets(self.before, self.after))

    @cached_property
    def newly_inoperable(self) -> tuple[str, ...]:
        """The services and applications that the topology change breaks even when nothing has failed."""
        old, new = (dict.fromkeys(_list_inoperable(side.assessment)) for side in (self.before, self.after))
        return tuple(name for name in new if name not in old)

    @property
    def exit_code(self) -> int:
        """The exit code: 1 if the change causes or worsens an RTO or RPO violation, 6 if it might, otherwise 0."""
        grades = (*(one.regression for one in self.worse), *(one.grade for one in self.protection_changes))
        worst = max(filter(None, grades), default=Grade.KEPT)
        if self.newly_inoperable or worst >= Grade.BROKEN:
            return AnswerNo.exit_code
        return OutcomeUnknown.exit_code if worst is Grade.UNKNOWN else 0

    @property
    def messages(self) -> Sequence[GovcloudError]:
        if self.exit_code == AnswerNo.exit_code:
            what = Text(
                "this topology change would violate a tier's RTO or RPO", "此拓扑变更会违反等级的 RTO 或 RPO 目标"
            )
            return (AnswerNo(what, code="change-violates-tier"),)
        if self.exit_code:
            what = Text(
                "it is unknown whether this topology change violates a tier's RTO or RPO",
                "无法确定此拓扑变更是否违反等级的 RTO 或 RPO 目标",
            )
            return (OutcomeUnknown(what, code="change-impact-unknown"),)
        return ()

    def document(self) -> dict[str, Any]:
        """Return the comparison as JSON values. Resource amounts are differences, negative for a decrease."""
        sides = {"before": self.before, "after": self.after}
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.after.cloud.name,
            "revision": self.revision,
            "singles": {name: serialize_counts(side.assessment.singles) for name, side in sides.items()},
            "doubles": {name: serialize_counts(side.assessment.doubles) for name, side in sides.items()},
            "verdicts": [_serialize_grade_change(one) for one in self.verdicts],
            "protection": [one.document() for one in self.protection_changes],
            "unwell": list(self.newly_inoperable),
            "servers": [
                {"act": one.act.id, "meaning": one.act.meaning._asdict(), "path": one.owner, "site": one.site}
                | {"servers": one.servers, "names": list(one.names), **serialize_write_pause(one.pause)}
                for one in self.servers
            ],
            "gains": compute_usage_changes(self.before.cloud, self.after.cloud),
            "moved": [subnet._asdict() for subnet in self.moved],
            "drills_owed": list(self.drills_to_repeat),
        }


def _list_inoperable(assessment: Assessment) -> Iterator[str]:
    return (name for subject, _ in assessment.inoperable if subject.is_graded for name in subject.members)


def _serialize_grade_change(one: GradeChange) -> dict[str, Any]:
    part = {"kind": str(one.part.kind), "name": one.part.name}
    before = None if one.before is None else one.before.name.lower()
    grades = {"before": before, "after": one.after.name.lower()}
    return {"part": part, "tier": one.tier, **grades, "names": list(one.names), "worse": one.regression is not None}


def _collect_grades(assessment: Assessment) -> OutcomesByPart:
    """Return, for each failed component, the outcome for every graded service and application that has a tier."""
    found: OutcomesByPart = {}
    for key in assessment.shared_failures:
        own = {
            (name, subject.tier): graded
            for subject, graded in assessment.outcomes(key)
            if subject.is_graded and subject.tier and not is_own_server(key, subject)
            for name in subject.members
        }
        if isinstance(key, int):
            found |= dict.fromkeys(assessment.effects[key].parts, own)
        else:
            found |= dict.fromkeys((FailureComponent(ComponentKind.HOST, name) for name in list_host_names(key)), own)
    found[ANY_OWN_SERVER] = {}
    for one in assessment.findings:
        if one.subject.kind == APPLICATION and one.subject.tier:
            outcomes = (graded for key, graded in one.singles.items() if is_own_server(key, one.subject))
            worst = max(outcomes, key=lambda graded: (graded.grade_if_verified, graded.grade))
            found[ANY_OWN_SERVER] |= {(name, one.subject.tier): worst for name in one.subject.members}
    return found


def is_own_server(key: FailureKey, subject: AssessedSubject) -> bool:
    """Return whether a failure is the loss of one of the assessed application's own servers."""
    return subject.kind == APPLICATION and not isinstance(key, int) and key.service in {"", subject.name}


def _compare_grades(
    before: OutcomesByPart, after: OutcomesByPart, declared: Collection[str], tiers: Mapping[str, Tier]
) -> Iterator[GradeChange]:
    """Yield the failure grades that differ between two topology revisions.

    `declared` names the applications whose data becomes protected with this change. Their possible data loss was
    unknown before, so a known loss is not a regression. An outage still is.
    """
    existing = {name for outcomes in before.values() for name, _ in outcomes}
    worst_by_kind = {kind: _merge_worst(before, kind) for kind in {part.kind for part in after if part not in before}}
    for part, outcomes in after.items():
        # A new or renamed component is compared with the worst of those like it.
        earlier = before[part] if part in before else worst_by_kind[part.kind]
        known, usual = {name: graded for (name, _), graded in earlier.items()}, dict[str, Grade]()
        for (_, tier), graded in earlier.items():
            usual[tier] = max(graded.grade_if_verified, usual.get(tier, Grade.KEPT))
        changed: dict[tuple[str, Grade | None, Grade, Grade | None], list[str]] = {}
        for (name, tier), graded in outcomes.items():
            old, now = known.get(name), graded.grade_if_verified
            is_worse = now > (old.grade_if_verified if old else usual.get(tier, Grade.KEPT))
            is_worse &= name in existing or _must_survive(tiers[tier], part, graded)
            regression = now if is_worse and (name not in declared or now is Grade.DOWN) else None
            old_grade = old.grade if old and part in before else None
            if regression or old_grade not in {None, graded.grade}:
                changed.setdefault((tier, old_grade, graded.grade, regression), []).append(name)
        for (tier, old_grade, grade, regression), names in changed.items():
            yield GradeChange(part, tier, old_grade, grade, tuple(names), regression)


def _merge_worst(grades: OutcomesByPart, kind: ComponentKind) -> dict[NameAndTier, GradedOutcome]:
    """Return each service's and application's worst outcome over the failures of all components of a similar kind."""
    worst: dict[NameAndTier, GradedOutcome] = {}
    for part, outcomes in grades.items():
        for key, graded in outcomes.items() if part.kind in {kind, _COMPARABLE_KINDS.get(kind)} else ():
            worst[key] = max(worst.get(key, graded), graded, key=lambda one: one.grade_if_verified)
    return worst


def _must_survive(tier: Tier, part: FailureComponent, graded: GradedOutcome) -> bool:
    """Return whether a tier's objectives require a new service or application to survive a component's failure."""
    if part.kind is ComponentKind.CITY and tier.gbt20988 < CITY_LOSS_LEVEL:
        return False
    return tier.rto < REBUILD_S or graded.prediction.loss is DataLoss.UNREPLICATED


def compute_usage_changes(before: Cloud, after: Cloud) -> dict[str, dict[str, int]]:
    """Return each site's change in servers, floating IPs, subnets, vCPUs, and GiB of memory and disk."""
    old, new = _compute_usage(before), _compute_usage(after)
    return {
        site: {name: new.get(site, ResourceAmounts())[name] - old.get(site, ResourceAmounts())[name] for name in _KINDS}
        for site in dict.fromkeys((*new, *old))
        if new.get(site) != old.get(site)
    }


_KINDS = ("servers", "floating", "subnets", "vcpus", "ram_gb", "disk_gb")


def _compute_usage(cloud: Cloud) -> dict[str, ResourceAmounts]:
    found = CloudCapacity(cloud).used
    for one in ReviewContext(cloud).server_sets:
        found[one.site].update({"servers": one.servers, "floating": one.servers * one.floating})
    for _, site, _ in _list_subnets(cloud):
        found[site]["subnets"] += 1
    return found


def _list_subnets(cloud: Cloud) -> Iterator[tuple[str, str, str]]:
    tenants = [name for name, zone in cloud.zones.items() if zone.kind == "tenant"]
    return ((name, site, zone) for name in cloud.departments for site in cloud.sites_of(name) for zone in tenants)


def _find_moved_subnets(before: TopologyRevision, after: TopologyRevision) -> Iterator[MovedSubnet]:
    stayed = {*_list_subnets(before.cloud)}
    for name, site, zone in _list_subnets(after.cloud):
        if (name, site, zone) in stayed:
            old, new = (side.addresses.subnet(zone, site, name) for side in (before, after))
            if old != new:
                yield MovedSubnet(name, site, zone, str(old), str(new))


class ProtectionChange(NamedTuple):
    """A change in an application's disaster recovery protection between two topology revisions.

    `before` is None for a new application. `grade` is `BROKEN` or `UNKNOWN` if the change fails the comparison, and
    otherwise `KEPT`.
    """

    before: ProtectionState | None
    after: Protection
    grade: Grade

    @property
    def declares_data(self) -> bool:
        """Whether the application's DR protection improves from `unprotected` or `claimed` (data loss unknown)."""
        was_opaque = self.before in {ProtectionState.UNPROTECTED, ProtectionState.CLAIMED}
        return was_opaque and self.before is not None and self.after.state.rank < self.before.rank

    def document(self) -> dict[str, Any]:
        before = None if self.before is None else str(self.before)
        return self.after.document() | {"before": before, "worse": self.grade is not Grade.KEPT}


def list_protection_changes(before: Assessment, after: Assessment) -> Iterator[ProtectionChange]:
    """Yield the applications whose disaster recovery protection changes, and new applications without protection.

    A probe is usually added after an application is running. A new application in a low tier therefore does not fail
    the comparison for lacking a probe.
    """
    known = {one.application.name: one.state for one in before.protection}
    worst_ranks: dict[str, int] = {}
    for one in before.protection:
        tier = one.application.spec.tier
        worst_ranks[tier] = max(one.state.rank, worst_ranks.get(tier, 0))
    for one in after.protection:
        old, tier = known.get(one.application.name), one.application.spec.tier
        if old is None and not one.is_pass:
            is_worse = after.cloud.tiers[tier].gbt20988 >= VERIFIED_LEVEL and one.state.rank > worst_ranks.get(tier, 0)
            yield ProtectionChange(None, one, Grade.UNKNOWN if is_worse else Grade.KEPT)
        elif old is not None and old is not one.state:
            worse = Grade.BROKEN if one.state is ProtectionState.UNPROTECTED else Grade.UNKNOWN
            yield ProtectionChange(old, one, worse if one.state.rank > old.rank else Grade.KEPT)


def list_drills_to_repeat(before: Cloud, after: Cloud, scenarios: Iterable[str]) -> Iterator[str]:
    """Yield the scenarios whose results the change invalidates.

    Every scenario depends on the sites and on the databases, their dependencies and their clients. Scenarios that fail
    a site or a link also depend on the links. A department's application counts as a client if it has a probe.
    """
    services, lines = (
        _fingerprint_services(before) != _fingerprint_services(after),
        _fingerprint_links(before) != _fingerprint_links(after),
    )
    for scenario in dict.fromkeys(scenarios):
        gone = SCENARIO_REQUIREMENTS[scenario].gone if scenario in SCENARIO_REQUIREMENTS else ()
        if services or (lines and set(gone) - _HOST_TARGETS):
            yield scenario


def _fingerprint_services(cloud: Cloud) -> object:
    used = {name: service for name, service in cloud.declared_services.items() if get_kind_spec(service.kind).drilled}
    objectives = {name: tier.model_dump(exclude=_IRRELEVANT_KEYS) for name, tier in cloud.tiers.items()}
    tiers = {service.tier: objectives[service.tier] for service in used.values() if service.tier}
    sites = {name: (site.role, site.city, site.power) for name, site in cloud.sites.items()}
    probed = {
        one.name: (one.spec.model_dump(exclude=_IRRELEVANT_KEYS), objectives[one.spec.tier])
        for one in list_applications(cloud)
        if one.spec.probe and not one.spec.servers
    }
    return {name: one.model_dump(exclude=_IRRELEVANT_KEYS) for name, one in used.items()}, tiers, sites, probed


def _fingerprint_links(cloud: Cloud) -> object:
    return sorted(cloud.links, key=repr)
