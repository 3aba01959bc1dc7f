"""A monitor follows its topology, and survives a broken one."""

from operations.live.monitor import CloudMonitor
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity


def test_invalid_edit_keeps_the_last_topology_until_it_is_corrected(tmp_path, monkeypatch):
    """The failed reading does not make the old value look newer."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    (city := DeployedCity(tmp_path, SMALL_CITY)).copy_topology()
    monitor, text = CloudMonitor(city.path), city.path.read_text()
    began_at = monitor.topology._began_at

    city.path.write_text("cloud: [")
    monitor.topology.refresh()
    assert monitor.topology.error
    assert (monitor.target.workspace.cloud.title.en, monitor.topology._began_at) == ("Drill City", began_at)

    city.path.write_text(text.replace("Drill City", "Renamed"))
    monitor.topology.refresh()
    assert (monitor.target.workspace.cloud.title.en, monitor.topology.error) == ("Renamed", None)
