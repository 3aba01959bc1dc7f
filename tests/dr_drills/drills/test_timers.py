"""systemd units for scheduled drills: quoting, and which drills need an approval."""

from __future__ import annotations

from pathlib import Path

import pytest

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from dr_drills.drills.timers import UnitEnvironment, needs_approval, render_drill_units
from tests.dr_drills import city
from topology.load import load_cloud
from topology.model import Drill

ODD = UnitEnvironment(Path("/opt/a b/govcloud"), "operator", Path("/srv"), {"GOVCLOUD_HOME": "/srv/$HOME of mine"})
LOSING = {"both-active-lost", "city-failover", "failback", "full-failback", "survivor-alone", "takeover"}


def test_units_escape_special_characters_in_paths() -> None:
    """Specifiers are doubled and spaces are quoted."""
    cloud = load_cloud(city.QUANZHOU)
    text = render_drill_units(
        cloud, Path("/srv/a b/100%/$HOME.yaml"), ODD, {"quarterly-city-loss": Path("/var/100%/approvals")}
    )["govcloud-drill-quanzhou-quarterly-city-loss.service"]

    assert "ExecStart='/opt/a b/govcloud' drill run '/srv/a b/100%%/$$HOME.yaml' both-active-lost" in text
    assert "--approval /var/100%%/approvals --allow-data-loss" in text
    assert "Environment='GOVCLOUD_HOME=/srv/$HOME of mine'" in text


@pytest.mark.parametrize("name", list_scenario_names())
def test_drill_may_lose_data_when_step_needs_second_person(name: str) -> None:
    """A tabletop drill changes nothing, so it needs no approval."""
    assert needs_approval(Drill(scenario=name, level="full"), load_named_scenario(name)) == (name in LOSING)
    assert not needs_approval(Drill(scenario=name, level="tabletop"), load_named_scenario(name))
