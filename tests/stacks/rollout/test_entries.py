"""What clouds.yaml says of the sites together is judged before anything is touched."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import InputInvalid, SiteUnreachable
from govcloud.text import Text
from stacks.rollout.deploy import deploy, preview
from stacks.rollout.drift import drift
from stacks.rollout.options import RunOptions
from stacks.rollout.status import status
from tests.stacks.city import FakeTerminal, World, backends, write_city


@pytest.fixture
def city(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    return write_city(tmp_path, {"health": 4})


def write_entries(folder: Path, east: dict[str, Any], west: dict[str, Any]) -> None:
    (folder / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"small-east": east, "small-west": west}}))


def entry(url: str, **more: Any) -> dict[str, Any]:
    return {"auth": {"auth_url": url}, "region_name": "one", **more}


def test_sites_that_are_regions_of_one_keystone_are_refused(city: Path, tmp_path: Path) -> None:
    """By plan and deploy, of one site too: the other one may be built tomorrow."""
    world, one = World(), "https://keystone.test/v3"
    write_entries(tmp_path, entry(one), entry(f"{one}/", region_name="two"))
    for command in (preview, deploy):
        with pytest.raises(InputInvalid, match="regions of one Keystone") as caught:
            command(city, RunOptions(sites=("east",), yes=True), FakeTerminal(), backends(world))
        assert caught.value.where == "east, west"
    assert not world.calls


def test_site_whose_certificate_nobody_checks_is_told_once_a_command(city: Path, tmp_path: Path) -> None:
    """By name; one that is checked is not mentioned."""
    write_entries(tmp_path, entry("https://east.test/v3", verify=False), entry("https://west.test/v3"))
    for command in (preview, deploy, drift):
        terminal = FakeTerminal()
        command(city, RunOptions(yes=True), terminal, backends(World()))
        (told,) = [note for note in terminal.notes if "not checked" in note]
        assert told.startswith("the certificates of east are not checked")
    dark = {site: SiteUnreachable(Text("dark", "暗"), where=site) for site in ("east", "west")}
    report = status(city, lambda *_: dark)
    assert [told.exit_code for told in report.messages if "not checked" in told.what.en] == [5]
    write_entries(tmp_path, entry("https://east.test/v3"), entry("https://west.test/v3"))
    assert not [told for told in status(city, lambda *_: dark).messages if "not checked" in told.what.en]
