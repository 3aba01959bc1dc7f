"""Compares two revisions of a topology: failure grades, servers, subnets, resource usage and drills to repeat."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, NamedTuple

from govcloud.errors import AnswerNo, GovcloudError, OutcomeUnknown
from govcloud.text import Text
from topology.addressing.addresses import AddressPlan
from topology.assess.assessment import Assessment
from topology.assess.capacity import CloudCapacity, ResourceAmounts
from topology.assess.components import ComponentKind, FailureComponent
from topology.assess.document import serialize_counts
from topology.assess.evidence import DrillEvidence
from topology.assess.grading import Grade
from topology.assess.repeat_drills import list_drills_to_repeat
from topology.assess.search import FailureKey
from topology.assess.server_changes import ServerChange, list_server_changes, serialize_write_pause
from topology.assess.subjects import APPLICATION
from topology.model import Cloud
from topology.review.context import ReviewContext

ANY_OWN_SERVER = FailureComponent(ComponentKind.HOST, "")
"""Stands for the failure of any one of an application's own servers."""
NameAndTier = tuple[str, str]
"""The name of a service or application, and its tier."""


class GradeChange(NamedTuple):
    """A change, between two topology revisions, in how well services or applications of one tier survive a failure.

    `part` is the failed component. `before` is None if the earlier revision has no grade to compare with.
    """

    part: FailureComponent
    tier: str
    before: Grade | None
    after: Grade
    names: tuple[str, ...]


class MovedSubnet(NamedTuple):
    """A department's subnet whose CIDR has changed."""

    department: str
    site: str
    zone: str
    before: str
    after: str


@dataclass(frozen=True)
class TopologyRevision:
    """One revision of a topology: its assessment and its address plan."""

    assessment: Assessment
    addresses: AddressPlan = field(repr=False)

    @property
    def cloud(self) -> Cloud:
        return self.assessment.cloud


@dataclass(frozen=True)
class TopologyComparison:
    """The comparison of a topology with an earlier `revision`. `drills` are the cloud's completed drills."""

    revision: str
    before: TopologyRevision
    after: TopologyRevision
    drills: tuple[DrillEvidence, ...] = ()

    @cached_property
    def verdicts(self) -> tuple[GradeChange, ...]:
        """The failure grades that differ between the two topology revisions.

        A newly added service or application is included only if it fares worse than anything in its tier did before.
        """
        return tuple(_compare_grades(_collect_grades(self.before.assessment), _collect_grades(self.after.assessment)))

    @property
    def worse(self) -> tuple[GradeChange, ...]:
        """The failures that a service or application survives less well after the topology change than before."""
        return tuple(one for one in self.verdicts if one.before is None or one.before < one.after)

    @cached_property
    def servers(self) -> tuple[ServerChange, ...]:
        return tuple(list_server_changes(self.before.cloud, self.after.cloud))

    @cached_property
    def drills_to_repeat(self) -> tuple[str, ...]:
        """The drill scenarios that must be run again after the change, out of those passed or declared before it."""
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
        worst = max((one.after for one in self.worse), default=Grade.KEPT)
        if self.newly_inoperable or worst >= Grade.BROKEN:
            return AnswerNo.exit_code
        return OutcomeUnknown.exit_code if worst is Grade.UNKNOWN else 0

    @property
    def messages(self) -> Sequence[GovcloudError]:
        if self.exit_code == AnswerNo.exit_code:
            what = Text("this change would violate a tier's objectives", "此变更会违反等级目标")
            return (AnswerNo(what, code="change-violates-tier"),)
        if self.exit_code:
            what = Text(
                "it is unknown whether this change violates a tier's objectives", "无法确定此变更是否违反等级目标"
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
    return {"part": part, "tier": one.tier, "before": before, "after": one.after.name.lower(), "names": list(one.names)}


def _collect_grades(assessment: Assessment) -> dict[FailureComponent, dict[NameAndTier, Grade]]:
    """Return, for each failed component, the grade of every graded service and application that has a tier."""
    found: dict[FailureComponent, dict[NameAndTier, Grade]] = {}
    for key in assessment.shared_failures:
        own = {
            (name, subject.tier): graded.grade
            for subject, graded in assessment.outcomes(key)
            if subject.is_graded and subject.tier
            for name in subject.members
        }
        if isinstance(key, int):
            found |= dict.fromkeys(assessment.effects[key].parts, own)
        else:
            found |= dict.fromkeys((FailureComponent(ComponentKind.HOST, name) for name in key.names), own)
    found[ANY_OWN_SERVER] = {
        (name, one.subject.tier): max(graded.grade for key, graded in one.singles.items() if not _is_shared(key))
        for one in assessment.findings
        if one.subject.kind == APPLICATION and one.subject.tier
        for name in one.subject.members
    }
    return found


def _is_shared(key: FailureKey) -> bool:
    return isinstance(key, int) or bool(key.service)


def _compare_grades(
    before: Mapping[FailureComponent, dict[NameAndTier, Grade]],
    after: Mapping[FailureComponent, dict[NameAndTier, Grade]],
) -> Iterator[GradeChange]:
    for part, grades in after.items():
        known = before.get(part, {})
        usual: dict[str, Grade] = {}
        for (_, tier), grade in known.items():
            usual[tier] = max(grade, usual.get(tier, Grade.KEPT))
        changed: dict[tuple[str, Grade | None, Grade], list[str]] = {}
        for who, grade in grades.items():
            if grade != known.get(who, min(grade, usual.get(who[1], Grade.KEPT))):
                changed.setdefault((who[1], known.get(who), grade), []).append(who[0])
        yield from (GradeChange(part, *change, tuple(names)) for change, names in changed.items())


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
