"""Tests of the minimum backup distance that a tier requires."""

import pytest

from tests.topology.changes import write_quanzhou
from topology.derived.backup_sites import distance_km
from topology.model import Location
from topology.validate import validate

LOCATIONS = {
    "sites.donghai.location": {"latitude": 24.9, "longitude": 118.7},
    "sites.anxi.location": {"latitude": 25.1, "longitude": 118.2},
    "sites.changle.location": {"latitude": 25.9, "longitude": 119.6},
}


@pytest.mark.parametrize(
    ("one", "other", "km"),
    [((39.9, 116.4), (31.2, 121.5), 1071), ((0, 179.5), (0, -179.5), 111), ((10, 20), (-10, -160), 20015)],
)
def test_distance_follows_the_great_circle(one, other, km) -> None:
    """The cases are Beijing to Shanghai, across the date line, and to the antipode."""
    locations = (Location(latitude=north, longitude=east) for north, east in (one, other))

    assert distance_km(*locations) == pytest.approx(km, abs=1)


@pytest.mark.parametrize(
    ("changes", "details"),
    [
        ({**LOCATIONS, "tiers.critical.backup_km": 143}, ()),
        ({**LOCATIONS, "tiers.critical.backup_km": 144}, ("144 km", "donghai", "files", "143 km")),
        ({"tiers.critical.backup_km": 1}, ("location", "donghai, changle")),
    ],
)
def test_backups_too_near_or_at_unknown_distance_are_refused(changes, details, tmp_path) -> None:
    """The finding states the actual distance, or the sites without a location."""
    findings = validate([write_quanzhou(tmp_path, changes)]).findings

    assert [finding.id for finding in findings] == (["T539"] if details else [])
    assert all(detail in findings[0].message.en for detail in details)
