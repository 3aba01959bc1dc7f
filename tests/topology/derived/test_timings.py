"""Tests of the Patroni timings that are derived from a tier's RTO."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from govcloud.errors import InputInvalid
from topology.derived.timings import compute_patroni_timings
from topology.model import Tier


def make_tier(rto: int) -> Tier:
    """Return a tier with the given RTO in seconds."""
    return Tier.model_validate({"rto": f"{rto}s", "rpo": "0s", "gbt20988": 5})


@given(st.integers(min_value=25, max_value=10**5))
def test_timings_for_any_rto_satisfy_patroni_constraints(rto: int) -> None:
    """Patroni requires ttl >= 20 and loop_wait + 2 * retry_timeout <= ttl."""
    ttl, loop_wait, retry_timeout = compute_patroni_timings(make_tier(rto), "tiers.x.rto")

    assert 20 <= ttl <= 30
    assert loop_wait >= 1
    assert retry_timeout >= 3
    assert loop_wait + 2 * retry_timeout <= ttl


def test_one_minute_rto_gets_the_benchmarked_timings() -> None:
    """With these timings a failover was measured at 22 s."""
    assert compute_patroni_timings(make_tier(60), "") == (20, 3, 5)


def test_rto_below_the_minimum_lease_is_refused() -> None:
    """An RTO of 20 s would need a ttl below Patroni's minimum."""
    with pytest.raises(InputInvalid, match="20 s") as caught:
        compute_patroni_timings(make_tier(20), "tiers.critical.rto")
    assert (caught.value.code, caught.value.where) == ("rto-too-low", "tiers.critical.rto")
