"""Telling split-brain from a normal failover, and measuring early interruptions."""

from collections.abc import Iterable
from pathlib import Path

import pytest

from dr_drills.workloads.attempt_log import AttemptLog
from dr_drills.workloads.attempts import Attempt, AttemptOutcome, ClientKind
from dr_drills.workloads.measure import MeasurementInput, compute_measurements, count_split_brain_samples


def acknowledgement(rows: Iterable[tuple[float, str]]) -> list[Attempt]:
    return [Attempt("writer", f"m{at}", at - 0.01, at, AttemptOutcome.ACKNOWLEDGED, where) for at, where in rows]


def test_single_site_change_is_not_split_brain() -> None:
    """Neither a quick change of site nor a later switch back counts."""
    rows = [*((n / 10, "a") for n in range(50)), *((n / 10, "b") for n in range(50, 100)), (10.5, "a"), (10.6, "a")]

    assert count_split_brain_samples(acknowledgement(rows))["dual_acknowledging"] == 0


def test_alternating_sites_are_split_brain() -> None:
    """Each sample with alternating acknowledgements is counted."""
    found = count_split_brain_samples(acknowledgement((n / 10, "ab"[n % 2]) for n in range(20)))

    assert found["dual_acknowledging"] > 15
    assert found["samples"] == 20


def test_databases_at_different_sites_are_not_split_brain() -> None:
    """Each database has its own primary."""
    one, other = (acknowledgement((n / 10, site) for n in range(20)) for site in "ab")

    assert count_split_brain_samples(one, other) == {"dual_acknowledging": 0, "samples": 20}


def test_attempts_without_site_yield_no_samples() -> None:
    """Only acknowledged attempts that name a site are sampled."""
    refused = [Attempt("writer", "m", 1.0, 1.1, AttemptOutcome.REFUSED, "a")]

    assert count_split_brain_samples(refused) == {"dual_acknowledging": 0, "samples": 0}


class Writer:
    """A placeholder client whose attempts come from the attempt log."""

    name, service, kind = "writer", "citizen-db", ClientKind.WRITER

    def attempt(self, marker: str) -> Attempt:
        raise AssertionError(f"nobody tries {marker} any more")

    def close(self) -> None:
        """Do nothing."""


@pytest.mark.parametrize(
    ("fails", "early", "seconds"), [(14.0, 0, 4.5), (6.0, 1, 0.0), (None, 0, 0.0)], ids=["when due", "early", "never"]
)
def test_interruption_before_fault_is_reported_separately(
    tmp_path: Path, fails: float | None, early: int, seconds: float
) -> None:
    """The drill acts from 5 s and may interrupt from 10 s; a client fails for half a second."""
    with AttemptLog(tmp_path / "record") as record:
        for n in range(300):
            at = n / 10
            bad = fails is not None and fails <= at < fails + 0.5
            outcome = AttemptOutcome.REFUSED if bad else AttemptOutcome.ACKNOWLEDGED
            record.append(Attempt("writer", f"m{n}", at, at + 0.05, outcome, "" if bad else "a"))
    counted = MeasurementInput(tmp_path / "record", 5.0, 10.0, 10.0, None, 0.0, None, None)

    found = compute_measurements([Writer()], counted)

    assert len(found["early"]) == early
    assert found["whole"]["seconds"] == pytest.approx(seconds, abs=0.1)
