"""docs/how-to/check-changes.md shows the current predictions, and they agree with the measured drills."""

from statistics import median

import pytest

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from tests.docs.assess import DRILLS, OUTSIDE, PAGE, outage, predicted, refreshed


def test_assess_page_has_the_current_table() -> None:
    """Run `make docs` to update the table."""
    text = PAGE.read_text(encoding="utf-8")

    assert refreshed(text) == text
    assert refreshed(text.replace("| anxi, anxi |", "| anxi, donghai |")) == text


@pytest.mark.parametrize("scenario", DRILLS)
def test_prediction_of_a_scenario_is_what_drills_measured(scenario: str) -> None:
    """The primary's site, the etcd quorum and the loss of writes are as predicted."""
    judged, drill = predicted(scenario), DRILLS[scenario]

    assert drill.leader in judged.leaders
    assert (judged.prediction.quorum, judged.prediction.loss != "none") == (drill.quorum, drill.lost)


@pytest.mark.parametrize("scenario", DRILLS)
def test_usual_outage_of_a_scenario_is_near_what_drills_measured(scenario: str) -> None:
    """The measured median is between 2/3 and 3/2 of the prediction, so a predicted 0 requires a measured 0."""
    usual, most = outage(scenario)
    seen = median(DRILLS[scenario].seconds)

    assert 2 * usual <= 3 * seen <= 4.5 * usual
    assert usual <= most


def test_every_scenario_with_faults_is_predicted_or_named_as_outside() -> None:
    """Each scenario that injects a fault is in the table or listed as an exception."""
    assert {name for name in list_scenario_names() if load_named_scenario(name).faults} == set(DRILLS) | set(OUTSIDE)
    assert all(name in PAGE.read_text(encoding="utf-8") for name in OUTSIDE)
