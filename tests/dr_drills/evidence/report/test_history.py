"""Tests the prediction of step durations from past runs."""

from typing import Any

from dr_drills.evidence.report.history import StepDurationPrediction, predict_step_durations


def run(*steps: tuple[str, float | None, str]) -> dict[str, Any]:
    return {"steps": [{"rule": rule, "measured_s": seconds, "answer": answer} for rule, seconds, answer in steps]}


def test_prediction_is_the_median_with_the_sample_size() -> None:
    """One slow run does not move the prediction far."""
    past = [
        run(("switch", 2.4, "yes")),
        run(("switch", 2.6, "yes"), ("fence", 0.3, "yes")),
        run(("switch", 9.0, "yes")),
    ]

    assert predict_step_durations(past) == {
        "fence": StepDurationPrediction(0.3, 1, 0.3),
        "switch": StepDurationPrediction(2.6, 3, 9.0),
    }


def test_unconfirmed_steps_give_no_prediction() -> None:
    """The duration of a step with an unknown outcome is only its timeout."""
    assert predict_step_durations([run(("switch", 30.0, "unknown"), ("fence", None, "yes")), {}]) == {}
