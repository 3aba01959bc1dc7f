"""What the flagship survives, held against what was measured on it."""

from __future__ import annotations

from functools import cache
from pathlib import Path

import pytest

from topology.assess.assessment import Assessment, assess_cloud
from topology.assess.components import ComponentKind, FailureComponent, FailureEffect, list_failure_effects
from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.failure_state import ServerSlot
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.outage_phases import MeasuredDuration
from topology.assess.reasons import explain_outcome
from topology.assess.report import AssessmentReport
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.assess.summary import summarize_assessment
from topology.load import load_cloud
from topology.model import Cloud

FILE = Path(__file__).parents[3] / "topology" / "quanzhou.yaml"
DIRECT = frozenset({"donghai-anxi-unicom", "donghai-anxi-telecom"})
TO_DR = frozenset({"donghai-changle-telecom", "anxi-changle-mobile"})


@cache
def quanzhou() -> Cloud:
    return load_cloud(FILE)


@cache
def assessment() -> Assessment:
    return assess_cloud(quanzhou())


def becomes(
    of: str, *sites: str, lines: frozenset[str] = frozenset(), hits: tuple[ServerSlot, ...] = ()
) -> GradedOutcome:
    """Return what becomes of a service when all this is gone at once."""
    subject = next(one for one in list_subjects(quanzhou()) if of in one.members)
    return FailureSearch(quanzhou(), (), {}).grade_failure(subject, FailureEffect(frozenset(sites), lines), hits)


def test_loss_of_the_primarys_site_is_survived_by_the_lease() -> None:
    """The synchronous copy leads after 22 s, and nothing is lost (n=20: 20.9 to 26.0 s)."""
    judged = becomes("citizen-db", "donghai")

    assert (judged.grade, judged.fate.survival, judged.leaders) == (Grade.KEPT, Survival.ITSELF, ("anxi",))
    assert (judged.fate.quorum, judged.fate.loss) == (True, DataLoss.NONE)
    assert judged.seconds == pytest.approx(22.4)


def test_partition_of_the_city_leaves_whoever_led() -> None:
    """Both direct lines are cut: commits wait until the copy is given up, then the primary goes on alone."""
    judged = becomes("citizen-db", lines=DIRECT)

    assert (judged.fate.survival, judged.leaders) == (Survival.ITSELF, ("anxi", "donghai"))
    assert 5 < (judged.seconds or 0) < 9


@pytest.mark.parametrize("lines", [TO_DR, frozenset({"donghai-anxi-unicom"}), frozenset({"donghai-changle-telecom"})])
def test_lines_that_others_back_up_are_not_missed(lines: frozenset[str]) -> None:
    """Nobody noticed in any drill of this kind."""
    assert becomes("citizen-db", lines=lines).fate.survival is Survival.UNTOUCHED


def test_survivor_without_a_majority_needs_people_and_loses_nothing() -> None:
    """An active site and the DR site are gone: the copy takes over once both are proven off."""
    judged = becomes("citizen-db", "donghai", "changle")

    assert (judged.fate.survival, judged.leaders, judged.fate.loss) == (Survival.PERSON, ("anxi",), DataLoss.NONE)
    assert judged.fate.quorum is False


def test_loss_of_the_city_is_survived_at_the_price_of_unsent_rows() -> None:
    """The DR site leads when people decide so; what had not been sent to it is lost."""
    judged = becomes("certificates", "donghai", "anxi")

    assert (judged.fate.survival, judged.fate.serves, judged.fate.loss) == (
        Survival.PERSON,
        ("changle",),
        DataLoss.UNSENT,
    )
    assert judged.grade is Grade.BROKEN
    assert judged.lossy


def test_store_that_loses_two_members_stops_nobody_while_both_sites_are_up() -> None:
    """Without a majority the primary goes on as long as every copy agrees (measured: no outage)."""
    hits = (ServerSlot("store", "donghai"), ServerSlot("store", "changle"))

    assert becomes("citizen-db", hits=hits).fate.survival is Survival.UNTOUCHED
    assert becomes("citizen-db", "anxi", hits=hits[1:]).fate.survival is Survival.PERSON


def test_parts_with_one_effect_are_one_row_and_several_failures() -> None:
    """A line, its duct and its carrier are cut alike; each counts."""
    alike = next(
        one
        for one in list_failure_effects(quanzhou())
        if FailureComponent(ComponentKind.LINE, "donghai-anxi-unicom") in one.parts
    )

    assert [str(part.kind) for part in alike.parts] == ["line", "duct", "carrier"]
    assert assessment().singles.total() == 158
    assert assessment().doubles.total() == 158 * 157 // 2


def test_summary_says_first_how_many_and_then_what_is_not_survived() -> None:
    """The city is the one failure that breaks promises; both languages say so."""
    lines = list(summarize_assessment(assessment()))

    assert lines[0].en == "quanzhou survives 157 of 158 single failures by itself"
    assert lines[1].en == "not survived: city quanzhou"
    assert "47" in lines[3].zh
    assert all(line.en and line.zh for line in lines)


def test_what_works_at_no_time_is_said_first_and_counts() -> None:
    """Without an entrance nobody reaches the certificates, and no failure is blamed for it."""
    cloud = quanzhou().model_copy(deep=True)
    cloud.services["entrance"].placement.clear()
    broken = assess_cloud(cloud)

    assert [subject.name for subject, _ in broken.inoperable] == ["certificates"]
    assert [line.en for line in summarize_assessment(broken)][1] == "not working even while nothing has failed:"
    assert [message.what.en for message in AssessmentReport(broken).messages] == [
        "something promised does not work even now"
    ]


def test_every_outcome_that_is_felt_has_a_reason_in_both_languages() -> None:
    """Nothing is called lost, late or undecided without a why."""
    told = [
        explain_outcome(found.subject, judged, quanzhou().tiers.get(found.subject.tier or ""))
        for found in assessment().findings
        for judged in (*found.singles.values(), *found.doubles.values())
        if judged.fate.survival is not Survival.UNTOUCHED
    ]

    assert len(told) > 100
    assert all(text.en and text.zh for text in told)


def test_drills_of_this_cloud_go_before_the_table() -> None:
    """People proved sites off in 4 s here, not in 30: the same loss is then within a minute."""
    learned = {"prove-off": MeasuredDuration(4.0, 3), "await-lease": MeasuredDuration(21.0, 5)}
    found = next(one for one in assess_cloud(quanzhou(), learned).findings if one.subject.name == "citizen-db")
    outages = {round(judged.seconds, 1) for judged in found.singles.values() if judged.seconds}

    assert outages == {11.4, 21.0}
