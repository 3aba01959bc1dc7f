"""Parsing of Patroni's status response."""

from datetime import UTC, datetime
from typing import Any

from health.probes.patroni import StreamingStandby, parse_patroni_status

AT = datetime(2026, 11, 22, 21, 0, 0, tzinfo=UTC)
PRIMARY: dict[str, Any] = {
    "state": "running",
    "role": "primary",
    "server_version": 150020,
    "xlog": {"location": 83886408},
    "timeline": 1,
    "replication": [
        {"usename": "replicator", "application_name": "db-b-1", "state": "streaming", "sync_state": "sync"},
        {"usename": "replicator", "application_name": "db-c-1", "state": "streaming", "sync_state": "async"},
    ],
    "patroni": {"version": "4.1.5", "scope": "db", "name": "db-a-1"},
}


def test_primary_status_has_its_wal_position_and_standbys() -> None:
    """A primary has no replay position."""
    reading = parse_patroni_status(PRIMARY, AT)

    assert (reading.role, reading.state, reading.written, reading.replayed) == ("primary", "running", 83886408, None)
    assert reading.followers == (
        StreamingStandby("db-b-1", "streaming", "sync"),
        StreamingStandby("db-c-1", "streaming", "async"),
    )
    assert (reading.patroni, reading.server, reading.timeline, reading.scope) == ("4.1.5", 150020, 1, "db")


def test_replica_status_has_received_and_replayed_positions() -> None:
    """It also has the time of the last replayed transaction."""
    log = {"received_location": 9, "replayed_location": 8, "replayed_timestamp": "2026-11-22 20:59:58.5+00:00"}
    replica_fields = {"sync_standby": True, "replication_state": "streaming", "database_system_identifier": "77"}
    reading = parse_patroni_status({**PRIMARY, "role": "replica", "xlog": log, "replication": [], **replica_fields}, AT)

    assert (reading.written, reading.received, reading.replayed, reading.synchronous) == (None, 9, 8, True)
    assert (reading.streams, reading.system) == (True, "77")
    assert reading.replayed_at
    assert (AT - reading.replayed_at).total_seconds() == 1.5


def test_starting_server_has_no_positions() -> None:
    """Missing values are None or empty, never a zero that looks like a measurement."""
    reading = parse_patroni_status(
        {"state": "starting", "role": "replica", "patroni": {"version": "4.1.5", "scope": "db"}}, AT
    )

    assert (reading.written, reading.replayed, reading.replayed_at, reading.timeline) == (None, None, None, None)
    assert (reading.synchronous, reading.paused, reading.followers) == (False, False, ())
