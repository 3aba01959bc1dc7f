"""From a real Alertmanager, with the role's routes, through the relay to mocks of the receivers."""

import json
import shutil
import smtplib
import socket
import socketserver
import ssl
import subprocess
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime
from email import message_from_bytes, policy
from pathlib import Path

import jinja2
import pytest

from govcloud.polling import wait_until
from inventories.certificates import create_ca, issue_certificate
from playbooks.host.monitoring import alert_relay
from playbooks.host.monitoring.alert_messages import format_message
from tests.lab.serve import receiver as mocks
from tests.playbooks.promtool import ROLE, read_samples
from tests.ports import free_port
from topology.model.receivers import Receiver

MESSENGERS = ("dingtalk", "wecom", "feishu")


@contextmanager
def serve(server: socketserver.BaseServer) -> Iterator[None]:
    with server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


class Pager:
    """The mocks, and relays to them. `got` has what the mocks accepted."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self.stack, self.folder, self.got = stack, folder, []
        self.mock = mocks.create_server(("127.0.0.1", 0), self.got.append)
        self.origin = f"http://127.0.0.1:{self.mock.server_port}"
        stack.enter_context(serve(self.mock))

    def start_relay(self, receivers: dict[str, dict], **secrets: str) -> alert_relay.Relay:
        described = {name: Receiver(**one).model_dump(mode="json") for name, one in receivers.items()}
        usual = {name: mocks.build_secret(name, self.origin) for name in receivers if name in mocks.PATHS}
        settings = {"port": 0, "receivers": described, "secrets": usual | secrets}
        self.stack.enter_context(serve(relay := alert_relay.Relay(settings, self.folder / "receivers.prom")))
        return relay

    def read(self, kind: str) -> str:
        return "\n".join(row.get("text") or json.dumps(row) for row in self.got if row["kind"] == kind)

    def is_failing(self, name: str) -> bool:
        samples, labels = read_samples(self.folder), f'_timestamp_seconds{{receiver="{name}"}}'
        attempted, accepted = (float(samples[f"govcloud_receiver_{one}{labels}"]) for one in ("attempted", "accepted"))
        return attempted > accepted


@pytest.fixture
def pager(tmp_path: Path) -> Iterator[Pager]:
    with ExitStack() as stack:
        yield Pager(stack, tmp_path)


def build_alert(name: str, severity: str = "critical", **labels: str) -> dict:
    texts = {
        "summary": f"{name} is down",
        "summary_zh": f"{name} 已中断",
        "action": "Recover.",
        "action_zh": "请恢复。",
    }
    own = {"alertname": name, "severity": severity, "cloud": "town", **labels}
    return {"labels": own, "annotations": texts, "status": "firing", "startsAt": datetime.now(UTC).isoformat()}


def notify(relay: alert_relay.Relay, name: str) -> bool:
    return relay.relay({"receiver": name, "status": "firing", "alerts": [build_alert("HostDown")]})


def start_alertmanager(pager: Pager, relay: alert_relay.Relay):
    """Return a function that posts alerts to it. Its intervals are shortened to a second."""
    template = jinja2.Template((ROLE / "templates/alertmanager.yml.j2").read_text(), trim_blocks=True)
    text = template.render(monitoring_receivers=relay.settings["receivers"], monitoring_relay_port=relay.server_port)
    (config := pager.folder / "alertmanager.yml").write_text(text.replace(": 5s", ": 1s").replace(": 30s", ": 1s"))
    address = f"127.0.0.1:{free_port()}"
    options = (f"--config.file={config}", f"--storage.path={pager.folder}", f"--web.listen-address={address}")
    process = subprocess.Popen(["prometheus-alertmanager", *options, "--cluster.listen-address="])
    pager.stack.callback(pager.stack.enter_context(process).kill)

    def post(alerts: list[dict]) -> bool:
        headers = {"Content-Type": "application/json"}
        request = urllib.request.Request(f"http://{address}/api/v2/alerts", json.dumps(alerts).encode(), headers)
        with suppress(OSError), urllib.request.urlopen(request, timeout=10):
            return True
        return False

    assert wait_until(lambda: post([]), 60, 0.1)
    return post


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("prometheus-alertmanager"), reason="needs Alertmanager: make tools")
def test_each_receiver_gets_its_share_of_a_storm_and_its_resolution(pager: Pager) -> None:
    receivers = {kind: {"kind": kind} for kind in mocks.PATHS}
    receivers["wecom"] |= {"severity": "critical", "language": "en"}
    receivers["feishu"] |= {"departments": ["health", "roads"]}
    post = start_alertmanager(pager, pager.start_relay(receivers))
    storm = [build_alert(f"Host{number}") for number in range(100)]
    alerts = [*storm, build_alert("Slow", "warning"), build_alert("Clinic", "warning", department="health")]
    tests = [build_alert("Heartbeat", "none"), build_alert("DeployTest", "none", receiver="feishu", test="1")]

    assert post([*alerts, *tests, build_alert("WebhookFailing", receiver="feishu")])
    assert wait_until(lambda: "WebhookFailing" in pager.read("feishu"), 60, 0.1)
    assert wait_until(
        lambda: "DeployTest" in pager.read("feishu") and pager.read("webhook").count("firing") > 101, 60, 0.1
    )
    assert wait_until(
        lambda: {row["kind"] for row in pager.got} == {*receivers} and "Slow" in pager.read("dingtalk"), 60, 0.1
    )
    assert post([alert | {"endsAt": datetime.now(UTC).isoformat()} for alert in alerts])
    assert wait_until(
        lambda: "100 resolved" in pager.read("wecom") and "[已恢复] Clinic" in pager.read("feishu"), 60, 0.1
    )

    names = ("Host99", "Slow", "Clinic", "DeployTest", "Heartbeat")
    assert {kind: [name for name in names if name in pager.read(kind)] for kind in receivers} == {
        "dingtalk": ["Host99", "Slow", "Clinic"],
        "wecom": ["Host99"],
        "feishu": ["Clinic", "DeployTest"],
        "webhook": ["Host99", "Slow", "Clinic"],
        "heartbeat": ["Heartbeat"],
    }
    assert sum(kind == "dingtalk" for kind, _ in pager.mock.requests) < 10


@pytest.mark.parametrize("kind", [*MESSENGERS, "webhook"])
@pytest.mark.parametrize("fault", ["token", "secret", "closed", "silent"])
def test_refusal_is_published_without_the_token(pager: Pager, monkeypatch, capsys, kind: str, fault: str) -> None:
    monkeypatch.setattr(alert_relay, "TIMEOUT_S", 0.2 if fault == "silent" else 8)
    silent = pager.stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    port = {"token": pager.mock.server_port, "closed": free_port()}.get(fault, silent.getsockname()[1])
    secret = "" if fault == "secret" else f"http://127.0.0.1:{port}/other?key={mocks.TOKEN}"
    relay = pager.start_relay({kind: {"kind": kind}}, **{kind: secret})

    assert (notify(relay, kind), pager.is_failing(kind), pager.got) == (False, True, [])
    assert mocks.TOKEN not in capsys.readouterr().err + relay.metrics.read_text()

    monkeypatch.undo()
    relay.settings["secrets"][kind] = mocks.build_secret(kind, pager.origin)
    assert (notify(relay, kind), pager.is_failing(kind), len(pager.got)) == (True, False, 1)


@pytest.mark.parametrize("kind", ["dingtalk", "feishu"])
def test_wrong_signing_key_fails(pager: Pager, kind: str) -> None:
    relay = pager.start_relay({kind: {"kind": kind}}, **{kind: mocks.build_secret(kind, pager.origin) + "0"})
    assert not notify(relay, kind)


def test_rate_limit_fails(pager: Pager) -> None:
    relay = pager.start_relay({"wecom": {"kind": "wecom"}})
    assert [notify(relay, "wecom") for _ in range(21)] == [True] * 20 + [False]


class MailSession(socketserver.StreamRequestHandler):
    """Enough of SMTP for one message. It refuses the mailbox `gone`, and a login without TLS or the password."""

    def handle(self) -> None:
        stream, password = self.request, smtplib.encode_base64(b"\0cloud@gov.cn\0hunter2", eol="").encode()
        with suppress(OSError), ExitStack() as stack:
            if self.server.is_implicit:
                stream = stack.enter_context(self.server.context.wrap_socket(stream, server_side=True))
            stream.sendall(b"220 ready\r\n")
            while line := stream.recv(4096):
                verb, reply = line.split()[0].upper(), b"550 no" if b"gone@" in line else b"250 ok"
                if verb == b"AUTH":
                    reply = b"235 ok" if password in line and isinstance(stream, ssl.SSLSocket) else b"535 no"
                elif verb == b"DATA":
                    stream.sendall(b"354 go\r\n")
                    while not line.endswith(b"\r\n.\r\n"):
                        line += stream.recv(4096)
                    self.server.got.append(message_from_bytes(line[6:-3], policy=policy.default))
                replies = {b"EHLO": b"250-hi\r\n250-STARTTLS\r\n250 AUTH PLAIN", b"STARTTLS": b"220 go"}
                stream.sendall(replies.get(verb, reply) + b"\r\n")
                if verb == b"STARTTLS":
                    stream = stack.enter_context(self.server.context.wrap_socket(stream, server_side=True))


@pytest.mark.parametrize("tls", ["implicit", "starttls"])
@pytest.mark.parametrize("fault", ["", "password", "mailbox", "certificate"])
def test_mail_counts_only_if_it_reaches_everyone_over_verified_tls(
    pager: Pager, tmp_path: Path, monkeypatch, tls: str, fault: str
) -> None:
    ca = create_ca("town", now := datetime.now(UTC))
    pair = issue_certificate(ca, "mail", ("127.0.0.2" if fault == "certificate" else "127.0.0.1",), now)
    (tmp_path / "ca").write_text(ca.certificate)
    (tmp_path / "pair").write_text(pair.certificate + pair.key)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca"))
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), MailSession)
    server.got, server.is_implicit, server.context = [], tls == "implicit", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.context.load_cert_chain(tmp_path / "pair")
    pager.stack.enter_context(serve(server))
    to = ["duty@gov.cn", *["gone@gov.cn"] * (fault == "mailbox")]
    mail = {"to": to, "sender": "cloud@gov.cn", "server": "127.0.0.1", "port": server.server_address[1], "tls": tls}
    relay = pager.start_relay({"a": {"kind": "email", "mail": mail}}, a="wrong" if fault == "password" else "hunter2")

    assert notify(relay, "a") is not bool(fault)

    texts = [(one["Subject"], "HostDown 已中断" in one.get_content()) for one in server.got]
    assert texts == [("[town] 告警 1 条，已恢复 0 条", True)] * (fault in {"", "mailbox"})


def test_message_counts_what_it_omits_and_mentions_no_one() -> None:
    alerts = [build_alert(f"主机{number}") for number in range(200)] + [build_alert('<at user_id="all">\n', drill="d1")]

    title, *lines, rest = (text := format_message(alerts, "zh", 2048)).splitlines()

    assert 1900 < len(text.encode()) <= 2048
    assert ("201" in title, "d1" in lines[0], "<" in text, str(201 - len(lines)) in rest) == (True, True, False, True)
