"""The live timeline agrees with the report's."""

import pytest

from dr_drills.evidence.report.client_lanes import build_client_lanes
from dr_drills.evidence.report.record import RunRecord
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from operations.live.journals import FollowedRun
from operations.live.progress import ProgressReader
from tests.dr_drills.evidence.report.folders import encode_attempts
from tests.dr_drills.evidence.report.runs import CLIENTS, CLOCK_S, attempts, site_lost


def test_log_that_is_read_in_pieces_gives_the_lanes_of_the_report(tmp_path):
    """The pieces end in the middle of lines."""
    log, reader = encode_attempts(sorted(attempts(), key=lambda one: one.ended_s)), ProgressReader()
    run, failed = FollowedRun("run", RunRecord(site_lost()[:-1]), tmp_path, False), set()

    for end in (*range(0, len(log), 9973), len(log)):
        (tmp_path / ATTEMPTS_FILE).write_bytes(log[:end])
        (progress,) = reader.read([run])
        failed |= {name for name, lane in progress.lanes.items() if lane.failing_s > 20}

    assert {name: list(lane.segments) for name, lane in progress.lanes.items()} == {
        lane["client"]: lane["stretches"] for lane in build_client_lanes(attempts(), (), CLOCK_S)
    }
    assert {name: lane.longest_s for name, lane in progress.lanes.items()} == pytest.approx(
        {name: seconds for name, _, _, seconds in CLIENTS}, abs=0.25
    )
    assert failed == {"writer-citizen-db", "citizen-certificates"}
    assert reader.read([run._replace(folder=None)])[0].lanes == {}
