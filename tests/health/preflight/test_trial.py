"""The topology of a trial deployment."""

from pathlib import Path
from unittest.mock import MagicMock

import pytest
import yaml

from health.preflight import trial as trials
from health.preflight.facts import TrialResult
from health.preflight.trial import build_trial_topology
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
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


def test_volume_is_grown_and_each_server_must_see_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The build and the hosts are simulated. The server at anxi keeps seeing the former size."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    built, sites = [], ("donghai", "anxi")
    seen = {"server-donghai-1": f"{2 << 30}\n", "server-anxi-1": f"{1 << 30}\n"}

    def build(trial: DeployedCloud, *_: object) -> MagicMock:
        built.append(trial.cloud.services["server"].volume_gb)
        return MagicMock(ended=())

    def load_inventory(trial: DeployedCloud) -> MagicMock:
        deployed = MagicMock(servers=seen, volumes=dict.fromkeys(seen, "volume"))
        return MagicMock(registry=trial.registry, deployed=deployed, folder=tmp_path / "keys")

    monkeypatch.setattr(DeployedCloud, "inventory", property(load_inventory))
    monkeypatch.setattr(DeployedCloud, "hosts", MagicMock(run=lambda host, *_: seen[host]))
    monkeypatch.setattr(trials, "_build_servers", build)
    monkeypatch.setattr(trials, "check_logins", lambda *_, **__: {})
    monkeypatch.setattr(trials, "try_reader_writes", MagicMock())
    monkeypatch.setattr(trials, "DISK_TIMEOUT_S", 0.01)

    results = trials.run_trial(open_cloud(QUANZHOU, print).build_workspace(), sites, (), MagicMock())

    assert built == [1, 2]
    assert isinstance(results["donghai"].server, TrialResult)
    assert results["anxi"].server.code == "trial-volume-not-grown"
    assert not list(tmp_path.glob("trials/*"))
