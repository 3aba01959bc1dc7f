"""What `recover` takes for the state of a cloud."""

from __future__ import annotations

from types import SimpleNamespace

from dr_drills.session.recovery import look
from tests.topology.planning.sites import OPERATOR
from tests.topology.planning.truth import Truth
from topology.planning.recovery import advise
from topology.planning.world import Role


def test_primary_that_is_slow_to_answer_is_not_taken_for_lost():
    """Two looks agree that nobody leads, and both are wrong."""
    well = Truth().observe(OPERATOR)
    slow = well.with_nodes({well.holder: Role.UNKNOWN})
    worlds = iter({"db": world} for world in (slow, slow, well, well))
    opened = SimpleNamespace(observer=SimpleNamespace(look=lambda: next(worlds)))

    assert advise(slow).situation == "nobody-leads"
    assert look(opened, sleep=lambda _: None).is_well
