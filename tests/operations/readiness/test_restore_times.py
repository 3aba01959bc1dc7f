"""The predicted restore time of an application, from reports as each engine and version 1.0 write them."""

import io
import json
from dataclasses import asdict

import pytest

from commands.status.readiness import print_readiness
from govcloud.console import Console
from govcloud.files import write_atomically
from operations.readiness.checks import judge_readiness
from operations.readiness.restore_times import RestorePrediction, predict_restores
from operations.restore.files import list_application_data
from operations.restore.plan import TableComparison
from operations.restore.report import RestoredCopy
from tests.dr_drills import city

APPLICATION = next(iter(city.cloud().of_kind("app")))
((SERVICE, DATABASE),) = list_application_data(city.cloud())[APPLICATION].databases


def build_copy(seconds, database=DATABASE, repository="files-changle-1", **more):
    return asdict(RestoredCopy(repository, "1F", "", seconds, [TableComparison(database, "t", "same", 1, 1)], **more))


def write_test(ready, copies, verdict="pass"):
    report = {"restore": "rehearsal", "service": SERVICE, "verdict": verdict, "ended": ready.format_past(0)}
    write_atomically(ready.home.folder / "restores/a-rehearsal-0/report.json", json.dumps(report | {"copies": copies}))


def predict(ready):
    return next((one.compare_s, one.put_back_s) for one in predict_restores(ready.evidence) if one[0] == APPLICATION)


def test_only_what_the_last_passed_test_measured_is_predicted(ready):
    """A sample of fixed size says nothing about the whole load, and another database nothing about this one."""
    whole = build_copy(5, loaded="database", load_seconds=7)
    released = {key: value for key, value in whole.items() if key not in {"predictions", "load_seconds"}}
    for copies, expected in (
        ([released], (5, None)),
        ([whole | {"loaded": "sample"}], (5, None)),
        ([build_copy(100, "other")], (None, None)),
        ([build_copy(100, "other"), build_copy(30, "third"), whole], (105, 7)),
        ([whole, build_copy(9, repository="slower")], (9, 7)),
        ([build_copy(99, predictions={DATABASE: {"compare_s": 3, "put_back_s": 4}})], (3, 4)),
    ):
        write_test(ready, copies)
        assert predict(ready) == expected
    ready.wait(36)
    assert predict(ready) == (None, None)
    write_test(ready, [whole], "fail")
    assert predict(ready) == (None, None)


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ((60, 30, 30, False), True),
        ((60, 30, 31, False), False),
        ((60, 61, None, True), False),
        ((60, 1, None, False), None),
        ((60, 1, 1, True), None),
        ((None, 1, 1, False), None),
    ],
)
def test_an_unknown_part_is_never_within_the_rto(facts, expected):
    """The known parts can still exceed it."""
    assert RestorePrediction("a", *facts).is_within_rto is expected


@pytest.mark.parametrize(("loaded", "seconds"), [("sample", 7200), ("database", 7)])
def test_only_a_scaled_time_is_marked_as_an_estimate(ready, loaded, seconds):
    """The table and the JSON document both say so."""
    write_test(ready, [build_copy(5, loaded=loaded, load_seconds=7, estimated_load_seconds=7200)])
    out, report = io.StringIO(), judge_readiness(ready.evidence)
    print_readiness(Console("en", out=out), report)

    assert predict(ready) == (5, seconds)
    assert report.document()["restore_times"][0]["is_estimate"] is ("(estimate)" in out.getvalue()) is (seconds > 7)


def test_a_slow_restore_is_shown_but_keeps_the_exit_code(ready):
    """An RTO is the objective of a failover."""
    write_test(ready, [build_copy(8 * 3600 + 300)])
    out, report = io.StringIO(), judge_readiness(ready.evidence)

    assert print_readiness(Console("en", out=out), report) == 0
    assert any(
        all(word in line for word in (APPLICATION, "8h05m", "unknown", "NO")) for line in out.getvalue().splitlines()
    )
    assert report.document()["restore_times"][0]["within_rto"] is False
