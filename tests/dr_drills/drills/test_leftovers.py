"""A run remembers whether its test rows were deleted."""

from pathlib import Path

import pytest

from dr_drills.drills.leftovers import delete_rows_and_objects, has_leftovers
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills.drills.simulated_cloud import SimulatedCloud


def test_rows_count_as_left_until_a_deletion_succeeds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A run whose clients never started has left nothing."""

    def refuse() -> None:
        raise NoAnswer(Text("no primary", "没有主库"))

    unreachable, notes = SimulatedCloud(tmp_path), list[Text]()
    monkeypatch.setattr(unreachable, "delete_markers", refuse)
    assert not has_leftovers(tmp_path)
    (tmp_path / ATTEMPTS_FILE).touch()

    delete_rows_and_objects(unreachable, tmp_path, notes.append)
    assert (has_leftovers(tmp_path), len(notes)) == (True, 1)
    delete_rows_and_objects(SimulatedCloud(tmp_path), tmp_path, notes.append)
    assert (has_leftovers(tmp_path), len(notes)) == (False, 1)
