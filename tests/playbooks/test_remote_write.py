"""A real Prometheus with the role's configuration sends its metrics to another, and to destinations that refuse them."""

import json
import os
import shutil
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest.mock import Mock
from urllib.parse import urlencode

import pytest

from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.kinds.monitoring import SMOKE_TESTS, query_prometheus
from health.probes.http_client import ProbeClient
from health.smoke_tests.runner import run_smoke_tests
from health.verdicts import Verdict
from inventories.derive import derive_inventory
from inventories.fleet import Fleet, Host
from tests.docs.alerts import load_alerts
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.health.tracker import KEYS
from tests.inventories import clouds
from tests.playbooks.host.local_hosts import enter_private_network, render_role_variables

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("prometheus"), reason="needs Prometheus: make tools"),
]
SENDER, OUTSIDE = "watch-east-1", "127.0.0.1"
USER, PASSWORD, TOKEN = "town", 'p"a: ${x} #1\\', "token-of-the-test"
PASSWORD_HASH = "$2b$04$abcdefghijklmnopqrstuutdWA8diTMJQZOf5DYTZ7mjmHYjhtBy."
RECEIVER, STORE = f"https://{OUTSIDE}:9091", f"https://{OUTSIDE}:9093"
DESTINATIONS = {
    "prometheus": {"url": f"{RECEIVER}/api/v1/write", "auth": "basic", "user": USER},
    "store": {"url": f"{STORE}/write", "auth": "bearer"},
    "wrong-password": {"url": f"{RECEIVER}/api/v1/write", "auth": "basic", "user": USER},
    "no-token-yet": {"url": f"{STORE}/write", "auth": "bearer"},
    "login-page": {"url": f"{STORE}/moved"},
    "down": {"url": f"http://{OUTSIDE}:9/write"},
}
SECRETS = {"prometheus": PASSWORD, "store": TOKEN, "wrong-password": "other", "no-token-yet": ""}
REFUSING = set(DESTINATIONS) - {"prometheus", "store"}


class DestinationHandler(BaseHTTPRequestHandler):
    """Accepts metrics with a token, which Prometheus cannot require, and keeps the alerts."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/api/v2/alerts":
            self.server.alerts += json.loads(body)
        is_refused = self.path == "/write" and self.headers["Authorization"] != f"Bearer {TOKEN}"
        self.send_response(307 if self.path == "/moved" else 401 if is_refused else 200)
        self.send_header("Location", "/login")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@dataclass(frozen=True)
class Sender:
    host: Host
    web: ProbeClient
    files: dict[str, dict[str, str]]
    alerts: list[dict[str, Any]]


def install_files(folder: Path, files: dict[str, dict[str, str]], address: str) -> None:
    """Write the role's files below a folder, with a scrape every second and no need for a client certificate."""
    pair, tls = certified(address, OUTSIDE), "/etc/govcloud/tls"
    web = {"tls_server_config": {"cert_file": f"{tls}/host.crt", "key_file": f"{tls}/host.key"}}
    texts = {path: file["content"] for path, file in files.items() if path.startswith("/etc/prometheus/")} | {
        f"{tls}/host.crt": pair.certificate,
        f"{tls}/host.key": pair.key,
        f"{tls}/ca.crt": AUTHORITY.certificate,
        "/sender.yml": json.dumps(web),
        "/receiver.yml": json.dumps(web | {"basic_auth_users": {USER: PASSWORD_HASH}}),
        "/empty.yml": "",
    }
    for path, text in texts.items():
        (target := folder / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        faster = text.replace("interval: 15s", "interval: 1s").replace("timeout: 10s", "timeout: 1s")
        target.write_text(faster.replace("/etc/", f"{folder}/etc/"), encoding="utf-8")


@pytest.fixture(scope="module")
def sender(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sender]:
    folder = tmp_path_factory.mktemp("remote-write")
    data = clouds.topology(watch=clouds.service("monitoring", remote_write=DESTINATIONS))
    variables = {**derive_inventory(clouds.hosts(data)).variables[SENDER], "receiver_secrets": SECRETS}
    variables |= {"monitoring_relay_port": 9095, "monitoring_log_days": 1, "monitoring_metric_days": 1}
    variables["monitoring_peers"], address = [{"name": SENDER, "address": OUTSIDE}], variables["monitoring_address"]
    rendered = render_role_variables("monitoring", {SENDER: variables}, "monitoring_files[:7]")[SENDER]
    install_files(folder, files := {file["path"]: file for file in rendered}, address)
    tls = folder / "etc/govcloud/tls"

    def start(name: str, listen: str, config: str, *options: str) -> None:
        argv = ["prometheus", f"--web.listen-address={listen}", f"--config.file={config}", *options]
        argv += [f"--web.config.file={name}.yml", f"--storage.tsdb.path={name}"]
        process = subprocess.Popen(argv, cwd=folder, env=os.environ | {"SSL_CERT_FILE": str(tls / "ca.crt")})
        stack.callback(stack.enter_context(process).kill)

    def is_listening() -> bool:
        with suppress(NoAnswer):
            return web.get(f"https://{address}:9090/-/ready").status == 200 and web.get(RECEIVER).status == 401
        return False

    with enter_private_network([address]), ExitStack() as stack, closing(ProbeClient(KEYS, 30)) as web:
        server = stack.enter_context(ThreadingHTTPServer((OUTSIDE, 9093), DestinationHandler))
        (context := ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)).load_cert_chain(tls / "host.crt", tls / "host.key")
        server.socket, server.alerts = context.wrap_socket(server.socket, server_side=True), []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        start("receiver", f"{OUTSIDE}:9091", "empty.yml", "--web.enable-remote-write-receiver")
        start("sender", f"{address}:9090", "etc/prometheus/prometheus.yml")
        assert wait_until(is_listening, 60, 0.2)
        yield Sender(Host(SENDER, "east", "watch", "monitoring", address, True, variables), web, files, server.alerts)


