"""Choosing the links between sites, checked by following the routes hop by hop."""

from collections.abc import Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lab.wan.routes import ActiveLink, Table, WanRoute, compute_routes

SITES = "abcd"
DIRECT_ONE = ActiveLink("one", ("a", "b"), 1, transit=False)
DIRECT_TWO = ActiveLink("two", ("a", "b"), 2, transit=False)
TO_C = (ActiveLink("left", ("a", "c"), 5, transit=True), ActiveLink("right", ("c", "b"), 6, transit=True))
ANNOUNCED = {site: (f"10.0.{number}.0/24",) for number, site in enumerate(SITES)}


def line(routes: dict[str, tuple[WanRoute, ...]], site: str, end: str, table: Table = "own") -> str | None:
    """Return the line by which a site sends to another."""
    [prefix] = ANNOUNCED[end]
    [found] = [row.link for row in routes[site] if (row.table, row.prefix) == (table, prefix)]
    return found


def walk(ways: Sequence[ActiveLink], start: str, end: str) -> list[str] | None:
    """Return the lines a packet takes, None when it is dropped; a circle is an error."""
    routes, by_name, at, taken = compute_routes(ways, ANNOUNCED), {way.name: way for way in ways}, start, list[str]()
    while at != end:
        step = line(routes, at, end, "transit" if taken else "own")
        if step is None:
            return None
        assert len(taken) <= len(SITES), f"{start} to {end} goes round: {taken}"
        taken.append(step)
        at = by_name[step].other_end(at)
    return taken


def test_faster_of_two_direct_links_is_used() -> None:
    """Both directions choose the same link."""
    assert walk([DIRECT_TWO, DIRECT_ONE], "a", "b") == ["one"]
    assert walk([DIRECT_TWO, DIRECT_ONE], "b", "a") == ["one"]


def test_slower_link_is_used_when_the_faster_is_down() -> None:
    """The remaining parallel link carries all traffic."""
    assert walk([DIRECT_TWO], "a", "b") == ["two"]


def test_sites_without_a_direct_link_use_transit() -> None:
    """The third site forwards traffic when both links allow transit."""
    assert walk(TO_C, "a", "b") == ["left", "right"]


def test_link_without_transit_forwards_nothing() -> None:
    """Such a link carries only traffic between its own two sites."""
    closed = [TO_C[0], TO_C[1]._replace(transit=False)]

    assert walk(closed, "a", "b") is None
    assert walk(closed, "b", "c") == ["right"]


def test_transit_traffic_avoids_a_faster_non_transit_link() -> None:
    """The middle site uses its fast link only for its own traffic."""
    ways = [*TO_C, ActiveLink("fast", ("c", "b"), 1, transit=False)]

    assert walk(ways, "a", "b") == ["left", "right"]
    assert walk(ways, "c", "b") == ["fast"]


def test_faster_transit_path_beats_a_slow_direct_link() -> None:
    """Latency decides, not the number of hops."""
    assert walk([DIRECT_ONE._replace(latency_ms=50), *TO_C], "a", "b") == ["left", "right"]


def test_route_unreachable_site_is_dropped_silently() -> None:
    """An unreachable prefix gets a blackhole route, so packets vanish as on a cut cable."""
    assert WanRoute("own", "10.0.3.0/24", None) in compute_routes([DIRECT_ONE], ANNOUNCED)["a"]


def test_overlapping_prefix_is_routed_to_the_first_site() -> None:
    """Each of the two sites keeps its own prefix local."""
    routes = compute_routes([DIRECT_ONE, *TO_C], {site: ("10.9.0.0/24",) if site in "ab" else () for site in SITES})

    assert [row for row in routes["a"] + routes["b"] if row.prefix == "10.9.0.0/24"] == []
    assert WanRoute("own", "10.9.0.0/24", "left") in routes["c"]


def test_moved_prefix_is_routed_to_its_new_site() -> None:
    announced = {site: ("10.9.0.0/24",) if site in "ab" else () for site in SITES}
    routes = compute_routes([DIRECT_ONE, *TO_C], announced, {"10.9.0.0/24": "b"})

    assert routes["a"] == ()
    assert WanRoute("own", "10.9.0.0/24", "right") in routes["c"]


ANY_WAYS = st.lists(
    st.builds(
        lambda ends, latency, transit: ((ends[0], ends[1]), float(latency), transit),
        st.permutations(SITES),
        st.integers(0, 5),
        st.booleans(),
    ),
    max_size=8,
).map(lambda rows: [ActiveLink(f"l{number}", *row) for number, row in enumerate(rows)])


def connected(ways: Sequence[ActiveLink], start: str) -> set[str]:
    """Return the sites that lines of transit reach, found without any latency."""
    found, before = {start}, set[str]()
    while found != before:
        before = set(found)
        found |= {end for way in ways if way.transit and set(way.ends) & found for end in way.ends}
    return found


@pytest.mark.slow
@given(ANY_WAYS)
def test_random_links_reach_exactly_the_reachable_sites(ways: list[ActiveLink]) -> None:
    """No packet loops, and a path of several hops uses only transit links."""
    by_name = {way.name: way for way in ways}
    for start in SITES:
        for end in set(SITES) - {start}:
            taken = walk(ways, start, end)
            direct = any(set(way.ends) == {start, end} for way in ways)

            assert (taken is not None) == (direct or end in connected(ways, start))
            assert taken is None or len(taken) == 1 or all(by_name[name].transit for name in taken)


@pytest.mark.slow
@given(ANY_WAYS)
def test_random_links_are_never_slower_than_the_direct_one(ways: list[ActiveLink]) -> None:
    """A transit path is used only if it is not slower."""
    by_name = {way.name: way for way in ways}
    for way in ways:
        taken = walk(ways, *way.ends)

        assert taken is not None
        assert sum(by_name[name].latency_ms for name in taken) <= way.latency_ms
