"""The small cloud that a trial builds."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from health.preflight.trial import build_trial_topology
from tests.house.sources import ROOT
from topology.load import load_cloud, read

QUANZHOU = ROOT / "topology" / "quanzhou.yaml"


@pytest.mark.parametrize("standing", [(), ("donghai",)])
def test_trial_topology_is_a_valid_cloud_of_one_server_a_site(tmp_path: Path, standing: tuple[str, ...]) -> None:
    """It has names of its own, and the sites as the cloud describes them."""
    cloud = load_cloud(QUANZHOU)
    made = build_trial_topology(cloud, ("donghai", "changle"), standing)
    (tmp_path / "trial.yaml").write_text(yaml.safe_dump(made, allow_unicode=True))
    reading = read(tmp_path / "trial.yaml")
    assert reading.findings == ()
    small = reading.cloud
    assert small
    assert (small.name, list(small.departments)) == ("quanzhou-try", ["quanzhou-try"])
    assert {site: count for service in small.services.values() for site, count in service.placement.items()} == {
        "donghai": 1,
        "changle": 1,
    }
    assert small.sites["anxi"] == cloud.sites["anxi"]
    lent = small.sites["donghai"].external.get("edge")
    assert (lent and lent.network) == ("quanzhou-edge" if standing else None)
