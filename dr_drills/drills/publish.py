"""Publishes drill and restore rehearsal metrics to the node exporter on the monitoring servers."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from dr_drills.evidence.report.metrics import render_report_metrics
from dr_drills.failover.hosts.ssh import SshCommandRunner
from govcloud.home import StateDirectory
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text

EXPORTER_FOLDER = "/var/lib/prometheus/node-exporter"
FILE = f"{EXPORTER_FOLDER}/drills.prom"
ATOMIC_WRITE_SCRIPT = 'printf %s "$2" >"$1.$$" && chmod 644 "$1.$$" && mv "$1.$$" "$1"'
SSH_TIMEOUT_S = 10.0


def publish_metrics(
    home: StateDirectory, hosts: SshCommandRunner, monitors: Iterable[str], note: Callable[[Text], None]
) -> None:
    """Write the metrics file on each monitoring server. Unreachable ones are reported, and updated by the next run."""
    if names := list(monitors):
        argv = ("sh", "-c", ATOMIC_WRITE_SCRIPT, "sh", FILE, render_report_metrics(home))
        for host, result in call_parallel(
            {host: partial(hosts.run, host, argv, SSH_TIMEOUT_S) for host in names}, SSH_TIMEOUT_S + 1
        ).items():
            if isinstance(result, Unknown):
                why = result.reason
                note(Text(f"cannot publish the metrics to {host}: {why.en}", f"无法向 {host} 发布本次指标：{why.zh}"))
