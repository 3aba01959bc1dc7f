"""How long a lease may last."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from govcloud.errors import InputInvalid
from topology.derived.timings import compute_patroni_timings
from topology.model import Tier


def tier(rto: int) -> Tier:
    """Return a tier of an RTO in seconds."""
    return Tier.model_validate({"rto": f"{rto}s", "rpo": "0s", "gbt20988": 5})


@given(st.integers(min_value=25, max_value=10**5))
def test_timings_for_any_rto_keep_what_patroni_asks(rto: int) -> None:
    """A ttl of at least 20, loop_wait + 2 * retry_timeout within it."""
    ttl, loop_wait, retry_timeout = compute_patroni_timings(tier(rto), "tiers.x.rto")

    assert 20 <= ttl <= 30
    assert loop_wait >= 1
    assert retry_timeout >= 3
    assert loop_wait + 2 * retry_timeout <= ttl


def test_timings_of_the_measured_setting_belong_to_one_minute() -> None:
    """An RTO of 60 s gets the values that were measured at 22 s."""
    assert compute_patroni_timings(tier(60), "") == (20, 3, 5)


def test_timings_for_an_rto_no_lease_can_keep_are_refused() -> None:
    """A promise of 20 s would need a ttl below what Patroni takes."""
    with pytest.raises(InputInvalid, match="RTO of 20 s asks for a ttl below 20 s") as caught:
        compute_patroni_timings(tier(20), "tiers.critical.rto")
    assert caught.value.where == "tiers.critical.rto"
