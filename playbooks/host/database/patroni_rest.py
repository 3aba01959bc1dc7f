"""Access to Patroni's REST API for the tools on a database host."""

from __future__ import annotations

import base64
import json
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from playbooks.host.tls import create_tls_context

SETTINGS = Path("/etc/govcloud/patroni.json")
READ_TIMEOUT_S = 3.0
# Patroni answers a switchover or a restart when it is done.
WRITE_TIMEOUT_S = 60.0


class Refused(Exception):
    """An operation on this Patroni node cannot be done now; the message says why and what to do."""


@dataclass(frozen=True)
class PatroniNode:
    """A client for the REST API of the Patroni node on this host."""

    name: str
    scope: str
    url: str
    authorization: str
    context: ssl.SSLContext | None

    @classmethod
    def read(cls, path: Path = SETTINGS) -> PatroniNode:
        """Return the node described by the settings file that the play wrote."""
        settings = json.loads(path.read_text(encoding="utf-8"))
        login = base64.b64encode(f"{settings['rest_user']}:{settings['rest_password']}".encode()).decode()
        url = f"https://{settings['address']}:{settings['rest_port']}"
        return cls(settings["name"], settings["scope"], url, f"Basic {login}", create_tls_context())

    def get(self, path: str) -> dict[str, Any]:
        """GET `path` from Patroni and return the JSON, whatever the HTTP status; empty if Patroni does not answer."""
        return fetch_json(self.url + path, self.context)

    def act(self, method: str, path: str, body: dict[str, Any]) -> None:
        """Send an authenticated write request to Patroni. Raises Refused with Patroni's response if it fails."""
        request = urllib.request.Request(self.url + path, json.dumps(body).encode(), method=method)  # noqa: S310 (https by `read`)
        request.add_header("Authorization", self.authorization)
        request.add_header("Content-Type", "application/json")
        try:
            with urllib.request.urlopen(request, timeout=WRITE_TIMEOUT_S, context=self.context):  # noqa: S310 (as above)
                return
        except urllib.error.HTTPError as error:
            detail = error.read().decode(errors="replace").strip()
            raise Refused(f"{self.name}: Patroni refused {method} {path}: {detail}") from error
        except OSError as error:
            raise Refused(f"{self.name}: Patroni did not answer {method} {path}: {error}") from error

    def status(self) -> dict[str, Any]:
        return self.get("/patroni")

    def members(self) -> list[dict[str, Any]]:
        return list(self.get("/cluster").get("members", []))


def fetch_json(url: str, context: ssl.SSLContext | None, payload: dict[str, Any] | None = None) -> dict[str, Any]:
    """Return the JSON response of a URL, whatever its HTTP status, or {} if there is none. A payload is POSTed."""
    body = None if payload is None else json.dumps(payload).encode()
    try:
        with urllib.request.urlopen(url, body, READ_TIMEOUT_S, context=context) as response:  # noqa: S310 (https by the callers)
            return dict(json.load(response))
    except urllib.error.HTTPError as error:
        return _parse_object(error.read())
    except (OSError, ValueError):
        return {}


def _parse_object(text: bytes) -> dict[str, Any]:
    try:
        parsed = json.loads(text)
    except ValueError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


def get_role(status: dict[str, Any]) -> str:
    """Return the role in a node's Patroni status: `primary`, `standby_leader` or `replica`; empty when unknown."""
    name = str(status.get("role", ""))
    return "primary" if name == "master" else name


def is_healthy(status: dict[str, Any]) -> bool:
    """Return whether a node is healthy: a primary is running, a replica or standby leader is streaming."""
    if status.get("state") not in {"running", "streaming"}:
        return False
    return get_role(status) == "primary" or status.get("replication_state") == "streaming"


def wait_until(what: str, done: Callable[[], bool], deadline: float) -> None:
    """Wait until `done` is true. Raises Refused with `what` at the deadline (seconds since the epoch)."""
    while not done():
        if time.time() > deadline:
            raise Refused(what)
        time.sleep(0.5)