def test_metrics_arrive_with_the_name_of_their_server(sender: Sender) -> None:
    query = urlencode({"query": f'prometheus_build_info{{instance="{SENDER}"}}'})

    def read_series() -> list[dict[str, Any]]:
        response = sender.web.send_authenticated("GET", f"{RECEIVER}/api/v1/query?{query}", "", (USER, PASSWORD))
        return response.parse_json()["data"]["result"] if response.status == 200 else []

    assert wait_until(read_series, 90, 0.5)
    (labels,) = (one["metric"] for one in read_series())
    assert (labels["cloud"], labels["prometheus_replica"]) == (sender.host.monitoring.cloud, SENDER)


def test_alerts_do_not_name_the_server(sender: Sender) -> None:
    """Otherwise each server's copy of an alert would be sent."""
    assert wait_until(lambda: sender.alerts, 90, 0.5)

    assert {"cloud", "prometheus_replica"} & sender.alerts[0]["labels"].keys() == {"cloud"}


def test_secrets_are_hidden_from_other_users_and_from_viewers(sender: Sender) -> None:
    shown = sender.web.get(f"https://{sender.host.address}:9090/api/v1/status/config").require_ok().body.decode()

    assert ("no-token-yet" in shown, TOKEN in shown, "#1" in shown) == (True, False, False)
    assert [file["mode"] for file in sender.files.values() if TOKEN in file["content"]] == ["0640"]


def test_alert_and_smoke_test_name_only_the_destinations_that_refuse(sender: Sender) -> None:
    (expression,) = (alert["expr"] for alert in load_alerts() if alert["alert"] == "RemoteWriteFailing")
    smoke_tests = next(rule for rule in SMOKE_TESTS if rule.id == "V39").evaluate
    tests = tuple(
        test if name in REFUSING else replace(test, timeout_factor=10)  # on a busy machine, a batch can take long
        for name, test in zip(DESTINATIONS, smoke_tests(Mock(fleet=Fleet((sender.host,)), web=sender.web)), strict=True)
    )

    def list_failing() -> set[str]:
        return {labels["remote_name"] for labels in query_prometheus(sender.web, sender.host.address, expression)}

    assert wait_until(lambda: list_failing() == REFUSING, 90, 0.5), list_failing()
    assert {one.where: one.verdict for one in run_smoke_tests(tests, 12)} == {
        f"{SENDER} -> {name}": Verdict.FAIL if name in REFUSING else Verdict.PASS for name in DESTINATIONS
    }
    assert list_failing() == REFUSING
