"""Reads the status of a database server from Patroni's REST API."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from health.probes.http_client import ProbeClient

PORT = 8008


@dataclass(frozen=True)
class StreamingStandby:
    """A standby that streams from this server; `sync_state` is sync, quorum, potential or async."""

    name: str
    state: str
    sync_state: str


@dataclass(frozen=True)
class PatroniReading:
    """The status that Patroni reports for one server. `role` is primary, replica or standby_leader.

    `written`, `received` and `replayed` are WAL positions in bytes, None where they do not apply. `replayed_at` is the
    commit time of the last replayed transaction; `at` is the time of the reading on this machine. `system` is the
    database system identifier, equal on all replicas. `streams` means the server is receiving WAL by streaming.
    """

    scope: str
    role: str
    state: str
    timeline: int | None
    patroni: str
    server: int
    written: int | None
    received: int | None
    replayed: int | None
    replayed_at: datetime | None
    synchronous: bool
    paused: bool
    followers: tuple[StreamingStandby, ...]
    at: datetime
    system: str = ""
    streams: bool = True


def read_patroni(web: ProbeClient, address: str) -> PatroniReading:
    """Return the status that Patroni reports at an address. Raises NoAnswer."""
    return parse_patroni_status(web.get(f"https://{address}:{PORT}/patroni").parse_json(), datetime.now(UTC))


def parse_patroni_status(payload: dict[str, Any], at: datetime) -> PatroniReading:
    """Parse the response to `GET /patroni`; missing fields become None, False or empty."""
    xlog, patroni = payload.get("xlog") or {}, payload.get("patroni") or {}
    stamp = xlog.get("replayed_timestamp")
    return PatroniReading(
        scope=str(patroni.get("scope", "")),
        role=str(payload.get("role", "")),
        state=str(payload.get("state", "")),
        timeline=payload.get("timeline"),
        patroni=str(patroni.get("version", "")),
        server=int(payload.get("server_version") or 0),
        written=xlog.get("location"),
        received=xlog.get("received_location"),
        replayed=xlog.get("replayed_location"),
        replayed_at=datetime.fromisoformat(stamp) if stamp else None,
        synchronous=bool(payload.get("sync_standby") or payload.get("quorum_standby")),
        paused=bool(payload.get("pause")),
        followers=tuple(
            StreamingStandby(
                str(standby.get("application_name", "")),
                str(standby.get("state", "")),
                str(standby.get("sync_state", "")),
            )
            for standby in payload.get("replication") or ()
        ),
        at=at,
        system=str(payload.get("database_system_identifier") or ""),
        streams=payload.get("replication_state") == "streaming",
    )
