"""Publishes each copied server's newest point and test boot to the monitoring servers.

They get times, not ages or verdicts, so that they also alert when nothing publishes any more.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from threading import Event, Thread

from govcloud.parallel import describe_exception
from govcloud.text import Text
from health.protected_servers import ServerProtection, ServersReport, judge_servers
from operations.readiness.publish import publish_file
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.metrics import format_header, format_sample
from stacks.recovery_points.catalogue import DAY_S

INTERVAL_S = 60.0
"""The alert ServerPointTooOld waits longer than this, because a published time is older than the real one."""
FILE = "copies.prom"
METRICS = {
    "govcloud_copy_point_timestamp_seconds": "When the newest usable recovery point was taken; 0 if none is known.",
    "govcloud_copy_rpo_seconds": "The RPO of the server's tier.",
    "govcloud_copy_test_deadline_timestamp_seconds": "When the server's test boot is overdue.",
    "govcloud_copy_test_failed": "1 if the server's last test boot failed.",
}


def _list_values(one: ServerProtection) -> tuple[float | None, ...]:
    """Return a server's value of each of METRICS, or None."""
    application, has_failed = one.server.application, bool(one.tested and one.tested.result == "fail")
    taken = one.newest.timestamp() if one.newest and one.cause.name != "future" else 0
    if one.tested:
        deadline = None if has_failed else one.tested.at.timestamp() + application.test_interval_s
    else:  # the daily timer has a day for the first test
        deadline = one.oldest.timestamp() + min(DAY_S, application.test_interval_s) if one.oldest else None
    return taken, application.rpo_s, deadline, has_failed


def render_copy_metrics(report: ServersReport) -> str:
    rows = [(one.server, _list_values(one)) for one in report.servers]
    lines = []
    for index, (metric, description) in enumerate(METRICS.items()):
        lines.append(format_header(metric, description))
        for server, values in rows:
            if (value := values[index]) is not None:
                # Prometheus drops these metrics if they have the label `application`, as on a department's host.
                lines.append(format_sample(metric, round(value), protected=server.application.name, server=server.id))
    return "".join(lines)


def publish_copy_metrics(deployed: DeployedCloud) -> None:
    """Publish all servers, whichever this command works on, because all controllers write the same file."""
    if not deployed.cloud.of_kind("monitoring"):
        return
    # A fresh handle has connections of its own, and follows a rotation of the SSH key.
    with replace(deployed) as own:
        publish_file(own, FILE, render_copy_metrics(judge_servers(own, own.list_protected_servers())))


@contextmanager
def keep_publishing(deployed: DeployedCloud) -> Iterator[None]:
    """Publish at intervals until the block ends, without delaying its work."""
    stop = Event()

    def repeat() -> None:
        while not stop.is_set():
            try:
                publish_copy_metrics(deployed)
            except Exception as error:  # noqa: BLE001 - the next round may succeed, and until then the alerts fire
                why = describe_exception(error)
                deployed.note(Text(f"cannot publish the metrics: {why.en}", f"无法发布指标：{why.zh}"))
            stop.wait(INTERVAL_S)

    Thread(target=repeat, daemon=True).start()
    try:
        yield
    finally:
        stop.set()
