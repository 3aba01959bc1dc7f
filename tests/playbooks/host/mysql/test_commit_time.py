"""Finding the commit time of a member's newest transaction in its logs."""

from dataclasses import replace

import pytest

from playbooks.host.mysql import commit_time
from playbooks.host.mysql.commit_time import CHUNK_BYTES, find_commit_time, record_commit_time
from playbooks.host.mysql.group import MemberStatus

GROUP = "6b37c919-0000-4000-8000-5fe679da19fc"
REPLICATED = bytes.fromhex(
    "1cc9376b210100000056000000f40000000000016b37c9190000400080005fe679da19fc0100000000000000020000000000000000010000"
    "0000000000849781f9036486b6be77f8036406fcf201123a01005c2fb2ed"
)
"""The event of transaction 1 in the log of a MySQL 8.4.2 replica, which applied it 17 s after ORIGINAL_TIME."""
ORIGINAL_TIME = 1798818076.540598


def build_event(number, at):
    """Return the event as a primary writes it, with one time."""
    time = (at * 10**6).to_bytes(7, "little")
    return REPLICATED[:36] + number.to_bytes(8, "little") + REPLICATED[44:61] + time + REPLICATED[75:]


def build_status(executed, received=0):
    return MemberStatus("north", executed=f"{GROUP}:1-{executed}", transactions=f"{GROUP}:1-{received or executed}")


@pytest.fixture(autouse=True)
def _use_folder(monkeypatch, tmp_path):
    monkeypatch.setattr(commit_time, "DATA", tmp_path)
    monkeypatch.setattr(commit_time, "LAST_COMMIT", tmp_path / "last-commit.json")


def test_the_time_is_that_of_the_original_commit_wherever_the_event_lies(tmp_path) -> None:
    """The log that a restart opens names the group, but has no transaction."""
    (tmp_path / "binlog.000002").write_bytes(bytes(100) + REPLICATED[20:44] + bytes(100))
    for offset in range(CHUNK_BYTES - 100, CHUNK_BYTES + 10):
        (tmp_path / "binlog.000001").write_bytes(bytes(offset) + REPLICATED + bytes(2 * CHUNK_BYTES))
        assert find_commit_time(build_status(1)) == ORIGINAL_TIME


def test_the_relay_log_counts_as_far_as_the_member_has_received_it(tmp_path) -> None:
    """A takeover applies those transactions, but not one that a crash cut off."""
    (tmp_path / "binlog.000001").write_bytes(build_event(1, 100) + build_event(2, 200))
    (tmp_path / "relay-group_replication_applier.000001").write_bytes(build_event(3, 300) + build_event(4, 400))
    assert [find_commit_time(build_status(2, received)) for received in (2, 3, 4)] == [200, 300, 400]


def test_without_logs_the_record_counts_unless_the_data_is_older() -> None:
    """A reverted volume must not look as new as the record on the host's other disk."""
    assert find_commit_time(build_status(5)) == 0
    record_commit_time(replace(build_status(5), applied_at=500.0))
    assert [find_commit_time(build_status(count)) for count in (5, 4)] == [500, 0]
