"""Building the command that opens a shell in a host or a site."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed, WrongUsage
from lab.hosts.machine import LabMachine
from lab.layout import LabLayout, resolve_layout
from lab.shell import build_shell_argv
from tests.lab.conftest import read_city
from tests.lab.hosts.test_spec import SPEC


@pytest.fixture
def place(tmp_path: Path) -> LabLayout:
    """A lab that has been raised and is not up any more; db-1 is a host of its east site."""
    place = replace(resolve_layout("nowhere", {}), root=tmp_path)
    (tmp_path / "addresses.json").write_text(json.dumps({"slot": 0, "sites": {}}))
    LabMachine("gc.nowhere.east", place.sites / "east/hosts" / SPEC.uuid).save(SPEC)
    return place


@pytest.mark.parametrize("name", ["db-1", "east/db-1", "east"])
def test_shell_in_a_stopped_target_says_how_to_start_it(place: LabLayout, name: str) -> None:
    """A host without a process and a site without a workstation are refused."""
    with pytest.raises(OutsideFailed) as failed:
        build_shell_argv(read_city(), place, name, [])
    assert failed.value.code == "lab-target-not-running"

    assert failed.value.fix.en


def test_shell_with_an_unknown_name_lists_the_hosts(place: LabLayout) -> None:
    """The error lists the valid names."""
    with pytest.raises(WrongUsage) as refused:
        build_shell_argv(read_city(), place, "db-2", [])

    assert "east/db-1" in refused.value.fix.en
