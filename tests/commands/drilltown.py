"""A topology with two drills and no lab, for tests of the drill commands."""

import io
import shutil
from pathlib import Path

import pytest

from govcloud.console import Console
from tests.dr_drills import city

NAME = "drilltown"
DRILLS = """
drills:
  weekly: {scenario: site-network-loss, site: donghai, schedule: "Sat 02:00", window: 2h}
  table: {scenario: both-active-lost, level: tabletop, window: 8h}
"""


@pytest.fixture
def topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the Quanzhou topology under a name that no lab uses, with two drills and an empty state directory."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    text = city.QUANZHOU.read_text(encoding="utf-8")
    text = text[: text.index("\ndrills:\n")].replace("cloud: quanzhou\n", f"cloud: {NAME}\n") + DRILLS
    (tmp_path / "city.yaml").write_text(text, encoding="utf-8")
    shutil.copytree(city.QUANZHOU.parent / "apps", tmp_path / "apps")
    return tmp_path / "city.yaml"


def console() -> Console:
    return Console("en", as_json=True, out=io.StringIO(), err=io.StringIO())
