"""The logs that a replica's agent keeps, and its record that it alone confirms the primary's commits."""

import io
import struct
import time
import zlib
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from uuid import UUID

import pytest

from playbooks.host.mysql import commit_time, received_logs, second_site
from playbooks.host.mysql.group import MemberStatus, has_successor_with_room
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.received_logs import HEADER, ReceivedLogs
from playbooks.host.mysql.receiver import Receiver
from playbooks.host.mysql.settings import ToolFailed, read_record
from tests.playbooks.host.mysql.test_group import NAMES, NEW, OLD, build_offline, build_online

PAIR, RECORD = ["away", "north"], {"primary": "north", "earlier": f"{OLD}:1-10"}
SETTINGS = SimpleNamespace(name="away", members={name: f"address-of-{name}" for name in NAMES})


def build_event(kind: int, body: bytes = b"") -> bytes:
    event = HEADER.pack(kind, HEADER.size + len(body) + 4, 0) + body
    return event + struct.pack("<I", zlib.crc32(event))


def build_transaction(number: int) -> list[bytes]:
    rows, start = build_event(30, bytes(300)), struct.pack("<x16sq24x", UUID(OLD).bytes, number)
    return [build_event(33, start + struct.pack("<BH", 252, len(build_event(33, start)) + 3 + len(rows))), rows]


@pytest.fixture
def logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ReceivedLogs:
    (data := tmp_path / "data").mkdir()
    for module in (commit_time, received_logs):
        monkeypatch.setattr(module, "DATA", data)
    (empty := ReceivedLogs()).append(build_event(15))
    return empty


@pytest.mark.parametrize("tail", [b"", bytes(400), build_transaction(3)[1][:-9] + bytes(9)])
def test_only_complete_transactions_count(logs: ReceivedLogs, tmp_path: Path, tail: bytes) -> None:
    """A lost connection leaves the start of a transaction, and a power cut can leave anything after that."""
    for event in (*build_transaction(1), *build_transaction(2), build_transaction(3)[0]):
        logs.append(event)
    assert logs.gtids == ""
    logs.close()
    (path,) = (tmp_path / "data").iterdir()
    path.write_bytes(path.read_bytes() + tail)

    assert logs.gtids == ReceivedLogs().gtids == f"{OLD}:1-2"
    assert path.read_bytes().endswith(b"".join(build_transaction(2)))


def test_a_log_stays_until_it_is_applied(logs: ReceivedLogs, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each transaction gets a file of its own here."""
    monkeypatch.setattr(received_logs, "FILE_BYTES", 1)
    for event in (*build_transaction(1), *build_transaction(2), *build_transaction(3)):
        logs.append(event)
    logs.close()
    logs.remove_applied(f"{OLD}:1")
    assert subtract_gtids(ReceivedLogs().gtids, "") == f"{OLD}:2-3"


def test_logs_count_no_longer_than_the_data_exists(logs: ReceivedLogs, tmp_path: Path) -> None:
    """The agent keeps running while the stopped server's volume is replaced."""
    for event in build_transaction(1):
        logs.append(event)
    logs.close()
    (tmp_path / "data").rename(tmp_path / "old")
    Receiver(SETTINGS, logs, lambda: MemberStatus("away")).run_round()
    assert logs.gtids == ""


def test_a_commit_is_confirmed_only_after_the_flush(logs: ReceivedLogs, monkeypatch: pytest.MonkeyPatch) -> None:
    """The primary asks for a confirmation with a transaction's last event."""
    steps = []
    monkeypatch.setattr(received_logs.os, "fdatasync", lambda _: steps.append("flush"))
    packets = [b"\x00\xef" + bytes([flag]) + event for flag, event in enumerate(build_transaction(11))]
    stream = io.BytesIO(b"".join(struct.pack("<I", len(one)) + one for one in packets))
    with pytest.raises(ToolFailed, match="closed the connection"):
        Receiver(SETTINGS, logs, lambda: build_online("away"))._store_events(
            "north", stream, lambda _: steps.append("confirm")
        )
    logs.close()
    assert steps == ["flush", "confirm"]


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({}, True),
        ({"sole_partner": {}}, False),
        ({"last_view": NAMES}, False),
        ({"saw_group_end": False}, False),
        ({"was_running": False}, False),
        ({"once_executed": f"{OLD}:1-11"}, False),
        ({"sole_partner": RECORD | {"earlier": f"{NEW}:1"}}, False),
        ({"state": "STOPPED"}, False),
    ],
)
def test_the_proof_needs_every_piece_of_evidence(changed: dict, *, expected: bool) -> None:
    """A member that left cleanly, rebooted or was reverted cannot know who went on without it."""
    member = build_offline("away", view=PAIR, was_running=True, saw_group_end=True, sole_partner=RECORD)
    assert replace(member, **changed).has_all_writes is expected


def test_the_record_ends_before_the_group_can_go_on_without_this_member(tmp_path: Path, monkeypatch) -> None:
    """The third member asks before it joins, and the primary before it restarts the group."""
    monkeypatch.setattr(second_site, "SOLE_PARTNER", path := tmp_path / "record.json")
    partner, own = second_site.PartnerRecord(SETTINGS), build_online("away", view=PAIR)
    primary = build_online("north", view=PAIR, is_serving=True, is_waiting=True, receivers=["away"])

    def update(seen: MemberStatus | None = primary, *, was_whole: bool = True) -> dict:
        if was_whole:
            partner.update(build_online("away"), time.monotonic(), None)
        partner.update(own, time.monotonic(), seen)
        return read_record(path, {})

    assert update(was_whole=False) == {}, "an agent that has just started may have missed a request"
    assert update(replace(primary, receivers=["away", "south"])) == update(replace(primary, is_waiting=False)) == {}
    assert update() == RECORD
    partner.note_request("address-of-north", own)
    assert update(None, was_whole=False) == RECORD
    partner.note_request("address-of-south", own)
    assert (path.exists(), update(was_whole=False)) == (False, {})
    assert update() == RECORD
    partner.note_request("address-of-north", build_offline("away", view=PAIR))
    assert not path.exists()


@pytest.mark.parametrize(
    ("changed", "expected"), [({}, True), ({"has_room": False}, False), ({"state": "OFFLINE"}, False)]
)
def test_a_full_primary_leaves_only_if_both_replicas_can_go_on(changed: dict, *, expected: bool) -> None:
    """Otherwise it would end the reads too."""
    south, away = (build_online(name, has_room=True) for name in NAMES[1:])
    assert (
        has_successor_with_room(build_online("north"), {"south": south, "away": replace(away, **changed)}) is expected
    )
