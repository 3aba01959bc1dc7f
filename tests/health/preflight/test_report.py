"""What several sites or checks have in common is one message."""

from __future__ import annotations

from dataclasses import replace

from health.preflight.preflight import evaluate_checks
from health.preflight.registry import CHECKS
from tests.health.preflight import town
from tests.health.preflight.town import WELL


def test_details_of_sites_that_lack_the_same_are_one_message_for_all() -> None:
    """The remedy names the key of every site; where only one lacks it, that site's own."""
    both = {site: town.needs({"sites/west/external": {"edge": town.EDGE}}, site=site) for site in ("east", "west")}
    lacking = replace(WELL, roles=WELL.roles - {"manager"})

    (told,) = evaluate_checks("smallcity", both, dict.fromkeys(both, lacking), CHECKS).list_problems()
    assert told.text().en.startswith("east, west, roles: there is no role manager")
    assert "sites.*.roles: {manager: member}" in told.text().en
    assert "sites.*.roles: {manager: member}" in told.text().zh

    (told,) = evaluate_checks("smallcity", both, {"east": WELL, "west": lacking}, CHECKS).list_problems()
    assert told.text().en.startswith("west, roles: ")
    assert "sites.west.roles: {manager: member}" in told.text().en
