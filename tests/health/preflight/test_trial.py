"""The topology of a trial deployment."""

from pathlib import Path

import pytest
import yaml

from health.preflight.trial import build_trial_topology
from tests.repository.sources import ROOT
from topology.load import load_cloud, read

QUANZHOU = ROOT / "topology" / "quanzhou.yaml"


@pytest.mark.parametrize("deployed", [(), ("donghai",)])
def test_trial_topology_is_valid_and_has_one_server_per_site(tmp_path: Path, deployed: tuple[str, ...]) -> None:
    """It has its own names and keeps the cloud's site definitions."""
    cloud = load_cloud(QUANZHOU)
    topology = build_trial_topology(cloud, ("donghai", "changle"), deployed)
    (tmp_path / "trial.yaml").write_text(yaml.safe_dump(topology, allow_unicode=True))
    reading = read(tmp_path / "trial.yaml")
    assert reading.findings == ()
    trial = reading.cloud
    assert trial
    assert (trial.name, list(trial.departments)) == ("quanzhou-try", ["quanzhou-try"])
    assert {site: count for service in trial.services.values() for site, count in service.placement.items()} == {
        "donghai": 1,
        "changle": 1,
    }
    assert trial.sites["anxi"] == cloud.sites["anxi"]
    edge = trial.sites["donghai"].external.get("edge")
    assert (edge and edge.network) == ("quanzhou-edge" if deployed else None)
