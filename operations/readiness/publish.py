"""Publishes the result of a scheduled readiness check to the monitoring servers, which raise its alerts."""

import re
import socket
from functools import partial

from dr_drills.drills.publish import EXPORTER_FOLDER
from govcloud.errors import GovcloudError
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from health.verdicts import Verdict
from operations.readiness.checks import ReadinessReport
from operations.readiness.evidence import ACCESS_TIMEOUT_S, RecoveryEvidence
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.metrics import format_header, format_sample

PASSED_METRIC, TIME_METRIC = "govcloud_readiness_passed", "govcloud_readiness_timestamp_seconds"
WRITE_SCRIPT = 'cat >"$1.$$" && chmod 644 "$1.$$" && mv "$1.$$" "$1"'
"""It reads standard input, because the metrics of thousands of servers do not fit into an argument."""


def render_readiness_metrics(report: ReadinessReport, controller: str, at: float) -> str:
    text = format_header(PASSED_METRIC, "0 if a readiness check failed or is unknown.")
    for result in report.results:
        has_passed = result.verdict in {Verdict.PASS, Verdict.WARNING}
        text += format_sample(PASSED_METRIC, int(has_passed), controller=controller, check=result.check.name)
    text += format_header(TIME_METRIC, "When the readiness checks last ran.")
    return text + format_sample(TIME_METRIC, round(at), controller=controller)


def publish_readiness(cloud: DeployedCloud, evidence: RecoveryEvidence, report: ReadinessReport) -> None:
    """Write this machine's own file on each monitoring server. If that fails, they alert on the missing result."""
    if not cloud.cloud.of_kind("monitoring"):
        return
    controller = re.sub(r"[^A-Za-z0-9.-]", "-", socket.gethostname())
    metrics = render_readiness_metrics(report, controller, evidence.now.timestamp())
    publish_file(cloud, f"readiness.{controller}.prom", metrics)


def publish_file(cloud: DeployedCloud, name: str, metrics: str) -> None:
    """Replace a file of the node exporter on each monitoring server. A failure causes only a warning."""
    argv = ("sh", "-c", WRITE_SCRIPT, "sh", f"{EXPORTER_FOLDER}/{name}")
    try:
        ssh = cloud.hosts
    except GovcloudError as error:
        cloud.note(Text(f"cannot publish the result: {error.what.en}", f"无法发布检查结果：{error.what.zh}"))
        return
    monitors = (host.name for host in cloud.registry.of_kind("monitoring"))
    calls = {host: partial(ssh.run, host, argv, ACCESS_TIMEOUT_S, metrics) for host in monitors}
    for host, result in call_parallel(calls, ACCESS_TIMEOUT_S + 1).items():
        if isinstance(result, Unknown):
            why = result.reason
            cloud.note(Text(f"cannot publish the result to {host}: {why.en}", f"无法向 {host} 发布检查结果：{why.zh}"))
