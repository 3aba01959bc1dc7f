"""An etcd client for probes: reads member status, and reads and writes keys through the JSON gateway."""

from __future__ import annotations

from base64 import b64decode, b64encode
from dataclasses import dataclass
from typing import Any

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.exporter import samples
from health.probes.web import Web

PORT = 2379


@dataclass(frozen=True)
class EtcdReading:
    """The status that one etcd member reports.

    `leader` is the id of the member it follows, empty if there is none. `revision` is the key-value store's revision.
    """

    member: str
    leader: str
    term: int
    version: str
    size_bytes: int
    learner: bool
    alarms: tuple[str, ...]
    revision: int = 0


def read_etcd(web: Web, address: str) -> EtcdReading:
    """Return the status of the etcd member at an address. Raises NoAnswer."""
    said = call(web, address, "maintenance/status", {})
    head = said.get("header") or {}
    leader = str(said.get("leader") or "")
    return EtcdReading(
        member=str(head.get("member_id", "")),
        leader="" if leader == "0" else leader,
        term=int(said.get("raftTerm") or 0),
        version=str(said.get("version", "")),
        size_bytes=int(said.get("dbSize") or 0),
        learner=bool(said.get("isLearner")),
        alarms=tuple(str(alarm) for alarm in said.get("errors") or ()),
        revision=int(head.get("revision") or 0),
    )


def read_quota(web: Web, address: str) -> float | None:
    """Return an etcd member's storage quota in bytes, or None if it has no limit. Raises NoAnswer."""
    page = web.get(f"https://{address}:{PORT}/metrics")
    if page.status != 200:
        raise NoAnswer(
            Text(f"request failed with HTTP {page.status}", f"请求失败（HTTP {page.status}）"), code="probe-http-error"
        )
    found = samples(page.body.decode(errors="replace"))
    return next((value for name, _, value in found if name == "etcd_server_quota_backend_bytes"), None) or None


def put(web: Web, address: str, key: str, value: str) -> None:
    """Write a key through one member; returns once a quorum has stored it. Raises NoAnswer."""
    call(web, address, "kv/put", {"key": coded(key), "value": coded(value)})


def get(web: Web, address: str, key: str) -> str | None:
    """Read a key through one member (linearizable); return None if it does not exist. Raises NoAnswer."""
    found = call(web, address, "kv/range", {"key": coded(key)}).get("kvs") or []
    return b64decode(found[0].get("value", "")).decode() if found else None


def delete(web: Web, address: str, key: str) -> int:
    """Delete a key through one member and return the number of keys deleted. Raises NoAnswer."""
    return int(call(web, address, "kv/deleterange", {"key": coded(key)}).get("deleted") or 0)


def call(web: Web, address: str, method: str, body: dict[str, Any]) -> dict[str, Any]:
    """Call a method of an etcd member's JSON gateway and return the response. Raises NoAnswer."""
    page = web.post(f"https://{address}:{PORT}/v3/{method}", body)
    said = page.document()
    if page.status != 200 or not isinstance(said, dict):
        reason = said.get("error") or said.get("message") if isinstance(said, dict) else page.status
        raise NoAnswer(
            Text(f"etcd rejected the request: {reason}", f"etcd 拒绝了请求：{reason}"), code="etcd-request-rejected"
        )
    return said


def coded(text: str) -> str:
    """Return a key or value in base64, as the JSON gateway requires."""
    return b64encode(text.encode()).decode()
