"""Serialises an assessment to JSON values, with texts in both languages."""

from collections.abc import Iterator
from typing import Any

from topology.assess.assessment import Assessment, SubjectOutcome
from topology.assess.capacity import SpareCapacity
from topology.assess.components import list_host_names
from topology.assess.counts import GradeCounts
from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.grading import Grade
from topology.assess.outage_phases import apply_measured_durations, describe_phase
from topology.assess.reasons import explain_outcome
from topology.assess.search import FailureKey, SubjectResults
from topology.assess.stalls import explain_stall
from topology.assess.subjects import AssessedSubject

JSON = dict[str, Any]


def serialize_assessment(assessment: Assessment) -> JSON:
    """Return the assessment as JSON values.

    `failures` lists single failures, `pairs` the double failures that are worse than either alone, and `tiers` the tier
    names, strictest first.
    """
    tiers = assessment.cloud.tiers
    return {
        "cloud": assessment.cloud.name,
        "singles": serialize_counts(assessment.singles),
        "singles_if_verified": serialize_counts(assessment.singles_if_verified),
        "doubles": serialize_counts(assessment.doubles),
        "tiers": sorted(tiers, key=lambda name: (tiers[name].rto, tiers[name].rpo)),
        "subjects": [serialize_subject(found.subject) for found in assessment.findings],
        "applications": [
            one.document() | {"label": assessment.titles[one.application.name]._asdict()}
            for one in assessment.protection
        ],
        "unwell": [serialize_inoperable(assessment, pair) for pair in assessment.inoperable],
        "failures": list(_serialize_failures(assessment)),
        "pairs": [row for found in assessment.findings for row in _serialize_pairs(assessment, found)],
        "city_lost": [serialize_outcome(assessment, one) for one in assessment.city_lost],
        "stalled_primary": [
            serialize_outcome(assessment, one) | {"why": explain_stall(assessment.cloud, *one)._asdict()}
            for one in assessment.stalled_primaries
        ],
        "terms": _serialize_phases(assessment),
    }


def serialize_counts(numbers: GradeCounts) -> JSON:
    """Return the number of failures per grade and in total."""
    return {"total": numbers.total(), **{grade.name.lower(): numbers[grade] for grade in Grade}}


def serialize_subject(one: AssessedSubject) -> JSON:
    sites: dict[str, int] = {}
    for slot, hosts in one.host_groups.items():
        if hosts.service in {"", one.name}:
            sites[slot.site] = sites.get(slot.site, 0) + hosts.size
    fields = {"name": one.name, "kind": one.kind, "tier": one.tier, "judged": one.is_graded}
    protection = str(one.protection.state) if one.protection else None
    return {**fields, "members": list(one.members), "sites": sites, "protection": protection}


def serialize_inoperable(assessment: Assessment, pair: SubjectOutcome) -> JSON:
    return {**serialize_subject(pair[0]), "why": serialize_outcome(assessment, pair)["why"]}


def serialize_outcome(assessment: Assessment, pair: SubjectOutcome) -> JSON:
    """Return the outcome of a failure for one service or application group as JSON values.

    `seconds` is the predicted outage without operator decision time; `usual_seconds` is the outage seen in drills.
    `loss` is `unsent` for all writes that were not replicated; `volume_lost` adds that these are a whole volume.
    """
    one, graded = pair
    prediction, measured = graded.prediction, assessment.measured
    tier = assessment.cloud.tiers[one.tier] if one.tier else None
    is_volume_lost = prediction.loss is DataLoss.UNREPLICATED
    phases = [
        {"id": phase.id, "seconds": round(phase.seconds, 1), "usual_seconds": round(phase.usual, 1)}
        for phase in apply_measured_durations(prediction.phases, measured)
    ]
    return {
        "subject": one.name,
        "grade": graded.grade.name.lower(),
        "grade_if_verified": graded.grade_if_verified.name.lower(),
        "survival": prediction.survival.name.lower(),
        "serves": list(prediction.serves),
        "leaders": list(graded.leaders),
        "quorum": prediction.quorum,
        "loss": str(DataLoss.UNSENT if is_volume_lost else prediction.loss),
        "volume_lost": is_volume_lost,
        "seconds": None if graded.seconds is None else round(graded.seconds, 1),
        "usual_seconds": None if graded.usual is None else round(graded.usual, 1),
        "terms": phases,
        "why": explain_outcome(one, graded, tier)._asdict(),
    }


def serialize_components(assessment: Assessment, key: FailureKey, found: SubjectResults | None = None) -> list[JSON]:
    """Return, as JSON values, the infrastructure components behind one failure of the assessment.

    These are all sites or links whose failure has the same effect, or one host group in which any one host fails.

    `any_of` names the service's servers, or the applications that each have `number` servers at the site.
    """
    if isinstance(key, int):
        return [{"kind": str(part.kind), "name": part.name} for part in assessment.effects[key].parts]
    names = list_host_names(key) if key.service else found.subject.members if found else ()
    return [{"kind": "host", "site": key.site, "service": key.service, "any_of": list(names), "number": key.size}]


def _serialize_failures(assessment: Assessment) -> Iterator[JSON]:
    for key in assessment.shared_failures:
        touched = [pair for pair in assessment.outcomes(key) if pair[1].prediction.survival is not Survival.UNTOUCHED]
        spare = assessment.spare_capacity.get(key) if isinstance(key, int) else None
        yield {
            "parts": serialize_components(assessment, key),
            "grade": max((graded.grade for one, graded in touched if one.is_graded), default=Grade.KEPT).name.lower(),
            "room": _serialize_capacity(spare),
            "outcomes": [serialize_outcome(assessment, pair) for pair in touched],
        }
    for found in assessment.findings:
        for key, graded in found.singles.items():
            if not isinstance(key, int) and not key.service:
                outcomes = [serialize_outcome(assessment, (found.subject, graded))]
                grade = graded.grade.name.lower()
                yield {
                    "parts": serialize_components(assessment, key, found),
                    "grade": grade,
                    "room": None,
                    "outcomes": outcomes,
                }


def _serialize_pairs(assessment: Assessment, found: SubjectResults) -> Iterator[JSON]:
    for keys, graded in found.doubles.items():
        yield {
            "parts": [serialize_components(assessment, key, found) for key in keys],
            **serialize_outcome(assessment, (found.subject, graded)),
        }


def _serialize_capacity(room: SpareCapacity | None) -> JSON | None:
    if room is None:
        return None
    return {"lost": dict(room.lost), "free": {site: dict(left) for site, left in room.free.items()}, "fits": room.fits}


def _serialize_phases(assessment: Assessment) -> JSON:
    """Return, as JSON values, the description of each outage phase and the source of its predicted duration."""
    measured = assessment.measured
    graded = [one for found in assessment.findings for one in (*found.singles.values(), *found.doubles.values())]
    graded += [one for _, one in (*assessment.city_lost, *assessment.stalled_primaries)]
    used = {phase.id: phase for one in graded for phase in apply_measured_durations(one.prediction.phases, measured)}
    descriptions = {id_: describe_phase(phase, measured) for id_, phase in sorted(used.items())}
    return {
        id_: {"what": description.what._asdict(), "source": description.source._asdict()}
        for id_, description in descriptions.items()
    }
