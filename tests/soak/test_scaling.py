"""The scaling benchmark's verdict."""

from tests.soak.scaling import SizeResult, find_superlinear


def test_only_time_that_grows_faster_than_the_data_fails() -> None:
    """Ten times the data may take ten times as long."""
    small = SizeResult(1000, {"constant": 5.0, "linear": 5.0, "quadratic": 5.0})
    large = SizeResult(10000, {"constant": 5.0, "linear": 50.0, "quadratic": 500.0})

    assert [failure.split()[0] for failure in find_superlinear(small, large)] == ["quadratic"]
