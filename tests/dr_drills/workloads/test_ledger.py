"""The write ledger classifies markers as acknowledged, lost, recovered, unexpected or indeterminate."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.ledger import MAX_LISTED_MARKERS, build_write_ledger
from tests.dr_drills.workloads.attempting import BAD, DOUBT, GOOD, attempt

MARKERS = st.sampled_from([f"m{number}" for number in range(12)])
ATTEMPTS = st.lists(
    st.builds(attempt, st.just(1.0), st.sampled_from([GOOD, BAD, DOUBT]), st.just(0.1), MARKERS), max_size=25
)
FOUND = st.frozensets(MARKERS)


def test_ledger_counts_each_class_of_marker() -> None:
    """The input has one marker of each class."""
    tried = {
        "kept": GOOD,
        "lost": GOOD,
        "late": GOOD,
        "gone": GOOD,
        "odd": BAD,
        "no": BAD,
        "maybe": DOUBT,
        "not": DOUBT,
    }
    found = build_write_ledger(
        [attempt(1.0, outcome, marker=marker) for marker, outcome in tried.items()],
        before={"kept", "gone"},
        after={"kept", "late", "odd", "maybe"},
    )

    assert (found.acknowledged, found.lost, found.recovered, found.missing_before) == (4, 2, 1, 2)
    assert found.lost_markers == ("gone", "lost")
    assert (found.unexpected, found.indeterminate_present, found.indeterminate_absent) == (1, 1, 1)


def test_ledger_ignores_attempts_without_marker() -> None:
    """A reader is acknowledged but writes nothing."""
    assert build_write_ledger([attempt(1.0)], set(), set()).acknowledged == 0


def test_ledger_handles_writes_after_each_reading() -> None:
    """A row written after the first reading is not recovered, and one after the last is not lost."""
    attempts = [attempt(at, GOOD, marker=f"at {at:g}") for at in (1, 10, 20)]
    naive = build_write_ledger(attempts, before={"at 1"}, after={"at 1", "at 10"})
    right = build_write_ledger(attempts, before={"at 1"}, after={"at 1", "at 10"}, before_s=5, after_s=15)

    assert (naive.recovered, naive.lost) == (1, 1)
    assert (right.recovered, right.lost, right.acknowledged) == (0, 0, 2)


def test_ledger_lists_some_losses_and_counts_all() -> None:
    """This keeps the report readable."""
    found = build_write_ledger([attempt(1.0, GOOD, marker=f"m{number:03d}") for number in range(100)], set(), set())

    assert (found.lost, len(found.lost_markers), found.lost_markers[0]) == (100, MAX_LISTED_MARKERS, "m000")


@pytest.mark.slow
@given(ATTEMPTS, FOUND, FOUND)
def test_ledger_classes_always_add_up(attempts: list[Attempt], before: frozenset[str], after: frozenset[str]) -> None:
    """Each marker is in one class, and the lost ones are those acknowledged but absent."""
    found = build_write_ledger(attempts, before, after)
    good = {a.marker for a in attempts if a.outcome is GOOD}
    doubt = {a.marker for a in attempts if a.outcome is DOUBT} - good
    refused = {a.marker for a in attempts} - good - doubt

    assert found.acknowledged == len(good) == len(good & after) + found.lost
    assert found.recovered + len(good - before - after) == found.missing_before
    assert found.indeterminate_present + found.indeterminate_absent == len(doubt)
    assert found.unexpected == len(refused & (before | after))
    assert json.loads(json.dumps(found.document()))["lost"] == found.lost


@given(ATTEMPTS, FOUND)
def test_ledger_has_no_loss_when_all_rows_exist(attempts: list[Attempt], more: frozenset[str]) -> None:
    """Additional rows never count as a loss."""
    kept = more | {a.marker for a in attempts if a.outcome is GOOD}

    assert (build_write_ledger(attempts, kept, kept).lost, build_write_ledger(attempts, kept, kept).missing_before) == (
        0,
        0,
    )
