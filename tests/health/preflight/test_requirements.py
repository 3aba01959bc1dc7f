"""What is still to be built at a site, where some of it is there."""

from __future__ import annotations

from health.preflight.facts import CinderPool, FreeCapacity
from health.verdicts import Verdict
from stacks.rollout.records import BuildRecord, BuildResult
from tests.health.preflight import town


def test_site_whose_room_is_taken_by_what_stands_already_passes() -> None:
    """A deployment that was cut short goes on where there is just enough: some of its servers are there."""
    begun = BuildRecord("smallcity.east.data", "east", "department", "", "", "embedded", BuildResult.FAILED, "")
    needs = town.needs(records={begun.stack: begun})
    assert "data" in {servers.department for servers in needs.servers}
    for check, facts in (
        ("P06", {"rooms": (FreeCapacity(1, 2048, 20),)}),
        ("P07", {"pools": (CinderPool("lvm", 0.0),)}),
    ):
        assert town.result(check, needs, **facts).verdict is Verdict.PASS
