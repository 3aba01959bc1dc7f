"""A build without security fixes is deployed only in a lab."""

import os
from pathlib import Path

import pytest
import yaml

from govcloud.errors import GateRefused
from health.preflight.preflight import require_deployable
from stacks.access import GENERATION_KEY
from stacks.rollout.workspace import Workspace
from tests.health.preflight.test_preflight import record_as_deployed
from tests.inventories import clouds
from tests.stacks.commands import open_workspace

ARCHIVE = {"archive": {"file": "mysql.tar.xz", "sha256": "a" * 64}}


def open_deployed_cloud(folder: Path, monkeypatch: pytest.MonkeyPatch, entry: dict, settings: dict) -> Workspace:
    flavor = {"vcpus": 2, "ram_gb": 2, "disk_gb": 10}
    data = clouds.topology(content=clouds.service("mysql", tier="critical", sync="city", flavor=flavor, mysql=settings))
    entries = {site["openstack"]: entry | {"region_name": name} for name, site in data["sites"].items()}
    (folder / "clouds.yaml").write_text(yaml.safe_dump({"clouds": entries}))
    (path := folder / "smallcity.yaml").write_text(yaml.safe_dump(data, allow_unicode=True))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(folder / "clouds.yaml"))
    monkeypatch.setenv("GOVCLOUD_HOME", str(folder / "home"))
    record_as_deployed(workspace := open_workspace(path, os.environ, ()))
    return workspace


def test_default_build_of_mysql_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """That includes a cloud which an earlier release has deployed. The fix names the key."""
    with pytest.raises(GateRefused, match="no security fixes") as refused:
        require_deployable(open_deployed_cloud(tmp_path, monkeypatch, {}, {}))
    assert refused.value.code == "lab-only-build"
    assert "services.content.mysql.archive" in refused.value.say("en")


@pytest.mark.parametrize(("entry", "settings"), [({GENERATION_KEY: "1a"}, {}), ({}, ARCHIVE)])
def test_lab_or_archive_is_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, entry: dict, settings: dict
) -> None:
    """`lab up` writes a generation id into each of its entries."""
    require_deployable(open_deployed_cloud(tmp_path, monkeypatch, entry, settings))
