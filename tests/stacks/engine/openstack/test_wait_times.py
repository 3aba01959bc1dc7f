"""Tests that polling delays its first request by how long the same wait took before."""

from __future__ import annotations

import time
from itertools import count

import pytest

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.client import OpenStackClient, SiteLimiter
from stacks.engine.openstack.identity import KeystoneTokenCache
from stacks.engine.openstack.wait_times import FIRST_POLL_FRACTION, MAX_FIRST_POLL_S, WaitTimes
from stacks.engine.provider import ResponseLost
from tests.stacks.engine.openstack.fake_site import FakeSite

KIND = "server creation"


def api_of(site: FakeSite, gates: SiteLimiter, seconds: float = 10.0) -> OpenStackApi:
    given = site.inputs()
    return OpenStackApi(OpenStackClient(given, KeystoneTokenCache(given), gates, lambda _site: None), seconds)


def test_first_pause_is_a_fraction_of_the_last_duration() -> None:
    """Another site, another kind or a first wait starts polling at once."""
    paces = WaitTimes()
    paces.record("east", KIND, 8.0)
    paces.record("east", KIND, 4.0)
    assert paces.first_poll_delay("east", KIND) == pytest.approx(4.0 * FIRST_POLL_FRACTION)
    assert (paces.first_poll_delay("west", KIND), paces.first_poll_delay("east", "resize")) == (0.0, 0.0)


def test_first_pause_is_capped() -> None:
    """One server that took minutes does not delay the following ones as long."""
    paces = WaitTimes()
    paces.record("east", KIND, 600.0)
    assert paces.first_poll_delay("east", KIND) == MAX_FIRST_POLL_S


def test_poll_of_known_kind_delays_its_first_request(site: FakeSite) -> None:
    """Clients of a site share their timings, and a poll without a kind starts at once."""
    gates = SiteLimiter({})
    looks = count(1)
    api_of(site, gates).poll(lambda: True if next(looks) == 4 else None, "the first", wait_kind=KIND)

    began = time.monotonic()
    assert api_of(site, gates).poll(lambda: time.monotonic() - began, "the second", wait_kind=KIND) >= 0.9
    began = time.monotonic()
    assert api_of(site, gates).poll(lambda: time.monotonic() - began, "the third") < 0.3


def test_poll_of_known_kind_respects_its_deadline(site: FakeSite) -> None:
    """The last request is made at the deadline, however long the previous wait took."""
    gates = SiteLimiter({})
    api = api_of(site, gates, seconds=0.4)
    gates.wait_times.record(api.site, KIND, 600.0)
    began = time.monotonic()
    with pytest.raises(ResponseLost, match=r"timed out .* the server"):
        api.poll(lambda: None, "the server", wait_kind=KIND)
    assert time.monotonic() - began < 2.0
