"""What a lab goes by until it is told otherwise."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from lab.layout import LabLayout, resolve_layout
from lab.power_state import read_powered_off, write_powered_off
from lab.settings import resolve_boot_mode


@pytest.fixture
def place(tmp_path: Path) -> LabLayout:
    """A lab's place below a temporary folder."""
    return replace(resolve_layout("testcity", {}), root=tmp_path, run=tmp_path)


def test_keep_boot_untold_is_services(place: LabLayout) -> None:
    """A city has hundreds of servers; only those that carry a service boot."""
    assert resolve_boot_mode(place, None) == "services"


def test_keep_boot_goes_by_what_was_told_last(place: LabLayout) -> None:
    """`lab up --boot all` holds for every later `lab up`, until told otherwise."""
    resolve_boot_mode(place, "all")

    assert resolve_boot_mode(place, None) == "all"
    assert resolve_boot_mode(place, "services") == "services"
    assert resolve_boot_mode(place, None) == "services"


def test_dark_is_what_was_written(place: LabLayout) -> None:
    """No site is dark at first."""
    assert read_powered_off(place) == {}
    write_powered_off(place, {"east": True})
    assert read_powered_off(place) == {"east": True}
