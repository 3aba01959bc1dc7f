"""Selecting the sites to power off or on."""

from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.text import Text
from lab import power
from lab.layout import LabLayout
from lab.power import PowerTargets, resolve_sites
from lab.power_state import read_powered_off, write_powered_off
from tests.lab.conftest import read_city
from topology.model import Cloud


@pytest.fixture
def city() -> Cloud:
    """The test city; east and west share a feed, far has one of its own and shares another."""
    cloud = read_city()
    feeds = {"east": ("grid",), "west": ("grid",), "far": ("river", "coast")}
    sites = {name: site.model_copy(update={"power": feeds[name]}) for name, site in cloud.sites.items()}
    return cloud.model_copy(update={"sites": sites})


def test_power_feed_selects_all_its_sites(city: Cloud) -> None:
    """Sites that share a feed fail together; the others are not selected."""
    assert resolve_sites(city, PowerTargets(feeds=("grid",))) == ("east", "west")
    assert resolve_sites(city, PowerTargets(feeds=("coast",))) == ("far",)


def test_selected_sites_are_unique_and_in_topology_order(city: Cloud) -> None:
    """A site that is selected twice appears once."""
    assert resolve_sites(city, PowerTargets(sites=("far", "west"), feeds=("grid",))) == ("east", "west", "far")


@pytest.mark.parametrize("targets", [PowerTargets(sites=("grid",)), PowerTargets(feeds=("east",))])
def test_unknown_site_or_feed_is_refused(city: Cloud, targets: PowerTargets) -> None:
    """A feed name is not accepted as a site, nor a site name as a feed."""
    with pytest.raises(WrongUsage) as caught:
        resolve_sites(city, targets)
    assert caught.value.code == "lab-target-unknown"


def test_site_that_fails_to_start_stays_powered_off(
    city: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The site is recorded as powered on only after it has started."""
    place = LabLayout(city.name, tmp_path / "lab", tmp_path / "cache", tmp_path / "run", tmp_path / "clouds.yaml")
    place.run.mkdir()
    place.root.mkdir()
    write_powered_off(place, {"east": True, "far": True})

    def fails(*_: object, power_on: tuple[str, ...]) -> None:
        assert power_on == ("east",)
        raise OutsideFailed(Text("a service does not answer", "有服务无应答"))

    monkeypatch.setattr(power, "start_lab", fails)
    monkeypatch.setattr(power, "load_sites", lambda *_: ())
    with pytest.raises(OutsideFailed):
        power.power_on(city, place, PowerTargets(sites=("east",)), lambda *_: None)
    assert set(read_powered_off(place)) == {"east", "far"}

    monkeypatch.setattr(power, "start_lab", lambda *_, **__: None)
    power.power_on(city, place, PowerTargets(sites=("east",)), lambda *_: None)
    assert set(read_powered_off(place)) == {"far"}
