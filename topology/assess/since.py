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
from topology.assess.capacity import Amount, Capacity
from topology.assess.document import counts
from topology.assess.evidence import Drilled
from topology.assess.judge import Grade
from topology.assess.parts import Part, PartKind
from topology.assess.rehearsed import owed
from topology.assess.search import Key
from topology.assess.subjects import APPLICATION
from topology.assess.touched import Touched, paused, touched
from topology.model import Cloud
from topology.review.context import Situation

OWN = Part(PartKind.HOST, "")
"""Stands for the failure of any one of an application's own servers."""
Who = tuple[str, str]
"""The name of a service or application, and its tier."""


class Verdict(NamedTuple):
    """A change in the grade of one failure for subjects of one tier. `before` is None for new subjects."""

    part: Part
    tier: str
    before: Grade | None
    after: Grade
    names: tuple[str, ...]


class Moved(NamedTuple):
    """A department's subnet whose CIDR has changed."""

    department: str
    site: str
    zone: str
    before: str
    after: str


@dataclass(frozen=True)
class Side:
    """One revision of a topology: its assessment and its address plan."""

    assessment: Assessment
    addresses: AddressPlan = field(repr=False)

    @property
    def cloud(self) -> Cloud:
        return self.assessment.cloud


@dataclass(frozen=True)
class Since:
    """The comparison of a topology with an earlier `revision`. `drills` are the cloud's completed drills."""

    revision: str
    before: Side
    after: Side
    drills: tuple[Drilled, ...] = ()

    @cached_property
    def verdicts(self) -> tuple[Verdict, ...]:
        """All changed grades. A new subject is included only if its grade is worse than its tier's previous worst."""
        return tuple(_verdicts(_grades(self.before.assessment), _grades(self.after.assessment)))

    @property
    def worse(self) -> tuple[Verdict, ...]:
        """The grades that the change made worse."""
        return tuple(one for one in self.verdicts if one.before is None or one.before < one.after)

    @cached_property
    def servers(self) -> tuple[Touched, ...]:
        return tuple(touched(self.before.cloud, self.after.cloud))

    @cached_property
    def owed(self) -> tuple[str, ...]:
        """The scenarios, passed before or scheduled in the topology, that must be drilled again."""
        known = [drill.scenario for drill in self.drills if drill.verdict == "pass"]
        known += [drill.scenario for drill in self.before.cloud.drills.values()]
        return tuple(owed(self.before.cloud, self.after.cloud, known))

    @cached_property
    def moved(self) -> tuple[Moved, ...]:
        """The subnets whose CIDR changes, which would change the addresses of all their servers."""
        return tuple(_moved(self.before, self.after))

    @cached_property
    def unwell(self) -> tuple[str, ...]:
        """The subjects that, because of the change, do not work even without a failure."""
        old, new = (dict.fromkeys(_unwell(side.assessment)) for side in (self.before, self.after))
        return tuple(name for name in new if name not in old)

    @property
    def exit_code(self) -> int:
        """1 if the change causes or worsens a violation of an objective, 6 if it might, otherwise 0."""
        worst = max((one.after for one in self.worse), default=Grade.KEPT)
        if self.unwell or worst >= Grade.BROKEN:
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
            "singles": {name: counts(side.assessment.singles) for name, side in sides.items()},
            "doubles": {name: counts(side.assessment.doubles) for name, side in sides.items()},
            "verdicts": [_verdict(one) for one in self.verdicts],
            "unwell": list(self.unwell),
            "servers": [
                {"act": one.act.id, "meaning": one.act.meaning._asdict(), "path": one.owner, "site": one.site}
                | {"servers": one.servers, "names": list(one.names), **paused(one.pause)}
                for one in self.servers
            ],
            "gains": gains(self.before.cloud, self.after.cloud),
            "moved": [row._asdict() for row in self.moved],
            "drills_owed": list(self.owed),
        }


def _unwell(assessment: Assessment) -> Iterator[str]:
    return (name for subject, _ in assessment.unwell if subject.judged for name in subject.members)


def _verdict(one: Verdict) -> dict[str, Any]:
    part = {"kind": str(one.part.kind), "name": one.part.name}
    before = None if one.before is None else one.before.name.lower()
    return {"part": part, "tier": one.tier, "before": before, "after": one.after.name.lower(), "names": list(one.names)}


def _grades(assessment: Assessment) -> dict[Part, dict[Who, Grade]]:
    """Return, for each failed component, the grade of every graded service and application that has a tier."""
    found: dict[Part, dict[Who, Grade]] = {}
    for key in assessment.shared:
        own = {
            (name, subject.tier): judged.grade
            for subject, judged in assessment.outcomes(key)
            if subject.judged and subject.tier
            for name in subject.members
        }
        if isinstance(key, int):
            found |= dict.fromkeys(assessment.effects[key].parts, own)
        else:
            found |= dict.fromkeys((Part(PartKind.HOST, name) for name in key.names), own)
    found[OWN] = {
        (name, one.subject.tier): max(judged.grade for key, judged in one.singles.items() if not _is_shared(key))
        for one in assessment.findings
        if one.subject.kind == APPLICATION and one.subject.tier
        for name in one.subject.members
    }
    return found


def _is_shared(key: Key) -> bool:
    return isinstance(key, int) or bool(key.service)


def _verdicts(before: Mapping[Part, dict[Who, Grade]], after: Mapping[Part, dict[Who, Grade]]) -> Iterator[Verdict]:
    for part, grades in after.items():
        known = before.get(part, {})
        usual: dict[str, Grade] = {}
        for (_, tier), grade in known.items():
            usual[tier] = max(grade, usual.get(tier, Grade.KEPT))
        changed: dict[tuple[str, Grade | None, Grade], list[str]] = {}
        for who, grade in grades.items():
            if grade != known.get(who, min(grade, usual.get(who[1], Grade.KEPT))):
                changed.setdefault((who[1], known.get(who), grade), []).append(who[0])
        yield from (Verdict(part, *row, tuple(names)) for row, names in changed.items())


def gains(before: Cloud, after: Cloud) -> dict[str, dict[str, int]]:
    """Return each site's change in servers, floating IPs, subnets, vCPUs, and GiB of memory and disk."""
    old, new = _used(before), _used(after)
    return {
        site: {name: new.get(site, Amount())[name] - old.get(site, Amount())[name] for name in _KINDS}
        for site in dict.fromkeys((*new, *old))
        if new.get(site) != old.get(site)
    }


_KINDS = ("servers", "floating", "subnets", "vcpus", "ram_gb", "disk_gb")


def _used(cloud: Cloud) -> dict[str, Amount]:
    found = Capacity(cloud).used
    for one in Situation(cloud).server_sets:
        found[one.site].update({"servers": one.servers, "floating": one.servers * one.floating})
    for _, site, _ in _subnets(cloud):
        found[site]["subnets"] += 1
    return found


def _subnets(cloud: Cloud) -> Iterator[tuple[str, str, str]]:
    tenants = [name for name, zone in cloud.zones.items() if zone.kind == "tenant"]
    return ((name, site, zone) for name in cloud.departments for site in cloud.sites_of(name) for zone in tenants)


def _moved(before: Side, after: Side) -> Iterator[Moved]:
    stayed = {*_subnets(before.cloud)}
    for name, site, zone in _subnets(after.cloud):
        if (name, site, zone) in stayed:
            old, new = (side.addresses.subnet(zone, site, name) for side in (before, after))
            if old != new:
                yield Moved(name, site, zone, str(old), str(new))
