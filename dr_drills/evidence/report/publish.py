"""Gives the metrics of drills and rehearsed restores to the monitoring servers."""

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
    """A server that does not answer is named, and gets them after the next run."""
    if names := list(monitors):
        words = ("sh", "-c", WRITE, "sh", FILE, metrics_of(home))
        for host, said in ask({host: partial(hosts.run, host, words, SECONDS) for host in names}, SECONDS + 1).items():
            if isinstance(said, Unknown):
                why = said.reason
                note(Text(f"{host} did not get the result: {why.en}", f"{host} 未收到本次结果：{why.zh}"))
