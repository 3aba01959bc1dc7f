"""Tests that server names are unique and fit the host name limit."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from topology.derived.hostnames import HOST_NAME_LIMIT, server_name

names = st.from_regex(r"[a-z][a-z0-9-]{0,30}", fullmatch=True)


@pytest.mark.slow
@given(department=names, application=names, number=st.integers(1, 1000))
def test_server_name_any_base_fits_a_host_name(department: str, application: str, number: int) -> None:
    """The longest names still fit, and keep their number."""
    name = server_name(f"{department}-{application}", number)

    assert len(name) <= HOST_NAME_LIMIT
    assert name.endswith(f"-{number}")


def test_long_server_names_with_a_common_prefix_differ() -> None:
    """The hash covers the truncated part of the name."""
    bases = ["a" * 62 + tail for tail in ("x", "y")]

    assert server_name(bases[0], 1) != server_name(bases[1], 1)
