"""Publishes the metrics of drills, scheduled runs and restore rehearsals to the monitoring servers' node exporters."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from dr_drills.drills.scheduled_runs import ScheduledRun, render_scheduled_metrics
from dr_drills.evidence.report.metrics import render_report_metrics
from govcloud.home import StateDirectory
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from playbooks.controller.connections import HostConnections

EXPORTER_FOLDER = "/var/lib/prometheus/node-exporter"
FILE = f"{EXPORTER_FOLDER}/drills.prom"
ATOMIC_WRITE_SCRIPT = 'printf %s "$2" >"$1.$$" && chmod 644 "$1.$$" && mv "$1.$$" "$1"'
SSH_TIMEOUT_S = 10.0
FILE_KIND_BY_OUTCOME = {"running": "running", "refused": "refused", "passed": "ended", "failed": "ended"}
"""The metrics file for each outcome of a scheduled drill. A refusal must not overwrite the last real result."""


def publish_metrics(
    home: StateDirectory, hosts: HostConnections, monitors: Iterable[str], note: Callable[[Text], None]
) -> None:
    """Write the drill metrics to each monitoring server. An unreachable server causes only a warning."""
    if names := list(monitors):
        _run_on_monitors(hosts, names, ("sh", "-c", ATOMIC_WRITE_SCRIPT, "sh", FILE, render_report_metrics(home)), note)


def publish_scheduled_run(
    run: ScheduledRun, hosts: HostConnections, monitors: Iterable[str], note: Callable[[Text], None]
) -> None:
    """Write the state of a scheduled run on each monitoring server. Controllers do not overwrite each other's files."""
    stem = f"{EXPORTER_FOLDER}/drill-run.{run.drill}.{run.controller}"
    script = ATOMIC_WRITE_SCRIPT if run.outcome == "running" else f'{ATOMIC_WRITE_SCRIPT} && rm -f "$3"'
    file, metrics = f"{stem}.{FILE_KIND_BY_OUTCOME[run.outcome]}.prom", render_scheduled_metrics(run)
    _run_on_monitors(hosts, monitors, ("sh", "-c", script, "sh", file, metrics, f"{stem}.running.prom"), note)


def _run_on_monitors(
    hosts: HostConnections, monitors: Iterable[str], argv: Sequence[str], note: Callable[[Text], None]
) -> None:
    calls = {host: partial(hosts.run, host, argv, SSH_TIMEOUT_S) for host in monitors}
    for host, result in call_parallel(calls, SSH_TIMEOUT_S + 1).items():
        if isinstance(result, Unknown):
            why = result.reason
            note(Text(f"cannot publish the metrics to {host}: {why.en}", f"无法向 {host} 发布本次指标：{why.zh}"))
