"""The etcd timings depend on the round-trip time between the members."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from govcloud.errors import InputInvalid
from inventories.clusters import trim_to_odd_count
from inventories.derive import derive_inventory
from inventories.settings.etcd import compute_etcd_timings
from tests.inventories import clouds


@given(st.floats(min_value=0, max_value=5000, allow_nan=False))
def test_timings_respect_etcd_limits_for_any_round_trip(round_trip: float) -> None:
    """The heartbeat is at least one round trip and 100 ms, and the election timeout at least ten heartbeats."""
    heartbeat, election = compute_etcd_timings(round_trip)

    assert heartbeat >= max(100, round_trip)
    assert heartbeat <= max(100, 1.5 * round_trip + 1)
    assert election >= max(1000, 10 * round_trip, 10 * heartbeat)
    assert election <= 50_000


def test_round_trip_above_five_seconds_is_refused() -> None:
    """The election timeout would exceed etcd's maximum."""
    with pytest.raises(InputInvalid, match="50000") as caught:
        compute_etcd_timings(5001)
    assert caught.value.code == "etcd-latency-too-high"


def test_timings_follow_the_most_distant_members() -> None:
    """A one-way latency of 80 ms requires a heartbeat of 160 ms."""
    data = clouds.topology()
    data["links"][1]["latency_ms"] = data["links"][2]["latency_ms"] = 80
    variables = derive_inventory(clouds.hosts(data)).variables["quorum-east-1"]

    assert (variables["etcd_heartbeat_ms"], variables["etcd_election_ms"]) == (160, 1600)


def test_even_member_count_is_trimmed_to_odd() -> None:
    """Two voting members tolerate no more failures than one."""
    hosts = clouds.hosts(quorum=clouds.service("etcd", 2, 0, 0)).of_service("quorum")

    assert [h.name for h in trim_to_odd_count(hosts)] == ["quorum-east-1"]
    assert trim_to_odd_count(hosts[:1]) == hosts[:1]
