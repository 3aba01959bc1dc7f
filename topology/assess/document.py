"""Serialises an assessment to JSON values, with texts in both languages."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from topology.assess.assessment import Assessment, Outcome
from topology.assess.capacity import Room
from topology.assess.counts import Counts
from topology.assess.courses import Survival
from topology.assess.judge import Grade
from topology.assess.reasons import why
from topology.assess.search import Findings, Key
from topology.assess.subjects import Subject
from topology.assess.terms import of_this_cloud, words

JSON = dict[str, Any]


def document(assessment: Assessment) -> JSON:
    """Return the assessment as JSON values.

    `failures` lists single failures, `pairs` the double failures that are worse than either alone, and `tiers` the tier
    names, strictest first.
    """
    tiers = assessment.cloud.tiers
    return {
        "cloud": assessment.cloud.name,
        "singles": counts(assessment.singles),
        "doubles": counts(assessment.doubles),
        "tiers": sorted(tiers, key=lambda name: (tiers[name].rto, tiers[name].rpo)),
        "subjects": [subject(found.subject) for found in assessment.findings],
        "unwell": [unwell(assessment, pair) for pair in assessment.unwell],
        "failures": list(_failures(assessment)),
        "pairs": [row for found in assessment.findings for row in _pairs(assessment, found)],
        "city_lost": [outcome(assessment, one) for one in assessment.city_lost],
        "terms": _terms(assessment),
    }


def counts(numbers: Counts) -> JSON:
    """Return the number of failures per grade and in total."""
    return {"total": numbers.total(), **{grade.name.lower(): numbers[grade] for grade in Grade}}


def subject(one: Subject) -> JSON:
    sites: dict[str, int] = {}
    for post, hosts in one.rests_on.items():
        if hosts.service in {"", one.name}:
            sites[post.site] = sites.get(post.site, 0) + hosts.size
    told = {"name": one.name, "kind": one.kind, "tier": one.tier, "judged": one.judged}
    return {**told, "members": list(one.members), "sites": sites}


def unwell(assessment: Assessment, pair: Outcome) -> JSON:
    return {**subject(pair[0]), "why": outcome(assessment, pair)["why"]}


def outcome(assessment: Assessment, pair: Outcome) -> JSON:
    """Return the outcome for one subject as JSON values.

    `seconds` is the predicted outage without operator decision time; `usual_seconds` is the outage seen in drills.
    """
    one, judged = pair
    fate, learned = judged.fate, assessment.learned
    tier = assessment.cloud.tiers[one.tier] if one.tier else None
    terms = [
        {"id": term.id, "seconds": round(term.seconds, 1), "usual_seconds": round(term.usual, 1)}
        for term in of_this_cloud(fate.terms, learned)
    ]
    return {
        "subject": one.name,
        "grade": judged.grade.name.lower(),
        "survival": fate.survival.name.lower(),
        "serves": list(fate.serves),
        "leaders": list(judged.leaders),
        "quorum": fate.quorum,
        "loss": str(fate.loss),
        "seconds": None if judged.seconds is None else round(judged.seconds, 1),
        "usual_seconds": None if judged.usual is None else round(judged.usual, 1),
        "terms": terms,
        "why": why(one, judged, tier)._asdict(),
    }


def parts(assessment: Assessment, key: Key, found: Findings | None = None) -> list[JSON]:
    """Return the components of a failure: all that have the same effect, or a group of which any one host fails.

    `any_of` names the service's servers, or the applications that each have `number` servers at the site.
    """
    if isinstance(key, int):
        return [{"kind": str(part.kind), "name": part.name} for part in assessment.effects[key].parts]
    names = key.names if key.service else found.subject.members if found else ()
    return [{"kind": "host", "site": key.site, "service": key.service, "any_of": list(names), "number": key.size}]


def _failures(assessment: Assessment) -> Iterator[JSON]:
    for key in assessment.shared:
        touched = [pair for pair in assessment.outcomes(key) if pair[1].fate.survival is not Survival.UNTOUCHED]
        room = assessment.rooms.get(key) if isinstance(key, int) else None
        yield {
            "parts": parts(assessment, key),
            "grade": max((judged.grade for one, judged in touched if one.judged), default=Grade.KEPT).name.lower(),
            "room": _room(room),
            "outcomes": [outcome(assessment, pair) for pair in touched],
        }
    for found in assessment.findings:
        for key, judged in found.singles.items():
            if not isinstance(key, int) and not key.service:
                told = [outcome(assessment, (found.subject, judged))]
                grade = judged.grade.name.lower()
                yield {"parts": parts(assessment, key, found), "grade": grade, "room": None, "outcomes": told}


def _pairs(assessment: Assessment, found: Findings) -> Iterator[JSON]:
    for keys, judged in found.doubles.items():
        yield {
            "parts": [parts(assessment, key, found) for key in keys],
            **outcome(assessment, (found.subject, judged)),
        }


def _room(room: Room | None) -> JSON | None:
    if room is None:
        return None
    return {"lost": dict(room.lost), "free": {site: dict(left) for site, left in room.free.items()}, "fits": room.fits}


def _terms(assessment: Assessment) -> JSON:
    """Return the description of each outage phase and the source of its duration."""
    learned = assessment.learned
    judged = [one for found in assessment.findings for one in (*found.singles.values(), *found.doubles.values())]
    judged += [one for _, one in assessment.city_lost]
    used = {term.id: term for one in judged for term in of_this_cloud(one.fate.terms, learned)}
    rows = {id_: words(term, learned) for id_, term in sorted(used.items())}
    return {id_: {"what": row.what._asdict(), "source": row.source._asdict()} for id_, row in rows.items()}
