"""Tests of the checks on clouds.yaml entries that run before any change."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import InputInvalid, SiteUnreachable
from govcloud.text import Text
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy, drift, preview, status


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
    """Plan and deploy refuse even for a single site, because the other may be built later."""
    fake_cloud, one = FakeCloud(), "https://keystone.test/v3"
    write_entries(tmp_path, entry(one), entry(f"{one}/", region_name="two"))
    for command in (preview, deploy):
        with pytest.raises(InputInvalid) as caught:
            command(city, RunOptions(sites=("east",), yes=True), FakeTerminal(), backends(fake_cloud))
        assert caught.value.code == "keystone-shared"
        assert caught.value.where == "east, west"
    assert not fake_cloud.calls


@pytest.mark.parametrize("setting", [{"verify": False}, {"insecure": True}], ids=["verify", "insecure"])
def test_disabled_tls_verification_is_reported_once_per_command(
    city: Path, tmp_path: Path, setting: dict[str, bool]
) -> None:
    """The warning names only the sites that are not verified."""
    write_entries(tmp_path, entry("https://east.test/v3", **setting), entry("https://west.test/v3"))
    for command in (preview, deploy, drift):
        terminal = FakeTerminal()
        command(city, RunOptions(yes=True), terminal, backends(FakeCloud()))
        (message,) = [note for note in terminal.notes if "verify: false" in note]
        assert ("east" in message, "west" in message) == (True, False)
    unreachable = {site: SiteUnreachable(Text("dark", "暗"), where=site) for site in ("east", "west")}
    report = status(city, lambda *_: unreachable)
    assert [message.exit_code for message in report.messages if message.code == "tls-verification-disabled"] == [5]
    write_entries(tmp_path, entry("https://east.test/v3"), entry("https://west.test/v3"))
    assert not [
        message
        for message in status(city, lambda *_: unreachable).messages
        if message.code == "tls-verification-disabled"
    ]
