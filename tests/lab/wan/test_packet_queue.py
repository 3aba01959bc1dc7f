"""The packet queue for one direction of a link, with a fake clock."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lab.wan.faults import LinkState
from lab.wan.packet_queue import PacketQueue

STATE = LinkState(cut=False, latency_ms=5, loss=0, bandwidth_mbps=100)
PACKET = bytes(1250)  # 0.1 ms at 100 Mbit/s


def test_packet_arrives_after_transmission_time_and_latency() -> None:
    """A packet is never delivered earlier."""
    lane = PacketQueue()
    lane.enqueue(PACKET, 10.0, STATE)

    assert lane.next_due_at == pytest.approx(10.0051)
    assert lane.pop_due(10.005) is None
    assert lane.pop_due(10.0052) == PACKET


def test_consecutive_packets_are_sent_in_sequence() -> None:
    """The bandwidth limit delays the second packet until the first is sent."""
    lane = PacketQueue()
    for _ in range(2):
        lane.enqueue(PACKET, 0.0, STATE)

    assert lane.pop_due(0.0051) == PACKET
    assert lane.next_due_at == pytest.approx(0.0052)


def test_packets_beyond_the_queue_limit_are_dropped() -> None:
    """Packets that would wait too long are dropped."""
    lane, slow = PacketQueue(), replace(STATE, bandwidth_mbps=1)
    for _ in range(1000):
        lane.enqueue(PACKET, 0.0, slow)

    assert 200 < lane.counts.dropped < 900


def test_cut_link_drops_all_packets() -> None:
    """New packets and packets in flight are both lost."""
    lane = PacketQueue()
    lane.enqueue(PACKET, 0.0, STATE)
    lane.clear()
    lane.enqueue(PACKET, 0.0, replace(STATE, cut=True))

    assert lane.pop_due(9.9) is None
    assert lane.counts.dropped == 2


def test_loss_rate_matches_the_setting() -> None:
    """With 50 % loss, about half of the packets are dropped."""
    lane = PacketQueue()
    for number in range(2000):
        lane.enqueue(PACKET, number / 100, replace(STATE, loss=0.5))

    assert 800 < lane.counts.dropped < 1200


@given(st.lists(st.tuples(st.floats(0, 0.01), st.integers(1, 60000), st.floats(0, 50)), min_size=1, max_size=40))
def test_packet_order_survives_latency_changes(rows: list[tuple[float, int, float]]) -> None:
    """Packets leave in arrival order even if the latency changes meanwhile."""
    lane, now, sent = PacketQueue(), 0.0, []
    for number, (pause, size, latency) in enumerate(rows):
        now += pause
        packet = number.to_bytes(4) + bytes(size)
        lane.enqueue(packet, now, replace(STATE, latency_ms=latency, bandwidth_mbps=10_000))
        sent.append(packet)
    taken = [lane.pop_due(now + 10) for _ in sent]

    assert taken == sent
    assert lane.counts.packets == len(sent)
