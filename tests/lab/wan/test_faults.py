"""The effect of network faults on links, and how faults are stored."""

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
def test_link_is_cut_by_a_matching_fault(fault: tuple[str, str]) -> None:
    """A link is cut by a fault on itself, its carrier or either of its sites."""
    assert compute_link_state(LINE, [NetworkFault("cut", *fault)]).cut  # type: ignore[arg-type]  # the kinds are literals


@pytest.mark.parametrize("fault", [("link", "a-c-one"), ("site", "c"), ("carrier", "two"), ("host", "a")])
def test_link_is_unaffected_by_other_faults(fault: tuple[str, str]) -> None:
    """Faults on another link, site or carrier, or on a host, do not change it."""
    state = compute_link_state(LINE, [NetworkFault("cut", *fault)])  # type: ignore[arg-type]  # the kinds are literals

    assert (state.cut, state.latency_ms, state.loss, state.bandwidth_mbps) == (False, 2, 0, 1000)


def test_two_slowdowns_of_a_link_combine() -> None:
    """Latencies add up; the highest loss and the lowest bandwidth apply."""
    slow = [
        NetworkFault("slow", "link", "a-b-one", latency_ms=5, loss=0.1, bandwidth_mbps=50),
        NetworkFault("slow", "site", "a", latency_ms=3, loss=0.2),
    ]

    state = compute_link_state(LINE, slow)

    assert (state.latency_ms, state.loss, state.bandwidth_mbps) == (10, 0.2, 50)


@pytest.mark.slow
@given(st.lists(FAULTS), st.lists(FAULTS))
def test_injecting_a_fault_is_idempotent(before: list[NetworkFault], new: list[NetworkFault]) -> None:
    """No action lists the same target twice."""
    once = add_faults(before, new)

    assert add_faults(once, new) == once
    assert len({(fault.act, fault.target) for fault in once}) == len(once)


@pytest.mark.slow
@given(st.lists(FAULTS), st.lists(FAULTS))
def test_healing_removes_only_the_named_targets(before: list[NetworkFault], new: list[NetworkFault]) -> None:
    """Both cuts and slowdowns of those targets are removed."""
    gone = {fault.target for fault in new}
    left = remove_faults(add_faults(before, new), gone)

    assert left == remove_faults(add_faults(before, ()), gone)
    assert not gone & {fault.target for fault in left}


@pytest.mark.slow
@given(st.lists(FAULTS))
def test_faults_survive_a_file_round_trip(faults: list[NetworkFault]) -> None:
    """The file holds every field of a fault."""
    assert parse_faults(dump_faults(faults)) == tuple(faults)
