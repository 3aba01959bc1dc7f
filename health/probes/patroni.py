"""Reads the status of a database server from Patroni's REST API."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from health.probes.web import Web

PORT = 8008


@dataclass(frozen=True)
class Follower:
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
    followers: tuple[Follower, ...]
    at: datetime
    system: str = ""
    streams: bool = True


def read_patroni(web: Web, address: str) -> PatroniReading:
    """Return the status that Patroni reports at an address. Raises NoAnswer."""
    return parsed(web.get(f"https://{address}:{PORT}/patroni").document(), datetime.now(UTC))


def parsed(said: dict[str, Any], at: datetime) -> PatroniReading:
    """Parse the response to `GET /patroni`; missing fields become None, False or empty."""
    log, own = said.get("xlog") or {}, said.get("patroni") or {}
    stamp = log.get("replayed_timestamp")
    return PatroniReading(
        scope=str(own.get("scope", "")),
        role=str(said.get("role", "")),
        state=str(said.get("state", "")),
        timeline=said.get("timeline"),
        patroni=str(own.get("version", "")),
        server=int(said.get("server_version") or 0),
        written=log.get("location"),
        received=log.get("received_location"),
        replayed=log.get("replayed_location"),
        replayed_at=datetime.fromisoformat(stamp) if stamp else None,
        synchronous=bool(said.get("sync_standby") or said.get("quorum_standby")),
        paused=bool(said.get("pause")),
        followers=tuple(
            Follower(str(row.get("application_name", "")), str(row.get("state", "")), str(row.get("sync_state", "")))
            for row in said.get("replication") or ()
        ),
        at=at,
        system=str(said.get("database_system_identifier") or ""),
        streams=said.get("replication_state") == "streaming",
    )
