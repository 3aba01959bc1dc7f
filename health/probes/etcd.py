"""An etcd client for probes: reads member status, and reads and writes keys through the JSON gateway."""

from dataclasses import dataclass
from typing import Any

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.exporter import parse_samples
from health.probes.http_client import ProbeClient
from playbooks.host.etcd_api import build_range, encode_base64, parse_range

PORT = 2379
NO_LEADER_ERROR = "etcdserver: no leader"
"""The error that etcd lists among its alarms when it has no leader.

It is not treated as an alarm, because `EtcdReading.leader` already shows it and disarming would not help.
"""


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


def read_etcd(web: ProbeClient, address: str) -> EtcdReading:
    """Return the status of the etcd member at an address. Raises NoAnswer."""
    payload = call_etcd(web, address, "maintenance/status", {})
    header = payload.get("header") or {}
    leader = str(payload.get("leader") or "")
    return EtcdReading(
        member=str(header.get("member_id", "")),
        leader="" if leader == "0" else leader,
        term=int(payload.get("raftTerm") or 0),
        version=str(payload.get("version", "")),
        size_bytes=int(payload.get("dbSize") or 0),
        learner=bool(payload.get("isLearner")),
        alarms=tuple(str(alarm) for alarm in payload.get("errors") or () if alarm != NO_LEADER_ERROR),
        revision=int(header.get("revision") or 0),
    )


def read_quota(web: ProbeClient, address: str) -> float | None:
    """Return an etcd member's storage quota in bytes, or None if it has no limit. Raises NoAnswer."""
    response = web.get(f"https://{address}:{PORT}/metrics").require_ok()
    samples = parse_samples(response.body.decode(errors="replace"), "etcd_server_quota_backend_bytes")
    return next((value for _, _, value in samples), None) or None


def put(web: ProbeClient, address: str, key: str, value: str) -> None:
    """Write a key through one member; returns once a quorum has stored it. Raises NoAnswer."""
    call_etcd(web, address, "kv/put", {"key": encode_base64(key), "value": encode_base64(value)})


def get(web: ProbeClient, address: str, key: str) -> str | None:
    """Read a key through one member (linearizable); return None if it does not exist. Raises NoAnswer."""
    return next((row.text for row in parse_range(call_etcd(web, address, "kv/range", build_range(key)))), None)


def delete(web: ProbeClient, address: str, key: str) -> int:
    """Delete a key through one member and return the number of keys deleted. Raises NoAnswer."""
    return int(call_etcd(web, address, "kv/deleterange", build_range(key)).get("deleted") or 0)


def call_etcd(web: ProbeClient, address: str, method: str, body: dict[str, Any]) -> dict[str, Any]:
    """Call a method of an etcd member's JSON gateway and return the response. Raises NoAnswer."""
    response = web.post(f"https://{address}:{PORT}/v3/{method}", body)
    payload = response.parse_json()
    if response.status != 200 or not isinstance(payload, dict):
        reason = payload.get("error") or payload.get("message") if isinstance(payload, dict) else response.status
        raise NoAnswer(
            Text(f"etcd rejected the request: {reason}", f"etcd 拒绝了请求：{reason}"), code="etcd-request-rejected"
        )
    return payload
