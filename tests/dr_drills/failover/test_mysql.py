"""When a wait for a MySQL member counts as making progress."""

import pytest

from dr_drills.failover.mysql import measure_catching_up
from dr_drills.failover.observe.progress import ProgressWatch
from playbooks.host.mysql.group import ONLINE, RECOVERING, MemberStatus

GROUP = "3e11fa47-71ca-11e1-9e33-c80aa9429562"


def sample(written: int, applied: int):
    view = {"north": ONLINE, "south": RECOVERING, "away": ONLINE}
    primary = MemberStatus("north", False, ONLINE, GROUP, "north", view, True, executed=f"{GROUP}:1-{written}")
    return measure_catching_up([primary, MemberStatus("south", state=RECOVERING, executed=f"{GROUP}:1-{applied}")])


@pytest.mark.parametrize(("applied", "expected"), [(100, False), (150, False), (250, True)])
def test_a_member_that_falls_further_behind_makes_no_progress(applied: int, *, expected: bool) -> None:
    """The primary writes 100 transactions between the two samples."""
    watch = ProgressWatch()
    watch.record(sample(1000, 100))
    watch.record(sample(1100, applied))
    assert watch.has_advanced() is expected
