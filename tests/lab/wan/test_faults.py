"""Faults as data."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lab.wan.faults import NetworkFault, add_faults, compute_link_state, dump_faults, parse_faults, remove_faults
from lab.wan.wiring import WanLink

LINE = WanLink("a-b-one", ("a", "b"), 2, 1000, "one", transit=False)
FAULTS = st.builds(
    NetworkFault,
    act=st.sampled_from(["cut", "slow"]),
    kind=st.sampled_from(["link", "site", "host", "carrier"]),
    name=st.sampled_from(["a", "b", "one", "a-b-one"]),
    site=st.sampled_from(["", "a"]),
    taps=st.lists(st.just("tap1"), max_size=1).map(tuple),
    latency_ms=st.floats(0, 100),
    loss=st.floats(0, 1),
    bandwidth_mbps=st.none() | st.floats(0.1, 100),
)


@pytest.mark.parametrize("fault", [("link", "a-b-one"), ("site", "a"), ("site", "b"), ("carrier", "one")])
def test_state_of_a_line_whose_fault_touches_it_is_cut(fault: tuple[str, str]) -> None:
    """A line is cut with itself, with its carrier, and with either of its sites."""
    assert compute_link_state(LINE, [NetworkFault("cut", *fault)]).cut  # type: ignore[arg-type]  # the kinds are literals


@pytest.mark.parametrize("fault", [("link", "a-c-one"), ("site", "c"), ("carrier", "two"), ("host", "a")])
def test_state_of_a_line_whose_fault_is_elsewhere_is_as_declared(fault: tuple[str, str]) -> None:
    """Another line's, site's, carrier's or a host's fault leaves it alone."""
    state = compute_link_state(LINE, [NetworkFault("cut", *fault)])  # type: ignore[arg-type]  # the kinds are literals

    assert (state.cut, state.latency_ms, state.loss, state.bandwidth_mbps) == (False, 2, 0, 1000)


def test_state_of_a_line_slowed_twice_adds_up() -> None:
    """Latencies add up; the worst loss and the lowest ceiling count."""
    slow = [
        NetworkFault("slow", "link", "a-b-one", latency_ms=5, loss=0.1, bandwidth_mbps=50),
        NetworkFault("slow", "site", "a", latency_ms=3, loss=0.2),
    ]

    state = compute_link_state(LINE, slow)

    assert (state.latency_ms, state.loss, state.bandwidth_mbps) == (10, 0.2, 50)


@pytest.mark.slow
@given(st.lists(FAULTS), st.lists(FAULTS))
def test_injected_twice_is_injected_once(before: list[NetworkFault], new: list[NetworkFault]) -> None:
    """Repeating changes nothing, and no act has a target twice."""
    once = add_faults(before, new)

    assert add_faults(once, new) == once
    assert len({(fault.act, fault.target) for fault in once}) == len(once)


@pytest.mark.slow
@given(st.lists(FAULTS), st.lists(FAULTS))
def test_healed_of_what_was_injected_leaves_the_others(before: list[NetworkFault], new: list[NetworkFault]) -> None:
    """Healing takes away the named targets, cut and slowed, and nothing else."""
    gone = {fault.target for fault in new}
    left = remove_faults(add_faults(before, new), gone)

    assert left == remove_faults(add_faults(before, ()), gone)
    assert not gone & {fault.target for fault in left}


@pytest.mark.slow
@given(st.lists(FAULTS))
def test_faults_written_and_read_are_the_same(faults: list[NetworkFault]) -> None:
    """What is kept in the file is all there is."""
    assert parse_faults(dump_faults(faults)) == tuple(faults)
