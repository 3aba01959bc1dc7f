"""When a standby may be overwritten, which WAL it needs, and how much slots may hold."""

from types import SimpleNamespace

import pytest

from playbooks.host.database import patroni_catchup, patroni_discard
from playbooks.host.database.patroni_catchup import compute_slot_limit_mb
from playbooks.host.database.patroni_wal import ALONE_FOLDER, WalHistory
from playbooks.host.wal_names import SEGMENT_BYTES, parse_forks, parse_segment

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

    assert patroni_catchup.may_be_replaced_by(UPSTREAM, lambda _: "") is replaced


BEYOND_FORK = WalHistory("7", 1, FORK + 1, {})


@pytest.mark.parametrize(
    ("markers", "local", "lossless", "replaced"),
    [
        (["rewind-failed"], BEYOND_FORK, "2", True),
        ([], BEYOND_FORK, "2", False),
        (["rewind-failed"], BEYOND_FORK, "3", False),
        (["rewind-failed", f"{ALONE_FOLDER}/1"], BEYOND_FORK, "2", False),
        (["rewind-failed"], WalHistory("8", 1, FORK + 1, {}), "2", False),
        (["rewind-failed"], WalHistory("7", 2, FORK + 9, {1: FORK + 1}), "2 3", False),
        (["rewind-failed"], WalHistory("7", 4, FORK + 9, {1: FORK}), "2 3", False),
    ],
)
def test_former_primary_is_reseeded_only_after_a_synchronous_failover(
    markers, local, lossless, replaced, tmp_path, monkeypatch
) -> None:
    """After any other promotion its disk may hold the only copy of acknowledged writes."""
    for name in (*markers, "main/standby.signal"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    for module in (patroni_catchup, patroni_discard):
        monkeypatch.setattr(module, "DATA", tmp_path / "main")
    monkeypatch.setattr(patroni_catchup, "FAILED_MARKER", tmp_path / "rewind-failed")
    monkeypatch.setattr(patroni_catchup, "was_interrupted", lambda: False)
    monkeypatch.setattr(patroni_catchup, "read_local_history", lambda: local)

    assert patroni_catchup.may_be_replaced_by(UPSTREAM, lambda _: lossless) is replaced


@pytest.mark.parametrize("busy", [True, False])
def test_slow_replay_is_awaited_while_recovery_is_busy(busy, monkeypatch) -> None:
    """One segment takes ten minutes here; recovery that only waits for WAL is given up on."""
    segments = iter([5] * 1200 + [6])
    monkeypatch.setattr(patroni_catchup, "find_recovery_segment", lambda: next(segments))
    monkeypatch.setattr(patroni_catchup, "is_replaying", lambda: busy)
    monkeypatch.setattr(patroni_catchup, "time", SimpleNamespace(sleep=lambda _: None))

    assert patroni_catchup.is_advancing(5) is busy
