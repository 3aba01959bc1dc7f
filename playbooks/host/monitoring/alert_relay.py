"""Delivers Alertmanager's notifications to the receivers, and publishes for each whether it accepted them.

Alertmanager chooses, groups and repeats them. It cannot deliver them itself: it counts failures only by protocol,
takes any HTTP 200 for a success, and shows a webhook's URL, with its token, in its API and log.
"""

from __future__ import annotations

import base64
import hmac
import json
import smtplib
import ssl
import sys
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Lock
from typing import Any
from urllib.parse import urlencode, urlsplit

from playbooks.host.files import replace_file
from playbooks.host.metrics import format_sample
from playbooks.host.monitoring.alert_messages import TEST_ALERT, format_message

TIMEOUT_S = 20.0
MESSAGE_BYTES, MAIL_BYTES, REPLY_BYTES = 2048, 200_000, 65536
"""WeCom has the lowest limit of the messengers."""
ERROR_KEYS = {"dingtalk": "errcode", "wecom": "errcode", "feishu": "code"}


class Rejected(Exception):
    """A delivery failed. The message has no text of the receiver's, which could repeat its token."""


def sign(key: str, message: str) -> str:
    return base64.b64encode(hmac.digest(key.encode(), message.encode(), "sha256")).decode()


def post(url: str, body: Any, error_key: str, parameters: dict[str, str]) -> None:
    """Send JSON. A messenger must answer 0 under `error_key`, and any other receiver must not give an `errcode`."""
    parts = urlsplit(url)
    query = "&".join(filter(None, (parts.query, urlencode(parameters))))
    connect = HTTPSConnection if parts.scheme == "https" else HTTPConnection
    with closing(connect(parts.netloc, timeout=TIMEOUT_S)) as connection:
        target, headers = (parts.path or "/") + (query and f"?{query}"), {"Content-Type": "application/json"}
        connection.request("POST", target, json.dumps(body).encode(), headers)
        response = connection.getresponse()
        content = response.read(REPLY_BYTES)
    if not HTTPStatus.OK <= response.status < HTTPStatus.MULTIPLE_CHOICES:
        raise Rejected(f"HTTP {response.status}")
    code = None if error_key else 0
    with suppress(ValueError, AttributeError):
        code = json.loads(content).get(error_key or "errcode", code)
    if code not in (0, "0"):
        raise Rejected(f"error code {code}" if isinstance(code, int) else "the reply does not confirm the message")


def send_mail(mail: Any, password: str, text: str) -> None:
    message, context = EmailMessage(), ssl.create_default_context()
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # a private CA often leaves out key identifiers
    headers = {"From": mail["sender"], "To": ", ".join(mail["to"]), "Subject": text.partition("\n")[0]}
    for name, value in {**headers, "Date": formatdate(), "Message-ID": make_msgid(domain="govcloud")}.items():
        message[name] = value
    message.set_content(text, cte="base64")
    options: dict[str, Any] = {"context": context} if mail["tls"] == "implicit" else {}
    connect = smtplib.SMTP_SSL if options else smtplib.SMTP
    with closing(connect(mail["server"], mail["port"], timeout=TIMEOUT_S, **options)) as server:
        if mail["tls"] == "starttls":
            server.starttls(context=context)
        if mail["login"]:
            server.login(mail["sender"], password)
        if refused := server.send_message(message):
            raise Rejected(f"the server refused {', '.join(sorted(refused))}")


def deliver(receiver: Any, secret: str, notification: Any) -> None:
    kind, (url, _, key), now = receiver["kind"], secret.partition("\n"), time.time()
    if not secret and (kind != "email" or receiver["mail"]["login"]):
        raise Rejected("it has no secret; run `govcloud secrets receiver`")
    if kind in {"webhook", "heartbeat"}:
        return post(url, notification, "", {})
    text = format_message(
        notification["alerts"], receiver["language"], MAIL_BYTES if kind == "email" else MESSAGE_BYTES
    )
    if kind == "email":
        return send_mail(receiver["mail"], secret, text)
    if kind == "feishu":
        signed = {"timestamp": str(int(now)), "sign": sign(f"{int(now)}\n{key}", "")} if key else {}
        return post(url, {"msg_type": "text", "content": {"text": text}, **signed}, ERROR_KEYS[kind], {})
    signed = {"timestamp": str(int(now * 1000)), "sign": sign(key, f"{int(now * 1000)}\n{key}")} if key else {}
    return post(url, {"msgtype": "text", "text": {"content": text}}, ERROR_KEYS[kind], signed)


def describe_failure(error: Exception) -> str:
    if isinstance(error, smtplib.SMTPResponseException):
        return f"SMTP {error.smtp_code}"
    is_ours = isinstance(error, Rejected | ssl.SSLCertVerificationError)
    return str(error) if is_ours else getattr(error, "strerror", "") or type(error).__name__


@dataclass
class Record:
    """When the last delivery and the last accepted one began, so that one that hangs counts as not accepted."""

    attempted: float = 0.0
    accepted: float = 0.0
    test: str = ""
    failure: str = ""


class Relay(ThreadingHTTPServer):
    def __init__(self, settings: Any, metrics: Path) -> None:
        super().__init__(("127.0.0.1", settings["port"]), Handler)
        self.settings, self.metrics, self.lock = settings, metrics, Lock()
        self.records = {name: Record() for name in settings["receivers"]}
        self.publish()

    def publish(self) -> None:
        with self.lock:
            lines = (
                format_sample("govcloud_receiver_attempted_timestamp_seconds", one.attempted, receiver=name)
                + format_sample("govcloud_receiver_accepted_timestamp_seconds", one.accepted, receiver=name)
                + format_sample("govcloud_receiver_info", 1, receiver=name, test=one.test, failure=one.failure)
                for name, one in self.records.items()
            )
            replace_file(self.metrics, "".join(lines))

    def relay(self, notification: Any) -> bool:
        name, alerts = notification["receiver"], notification["alerts"]
        receiver, record = self.settings["receivers"][name], self.records[name]
        is_test = all(alert["labels"]["alertname"] == TEST_ALERT for alert in alerts)
        if is_test and notification["status"] == "resolved" and receiver["kind"] != "webhook":
            return True
        record.attempted = began = time.time()
        self.publish()
        try:
            deliver(receiver, receiver.get("url") or self.settings["secrets"][name], notification)
        except (Rejected, OSError, HTTPException, ValueError) as error:
            record.failure = describe_failure(error)
            print(f"{name} did not accept a notification: {record.failure}", file=sys.stderr, flush=True)
            return False
        else:
            record.accepted, record.failure = max(began, record.accepted), ""
            record.test = alerts[0]["labels"].get("test", "") if is_test else record.test
            return True
        finally:
            self.publish()


class Handler(BaseHTTPRequestHandler):
    server: Relay
    timeout = TIMEOUT_S

    def do_POST(self) -> None:
        is_accepted = self.server.relay(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        # After a 4xx status Alertmanager waits for its next interval. After a 5xx it would retry within seconds, and
        # DingTalk blocks a robot for ten minutes that gets more than 20 requests in one.
        self.send_response_only(HTTPStatus.OK if is_accepted else HTTPStatus.FAILED_DEPENDENCY)
        self.end_headers()


if __name__ == "__main__":
    Relay(json.loads(Path(sys.argv[1]).read_bytes()), Path(sys.argv[2])).serve_forever()
