"""Ten managed applications at three sites: a site-loss drill measures all of them on two cores."""

import pytest

from tests.lab.application_city import TOPOLOGY, ApplicationCity
from tests.lab.serve.deployed_city import DeployedCity, deployed
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.bench, pytest.mark.timeout(3600)]

APPLICATIONS = [(owner, f"zones{number}") for owner in ("petitions", "identity") for number in range(5)]


def add_applications(city: DeployedCity) -> None:
    text = city.path.read_text(encoding="utf-8").replace("sync: city,", "sync: city, connections: 300,")
    city.path.write_text(text, encoding="utf-8")
    options = ("--template", "web", "--tier", "critical", "--from", "powerdns")
    for owner, key in APPLICATIONS:
        city.govcloud.run("app", "add", city.path, owner, key, *options)


def test_site_loss_drill_measures_ten_applications(tmp_path):
    """Each has a host at every site, and is measured through its own API."""
    with deployed(DeployedCity(tmp_path, TOPOLOGY), add_applications) as made:
        city = ApplicationCity(made.path, made.govcloud.environ, tmp_path)
        city.wait_until_healthy()
        report = city.run_drill("site-network-loss-unattended", "--site", city.find_primary_site())

    for owner, key in APPLICATIONS:
        entry = report["applications"][f"{owner}-{key}"]
        assert (entry["result"], entry["control"], entry["records"]["lost"]) == ("pass", "missing", 0), entry
        assert entry["records"]["acknowledged"] > 0
