"""How far two servers share their WAL, and whether a server has a recorded position."""

import sys

import pytest

from playbooks.host.database.patroni_wal import PAGE_BYTES, WalHistory, has_wal_up_to
from playbooks.host.wal_names import SEGMENT_BYTES


@pytest.mark.parametrize(
    ("local", "shared"),
    [
        (WalHistory("7", 1, 5, {}), 5),
        (WalHistory("7", 1, 15, {}), 10),
        (WalHistory("7", 3, 15, {1: 10}), 15),
        (WalHistory("7", 3, 15, {1: 8}), 8),
        (WalHistory("7", 2, 15, {1: 10}), 10),
        (WalHistory("8", 1, 5, {}), 0),
    ],
)
def test_shared_wal_ends_at_the_first_difference(local, shared) -> None:
    """Equal timeline numbers count only if those timelines began at the same position."""
    assert local.find_shared_end(WalHistory("7", 3, 20, {1: 10})) == shared


@pytest.mark.parametrize("is_recycled", [False, True])
def test_position_inside_an_unfinished_record_counts_if_its_page_was_written(tmp_path, is_recycled) -> None:
    """A primary that crashed while it wrote a long record must not count as reverted."""
    (tmp_path / "pg_wal").mkdir()
    address = 0 if is_recycled else SEGMENT_BYTES
    (tmp_path / "pg_wal/000000010000000000000001").write_bytes(bytes(8) + address.to_bytes(8, sys.byteorder))
    end = SEGMENT_BYTES + 80

    assert has_wal_up_to(tmp_path, end, end)
    assert has_wal_up_to(tmp_path, end, SEGMENT_BYTES + PAGE_BYTES) is not is_recycled
    assert not has_wal_up_to(tmp_path, end, end + 8)
    assert not has_wal_up_to(tmp_path, end, SEGMENT_BYTES + 2 * PAGE_BYTES)
