"""The page about assessments says what the assessment says now, and that agrees with what was measured."""

from __future__ import annotations

from statistics import median

import pytest

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from tests.docs.assess import DRILLS, OUTSIDE, PAGE, outage, predicted, refreshed


def test_assess_page_has_its_table_as_the_assessment_is_now() -> None:
    """`make docs` brings it up to date."""
    text = PAGE.read_text(encoding="utf-8")

    assert refreshed(text) == text
    assert refreshed(text.replace("| anxi, anxi |", "| anxi, donghai |")) == text


@pytest.mark.parametrize("scenario", DRILLS)
def test_prediction_of_a_scenario_is_what_drills_measured(scenario: str) -> None:
    """Who leads, whether a majority is left, whether rows are lost."""
    judged, drill = predicted(scenario), DRILLS[scenario]

    assert drill.leader in judged.leaders
    assert (judged.fate.quorum, judged.fate.loss != "none") == (drill.quorum, drill.lost)


@pytest.mark.parametrize("scenario", DRILLS)
def test_usual_outage_of_a_scenario_is_near_what_drills_measured(scenario: str) -> None:
    """The median lies within two thirds and one and a half times of it; what nobody noticed is said to be so."""
    usual, most = outage(scenario)
    seen = median(DRILLS[scenario].seconds)

    assert 2 * usual <= 3 * seen <= 4.5 * usual
    assert usual <= most


def test_every_scenario_with_faults_is_predicted_or_named_as_outside() -> None:
    """No drill that the lab can inject is passed over."""
    assert {name for name in list_scenario_names() if load_named_scenario(name).faults} == set(DRILLS) | set(OUTSIDE)
    assert all(name in PAGE.read_text(encoding="utf-8") for name in OUTSIDE)
