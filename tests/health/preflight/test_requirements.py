"""The requirements of a partly deployed site."""

from health.preflight.facts import CinderPool, FreeCapacity
from health.verdicts import Verdict
from stacks.rollout.records import BuildRecord, BuildResult
from tests.health.preflight import town


def test_capacity_used_by_a_partial_deployment_is_not_required_again() -> None:
    """An interrupted deployment can resume at a site that has just enough capacity."""
    failed_build = BuildRecord("smallcity.east.data", "east", "department", "", "", "embedded", BuildResult.FAILED, "")
    needs = town.needs(records={failed_build.stack: failed_build})
    assert "data" in {servers.department for servers in needs.servers}
    for check, facts in (
        ("P06", {"free_capacity": (FreeCapacity(1, 2048, 20),)}),
        ("P07", {"pools": (CinderPool("lvm", 0.0),)}),
    ):
        assert town.result(check, needs, **facts).verdict is Verdict.PASS
