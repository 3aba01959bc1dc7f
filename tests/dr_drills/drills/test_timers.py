"""systemd units for scheduled drills: quoting, and which drills need an approval."""

from pathlib import Path

import pytest

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from dr_drills.drills.timers import UnitEnvironment, needs_approval, render_drill_units, render_service_unit
from tests.dr_drills import city
from topology.load import load_cloud
from topology.model import Drill

ODD = UnitEnvironment(Path("/opt/a b/govcloud"), "operator", Path("/srv"), {"GOVCLOUD_HOME": "/srv/$HOME of mine"})
LOSING = {
    "both-active-lost",
    "city-failover",
    "failback",
    "forced-failback",
    "forced-failover",
    "serve-alone",
    "survivor-alone",
    "takeover",
}


def test_units_escape_special_characters_in_paths() -> None:
    """Specifiers are doubled and spaces are quoted."""
    lossy = Drill(scenario="both-active-lost", level="full", schedule="Fri 21:00")
    cloud = load_cloud(city.QUANZHOU).model_copy(update={"drills": {"quarterly-city-loss": lossy}})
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


def test_units_cannot_be_broken_by_quotes_or_line_breaks() -> None:
    """Unlike a shell, systemd reads escapes inside single quotes."""
    caller = UnitEnvironment(Path("/bin/govcloud"), "operator", Path("/"), {"GOVCLOUD_HOME": "/a\nUser=root"})
    lines = render_service_unit("x", ["/it's\\n"], caller).splitlines()

    assert r"Environment='GOVCLOUD_HOME=/a\x0aUser=root'" in lines
    assert r"ExecStart=/bin/govcloud '/it\x27s\x5cn'" in lines


def test_units_pass_every_target_and_remove_expired_test_failovers() -> None:
    """A cloud without test failovers has no such timer."""
    plain = load_cloud(city.QUANZHOU)
    drills = {
        "line": Drill(scenario="one-line-cut", link="a-b-one", schedule="daily"),
        "host": Drill(scenario="host-crash", host="db-a-1", schedule="daily"),
        "copy": Drill(scenario="test-failover", applications=("a-b", "a-c"), source="backup", schedule="daily"),
    }
    units, expiry = render_drill_units(plain.model_copy(update={"drills": drills}), Path("t"), ODD, {}), "--expired\n"

    assert "--link a-b-one --window" in units["govcloud-drill-quanzhou-line.service"]
    assert "--host db-a-1 --window" in units["govcloud-drill-quanzhou-host.service"]
    assert (
        "drill test-failover t --application a-b --application a-c --source backup --window"
        in units["govcloud-drill-quanzhou-copy.service"]
    )
    assert expiry in units["govcloud-test-failover-expiry-quanzhou.service"]
    plain = plain.model_copy(update={"drills": {"host": drills["host"]}, "departments": {}})
    assert expiry not in "".join(render_drill_units(plain, Path("t"), ODD, {}).values())
