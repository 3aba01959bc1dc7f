"""A monitor of Quanzhou whose probes return prepared readings."""

from dataclasses import replace

import pytest

from health.status import report
from operations.live import monitor as live
from tests.commands.status.test_health import sites
from tests.dr_drills import city


class PreparedMonitor(live.CloudMonitor):
    """It polls only when `observe` is called. `probe_count` is how often it has probed."""

    probe_count = 0
    silent_apis = ()

    def probe(self, *_):
        self.probe_count += 1
        return self.readings

    def observe(self, readings):
        self.readings = readings
        for poller in (self.sites, self.probes, self.status, self.progress, self.history):
            poller.refresh()
            assert poller.error is None


@pytest.fixture
def monitor(tmp_path, monkeypatch):
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    made = PreparedMonitor(city.QUANZHOU)
    made.target = replace(made.target, fleet=city.everyone())
    monkeypatch.setattr(live, "workspace_status", lambda _: sites(*made.silent_apis))
    monkeypatch.setattr(live, "probe_fleet", made.probe)
    monkeypatch.setattr(report, "probe_fleet", made.probe)
    return made
