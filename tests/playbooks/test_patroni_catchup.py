"""When a standby may be overwritten, which WAL it needs, and how much slots may hold."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

import patroni_catchup
from patroni_catchup import compute_slot_limit_mb
from patroni_wal import (
    SEGMENT_BYTES,
    WalHistory,
    list_synchronous_failovers,
    list_upstream_failovers,
    parse_forks,
    parse_segment,
)

FORK = 5 * SEGMENT_BYTES + 16
UPSTREAM = WalHistory("7", 3, 300 * SEGMENT_BYTES, parse_forks("1\t0/5000010\tno target\n\n2\t0/9000000\tno target\n"))


@pytest.mark.parametrize(
    ("standby", "contained"),
    [
        (WalHistory("7", 1, FORK, {}), True),
        (WalHistory("7", 2, FORK + 8, {1: FORK}), True),
        (UPSTREAM, True),
        (WalHistory("7", 1, FORK + 1, {}), False),
        (WalHistory("8", 1, FORK, {}), False),
        (WalHistory("7", 2, FORK + 8, {1: FORK + 1}), False),
        (WalHistory("7", 3, UPSTREAM.end + 1, UPSTREAM.forks), False),
        (WalHistory("7", 4, FORK, UPSTREAM.forks), False),
    ],
)
def test_standby_with_wal_of_its_own_is_not_contained(standby: WalHistory, contained) -> None:
    """It may be the only copy of acknowledged rows."""
    assert UPSTREAM.contains(standby) is contained


@pytest.mark.parametrize(("segment", "timeline"), [(4, 1), (5, 2), (8, 2), (9, 3), (257, 3)])
def test_segment_with_a_fork_comes_from_the_later_timeline(segment: int, timeline: int) -> None:
    """The earlier one may continue with abandoned records."""
    name = UPSTREAM.file(segment)

    assert (int(name[:8], 16), parse_segment(name)) == (timeline, segment)


def test_slot_limit_follows_the_free_disk_space() -> None:
    """WAL that is already held does not shrink it, and small changes are ignored."""
    assert compute_slot_limit_mb(300 << 30, 0, 8192) == compute_slot_limit_mb(200 << 30, 100 << 30, 8192) == 102400
    assert compute_slot_limit_mb(290 << 30, 0, 102400) == 102400
    assert compute_slot_limit_mb(0, 0, 8192) == 512


@pytest.mark.parametrize(
    ("pids", "behind"), [(["7", "7"], False), (["7", "8"], True), (["7", ""], True), (["", ""], True)]
)
def test_receiver_that_keeps_restarting_is_behind(pids, behind, tmp_path, monkeypatch) -> None:
    """The timer can meet it in the same part of its second each time, when Patroni says that it streams."""
    (tmp_path / "standby.signal").touch()
    answers, status = iter(pids), {"state": "running", "role": "standby_leader", "replication_state": "streaming"}
    monkeypatch.setattr(patroni_catchup, "DATA", tmp_path)
    monkeypatch.setattr(patroni_catchup, "sql", lambda _: next(answers))
    monkeypatch.setattr(patroni_catchup, "time", SimpleNamespace(sleep=lambda _: None))

    assert patroni_catchup.is_standby_not_streaming(SimpleNamespace(status=lambda: status)) is behind


@pytest.mark.parametrize(
    ("interrupted", "system", "standby", "replaced"),
    [(True, "7", True, True), (False, "7", True, False), (True, "8", True, False), (True, "7", False, False)],
)
def test_diverged_data_are_replaced_only_after_a_rewind(interrupted, system, standby, replaced, tmp_path, monkeypatch):
    """Never by another cluster's data, and never on a primary."""
    (tmp_path / ("standby.signal" if standby else "PG_VERSION")).touch()
    monkeypatch.setattr(patroni_catchup, "DATA", tmp_path)
    monkeypatch.setattr(patroni_catchup, "was_interrupted", lambda: interrupted)
    monkeypatch.setattr(patroni_catchup, "read_control_data", lambda: {"Database system identifier": system})
    monkeypatch.setattr(patroni_catchup, "read_local_history", lambda: WalHistory(system, 1, FORK + 1, {}))

    assert patroni_catchup.may_be_replaced_by(UPSTREAM) is replaced


OWN_PROMOTION = [[1, FORK, "no target", "2026-01-01T00:00:00", "db-b"]]


@pytest.mark.parametrize(
    ("failed", "config", "history", "replaced"),
    [
        (True, {"synchronous_mode": True}, OWN_PROMOTION, True),
        (False, {"synchronous_mode": True}, OWN_PROMOTION, False),
        (True, {"synchronous_mode": False}, OWN_PROMOTION, False),
        (True, {"synchronous_mode": True, "standby_cluster": {"host": "dr"}}, OWN_PROMOTION, False),
        (True, {"synchronous_mode": True}, [[1, FORK, "no target"], [2, FORK, "no target", "2026", "db-b"]], False),
        (True, {}, [], False),
    ],
)
def test_former_primary_is_reseeded_only_after_a_synchronous_failover(
    failed, config, history, replaced, tmp_path, monkeypatch
) -> None:
    """After an asynchronous failover or a DR takeover its disk may hold the only copy of acknowledged writes."""
    (tmp_path / "standby.signal").touch()
    if failed:
        (tmp_path / "rewind-failed").touch()
    monkeypatch.setattr(patroni_catchup, "DATA", tmp_path)
    monkeypatch.setattr(patroni_catchup, "FAILED_MARKER", tmp_path / "rewind-failed")
    monkeypatch.setattr(patroni_catchup, "was_interrupted", lambda: False)
    monkeypatch.setattr(patroni_catchup, "read_local_history", lambda: WalHistory("7", 1, FORK + 1, {}))
    node: Any = SimpleNamespace(get=lambda _: config, history=lambda: history)

    assert patroni_catchup.may_be_replaced_by(UPSTREAM, list_synchronous_failovers(node)) is replaced


@pytest.mark.parametrize("busy", [True, False])
def test_slow_replay_is_awaited_while_recovery_is_busy(busy, monkeypatch) -> None:
    """One segment takes ten minutes here; recovery that only waits for WAL is given up on."""
    segments = iter([5] * 1200 + [6])
    monkeypatch.setattr(patroni_catchup, "find_recovery_segment", lambda: next(segments))
    monkeypatch.setattr(patroni_catchup, "is_replaying", lambda: busy)
    monkeypatch.setattr(patroni_catchup, "time", SimpleNamespace(sleep=lambda _: None))

    assert patroni_catchup.is_advancing(5) is busy


@pytest.mark.parametrize(("is_synchronous", "expected"), [(True, {1, 4}), (False, set())])
def test_dr_standby_trusts_only_failovers_within_the_active_sites(is_synchronous, expected) -> None:
    """The DR site took over from timeline 2 and was the primary of timeline 3. One upstream host is down."""
    history = [[1, 10, "", "", "south"], [2, 20, ""], [3, 30, "", "", "north"], [4, 40, "", "", "south"]]
    peers = {
        "north": SimpleNamespace(get=lambda _: {}),
        "south": SimpleNamespace(get=lambda _: {"synchronous_mode": is_synchronous}, history=lambda: history),
    }
    node: Any = SimpleNamespace(get=lambda _: {"standby_cluster": {"host": "north,south"}}, open_peer=peers.get)

    assert list_upstream_failovers(node) == expected
