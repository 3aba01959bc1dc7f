"""One failover of MySQL under load, on a cloud that has no other database."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
import yaml

from tests.lab.application_city import ApplicationCity, QuotingDumper
from tests.lab.mysql_city import TOPOLOGY, keep_writing, wait_for_group
from tests.lab.serve.deployed_city import DeployedCity, deployed

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


def test_the_loss_of_the_primary_s_site_loses_no_write(tmp_path: Path) -> None:
    """No govcloud command runs. The old primary rejoins by itself."""
    document = yaml.safe_load(TOPOLOGY.read_text(encoding="utf-8"))
    document["services"] = {name: document["services"][name] for name in ("content", "entrance", "packages")}
    del document["drills"], document["tiers"]["critical"]["failover"]
    (source := tmp_path / "source.yaml").write_text(yaml.dump(document, Dumper=QuotingDumper, sort_keys=False))
    (folder := tmp_path / "city").mkdir()
    with deployed(DeployedCity(folder, source)) as lab:
        city = ApplicationCity(lab.path, lab.govcloud.environ, folder)
        site = wait_for_group(city)
        with keep_writing(city) as ledger:
            city.injector.inject("cut", "site", site)
            time.sleep(3)
            ledger.wait_for_write(60)
            city.injector.heal("cut", "site", site)
            assert wait_for_group(city) not in {site, "away"}
            assert ledger.list_lost(city) == []
        city.wait_until_healthy()
