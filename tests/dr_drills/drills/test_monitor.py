"""How often a drill checks the health of a cloud that is recovering."""

import pytest

from dr_drills.drills.monitor import compute_check_interval


@pytest.mark.parametrize(("waited_s", "interval_s"), [(0, 1), (10, 1), (50, 5), (3600, 10)])
def test_checks_become_less_frequent_up_to_a_limit(waited_s, interval_s):
    """A short rejoin is still measured to the second."""
    assert compute_check_interval(waited_s) == interval_s
