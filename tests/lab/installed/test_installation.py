"""A govcloud that is installed outside the checkout, with the newest libraries that it allows, runs a whole lab."""

from pathlib import Path

import pytest

from tests.lab.installed.installation import REPOSITORY, install_govcloud
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity, deployed
from tests.repository.test_wheel import build_wheel

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_installed_copy_deploys_and_passes_a_drill(source: str, tmp_path: Path, monkeypatch) -> None:
    """The checkout's programs, such as Ansible, are not on PATH."""
    monkeypatch.chdir(tmp_path)
    city = DeployedCity(tmp_path / "city", SMALL_CITY)
    package = build_wheel(tmp_path) if source == "wheel" else REPOSITORY
    city.govcloud.environ |= install_govcloud(package, tmp_path / "tool")

    with deployed(city):
        drill = city.govcloud.run("drill", "run", city.path, "site-network-loss", "--site=north", "--json", limit=900)

        assert drill.document["verdict"] == "pass"
        city.govcloud.run("report", "verify", drill.document["folder"], "--head-from", "etcd")
