"""Tests that the predicted failure outcomes for Quanzhou match the results of drills."""

from functools import cache
from pathlib import Path

import pytest

from topology.assess.assessment import Assessment, assess_cloud
from topology.assess.components import ComponentKind, FailureComponent, FailureEffect, list_failure_effects
from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.outage_phases import MeasuredDuration
from topology.assess.reasons import explain_outcome
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.assess.summary import summarize_assessment
from topology.failure_model.failure_state import ServerSlot
from topology.formats.assessment_report import AssessmentReport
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


def predict_outcome(
    member: str, *sites: str, lines: frozenset[str] = frozenset(), hits: tuple[ServerSlot, ...] = ()
) -> GradedOutcome:
    """Return the outcome for a service when the given sites, links and hosts fail at once."""
    subject = next(item for item in list_subjects(quanzhou()) if member in item.members)
    return FailureSearch(quanzhou(), (), {}).grade_failure(subject, FailureEffect(frozenset(sites), lines), hits)


def test_primary_site_loss_fails_over_when_the_lease_expires() -> None:
    """The synchronous standby is promoted after 22 s without data loss (n=20: 20.9 to 26.0 s)."""
    outcome = predict_outcome("citizen-db", "donghai")

    assert (outcome.grade, outcome.prediction.survival, outcome.leaders) == (Grade.KEPT, Survival.ITSELF, ("anxi",))
    assert (outcome.prediction.quorum, outcome.prediction.loss) == (True, DataLoss.NONE)
    assert outcome.seconds == pytest.approx(22.4)


def test_city_partition_keeps_the_current_primary() -> None:
    """With both direct links cut, commits wait until the standby is dropped and then continue."""
    outcome = predict_outcome("citizen-db", lines=DIRECT)

    assert (outcome.prediction.survival, outcome.leaders) == (Survival.ITSELF, ("anxi", "donghai"))
    assert 5 < (outcome.seconds or 0) < 9


@pytest.mark.parametrize("lines", [TO_DR, frozenset({"donghai-anxi-unicom"}), frozenset({"donghai-changle-telecom"})])
def test_loss_of_redundant_links_has_no_effect(lines: frozenset[str]) -> None:
    """No drill of this kind caused an outage."""
    assert predict_outcome("citizen-db", lines=lines).prediction.survival is Survival.UNTOUCHED


def test_survivor_without_quorum_needs_an_operator_and_loses_no_data() -> None:
    """The standby takes over once the other active site and the DR site are confirmed powered off."""
    outcome = predict_outcome("citizen-db", "donghai", "changle")

    assert (outcome.prediction.survival, outcome.leaders, outcome.prediction.loss) == (
        Survival.PERSON,
        ("anxi",),
        DataLoss.NONE,
    )
    assert outcome.prediction.quorum is False


def test_city_loss_is_survived_but_loses_unreplicated_writes() -> None:
    """An operator promotes the DR site, which lacks the most recent writes."""
    outcome = predict_outcome("certificates", "donghai", "anxi")

    assert (outcome.prediction.survival, outcome.prediction.serves, outcome.prediction.loss) == (
        Survival.PERSON,
        ("changle",),
        DataLoss.UNSENT,
    )
    assert outcome.grade is Grade.BROKEN
    assert outcome.lossy


def test_etcd_quorum_loss_causes_no_outage_while_both_sites_are_up() -> None:
    """In failsafe mode the primary continues while it reaches every standby (measured: no outage)."""
    hits = (ServerSlot("store", "donghai"), ServerSlot("store", "changle"))

    assert predict_outcome("citizen-db", hits=hits).prediction.survival is Survival.UNTOUCHED
    assert predict_outcome("citizen-db", "anxi", hits=hits[1:]).prediction.survival is Survival.PERSON


def test_components_with_the_same_effect_are_grouped_but_counted() -> None:
    """A link, its duct and its carrier have one effect and count as three failures."""
    effect = next(
        item
        for item in list_failure_effects(quanzhou())
        if FailureComponent(ComponentKind.LINE, "donghai-anxi-unicom") in item.parts
    )

    assert [str(part.kind) for part in effect.parts] == ["line", "duct", "carrier"]
    assert assessment().singles.total() == 159
    assert assessment().doubles.total() == 159 * 158 // 2


def test_summary_starts_with_counts_then_unsurvived_failures() -> None:
    """The loss of the city is the only single failure that violates objectives.

    Without an active site or its power feed, the servers that are copied whole need an approved failover.
    """
    lines = list(summarize_assessment(assessment()))

    assert lines[0].en.startswith("quanzhou survives 38 of 159 ")
    assert +assessment().singles_if_verified == {Grade.KEPT: 154, Grade.PERSON: 4, Grade.DOWN: 1}
    assert [line.en for line in lines if line.en.startswith("not survived")] == ["not survived: city quanzhou"]
    assert "应急指挥" in lines[3].zh
    assert all(line.en and line.zh for line in lines)


def test_inoperable_service_is_reported_first_and_fails() -> None:
    """Without DNS and proxy servers, `certificates` is unreachable even if nothing fails."""
    cloud = quanzhou().model_copy(deep=True)
    cloud.services["entrance"].placement.clear()
    broken = assess_cloud(cloud)

    assert [subject.name for subject, _ in broken.inoperable if subject.protection is None] == ["certificates"]
    assert [line.en for line in summarize_assessment(broken)][1].startswith("not working")
    assert [message.code for message in AssessmentReport(broken).messages] == ["service-inoperable"]


def test_every_noticeable_outcome_is_explained_in_both_languages() -> None:
    """Each outcome that affects clients has a reason."""
    explanations = [
        explain_outcome(results.subject, outcome, quanzhou().tiers.get(results.subject.tier or ""))
        for results in assessment().findings
        for outcome in (*results.singles.values(), *results.doubles.values())
        if outcome.prediction.survival is not Survival.UNTOUCHED
    ]

    assert len(explanations) > 100
    assert all(text.en and text.zh for text in explanations)


def test_measured_durations_override_the_defaults() -> None:
    """The predicted outages use the durations from this cloud's own drills."""
    measured = {"prove-off": MeasuredDuration(4.0, 3), "await-lease": MeasuredDuration(21.0, 5)}
    results = next(item for item in assess_cloud(quanzhou(), measured).findings if item.subject.name == "citizen-db")
    outages = {round(outcome.seconds, 1) for outcome in results.singles.values() if outcome.seconds}

    assert outages == {11.4, 21.0}
