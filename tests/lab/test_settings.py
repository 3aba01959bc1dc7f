"""Settings that persist between `lab up` runs."""

from dataclasses import replace
from pathlib import Path

import pytest

from lab.layout import LabLayout, resolve_layout
from lab.power_state import read_powered_off, write_powered_off
from lab.up import resolve_boot_mode


@pytest.fixture
def place(tmp_path: Path) -> LabLayout:
    """A lab's place below a temporary folder."""
    return replace(resolve_layout("testcity", {}), root=tmp_path, run=tmp_path)


def test_boot_mode_defaults_to_services(place: LabLayout) -> None:
    """A cloud has hundreds of servers, so only those that run a service boot."""
    assert resolve_boot_mode(place, None) == "services"


def test_last_boot_mode_is_remembered(place: LabLayout) -> None:
    """`lab up --boot all` applies to every later `lab up` until it is changed."""
    resolve_boot_mode(place, "all")

    assert resolve_boot_mode(place, None) == "all"
    assert resolve_boot_mode(place, "services") == "services"
    assert resolve_boot_mode(place, None) == "services"


def test_powered_off_sites_are_persisted(place: LabLayout) -> None:
    """Initially no site is powered off."""
    assert read_powered_off(place) == {}
    write_powered_off(place, {"east": True})
    assert read_powered_off(place) == {"east": True}
