"""The distance that a tier asks of backups."""

from __future__ import annotations

import pytest

from tests.topology.changes import flagship
from topology.derived.backup_sites import distance_km
from topology.model import Location
from topology.validate import validate

PLACED = {
    "sites.donghai.location": {"latitude": 24.9, "longitude": 118.7},
    "sites.anxi.location": {"latitude": 25.1, "longitude": 118.2},
    "sites.changle.location": {"latitude": 25.9, "longitude": 119.6},
}


@pytest.mark.parametrize(
    ("one", "other", "km"),
    [((39.9, 116.4), (31.2, 121.5), 1071), ((0, 179.5), (0, -179.5), 111), ((10, 20), (-10, -160), 20015)],
)
def test_distance_follows_the_great_circle(one, other, km) -> None:
    """Beijing to Shanghai, across the date line, and to the antipode."""
    places = (Location(latitude=north, longitude=east) for north, east in (one, other))

    assert distance_km(*places) == pytest.approx(km, abs=1)


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({**PLACED, "tiers.critical.backup_km": 143}, None),
        ({**PLACED, "tiers.critical.backup_km": 144}, "144 km from donghai, and files is 143 km away at most"),
        ({"tiers.critical.backup_km": 1}, "the location of donghai, changle is not known"),
    ],
)
def test_backups_too_near_or_at_unknown_distance_are_refused(changes, said, tmp_path) -> None:
    """The finding has the distance that there is."""
    found = validate([flagship(tmp_path, changes)]).findings

    assert [(one.id, said in one.message.en) for one in found] == [("T539", True)] * bool(said)
