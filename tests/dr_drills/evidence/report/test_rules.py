"""The drill verdict for data flows."""

from types import SimpleNamespace

import pytest

from dr_drills.evidence.report.rules import evaluate_flow_rules


@pytest.mark.parametrize(
    ("measured", "verdict"),
    [
        ({"rows": 9}, "pass"),
        ({"rows": 0}, "unknown"),
        ({"problem": "unreachable"}, "unknown"),
        ({"rows": 9, "peak_lag_s": None}, "unknown"),
        ({"rows": 9, "peak_lag_s": 61}, "fail"),
        ({"problem": "target-ahead", "differing_rows": 1}, "fail"),
    ],
)
def test_flow_passes_only_with_compared_rows(measured, verdict):
    """A healthy flow beside it does not change the verdict."""
    flow = {"name": "a", "peak_lag_s": 30, "max_lag_s": 60}
    record = SimpleNamespace(measured={"flows": [flow | measured, flow | {"name": "b", "rows": 1}]})
    assert [result.verdict for _, _, result in evaluate_flow_rules(record)] == [verdict]
