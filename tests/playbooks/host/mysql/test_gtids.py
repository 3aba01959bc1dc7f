"""Arithmetic on sets of GTIDs."""

from hypothesis import given
from hypothesis import strategies as st

from playbooks.host.mysql.gtids import count_gtids, create_group_name, find_epoch, parse_gtids, subtract_gtids

RANGES = st.lists(st.tuples(st.sampled_from("ab"), st.integers(1, 30), st.integers(0, 8)), max_size=6)


def expand(text):
    return {(source, n) for source, ranges in parse_gtids(text).items() for a, b in ranges for n in range(a, b + 1)}


@given(RANGES, RANGES)
def test_subtraction_agrees_with_python_sets(left, right) -> None:
    """The ranges may overlap and come in any order, as when two of the server's sets are joined."""
    one, other = (",\n".join(f"{source}:{a}-{a + more}" for source, a, more in ranges) for ranges in (left, right))
    assert expand(subtract_gtids(one, other)) == expand(one) - expand(other)
    assert count_gtids(one) == len(expand(one))


def test_a_new_group_is_newer_even_if_the_clock_is_behind() -> None:
    """A server's own UUID, under which a write outside any group is recorded, has no epoch."""
    future = "f0000000-0000-4000-8000-000000000000:1-5"
    assert find_epoch(f"{create_group_name(future)}:1") == find_epoch(future) + 1
    assert find_epoch("ab02ffe1-04e8-11f2-94a9-fa163e67eaa8:1") == 0
