"""Preflight merges identical problems into one message."""

from dataclasses import replace

from health.preflight.preflight import evaluate_checks
from health.preflight.registry import CHECKS
from tests.health.preflight import town
from tests.health.preflight.town import BASELINE


def test_same_problem_at_several_sites_is_one_message() -> None:
    """The fix names `sites.*` if all sites have the problem, and otherwise the affected site."""
    both = {site: town.needs({"sites/west/external": {"edge": town.EDGE}}, site=site) for site in ("east", "west")}
    lacking = replace(BASELINE, roles=BASELINE.roles - {"manager"})

    (problem,) = evaluate_checks("smallcity", both, dict.fromkeys(both, lacking), CHECKS).list_problems()
    assert problem.text().en.startswith("east, west, roles (P03): ")
    assert "sites.*.roles: {manager: member}" in problem.text().en
    assert "sites.*.roles: {manager: member}" in problem.text().zh

    (problem,) = evaluate_checks("smallcity", both, {"east": BASELINE, "west": lacking}, CHECKS).list_problems()
    assert problem.text().en.startswith("west, roles (P03): ")
    assert "sites.west.roles: {manager: member}" in problem.text().en
