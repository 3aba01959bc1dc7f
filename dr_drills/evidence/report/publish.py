"""Publishes drill and restore rehearsal metrics to the node exporter on the monitoring servers."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from dr_drills.evidence.report.metrics import metrics_of
from dr_drills.failover.hosts.ssh import SshHosts
from govcloud.home import Home
from govcloud.parallel import Unknown, ask
from govcloud.text import Text

FILE = "/var/lib/prometheus/node-exporter/drills.prom"
WRITE = 'printf %s "$2" >"$1.$$" && chmod 644 "$1.$$" && mv "$1.$$" "$1"'
SECONDS = 10.0


def publish(home: Home, hosts: SshHosts, monitors: Iterable[str], note: Callable[[Text], None]) -> None:
    """Write the metrics file on each monitoring server. Unreachable ones are reported, and updated by the next run."""
    if names := list(monitors):
        words = ("sh", "-c", WRITE, "sh", FILE, metrics_of(home))
        for host, said in ask({host: partial(hosts.run, host, words, SECONDS) for host in names}, SECONDS + 1).items():
            if isinstance(said, Unknown):
                why = said.reason
                note(Text(f"cannot publish the metrics to {host}: {why.en}", f"无法向 {host} 发布本次指标：{why.zh}"))
