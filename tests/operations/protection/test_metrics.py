"""The metrics of copied servers reach the monitoring servers for as long as the copies run."""

import re
import subprocess
from threading import Event
from types import SimpleNamespace

from health.probes.exporter import parse_samples
from operations.protection import metrics
from operations.readiness import publish
from playbooks.controller.deployed_cloud import DeployedCloud
from tests.health.copied_town import FIRST, SECOND, CopiedTown
from tests.playbooks.promtool import ROLE
from topology.model import Cloud


def test_publishing_continues_after_a_round_has_failed(tmp_path, monkeypatch):
    town, written, rounds = CopiedTown(tmp_path, monkeypatch), Event(), iter([OSError("disk")])
    deployed, listed = town.open(), DeployedCloud.list_protected_servers

    def list_servers(self):
        for error in rounds:
            raise error
        return listed(self)

    def run(_host, argv, seconds, stdin):
        subprocess.run(argv, input=stdin.encode(), check=True, timeout=seconds)
        metrics.INTERVAL_S = 600
        written.set()

    monkeypatch.setattr(metrics, "INTERVAL_S", 0)
    monkeypatch.setattr(publish, "EXPORTER_FOLDER", str(tmp_path))
    monkeypatch.setattr(Cloud, "of_kind", lambda *_: ["monitoring"])
    monkeypatch.setattr(DeployedCloud, "list_protected_servers", list_servers)
    monkeypatch.setattr(DeployedCloud, "hosts", SimpleNamespace(run=run))
    monkeypatch.setattr(DeployedCloud, "registry", SimpleNamespace(of_kind=lambda _: [SimpleNamespace(name="a")]))
    with metrics.keep_publishing(deployed):
        assert written.wait(60)

    samples = list(parse_samples((tmp_path / metrics.FILE).read_text()))
    assert {labels["server"] for _, labels, _ in samples} == {FIRST, SECOND}
    assert not any("application" in labels for _, labels, _ in samples)


def test_alerts_read_the_metrics_and_no_department_can_forge_them():
    (dropped,) = re.findall(r'regex: "(\.\+;node;.*)"', (ROLE / "templates/prometheus.yml.j2").read_text())

    assert set(re.findall(r"govcloud_copy_\w+", (ROLE / "files/alerts.yml").read_text())) == set(metrics.METRICS)
    assert all(re.fullmatch(dropped, f"health-web;node;{name}") for name in metrics.METRICS)
